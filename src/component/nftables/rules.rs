//! What a change of the closed ports costs.

use super::{RELOADED, TABLE, UNIT, WANTED};
use crate::cluster::ComponentName;
use crate::component::rules::Cost::Reload;
use crate::component::rules::Place::File;
use crate::component::rules::{Effect, NOTHING, Rule, noticed, rule};
use crate::message::phrase;

const NFTABLES: ComponentName = ComponentName::Nftables;
const CLOSES: Effect = noticed(phrase!(
    "existing connections stay open; only the nodes and `firewall.allow_from` can open new connections to etcd, Patroni and PostgreSQL's own port"
));

/// The rows, the narrow ones before the wide ones.
pub(super) const RULES: &[Rule] = &[
    rule("nftables.table", NFTABLES, File(TABLE), &[], Reload, CLOSES),
    rule("nftables.unit", NFTABLES, File(UNIT), &[], Reload, NOTHING),
    rule("nftables.boot", NFTABLES, File(WANTED), &[], Reload, NOTHING),
    rule("nftables.reloaded", NFTABLES, File(RELOADED), &[], Reload, NOTHING),
];
