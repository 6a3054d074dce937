//! Gives every host both sets of files while the old services keep running.

use std::rc::Rc;

use futures_util::future::join_all;
use serde_json::{Value, json};

use super::Adoption;
use super::conclusion::discard;
use super::hosts::{Statuses, component};
use crate::apply::database::roles;
use crate::apply::install::prepare;
use crate::apply::run::Run;
use crate::apply::{ApplyError, open_firewalls, record};
use crate::cluster::{Cluster, Endpoint, NodeName, PROBE_ROLE, REPLICATION_ROLE, REWIND_ROLE, member_slot};
use crate::component::DesiredNode;
use crate::existing::{Existing, Program};
use crate::message::msg;
use crate::observe::{Event, Observation};
use crate::plan::{PendingPatch, Verb};
use crate::protocol::{AdoptedServer, AdoptedService, AdoptionStep, HostAdoption, ServiceAdoption};
use crate::workflow::session::out_of_order;
use crate::workflow::{Cause, Session, Stage, task};

pub(super) const SERVICES: [AdoptedService; 4] =
    [AdoptedService::Etcd, AdoptedService::Patroni, AdoptedService::Haproxy, AdoptedService::Keepalived];

/// Returns the dynamic configuration until `--finish`. It restarts no PostgreSQL, and waits for no member that does not exist yet.
fn first_settings(cluster: &Cluster, existing: &Existing, wanted: &Value) -> Value {
    let mut settings = wanted.clone();
    let Some(old) = &existing.patroni else {
        settings["slots"] = json!({});
        settings["synchronous_mode_strict"] = false.into();
        return settings;
    };
    // Patroni restarts the replicas to copy a new permanent logical slot.
    let members = cluster.database_nodes().map(|node| &node.name).filter(|name| has_server(existing, name));
    let members = members.map(member_slot).filter_map(|slot| Some((wanted["slots"].get(&slot)?.clone(), slot)));
    let declared = cluster.postgresql.slots.iter().map(|slot| slot.name.to_string());
    let kept = declared.filter_map(|slot| Some((old.dynamic["slots"].get(&slot)?.clone(), slot)));
    settings["slots"] = members.chain(kept).map(|(entry, slot)| (slot, entry)).collect();
    settings
}

fn has_server(existing: &Existing, name: &NodeName) -> bool {
    existing.host(name).is_some_and(|host| host.postgresql.is_some())
}

fn old_units(existing: &Existing, name: &NodeName, program: Program) -> Vec<String> {
    let services = existing.host(name).into_iter().flat_map(|host| &host.services);
    services.filter(|service| service.program == program).map(|service| service.unit.clone()).collect()
}

fn service_plan(
    existing: &Existing,
    name: &NodeName,
    wanted: &DesiredNode,
    service: AdoptedService,
) -> ServiceAdoption {
    let program = match service {
        AdoptedService::Etcd => Program::Etcd,
        AdoptedService::Patroni => Program::Patroni,
        AdoptedService::Haproxy => Program::Haproxy,
        AdoptedService::Keepalived => Program::Keepalived,
    };
    let own = component(service);
    let programs = wanted.programs.iter().filter(|one| one.component == own);
    let links = programs
        .flat_map(|one| one.links.iter().map(|(link, target)| (link.clone(), format!("{}/{target}", one.root))));
    ServiceAdoption {
        service,
        old_units: old_units(existing, name, program),
        unit: own.unit(),
        files: wanted.files.iter().filter(|file| file.component == own).map(|file| file.path.clone()).collect(),
        links: links.collect(),
    }
}

fn host_plan(run: &Run<'_>, existing: &Existing, name: &NodeName, settings: &Value) -> Option<HostAdoption> {
    let (cluster, observation) = (run.context.cluster, run.observation);
    let (wanted, view) = observation.desired.nodes.get(name).zip(observation.hosts.get(name))?;
    let own_units = old_units(existing, name, Program::Postgresql);
    let mut masked_units = [wanted.masked.clone(), own_units.clone()].concat();
    masked_units.sort();
    masked_units.dedup();
    let server = existing.host(name).and_then(|host| host.postgresql.as_ref()).map(|server| AdoptedServer {
        data_directory: observation.data_dir(name).to_owned(),
        programs: view.programs.clone(),
        port: cluster.postgresql.port,
        config_file: server.config_file.clone(),
        hba_file: server.hba_file.clone(),
        ident_file: server.ident_file.clone(),
        old_units: own_units,
        python: view.python.clone(),
        member_slots: cluster.database_nodes().map(|node| member_slot(&node.name)).collect(),
    });
    Some(HostAdoption {
        services: SERVICES.map(|service| service_plan(existing, name, wanted, service)).into(),
        server,
        masked_units,
        directories: wanted.directories.iter().map(|directory| directory.path.clone()).collect(),
        etcd_directory: cluster.etcd.data_dir.display().to_string(),
        patroni_address: cluster.address(Endpoint::Patroni, cluster.node(name)?),
        vip: cluster.vip().map(|vip| vip.address.to_string()),
        settings: settings.clone(),
    })
}

/// Reduces a plan to what leaves the old services alone, and makes it stage all files of the new ones.
fn restrict(observation: &mut Observation, existing: &Existing) {
    for (name, node) in &mut observation.plan.nodes {
        let wanted = observation.desired.nodes.get(name).into_iter().flat_map(|wanted| &wanted.files);
        node.files = wanted.filter(|file| SERVICES.map(component).contains(&file.component)).cloned().collect();
        // The links and the masks change with their service.
        node.links.clear();
        if has_server(existing, name) {
            node.mask.clear();
        }
        node.restores_base_file = false;
    }
}

/// Installs packages and programs, saves the old files, validates the new files, and creates the roles that the new Patroni needs.
pub(super) struct Prepare;

impl Stage<Adoption> for Prepare {
    const NAME: &'static str = "prepare";

    async fn is_complete(&self, adoption: &Adoption, _: &Session<'_>) -> Result<bool, ApplyError> {
        Ok(adoption.takeover.is_prepared)
    }

    async fn run(&self, adoption: &mut Adoption, session: &Session<'_>) -> Result<(), ApplyError> {
        let (existing, observation) = adoption.reviewed.take().ok_or_else(out_of_order)?;
        let mut observation = Rc::into_inner(observation).ok_or_else(out_of_order)?;
        adoption.has_traces = true;
        // As in a first installation, no port is closed yet, and no health check of quorate's services follows.
        let leader = observation.cluster_state.leader.take();
        let run_id = session.fleet.run_id().ok_or_else(out_of_order)?;
        Box::pin(open_firewalls(&session.run_with(Some(&observation))?, run_id)).await?;
        observation.cluster_state.leader = leader;
        restrict(&mut observation, &existing);
        let run = &session.run_with(Some(&observation))?;
        let actions = observation.plan.actions.iter().filter(|action| action.verb() == Verb::Prepare).count();
        session.events.send(Event::Approved { actions, ms: 0 });
        let programs = Box::pin(prepare::fetch_and_install(run)).await?;
        let settings = &first_settings(session.cluster, &existing, &observation.desired.dcs);
        let keeping = session.fleet.hosts().map(async |host| {
            let plan = Box::new(host_plan(run, &existing, &host.name, settings).ok_or_else(out_of_order)?);
            task::perform(session.events, [host], msg!("saving the old files"), &AdoptionStep::KeepOld { plan }).await
        });
        join_all(keeping).await.into_iter().collect::<Result<(), ApplyError>>()?;
        Box::pin(prepare::hosts(run, &programs)).await?;
        task::perform(session.events, session.fleet.hosts(), msg!("saving the new files"), &AdoptionStep::KeepNew)
            .await?;
        adoption.hosts = Statuses::read(session).await?;
        let primary = adoption.hosts.primary(session)?.ok_or_else(ApplyError::changed_since_planning)?;
        roles::apply_on(run, primary, &[REPLICATION_ROLE, REWIND_ROLE, PROBE_ROLE]).await?;
        // The next `apply` then replaces an old entry by the slot's mirror, in one change.
        for (slot, entry) in settings["slots"].as_object().into_iter().flatten() {
            if observation.desired.dcs["slots"].get(slot).is_none() {
                let (patch, undo) = (json!({"slots": {slot: entry}}), json!({"slots": {slot: null}}));
                record::write_intent(run, &PendingPatch { patch, undo, ..PendingPatch::default() }).await?;
            }
        }
        adoption.takeover.is_prepared = true;
        Ok(())
    }

    async fn undo(&self, adoption: &mut Adoption, session: &Session<'_>, _: Cause) -> Result<(), ApplyError> {
        if adoption.takeover.is_prepared { Ok(()) } else { discard(adoption, session).await }
    }
}
