//! Enums whose values are words: in the inventory, in JSON, in arguments of scripts.

/// Declares an enum together with the word of each value: reading, showing, JSON and the inventory's schema have them from this one list.
macro_rules! words {
    (
        $(#[$attribute:meta])*
        pub enum $name:ident {
            $($(#[$about:meta])* $value:ident = $word:literal,)+
        }
    ) => {
        $(#[$attribute])*
        pub enum $name {
            $($(#[$about])* $value,)+
        }

        impl $name {
            /// All values, in the order of declaration.
            pub const ALL: [Self; Self::WORDS.len()] = [$(Self::$value),+];

            /// All words, in the order of the values.
            pub const WORDS: &'static [&'static str] = &[$($word),+];

            /// Returns the value that a word stands for.
            pub fn of_word(word: &str) -> Option<Self> {
                match word {
                    $($word => Some(Self::$value),)+
                    _ => None,
                }
            }

            /// Returns the word for it.
            pub const fn as_str(self) -> &'static str {
                match self {
                    $(Self::$value => $word,)+
                }
            }
        }

        impl std::fmt::Display for $name {
            fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.pad(self.as_str())
            }
        }

        impl serde::Serialize for $name {
            fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
                serializer.serialize_str(self.as_str())
            }
        }
    };
}

pub(crate) use words;
