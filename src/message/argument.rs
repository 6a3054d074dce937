//! Converts the arguments of `msg!`. Only the macros use this module.
//!
//! The macros call `(&Argument(&value)).value()`. Method resolution selects [`Nested`] if the value implements [`ToMessage`], because
//! that needs one reference less, and [`Literal`] otherwise.

use std::fmt::Display;

use super::{Message, ToMessage};

/// A value for a placeholder.
pub struct Argument<'a, T: ?Sized>(pub &'a T);

/// An argument that is translated with the message.
pub trait Nested {
    /// Returns the argument's own message.
    fn value(&self) -> Message;
}

impl<T: ToMessage + ?Sized> Nested for Argument<'_, T> {
    fn value(&self) -> Message {
        self.0.to_message()
    }
}

/// An argument that is the same in every language.
pub trait Literal {
    /// Returns the argument as verbatim text.
    fn value(&self) -> Message;
}

impl<T: Display + ?Sized> Literal for &Argument<'_, T> {
    fn value(&self) -> Message {
        Message::verbatim(self.0)
    }
}
