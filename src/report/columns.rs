//! Aligns the columns of a table. A cell may have colors and wide characters.

use tabled::builder::Builder;
use tabled::settings::object::Columns;
use tabled::settings::{Alignment, Padding, Style};
pub(super) use textwrap::core::display_width;

/// The rows of a table.
#[derive(Debug, Clone)]
pub struct Table {
    cells: Builder,
    /// The spaces after each column.
    pub(super) gap: usize,
    /// The columns that are aligned to the right.
    pub(super) figures: &'static [usize],
}

impl Table {
    /// Creates a table whose columns are aligned to the left.
    pub fn new(rows: impl IntoIterator<Item = impl IntoIterator<Item = String>>) -> Self {
        let one_line = |cell: String| cell.replace(['\n', '\t'], " ");
        Self { cells: rows.into_iter().map(|row| row.into_iter().map(one_line)).collect(), gap: 2, figures: &[] }
    }

    /// Returns a line for each row. All have the same width and end with a gap, so that a text can follow.
    pub fn padded(&self) -> Vec<String> {
        let mut table = self.cells.clone().build();
        table.with(Style::empty()).with(Padding::new(0, self.gap, 0, 0));
        for column in self.figures {
            table.modify(Columns::one(*column), Alignment::right());
        }
        table.to_string().lines().map(str::to_owned).collect()
    }

    /// Returns a line for each row.
    pub fn lines(&self) -> Vec<String> {
        self.padded().iter().map(|line| line.trim_end().to_owned()).collect()
    }

    /// Returns whether the table fits into a terminal, if there is one.
    pub(super) fn fits(&self, width: Option<usize>) -> bool {
        width.is_none_or(|width| self.padded().first().is_none_or(|line| display_width(line) <= width + self.gap))
    }

    /// Removes these columns in turn, until the table fits.
    pub(super) fn narrowed(mut self, width: Option<usize>, spared: &[usize]) -> Self {
        for (removed, column) in spared.iter().enumerate() {
            if self.fits(width) {
                break;
            }
            self.cells.remove_column(column - spared.iter().take(removed).filter(|other| *other < column).count());
        }
        self
    }
}
