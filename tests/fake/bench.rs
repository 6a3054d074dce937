//! All that a run needs, with every program in the cache already; runs over made-up hosts, and what they said.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::OnceLock;

use quorate::apply::{ApplyError, Destroyed, Outcome, apply, destroy, operate, preview};
use quorate::artifact::{Bundle, Catalogue, Recipe, Store};
use quorate::cluster::{Cluster, Facts, Identifier, NodeName, ParameterValue, Secrets};
use quorate::component::{Desired, Inputs, Templates, desired};
use quorate::health::{Finding, Survey};
use quorate::inventory::cluster_settings;
use quorate::observe::{Event, Events, Extent, Observation, ObserveError, Operator, RunContext, observe, verify};
use quorate::plan::{DataFate, Explanation, Operation, Plan};
use quorate::report::{self, Style};
use serde_json::Value;

use super::{Shared, World};
use crate::common;

/// What a run needs.
pub(crate) struct Bench {
    pub(crate) cluster: Cluster,
    pub(crate) secrets: Secrets,
    pub(crate) templates: Templates,
    pub(crate) catalogue: Catalogue,
    pub(crate) store: Store,
    pub(crate) operator: Operator,
    pub(crate) dcs: Value,
    /// Where packages and programs come from instead of the cache.
    pub(crate) bundle: Option<Bundle>,
    /// The checks that `--ignore` names.
    pub(crate) ignored: BTreeSet<String>,
    /// The hosts of a workflow that needs those of both sites.
    pub(crate) hosts: Option<Box<Cluster>>,
    _cache: tempfile::TempDir,
}

/// What a run ended with, and what it told.
pub(crate) struct Ran {
    pub(crate) outcome: Result<Outcome, ApplyError>,
    pub(crate) events: Vec<Event>,
    /// The ids that were shown for approval.
    pub(crate) planned: Vec<String>,
}

impl Ran {
    pub(crate) fn code(&self) -> u8 {
        self.outcome.as_ref().map_or_else(ApplyError::exit_code, |_| 0)
    }

    /// The ids of actions that were done, in order.
    pub(crate) fn done(&self) -> Vec<String> {
        let done = |event: &Event| if let Event::ActionDone { id, .. } = event { Some(id.clone()) } else { None };
        self.events.iter().filter_map(done).collect()
    }
}

impl Bench {
    pub(crate) fn new() -> Self {
        Self::of(common::cluster(3))
    }

    /// The same with one synchronous standby instead of a quorum.
    pub(crate) fn with_named_standby() -> Self {
        Self::of(common::shaped(
            &["etcd,postgresql,haproxy,keepalived"; 3],
            "vip: 192.168.13.48\ndurability: sync-strict",
        ))
    }

    pub(crate) fn of(cluster: Cluster) -> Self {
        let secrets = common::secrets(&cluster);
        let cache = tempfile::tempdir().unwrap();
        let mut bench = Self {
            secrets,
            templates: Templates::embedded().unwrap(),
            catalogue: Catalogue::embedded().unwrap(),
            store: Store::new(cache.path()),
            operator: operator("aki"),
            dcs: Value::Null,
            bundle: None,
            ignored: BTreeSet::new(),
            cluster,
            hosts: None,
            _cache: cache,
        };
        bench.dcs = bench.fill();
        bench
    }

    /// What the hosts are.
    pub(crate) fn facts(&self) -> BTreeMap<NodeName, Facts> {
        let nodes = self.cluster.nodes.iter();
        nodes
            .map(|node| {
                let survey = Survey::parse(super::survey(&node.address.to_string(), 1e9).as_bytes()).unwrap();
                (node.name.clone(), survey.facts(self.cluster.client_network(node)).unwrap())
            })
            .collect()
    }

    /// What the inventory asks for.
    pub(crate) fn desired(&self) -> Desired {
        let inputs = Inputs { cluster: &self.cluster, facts: &self.facts(), secrets: &self.secrets };
        desired(&inputs, &self.templates).unwrap()
    }

    /// Puts every program that the inventory asks for into the cache; the settings that it asks for.
    pub(crate) fn fill(&self) -> Value {
        self.fill_for(&self.facts())
    }

    /// Like [`Self::fill`], for other hosts.
    pub(crate) fn fill_for(&self, facts: &BTreeMap<NodeName, Facts>) -> Value {
        let wanted =
            desired(&Inputs { cluster: &self.cluster, facts, secrets: &self.secrets }, &self.templates).unwrap();
        for (name, node) in &wanted.nodes {
            for program in &node.programs {
                let recipe = Recipe::of(program, &facts[name].os, facts[name].arch, &self.catalogue).unwrap();
                self.store.write(&self.store.built(&recipe.key), &archive(&recipe.system)).unwrap();
            }
        }
        wanted.dcs
    }

    /// What the preflight says.
    pub(crate) fn preflight(&self, world: &Shared) -> Result<Vec<Finding>, ObserveError> {
        self.within(world, async |setting| {
            match observe(setting, &world.fleet(), &Events::channel().0, Extent::WithoutWrite).await {
                Ok(seen) => Ok(seen.preflight(setting)),
                Err(ObserveError::Refused(findings)) => Ok(findings),
                Err(error) => Err(error),
            }
        })
    }

    /// The observation and the preflight findings, with the simulated installations.
    pub(crate) fn preview(&self, world: &Shared) -> Result<(Observation, Vec<Finding>), ApplyError> {
        self.within(world, async |setting| {
            let seen = Box::pin(preview(setting, &world.fleet(), &Events::channel().0, Extent::Plan)).await?;
            let findings = seen.preflight(setting);
            Ok((seen, findings))
        })
    }

    /// The plan as people see it, on a terminal of that width or in a pipe.
    pub(crate) fn shown(&self, world: &Shared, width: Option<usize>) -> String {
        self.shown_as(world, Style { width, ..Style::default() })
    }

    /// The plan as it is shown in that style.
    pub(crate) fn shown_as(&self, world: &Shared, style: Style) -> String {
        self.within(world, async |setting| {
            let seen = observe(setting, &world.fleet(), &Events::channel().0, Extent::WithoutWrite).await.unwrap();
            let (situation, text) = (seen.situation(setting), &setting.operator.inventory);
            let explanation = Explanation::of(situation, &seen.plan, setting.secrets, text, cluster_settings);
            report::plan(setting, &seen, &explanation, style)
        })
    }

    /// What `verify` says.
    pub(crate) fn verify(&self, world: &Shared) -> Result<Vec<Finding>, ObserveError> {
        self.within(world, async |setting| verify(setting, &world.fleet()).await)
    }

    /// Bare hosts.
    pub(crate) fn world(&self) -> Shared {
        let mut dcs = self.dcs.clone();
        // A test may have selected a version of Patroni since, whose default has no quorum.
        if self.cluster.durability == quorate::cluster::Durability::SyncStrict {
            dcs["synchronous_mode"] = true.into();
        }
        Shared::bare(&self.cluster, dcs)
    }

    /// Hosts that the article's inventory was applied to.
    pub(crate) fn installed() -> Shared {
        static INSTALLED: OnceLock<World> = OnceLock::new();
        Shared::of(INSTALLED.get_or_init(|| Self::new().install().with(|world| world.clone())).clone())
    }

    /// Hosts that this inventory was applied to.
    pub(crate) fn install(&self) -> Shared {
        let world = self.world();
        self.run(&world).outcome.unwrap();
        world.with(|world| world.seen.clear());
        world
    }

    pub(crate) fn within<T>(&self, world: &Shared, work: impl AsyncFnOnce(&RunContext<'_>) -> T) -> T {
        let Self { cluster, secrets, templates, catalogue, store, operator, .. } = self;
        let bundle = self.bundle.as_ref();
        let setting =
            RunContext { cluster, secrets, templates, catalogue, store, operator, ignored: &self.ignored, bundle };
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().start_paused(true).build().unwrap();
        world.sites().iter().for_each(|site| site.with(World::begin));
        world.with(|world| world.follow(cluster));
        runtime.block_on(work(&setting))
    }

    /// One run over the fakes.
    pub(crate) fn run(&self, world: &Shared) -> Ran {
        self.run_if(world, |_| Ok(()))
    }

    /// One run, if what it would do is approved.
    pub(crate) fn run_if(&self, world: &Shared, approve: impl FnOnce(&Observation) -> Result<(), ApplyError>) -> Ran {
        self.within(world, async |setting| {
            let (events, received) = Events::channel();
            run(setting, world, &events, approve, received).await
        })
    }

    /// What an operator asks of a running cluster, done over the fakes.
    pub(crate) fn operate(&self, world: &Shared, operation: &Operation) -> Ran {
        self.within(world, async |setting| {
            let (events, received) = Events::channel();
            let (mut fleet, mut planned) = (world.fleet(), Vec::new());
            let outcome = operate(setting, &mut fleet, &events, operation, async |seen| {
                planned = ids(seen);
                tokio::time::sleep(world.with(|world| world.thought)).await;
                Ok(())
            });
            let outcome = Box::pin(outcome).await;
            fleet.close().await;
            Ran { outcome, events: told(received), planned }
        })
    }

    /// Two runs at the same time, each with its own operator; the other one begins later by a while.
    pub(crate) fn race(&self, other: &Self, world: &Shared, late: std::time::Duration) -> [Ran; 2] {
        self.within(world, async |mine| {
            let ignored = BTreeSet::new();
            let theirs = RunContext {
                cluster: &other.cluster,
                secrets: &other.secrets,
                templates: &other.templates,
                catalogue: &other.catalogue,
                store: &other.store,
                operator: &other.operator,
                ignored: &ignored,
                bundle: None,
            };
            let ((one, told), (two, said)) = (Events::channel(), Events::channel());
            let second = async {
                tokio::time::sleep(late).await;
                Box::pin(run(&theirs, world, &two, |_| Ok(()), said)).await
            };
            let (first, second) = tokio::join!(run(mine, world, &one, |_| Ok(()), told), second);
            [first, second]
        })
    }

    /// Takes the cluster away.
    pub(crate) fn destroy(&self, world: &Shared, data: DataFate) -> Result<Destroyed, ApplyError> {
        self.removal(world, data, Ok(()))
    }

    /// Takes it away, data too, if that is approved.
    pub(crate) fn destroy_if(&self, world: &Shared, approved: Result<(), ApplyError>) -> Result<Destroyed, ApplyError> {
        self.removal(world, DataFate::Goes, approved)
    }

    fn removal(
        &self,
        world: &Shared,
        data: DataFate,
        approved: Result<(), ApplyError>,
    ) -> Result<Destroyed, ApplyError> {
        self.within(world, async |setting| {
            let mut fleet = world.fleet();
            let done = destroy(setting, &mut fleet, &Events::channel().0, data, async |_| approved).await;
            fleet.close().await;
            done
        })
    }

    /// What a run would do now.
    pub(crate) fn plan(&self, world: &Shared) -> Result<Plan, ObserveError> {
        self.within(world, async |setting| {
            observe(setting, &world.fleet(), &Events::channel().0, Extent::WithoutWrite).await.map(|seen| seen.plan)
        })
    }
}

async fn run(
    setting: &RunContext<'_>,
    world: &Shared,
    events: &Events,
    approve: impl FnOnce(&Observation) -> Result<(), ApplyError>,
    received: tokio::sync::mpsc::UnboundedReceiver<Event>,
) -> Ran {
    let mut planned = Vec::new();
    let mut fleet = world.fleet();
    let approve = async |seen: &Observation| {
        planned = ids(seen);
        let approved = approve(seen);
        tokio::time::sleep(world.with(|world| world.thought)).await;
        approved
    };
    let outcome = apply(setting, &mut fleet, events, approve).await;
    fleet.close().await;
    Ran { outcome, events: told(received), planned }
}

fn ids(seen: &Observation) -> Vec<String> {
    seen.plan.actions.iter().map(|action| action.id.clone()).collect()
}

/// All events of a run that has ended.
fn told(mut received: tokio::sync::mpsc::UnboundedReceiver<Event>) -> Vec<Event> {
    std::iter::from_fn(|| received.try_recv().ok()).collect()
}

/// The smallest archive that is shipped to a host of that system.
pub(crate) fn archive(system: &str) -> Vec<u8> {
    let mut archive = tar::Builder::new(flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast()));
    let text = format!("{system}\n");
    let mut header = tar::Header::new_gnu();
    header.set_size(text.len() as u64);
    header.set_mode(0o644);
    archive.append_data(&mut header, quorate::artifact::MARK, text.as_bytes()).unwrap();
    archive.into_inner().unwrap().finish().unwrap()
}

pub(crate) fn operator(user: &str) -> Operator {
    Operator {
        user: user.to_owned(),
        machine: "ws1".to_owned(),
        command: "apply".to_owned(),
        inventory: "cluster: ha\n".to_owned(),
        file: "/home/ops/quorate.yml".to_owned(),
    }
}

/// A bench whose inventory is changed.
pub(crate) fn changed(change: impl FnOnce(&mut Cluster)) -> Bench {
    let mut bench = Bench::new();
    change(&mut bench.cluster);
    bench.fill();
    bench
}

/// Sets a parameter of PostgreSQL.
pub(crate) fn set(cluster: &mut Cluster, parameter: &str, value: i64) {
    cluster.postgresql.parameters.insert(Identifier::new(parameter).unwrap(), ParameterValue::Integer(value));
}
