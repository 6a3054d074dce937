//! The keys of a tablespace.

use super::Word;
use super::kind::{Kind, keys, optional, required};
use crate::cluster::Tablespace;
use crate::message::phrase;

keys!(Tablespace {
    name: required(
        Kind::Text(Word::Object),
        "fast",
        phrase!("The tablespace name is used exactly as written, and is case-sensitive.")
    ),
    location: required(
        Kind::Text(Word::DataDir),
        "/srv/fast/pg",
        phrase!("The directory of the tablespace on every database node, below the mount point of its disk.")
    ),
    owner: optional(
        Kind::Text(Word::Object),
        "postgres",
        "app",
        "The owner of the tablespace, which can create tables and indexes in it: `postgres` or a role from `postgresql.roles`.",
    ),
});
