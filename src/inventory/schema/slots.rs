//! The keys of a permanent replication slot.

use super::Word;
use super::kind::{Field, Kind, choice, field, optional, required};
use crate::cluster::{Decoding, Slot, SlotType};
use crate::inventory::value::{Take, Value};
use crate::message::phrase;

/// The keys of one entry of `postgresql.slots`.
pub(super) const SLOT: &[Field] = &[
    required(
        "name",
        Kind::Text(Word::Identifier),
        "barman",
        phrase!("The name of the replication slot: lower-case letters, digits and `_`."),
    ),
    optional(
        "type",
        choice!(SlotType),
        "(`logical` if `database` is set, otherwise `physical`)",
        "logical",
        "The slot's type. A logical slot requires `wal_level: logical` in `postgresql.parameters`.",
    ),
    optional("database", Kind::Text(Word::Object), "(none)", "app", "The database of a logical slot."),
    optional(
        "plugin",
        Kind::Text(Word::Identifier),
        "pgoutput",
        "test_decoding",
        "The output plugin of a logical slot. It must be installed on every node.",
    ),
];

/// `rules::slots` rejects a `type` that does not match the other keys.
impl Take for Slot {
    fn take(value: Option<&Value>) -> Option<Self> {
        let decoding =
            || Some(Decoding { database: field(value, SLOT, "database")?, plugin: field(value, SLOT, "plugin")? });
        Some(Self { name: field(value, SLOT, "name")?, decoding: decoding() })
    }
}
