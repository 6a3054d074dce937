//! The place of a value in the text.

use saphyr_parser::Span as YamlSpan;

/// A place in the text. Lines count from 1, columns (in characters) from 0.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default)]
pub(in crate::inventory) struct Span {
    /// The line on which it begins.
    pub(in crate::inventory) line: usize,
    /// The column at which it begins.
    pub(in crate::inventory) column: usize,
    /// The line on which it ends.
    pub(in crate::inventory) end_line: usize,
    /// The column behind its last character.
    pub(in crate::inventory) end_column: usize,
}

impl Span {
    /// The very beginning of the file.
    pub(in crate::inventory) const START: Self = Self { line: 1, column: 0, end_line: 1, end_column: 1 };

    /// One character.
    pub(in crate::inventory) const fn point(line: usize, column: usize) -> Self {
        Self { line, column, end_line: line, end_column: column + 1 }
    }

    pub(super) fn from_yaml(span: YamlSpan) -> Self {
        Self {
            line: span.start.line(),
            column: span.start.col(),
            end_line: span.end.line(),
            end_column: span.end.col(),
        }
    }

    /// Leaves out the `|` or `>` of a block scalar, so that an error shows or hides its text.
    pub(super) fn without_indicator(self, lines: &[&str]) -> Self {
        let content = |line: usize| Some((line + 1, lines.get(line)?.find(|c| c != ' ')?));
        (self.line..self.end_line).find_map(content).map_or(self, |(line, column)| Self { line, column, ..self })
    }
}
