//! Names that are safe wherever they are written: a file name, a unit, a YAML key, a shell word, a DCS key.

use std::fmt;

use crate::message::{Message, Phrase, ToMessage, impl_error, msg, phrase};

/// The reason why a text is not a valid name. It follows a colon, as in "invalid node name: …".
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct InvalidName(pub Message);

impl ToMessage for InvalidName {
    fn to_message(&self) -> Message {
        self.0.clone()
    }
}

impl_error!(InvalidName);

const LETTER_OR_DIGIT: Phrase = phrase!("an ASCII letter or a digit");

/// Declares a newtype over `String` that only its checked constructor can make.
macro_rules! name {
    ($(#[$doc:meta])* $name:ident, $check:expr) => {
        $(#[$doc])*
        #[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub struct $name(String);

        impl $name {
            /// Checks the text.
            ///
            /// # Errors
            /// [`InvalidName`] says which character or length is not allowed.
            pub fn new(text: &str) -> Result<Self, InvalidName> {
                let check: fn(&str) -> Result<(), InvalidName> = $check;
                check(text).map(|()| Self(text.to_owned()))
            }

            /// The name as text.
            pub fn as_str(&self) -> &str {
                &self.0
            }
        }

        impl fmt::Display for $name {
            fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
                formatter.write_str(&self.0)
            }
        }

        impl serde::Serialize for $name {
            fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
                serializer.serialize_str(&self.0)
            }
        }
    };
}

name!(
    /// A node's name: it becomes the etcd member, the Patroni member and the HAProxy server. It is a host name, with or without a domain.
    /// PostgreSQL truncates `application_name` and slot names after 63 characters.
    NodeName,
    |text| {
        checked(text, 63, LETTER_OR_DIGIT, |c| c.is_ascii_alphanumeric(), |c| matches!(c, '-' | '_' | '.'))?;
        if text.split('.').any(|label| label.is_empty() || label.starts_with('-') || label.ends_with('-')) {
            return Err(InvalidName(msg!(
                "the name must not end with '-' or '.', and must not contain '..', '.-' or '-.'"
            )));
        }
        Ok(())
    }
);

name!(
    /// The cluster's name: Patroni's scope and etcd's cluster token.
    ClusterName,
    |text| checked(text, 63, LETTER_OR_DIGIT, |c| c.is_ascii_alphanumeric(), |c| c == '-' || c == '_')
);

name!(
    /// A PostgreSQL identifier that needs no quoting: a parameter, a replication slot or an output plugin.
    Identifier,
    |text| {
        let allowed = phrase!("a lower-case ASCII letter or '_'");
        checked(text, 63, allowed, |c| c.is_ascii_lowercase() || c == '_', |c| c.is_ascii_digit() || c == '$')
    }
);

name!(
    /// The name of a role or a database: any 1 to 63 bytes of UTF-8 without control characters. It must be quoted wherever it is used.
    ObjectName,
    |text| match (text.len(), text.chars().find(|c| c.is_control())) {
        (0, _) => Err(InvalidName(msg!("the name is empty"))),
        (_, Some(bad)) => Err(InvalidName(msg!(
            "the name contains the control character {character}",
            character = format!("{bad:?}")
        ))),
        (bytes @ 64.., _) => {
            Err(InvalidName(msg!("the name has {bytes} bytes in UTF-8, but PostgreSQL allows at most 63")))
        }
        _ => Ok(()),
    }
);

name!(
    /// A network interface as the kernel names it (at most 15 bytes).
    Interface,
    |text| checked(text, 15, LETTER_OR_DIGIT, |c| c.is_ascii_alphanumeric(), |c| matches!(c, '-' | '_' | '.' | '@'))
);

name!(
    /// The DCS prefix under which Patroni keeps its keys, without slashes at the ends.
    Namespace,
    |text| checked(text, 63, LETTER_OR_DIGIT, |c| c.is_ascii_alphanumeric(), |c| matches!(c, '-' | '_'))
);

impl Identifier {
    /// Checks the name of a parameter: an identifier, or one of an extension with a dot (`pg_stat_statements.max`).
    ///
    /// # Errors
    /// [`InvalidName`] says which character or length is not allowed.
    pub fn parameter(text: &str) -> Result<Self, InvalidName> {
        let parts = match text.split_once('.') {
            Some((extension, name)) => [Some(extension), Some(name)],
            None => [Some(text), None],
        };
        for part in parts.into_iter().flatten() {
            Self::new(part)?;
        }
        Ok(Self(text.to_owned()))
    }
}

/// Holds `text` against the alphabet: `first` for every character, `more` allowed after the first one too.
fn checked(
    text: &str,
    max: usize,
    allowed: Phrase,
    first: fn(char) -> bool,
    more: fn(char) -> bool,
) -> Result<(), InvalidName> {
    let mut chars = text.chars();
    match chars.next() {
        None => return Err(InvalidName(msg!("the name is empty"))),
        Some(bad) if !first(bad) => {
            let character = format!("{bad:?}");
            return Err(InvalidName(msg!("the name must begin with {allowed}, not with {character}")));
        }
        Some(_) => {}
    }
    if let Some(bad) = chars.find(|&c| !first(c) && !more(c)) {
        let character = format!("{bad:?}");
        return Err(InvalidName(msg!("the name must not contain the character {character}")));
    }
    let length = text.len();
    if length > max {
        return Err(InvalidName(msg!("the name has {length} characters, but at most {max} are allowed")));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_refuse_what_a_shell_or_a_path_would_misread() {
        for bad in
            ["", "-oProxyCommand=id", "../etc", "a b", "a\n", "a;b", "$(id)", "Ａ", "a\u{3000}", "a..b", "a.", "a-"]
        {
            assert!(NodeName::new(bad).is_err(), "{bad:?} was accepted");
        }
        for good in ["db01", "pg-1", "a", "1", "DB01", "db_1.Example.com"] {
            assert!(NodeName::new(good).is_ok(), "{good:?} was refused");
        }
    }

    #[test]
    fn parameters_of_extensions_have_one_dot() {
        for good in ["work_mem", "pg_stat_statements.max"] {
            assert!(Identifier::parameter(good).is_ok(), "{good:?} was refused");
        }
        for bad in ["", ".", "a.", ".a", "a.b.c", "Work_mem", "a b", "a'"] {
            assert!(Identifier::parameter(bad).is_err(), "{bad:?} was accepted");
        }
        assert!(Identifier::new("a.b").is_err());
    }

    #[test]
    fn interfaces_are_as_long_as_the_kernel_allows() {
        assert!(Interface::new("ens192").is_ok());
        assert!(Interface::new("eth0.100").is_ok());
        assert!(Interface::new("sixteen-bytes-xx").is_err());
        assert!(Interface::new("ens192\u{3000}").is_err());
    }
}
