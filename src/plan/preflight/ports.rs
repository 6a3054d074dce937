//! Checks that no other program listens on a port that the cluster needs.

use crate::cluster::{ComponentName, Endpoint, Node, ServicePort};
use crate::component::{Activation, File, demote, patroni};
use crate::health::{Finding, Listener, Survey};
use crate::message::{Message, msg};
use crate::plan::{Preflight, need, shape};

const ID: &str = "net.ports";

impl Preflight<'_> {
    pub(super) fn ports(&self, node: &Node, survey: &Survey) -> Finding {
        if let Some(finding) = super::failed_query(ID, node, survey, "ss") {
            return finding;
        }
        let cluster = self.cluster;
        let state = self.hosts.get(&node.name).and_then(|host| host.state.as_ref());
        // A host that has a cluster does not say who listens. Whether it is ours is in its state, which a look that ended early lacks.
        let unclear = |listener: &Listener| state.is_none() && listener.program.is_empty();
        let ours = |component: ComponentName| {
            let unit = component.unit();
            state
                .filter(|seen| shape::owns(cluster, seen, component))
                .and_then(|seen| seen.units.get(&unit))
                // One that is just stopping, by a run that has broken off, has its port still.
                .is_some_and(|state| !matches!(&*state.active, "inactive" | "failed"))
        };
        let is_member = state.is_some_and(|seen| shape::owns(cluster, seen, ComponentName::Patroni));
        if let Some(finding) = self.without_patroni(node).filter(|_| is_member && !ours(ComponentName::Patroni)) {
            return finding;
        }
        let taken: Vec<Message> = cluster
            .service_ports()
            .into_iter()
            .filter(|port| node.runs(port.component))
            .filter_map(|ServicePort { endpoint, number: port, component, .. }| {
                let listener = survey.listeners.iter().find(|listener| listener.port == port && !unclear(listener))?;
                if ours(component) && !self.comes_to(node, component, port) {
                    return self.blocks_wildcard(survey, port).filter(|_| endpoint == Some(Endpoint::Postgresql));
                }
                let component =
                    if endpoint == Some(Endpoint::Postgresql) { ComponentName::Postgresql } else { component }.title();
                let program = if listener.program.is_empty() {
                    msg!("an unknown program")
                } else {
                    Message::verbatim(&listener.program)
                };
                let pid = listener.pid.map_or_default(|pid| Message::verbatim(format!(" (PID {pid})")));
                let program = Message::concat([program, pid]);
                Some(msg!("port {port} is needed for {component}, but is in use by {program}"))
            })
            .collect();
        if !taken.is_empty() {
            return Finding::down(ID, &node.name, Message::clauses(taken))
                .remedy(msg!("Stop the program that uses the port, or set another port in the inventory."));
        }
        let text = if survey.listeners.iter().any(unclear) {
            msg!("not checked: the listening programs could not be identified yet")
        } else {
            msg!("all required ports are free or used by this cluster")
        };
        Finding::ok(ID, &node.name, text)
    }

    /// Reports a second listener on PostgreSQL's port, if the plan makes PostgreSQL listen on all addresses.
    fn blocks_wildcard(&self, survey: &Survey, port: u16) -> Option<Message> {
        let widens = self.plan?.actions.iter().any(|action| action.rules.contains(&patroni::LISTENS_EVERYWHERE));
        (widens && survey.listeners.iter().filter(|listener| listener.port == port).count() > 1).then(|| {
            msg!("PostgreSQL needs port {port} on all addresses, but that port is also in use on another address")
        })
    }

    /// Reports the node's own PostgreSQL, if it has answered. The caller knows that its Patroni is stopped.
    fn without_patroni(&self, node: &Node) -> Option<Finding> {
        let (name, state) = (&node.name, self.cluster_state?);
        let server = state.databases.get(name)?;
        if server.parameters.get("data_directory")?.setting != self.hosts.get(name)?.folder(ComponentName::Postgresql) {
            return None;
        }
        Some(match state.leader.as_ref().filter(|leader| *leader != name && !server.in_recovery) {
            Some(leader) => Finding::down(
                ID,
                name,
                msg!("split brain: PostgreSQL is running as a primary on {name} without Patroni, but {leader} is the leader"),
            )
            .remedy(demote([name])),
            None => Finding::down(ID, name, msg!("PostgreSQL is running on {name} without Patroni"))
                .remedy(msg!("Run `systemctl start patroni` on {name}. Patroni then manages the running server again.")),
        })
    }

    /// Whether a service that runs is to listen at a port that its present files do not name.
    fn comes_to(&self, node: &Node, component: ComponentName, port: u16) -> bool {
        let (Some(host), Some(wanted)) =
            (self.hosts.get(&node.name), self.desired.and_then(|desired| desired.nodes.get(&node.name)))
        else {
            return false;
        };
        let Some((state, unit)) =
            host.state.as_ref().and_then(|state| Some((state, state.units.get(&component.unit())?)))
        else {
            return false;
        };
        let port = port.to_string();
        let names = |text: &str| text.split(|letter: char| !letter.is_ascii_digit()).any(|number| number == port);
        let files =
            wanted.files.iter().filter(|file| file.component == component && file.activation != Activation::None);
        let mut of_port = files.filter(|file| names(file.content.expose())).peekable();
        // A file that is as wanted was not read here, and one that was edited since says nothing of what the service has.
        let is_new = |file: &File| {
            let live = host.live.get(&file.path).filter(|_| !need::newer(file, state, unit));
            live.is_some_and(|text| !names(text))
        };
        of_port.peek().is_some() && of_port.all(is_new)
    }
}
