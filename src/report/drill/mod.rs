//! The report of `quorate drill run`: a summary for the terminal, and a self-contained HTML page.

mod page;
mod summary;
mod text;
mod timeline;

pub use page::drill_page;
pub use summary::drill_summary;

use crate::health::drill::Drill;
use crate::message::Message;

/// Describes a drill in one line, such as "stop HAProxy".
pub fn drill_title(drill: Drill) -> Message {
    drill.title()
}
