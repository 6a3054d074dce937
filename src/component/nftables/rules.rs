//! What a change of the closed ports costs.

use super::{RELOADED, TABLE, UNIT, WANTED};
use crate::component::rules::Cost::Reload;
use crate::component::rules::Place::File;
use crate::component::rules::{Effect, NOTHING, Rule, noticed, rule};
use crate::message::phrase;

const CLOSES: Effect = noticed(phrase!(
    "existing connections stay open; only the nodes and `firewall.allow_from` can open new connections to etcd, Patroni and PostgreSQL's own port, which also accepts `postgresql.direct_from`"
));

/// The rows, the narrow ones before the wide ones.
pub(super) const RULES: &[Rule] = &[
    rule("nftables.table", File(TABLE), &[], Reload, CLOSES),
    rule("nftables.unit", File(UNIT), &[], Reload, NOTHING),
    rule("nftables.boot", File(WANTED), &[], Reload, NOTHING),
    rule("nftables.reloaded", File(RELOADED), &[], Reload, NOTHING),
];
