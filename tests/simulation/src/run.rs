//! A simulation, from a seed to a verdict.

mod life;

use crate::{
    cluster::{Cluster, Size},
    faults::{Aim, Menu},
    history::History,
    invariant::{Invariant, Violation, answers, applied, deleted, readable},
    observer::Observer,
    random::Rng,
    versions::{owner::Script, places},
    workload::Mischief,
};
use std::{collections::BTreeMap, panic::AssertUnwindSafe, sync::Arc, time::Duration};

/// What somebody does to a cluster from outside.
pub type Meddle = Arc<dyn Fn(Moment, &mut Cluster<'_>) + Send + Sync>;

/// What a simulation is made of.
#[derive(Clone)]
pub struct Options {
    /// What may go wrong.
    pub menu: Menu,
    /// Faults at stages of small contents, one after the other.
    pub aims: Vec<Aim>,
    /// Whether the run is short and about small contents: few objects, no large contents, short pauses
    /// and faults, and often a single metadata node, whose clock races while the cluster settles.
    pub dense: bool,
    /// Months of a cluster's life, each with a dead disk and a round of work, and without an operator's
    /// help. With none there is one round, after which an operator has everything repaired.
    pub months: u32,
    /// Whether metadata nodes come and go while clients work, and all are lost and restored in the end.
    pub members: bool,
    /// Whether a metadata node is replaced seven times, with a crash at one step of the change each time.
    pub steps: bool,
    /// Clients at work.
    pub clients: u32,
    /// What each of them does.
    pub operations: u32,
    /// How many of them also send requests about versions and locks. Each brings a gateway.
    pub owners: u32,
    /// How many such requests each sends.
    pub requests: u32,
    /// Requests that each sends before those.
    pub script: Script,
    /// How large the cluster is; the seed decides otherwise.
    pub size: Option<Size>,
    /// What clients do wrong on purpose.
    pub mischief: Mischief,
    /// The only checker that counts. The simulation ends as soon as it fires.
    pub only: Option<Invariant>,
    /// Whether the story is told; aloud, or with a violation only.
    pub tell: Option<bool>,
    /// Something done once to the cluster when it is up, and something before the last look.
    pub meddle: Option<Meddle>,
}

/// When somebody may meddle.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Moment {
    /// The cluster is up and clients are about to begin.
    Up,
    /// Clients are done and faults have stopped.
    Done,
    /// The last look is over.
    Looked,
    /// Everything is quiet, and is about to be counted.
    Quiet,
}

impl Default for Options {
    fn default() -> Self {
        Self {
            menu: Menu::ALL,
            aims: Vec::new(),
            dense: false,
            months: 0,
            members: false,
            steps: false,
            clients: 3,
            operations: 25,
            owners: 2,
            requests: 35,
            script: &[],
            size: None,
            mischief: Mischief::default(),
            only: None,
            tell: None,
            meddle: None,
        }
    }
}

impl Options {
    /// The [dense](Self::dense) scenario.
    pub fn small() -> Self {
        Self { dense: true, clients: 2, operations: 14, owners: 1, requests: 24, ..Self::default() }
    }

    /// The scenario of [members](Self::members).
    pub fn members() -> Self {
        let size = Some(Size { metas: 1, volumes: vec![2; 4], gateways: 0 });
        Self { months: 0, members: true, size, operations: 14, ..Self::years() }
    }

    /// The scenario of [steps](Self::steps). It has no other faults.
    pub fn steps() -> Self {
        Self { months: 0, steps: true, menu: Menu::NONE, ..Self::years() }
    }

    /// Whether the workers make their passes within seconds.
    pub fn ages(&self) -> bool {
        self.months > 0 || self.members || self.steps
    }

    /// Three years.
    pub fn years() -> Self {
        let size = Some(Size { metas: 3, volumes: vec![2; 4], gateways: 0 });
        let menu = Menu { losses: false, ..Menu::ALL };
        Self { months: 36, menu, size, clients: 2, operations: 8, owners: 0, ..Self::default() }
    }
}

/// What came of a simulation.
#[derive(Debug, Clone)]
pub struct Verdict {
    /// Its seed.
    pub seed: u64,
    /// What was violated.
    pub violations: Vec<Violation>,
    /// The hash over all that happened.
    pub hash: String,
    /// How much happened.
    pub events: u64,
    /// How long it was.
    pub simulated: Duration,
    /// Operations by how they ended.
    pub operations: BTreeMap<&'static str, u64>,
    /// Operations by what they were, if they had a definite answer.
    pub answered: BTreeMap<&'static str, u64>,
    /// Requests about versions and locks: how many of each kind ended how.
    pub requests: BTreeMap<String, BTreeMap<String, u64>>,
    /// The stages of small contents, and the faults that concern them.
    pub totals: BTreeMap<String, u64>,
    /// Whether clients began at level 0.
    pub raised_late: bool,
    /// The end of the story, if it was to be told.
    pub story: Vec<String>,
}

/// Runs the simulation of a seed, on a thread of its own: nothing is left of another one in its
/// thread's memory.
pub fn run(seed: u64, options: &Options) -> Verdict {
    std::thread::scope(|scope| {
        let running = std::thread::Builder::new().name(format!("seed-{seed}"));
        let running = running.spawn_scoped(scope, || run_here(seed, options));
        match running.map(std::thread::ScopedJoinHandle::join) {
            Ok(Ok(verdict)) => verdict,
            Ok(Err(panic)) => std::panic::resume_unwind(panic),
            Err(error) => panic!("no thread for a simulation: {error}"),
        }
    })
}

fn run_here(seed: u64, options: &Options) -> Verdict {
    let observer = Observer::default();
    if let Some(aloud) = options.tell {
        observer.tell(aloud);
    }
    if let Some(invariant) = options.only {
        observer.heed_only(invariant);
    }
    let history = History::new(observer.clone());
    let mut simulated = Duration::ZERO;
    let lived = std::panic::catch_unwind(AssertUnwindSafe(|| {
        life::live(seed, options, &observer, &history, &mut simulated)
    }));
    match lived {
        Ok(Ok(())) => {}
        Ok(Err(why)) => observer.violated(Invariant::Converges, why),
        Err(panic) => {
            let text = panic.downcast_ref::<String>().map(String::as_str);
            let text = text.or_else(|| panic.downcast_ref::<&str>().copied());
            let what = format!("a panic: {}", text.unwrap_or("of unknown kind"));
            observer.violated(Invariant::Converges, what);
        }
    }
    let mut contents = history.contents();
    for (object, operations) in history.by_object() {
        let told = |invariant, what: Option<String>| {
            if let Some(what) = what {
                observer.violated(invariant, format!("{object}: {what}"));
            }
        };
        told(Invariant::Readable, readable::check(&operations));
        told(Invariant::Deleted, deleted::check(&operations));
        told(Invariant::Applied, applied::check(&operations, &mut contents));
    }
    for (place, versioning) in places() {
        let fault = answers::check(observer.ledger().of(place.container, place.object), versioning);
        if let Some(fault) = fault {
            observer.violated(Invariant::Answers, format!("{place}: {fault}"));
        }
    }
    let requests = observer.ledger().counts();
    let (hash, events) = observer.summary();
    let (operations, answered) = history.counts();
    Verdict {
        seed,
        violations: observer.violations(),
        hash,
        events,
        simulated,
        operations,
        answered,
        requests,
        totals: observer.totals(),
        raised_late: raise_after(seed, options).is_some(),
        story: observer.story(),
    }
}

/// How long clients work at level 0, which they do in a third of the seeds; in a tenth of dense ones.
fn raise_after(seed: u64, options: &Options) -> Option<Duration> {
    let mut rng = Rng::new(seed).fork("raise");
    let (seeds, millis) = if options.dense { (10, 0..500) } else { (3, 500..5000) };
    (!options.ages() && rng.one_in(seeds)).then(|| Duration::from_millis(rng.within(millis)))
}
