//! The keys of an entry of `haproxy.routes`.

use super::Word;
use super::kind::{Kind, choice, keys, optional, required};
use crate::cluster::{Readers, RouteSettings};
use crate::message::phrase;

keys!(RouteSettings {
    name: required(
        Kind::Text(Word::Identifier),
        "reports",
        phrase!("The name of the route: lower-case letters, digits and `_`.")
    ),
    // A lower port would need a capability in HAProxy's unit, and thus a restart.
    port: required(Kind::Integer(1024, 65535), "5002", phrase!("The port that clients connect to.")),
    to: required(
        choice!(Readers),
        "replicas",
        phrase!(
            "`sync`: the synchronous standbys. `async`: the other replicas. `replicas`: both. `any`: also the leader."
        )
    ),
    nodes: optional(
        Kind::List(&Kind::Text(Word::Node)),
        "[]",
        "[db03]",
        "Limits the route to these nodes. An empty list means all."
    ),
    exclusive: optional(
        Kind::Bool,
        "no",
        "yes",
        "Keeps `nodes` off the replica port, and off every route that does not name them."
    ),
    max_lag: optional(
        Kind::Bytes(0, 1 << 40),
        "(`replica_max_lag`)",
        "64MB",
        "The maximum replication lag of a replica that gets new connections."
    ),
    fallback: optional(Kind::Bool, "no", "yes", "Routes the port to the leader while it has no other server."),
});
