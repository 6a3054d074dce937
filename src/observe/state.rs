//! Queries the state of the files and services on the hosts.

use std::collections::BTreeMap;

use futures_util::future::join_all;

use super::ObserveError;
use crate::cluster::NodeName;
use crate::component::Desired;
use crate::host::{Call, Command, Fleet, Host, HostError};
use crate::message::msg;
use crate::plan::{self, Hosts, ObservedNode};
use crate::platform;
use crate::protocol::{Request, Response};

/// Adds the state to each host that has answered the survey. Returns the errors of the hosts that did not respond.
pub(super) async fn collect(
    fleet: &Fleet,
    desired: &Desired,
    hosts: &mut Hosts,
) -> Result<BTreeMap<NodeName, HostError>, ObserveError> {
    let queries = fleet.hosts().filter_map(|host| {
        let view = hosts.get(&host.name).filter(|view| view.survey.is_some())?;
        let packages = platform::of(&view.facts.as_ref()?.os).map_or("true", |platform| platform.package_query());
        let arguments = plan::state_args(desired.nodes.get(&host.name)?, &view.folders);
        Some(async move { (&host.name, query(host, packages, arguments).await) })
    });
    let mut lost = BTreeMap::new();
    for (name, answer) in join_all(queries).await {
        match answer {
            Ok(Ok(state)) => hosts.entry(name.clone()).or_default().state = Some(state),
            Ok(Err(error)) => {
                let reason = msg!("could not parse the state of files and services from {name}: {error}");
                return Err(ObserveError::Unreadable(reason));
            }
            Err(error) => drop(lost.insert(name.clone(), error)),
        }
    }
    Ok(lost)
}

/// Uses the node program, or the script if that cannot start. The inner error is the text with which the host has failed.
async fn query(host: &Host, packages: &str, arguments: Vec<String>) -> Result<Result<ObservedNode, String>, HostError> {
    let title = msg!("checking files and services");
    let items = arguments.iter().cloned().step_by(2).zip(arguments.iter().skip(1).cloned().step_by(2)).collect();
    match host.call(&Call::new(title.clone(), Request::State { items, package_query: packages.to_owned() })).await {
        Ok(Response::State(sections)) => Ok(ObservedNode::from_sections(&sections).ok_or_else(String::new)),
        Ok(Response::Failed { message }) => Ok(Err(message)),
        Ok(_) => Ok(Err(String::new())),
        Err(HostError::NoPython { .. } | HostError::NodeProgram { .. }) => {
            let output = host.run(&Command::new("state", title, plan::state_script(packages)).args(arguments)).await?;
            Ok(ObservedNode::parse(&output.stdout).ok_or_else(|| output.errors()))
        }
        Err(error) => Err(error),
    }
}
