//! The one table of an inventory's keys: it drives reading, unknown keys, the JSON Schema and docs/reference/inventory.md.

mod advice;
mod artifacts;
mod backup;
mod components;
mod document;
mod extensions;
mod fields;
mod foreign;
mod json;
mod kind;
mod locale;
mod login;
mod monitoring;
mod network;
mod normalize;
mod postgresql;
mod protection;
mod reference;
mod repository;
mod secrets;
mod shape;
mod slots;
mod storage;
mod words;

pub(super) use advice::closest;
pub use document::document;
pub(super) use fields::INVENTORY;
pub use json::json_schema;
pub(super) use kind::{Field, Kind, field};
pub use network::Host;
pub(super) use network::balancer;
pub(super) use normalize::normalize;
pub use reference::reference;
pub(super) use shape::Shaper;
use words::Word;
