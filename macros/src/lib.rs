//! The macros of `quorate::message`.
//!
//! They are procedural because a placeholder captures the variable of the same name, as in `format!`.

use proc_macro::TokenStream;
use quote::quote;
use syn::parse::{Parse, ParseStream};
use syn::{Error, Expr, Ident, LitStr, Result, Token, parse_macro_input};

/// Builds a `Message` from an English template: `msg!("{node} is {age} behind", age = age(seconds))`.
#[proc_macro]
pub fn msg(input: TokenStream) -> TokenStream {
    let Singular { template, arguments } = parse_macro_input!(input);
    let values = arguments.values(&[&template]);
    let code = values.map(|values| quote!(::quorate::message::Message::from_template(#template, #template, #values)));
    code.unwrap_or_else(Error::into_compile_error).into()
}

/// Builds a `Message` whose English depends on a number: `plural!(files.len(), "{count} file", "{count} files")`.
#[proc_macro]
pub fn plural(input: TokenStream) -> TokenStream {
    let Plural { number, one, other, mut arguments } = parse_macro_input!(input);
    let number_name = Ident::new("number", proc_macro2::Span::mixed_site());
    if [&one, &other].iter().any(|template| template.value().contains("{count}")) {
        arguments.0.push((Ident::new("count", one.span()), syn::parse_quote!(#number_name)));
    }
    let code = arguments.values(&[&one, &other]).map(|values| {
        quote!({
            let #number_name = #number;
            ::quorate::message::Message::from_template(#one, if #number_name == 1 { #one } else { #other }, #values)
        })
    });
    code.unwrap_or_else(Error::into_compile_error).into()
}

/// Builds a `Phrase`, a constant message without arguments: `phrase!("all members to be healthy")`.
#[proc_macro]
pub fn phrase(input: TokenStream) -> TokenStream {
    let template: LitStr = parse_macro_input!(input);
    let code = match placeholders(&template) {
        Ok(names) if names.is_empty() => quote!(::quorate::message::Phrase::from_template(#template)),
        Ok(_) => Error::new(template.span(), "a phrase cannot have placeholders; use `msg!`").into_compile_error(),
        Err(error) => error.into_compile_error(),
    };
    code.into()
}

struct Singular {
    template: LitStr,
    arguments: Arguments,
}

impl Parse for Singular {
    fn parse(input: ParseStream<'_>) -> Result<Self> {
        Ok(Self { template: input.parse()?, arguments: input.parse()? })
    }
}

struct Plural {
    number: Expr,
    one: LitStr,
    other: LitStr,
    arguments: Arguments,
}

impl Parse for Plural {
    fn parse(input: ParseStream<'_>) -> Result<Self> {
        let number = input.parse()?;
        input.parse::<Token![,]>()?;
        let one = input.parse()?;
        input.parse::<Token![,]>()?;
        Ok(Self { number, one, other: input.parse()?, arguments: input.parse()? })
    }
}

/// The `name = value` pairs that follow the templates.
struct Arguments(Vec<(Ident, Expr)>);

impl Parse for Arguments {
    fn parse(input: ParseStream<'_>) -> Result<Self> {
        let mut pairs = Vec::new();
        while input.parse::<Option<Token![,]>>()?.is_some() && !input.is_empty() {
            let name = input.parse()?;
            input.parse::<Token![=]>()?;
            pairs.push((name, input.parse()?));
        }
        Ok(Self(pairs))
    }
}

impl Arguments {
    /// Generates a slice with the name and the value of each placeholder.
    fn values(mut self, templates: &[&LitStr]) -> Result<proc_macro2::TokenStream> {
        let mut used = Vec::new();
        for template in templates {
            used.extend(placeholders(template)?);
        }
        if let Some((unused, _)) = self.0.iter().find(|(name, _)| !used.contains(name)) {
            return Err(Error::new(unused.span(), "the template has no placeholder for this argument"));
        }
        for name in used {
            if self.0.iter().all(|(known, _)| *known != name) {
                self.0.push((name.clone(), syn::parse_quote!(#name)));
            }
        }
        let values = self.0.iter().map(|(name, value)| {
            let name = name.to_string();
            quote!((#name, {
                use ::quorate::message::argument::{Literal as _, Nested as _};
                (&::quorate::message::argument::Argument(&(#value))).value()
            }))
        });
        Ok(quote!(&[#(#values),*]))
    }
}

/// Returns the placeholders of a template. They have the template's span, so they resolve to the caller's variables.
fn placeholders(template: &LitStr) -> Result<Vec<Ident>> {
    let invalid = || Error::new(template.span(), "write placeholders as `{name}`, and literal braces as `{{` and `}}`");
    let text = template.value();
    let (mut names, mut rest) = (Vec::new(), text.as_str());
    while let Some(start) = rest.find(['{', '}']) {
        rest = &rest[start..];
        if rest.starts_with("{{") || rest.starts_with("}}") {
            rest = &rest[2..];
        } else {
            let (name, after) = rest.strip_prefix('{').and_then(|rest| rest.split_once('}')).ok_or_else(invalid)?;
            let parsed = syn::parse_str::<Ident>(name).ok().filter(|parsed| parsed == name);
            let mut name = parsed.ok_or_else(invalid)?;
            name.set_span(template.span());
            names.push(name);
            rest = after;
        }
    }
    Ok(names)
}
