//! Splits a line of `pg_hba.conf` the way PostgreSQL does.
//!
//! Spaces separate fields, a comma joins tokens to a list, and `#` starts a comment. Between double quotes these characters are ordinary
//! text, and `""` is one quote.

use std::iter::Peekable;
use std::str::CharIndices;

use crate::message::{Message, msg};

/// One entry of a field.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Token {
    /// The text without its quotes.
    pub text: String,
    /// Whether it begins with a quote. `"all"` is a name, and `all` is a keyword.
    pub quoted: bool,
}

/// One field: a token, or a comma-separated list of tokens.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Field<'a> {
    /// The field as it is written.
    pub written: &'a str,
    /// Its tokens; at least one.
    pub tokens: Vec<Token>,
}

/// Returns the fields of a line.
///
/// # Errors
/// A quote is not closed. PostgreSQL would read the rest of the line as one token.
pub fn fields(line: &str) -> Result<Vec<Field<'_>>, Message> {
    let mut characters = line.char_indices().peekable();
    let mut fields: Vec<Field<'_>> = Vec::new();
    // The start of the last field, while a comma continues it.
    let mut list = None;
    loop {
        while characters.next_if(|(_, next)| is_blank(*next) || *next == ',').is_some() {}
        let Some(&(start, _)) = characters.peek().filter(|(_, next)| *next != '#') else { return Ok(fields) };
        let token = token(&mut characters)?;
        let (end, next) = characters.peek().copied().unwrap_or((line.len(), ' '));
        let mut tokens = list.and_then(|_| fields.pop()).map_or_default(|field| field.tokens);
        tokens.push(token);
        let start = list.unwrap_or(start);
        fields.push(Field { written: line.get(start..end).unwrap_or_default(), tokens });
        list = (next == ',').then_some(start);
    }
}

/// Returns a line without its comment, and with one space between its fields. Quoted text is not changed.
pub fn normalized(line: &str) -> String {
    let written = |fields: Vec<Field<'_>>| fields.iter().map(|field| field.written).collect::<Vec<_>>().join(" ");
    fields(line).map_or_else(|_| line.trim().to_owned(), written)
}

/// Returns the tokens of a single field.
pub(super) fn of_field(field: &str) -> Vec<Token> {
    fields(field).unwrap_or_default().into_iter().flat_map(|field| field.tokens).collect()
}

fn token(characters: &mut Peekable<CharIndices<'_>>) -> Result<Token, Message> {
    let (mut token, mut in_quotes) = (Token::default(), false);
    let ends = |next: char| is_blank(next) || matches!(next, ',' | '#');
    while let Some((_, character)) = characters.next_if(|(_, next)| in_quotes || !ends(*next)) {
        if character != '"' || (in_quotes && characters.next_if(|(_, next)| *next == '"').is_some()) {
            token.text.push(character);
        } else {
            token.quoted |= token.text.is_empty();
            in_quotes = !in_quotes;
        }
    }
    if in_quotes { Err(msg!("a double quote is not closed")) } else { Ok(token) }
}

const fn is_blank(character: char) -> bool {
    matches!(character, ' ' | '\t' | '\r')
}
