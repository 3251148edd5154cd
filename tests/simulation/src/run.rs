//! Runs the simulation of one seed, and returns its result.

mod scenario;

use crate::{
    cluster::{Cluster, ClusterSize},
    disasters::DisasterOptions,
    faults::{FaultSet, TargetedFault},
    history::History,
    invariant::{Invariant, Violation, linearizable, no_resurrection, readable, responses},
    observer::Observer,
    random::Rng,
    script::Scripted,
    sets::SetsOptions,
    sites::Incident,
    versions::{object_paths, owner::Script},
    workload::ClientBugs,
};
use std::{collections::BTreeMap, panic::AssertUnwindSafe, sync::Arc, time::Duration};

/// A callback through which a test manipulates the cluster.
pub type TestHook = Arc<dyn Fn(RunPhase, &mut Cluster<'_>) + Send + Sync>;

/// The options of a simulation.
#[derive(Clone)]
pub struct Options {
    /// The faults that may be injected.
    pub enabled_faults: FaultSet,
    /// Faults targeted at stages, injected in order.
    pub targets: Vec<TargetedFault>,
    /// Whether this is the short small-object scenario: few objects, none large, short pauses and faults, and often a
    /// single metadata node, whose clock runs fast while the cluster settles.
    pub small_scenario: bool,
    /// The number of simulated months, each with a dead disk and a round of work, and no help from an operator. With 0
    /// there is one round, after which an operator repairs everything.
    pub months: u32,
    /// Whether metadata nodes join and leave under load, and are finally all lost and restored from a backup.
    pub members: bool,
    /// Whether a metadata node is replaced seven times, with a crash at a different step each time.
    pub steps: bool,
    /// Whether this is the health scenario: a few objects lose chunks while clients read them and query health.
    pub health: bool,
    /// Whether this is the re-encoding scenario. With all faults enabled, a quarter of its seeds still get none.
    pub reencode: bool,
    /// Whether an operator denies what a user keeps requesting.
    pub rights: bool,
    /// Whether clients race to rename a few objects.
    pub renames: bool,
    /// Whether the clocks of all metadata nodes are wrong for a moment.
    pub clocks: bool,
    /// Whether this is the replication scenario, which has a second cluster.
    pub replication: bool,
    /// Whether this is the network scenario: daemons watch their links, most faults hit links, an account fills its
    /// quota, and a host is stopped if the cluster allows it.
    pub network: bool,
    /// If set, this is the scenario of [replica sets](crate::sets), which stops at its first violation.
    pub sets: Option<SetsOptions>,
    /// If set, this is the scenario of [disasters](crate::disasters).
    pub disasters: Option<DisasterOptions>,
    /// If set, a test's [script](crate::script) replaces the workload and the faults.
    pub scripted: Option<Scripted>,
    /// The number of data partitions.
    pub partitions: u32,
    /// What happens in the replication scenario. With `None`, the seed decides.
    pub incident: Option<Incident>,
    /// The number of clients.
    pub clients: u32,
    /// The number of operations per client. In the health scenario, the maximum number of fault rounds.
    pub operations: u32,
    /// The number of clients that also send requests about versions and locks. Each adds a gateway.
    pub owners: u32,
    /// The number of such requests per client.
    pub requests: u32,
    /// Scripted requests that each such client sends first.
    pub script: Script,
    /// The size of the cluster. With `None`, the seed decides.
    pub size: Option<ClusterSize>,
    /// Deliberate bugs in the clients.
    pub bugs: ClientBugs,
    /// If set, only this invariant is checked, and the simulation stops at its first violation.
    pub only: Option<Invariant>,
    /// If set, keeps a trace of the most recent events. With `true`, also prints every event.
    pub trace: Option<bool>,
    /// Called at each [`RunPhase`].
    pub hook: Option<TestHook>,
}

/// The points of a run at which the hook is called.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RunPhase {
    /// The cluster is up and clients are about to begin.
    Up,
    /// In the re-encoding scenario: the samples are stored. In the replication scenario: the rule is.
    Stored,
    /// In the re-encoding scenario: slow readers are about to continue.
    Converted,
    /// In the replication scenario: both sites have just lost disks.
    DisksLost,
    /// Clients are done and faults have stopped.
    Done,
    /// The final read of all objects has finished.
    FinalReadDone,
    /// The cluster is idle, and the final checks are about to run.
    Idle,
}

impl Default for Options {
    fn default() -> Self {
        Self {
            enabled_faults: FaultSet::ALL,
            targets: Vec::new(),
            small_scenario: false,
            months: 0,
            members: false,
            steps: false,
            health: false,
            reencode: false,
            rights: false,
            renames: false,
            clocks: false,
            replication: false,
            network: false,
            sets: None,
            disasters: None,
            scripted: None,
            partitions: 1,
            incident: None,
            clients: 3,
            operations: 25,
            owners: 2,
            requests: 35,
            script: &[],
            size: None,
            bugs: ClientBugs::default(),
            only: None,
            trace: None,
            hook: None,
        }
    }
}

impl Options {
    /// The [small-object](Self::small_scenario) scenario.
    pub fn small() -> Self {
        Self {
            small_scenario: true,
            clients: 2,
            operations: 14,
            owners: 1,
            requests: 24,
            ..Self::default()
        }
    }

    /// The [health](Self::health) scenario.
    pub fn health() -> Self {
        Self { health: true, operations: 4, owners: 0, ..Self::small() }
    }

    /// The [re-encoding](Self::reencode) scenario.
    pub fn reencode() -> Self {
        Self { reencode: true, clients: 1, operations: 3, owners: 0, ..Self::small() }
    }

    /// The scenario of [clocks](Self::clocks).
    pub fn clocks() -> Self {
        Self { clocks: true, enabled_faults: FaultSet::NONE, owners: 0, ..Self::small() }
    }

    /// The scenario of [rights](Self::rights).
    pub fn rights() -> Self {
        let enabled_faults = FaultSet { losses: false, ..FaultSet::ALL };
        Self { rights: true, enabled_faults, ..Self::default() }
    }

    /// The scenario of [renames](Self::renames).
    pub fn renames() -> Self {
        let enabled_faults = FaultSet { losses: false, ..FaultSet::ALL };
        Self {
            renames: true,
            enabled_faults,
            clients: 3,
            operations: 24,
            owners: 0,
            ..Self::small()
        }
    }

    /// The [replication](Self::replication) scenario.
    pub fn replication() -> Self {
        let enabled_faults = FaultSet { losses: false, ..FaultSet::ALL };
        Self { replication: true, enabled_faults, operations: 8, ..Self::small() }
    }

    /// The [network](Self::network) scenario.
    pub fn network() -> Self {
        Self { network: true, partitions: 3, operations: 10, requests: 12, ..Self::small() }
    }

    /// The scenario of [replica sets](Self::sets).
    pub fn sets() -> Self {
        let sets = Some(SetsOptions::default());
        Self { sets, enabled_faults: FaultSet::NONE, owners: 0, ..Self::small() }
    }

    /// The scenario of [disasters](Self::disasters).
    pub fn disasters() -> Self {
        let disasters = Some(DisasterOptions::default());
        Self { disasters, enabled_faults: FaultSet::NONE, owners: 0, ..Self::small() }
    }

    /// Whether any fault may be injected.
    pub fn has_faults(&self) -> bool {
        self.enabled_faults != FaultSet::NONE || !self.targets.is_empty()
    }

    /// The [membership](Self::members) scenario.
    pub fn members() -> Self {
        let size = Some(ClusterSize { metas: 1, volumes: vec![2; 4], gateways: 0 });
        Self { months: 0, members: true, partitions: 3, size, operations: 14, ..Self::years() }
    }

    /// The scenario with a crash at each [step](Self::steps) of a replacement. It has no other faults.
    pub fn steps() -> Self {
        Self { months: 0, steps: true, enabled_faults: FaultSet::NONE, ..Self::years() }
    }

    /// Whether background workers finish their passes within seconds.
    pub fn fast_maintenance(&self) -> bool {
        self.months > 0 || self.members || self.steps
    }

    /// The scenario of 36 [months](Self::months).
    pub fn years() -> Self {
        let size = Some(ClusterSize { metas: 3, volumes: vec![2; 4], gateways: 0 });
        let enabled_faults = FaultSet { losses: false, ..FaultSet::ALL };
        Self {
            months: 36,
            enabled_faults,
            size,
            clients: 2,
            operations: 8,
            owners: 0,
            ..Self::default()
        }
    }
}

/// The result of a simulation.
#[derive(Debug, Clone)]
pub struct RunResult {
    /// The seed.
    pub seed: u64,
    /// The violations that were found.
    pub violations: Vec<Violation>,
    /// The hash of all events.
    pub hash: String,
    /// The number of events.
    pub events: u64,
    /// The simulated duration.
    pub simulated: Duration,
    /// The number of operations by outcome.
    pub operations: BTreeMap<&'static str, u64>,
    /// The number of operations with a definite result, by action.
    pub completed: BTreeMap<&'static str, u64>,
    /// The number of requests about versions and locks, by kind and status.
    pub requests: BTreeMap<String, BTreeMap<String, u64>>,
    /// The counts of stages, faults and other events.
    pub totals: BTreeMap<String, u64>,
    /// Whether clients started at the previous release's feature level, and the cluster was upgraded while they worked.
    pub upgraded_under_load: bool,
    /// The most recent events, if tracing was enabled.
    pub recent_events: Vec<String>,
}

/// Runs one seed on a new thread, so that no thread-local state is left from another run.
pub fn run(seed: u64, options: &Options) -> RunResult {
    if !cfg!(tokio_unstable) {
        panic!(
            "turmoil needs the flag in tests/cargo-config.toml: use tests/run or tests/simulate"
        );
    }
    std::thread::scope(|scope| {
        let running = std::thread::Builder::new().name(format!("seed-{seed}"));
        let running = running.spawn_scoped(scope, || run_here(seed, options));
        match running.map(std::thread::ScopedJoinHandle::join) {
            Ok(Ok(result)) => result,
            Ok(Err(panic)) => std::panic::resume_unwind(panic),
            Err(error) => panic!("cannot spawn the simulation's thread: {error}"),
        }
    })
}

fn run_here(seed: u64, options: &Options) -> RunResult {
    let observer = Observer::default();
    if let Some(print_events) = options.trace {
        observer.trace(print_events);
    }
    if let Some(invariant) = options.only {
        observer.check_only(invariant);
    }
    let history = History::new(observer.clone());
    let mut simulated = Duration::ZERO;
    let outcome = std::panic::catch_unwind(AssertUnwindSafe(|| {
        scenario::run_scenario(seed, options, &observer, &history, &mut simulated)
    }));
    match outcome {
        Ok(Ok(())) => {}
        Ok(Err(reason)) => observer.report_violation(Invariant::Convergence, reason),
        Err(panic) => {
            let text = panic.downcast_ref::<String>().map(String::as_str);
            let text = text.or_else(|| panic.downcast_ref::<&str>().copied());
            let message = format!("panic: {}", text.unwrap_or("no message"));
            observer.report_violation(Invariant::Convergence, message);
        }
    }
    let mut contents = history.contents();
    for (object, operations) in history.by_object() {
        let report = |invariant, message: Option<String>| {
            if let Some(message) = message {
                observer.report_violation(invariant, format!("{object}: {message}"));
            }
        };
        report(Invariant::Readable, readable::check(&operations));
        report(Invariant::NoResurrection, no_resurrection::check(&operations));
        report(Invariant::Linearizable, linearizable::check(&operations, &mut contents));
    }
    for (path, versioning) in object_paths() {
        let fault =
            responses::check(observer.ledger().calls_for(path.container, path.object), versioning);
        if let Some(fault) = fault {
            observer.report_violation(Invariant::Responses, format!("{path}: {fault}"));
        }
    }
    let requests = observer.ledger().counts();
    let (hash, events) = observer.summary();
    let (operations, completed) = history.counts();
    RunResult {
        seed,
        violations: observer.violations(),
        hash,
        events,
        simulated,
        operations,
        completed,
        requests,
        totals: observer.totals(),
        upgraded_under_load: upgrade_delay(seed, options).is_some(),
        recent_events: observer.recent_events(),
    }
}

/// How long clients work at the previous release's feature level before the upgrade, if they do. They do in a third of
/// the seeds, or in a tenth in the small-object scenario.
fn upgrade_delay(seed: u64, options: &Options) -> Option<Duration> {
    let mut rng = Rng::new(seed).fork("raise");
    let (seeds, millis) = if options.small_scenario { (10, 0..500) } else { (3, 500..5000) };
    (!options.fast_maintenance()
        && !options.health
        && !options.reencode
        && !options.rights
        && !options.renames
        && !options.clocks
        && !options.replication
        && !options.network
        && options.sets.is_none()
        && options.disasters.is_none()
        && options.scripted.is_none()
        && rng.one_in(seeds))
    .then(|| Duration::from_millis(rng.within(millis)))
}
