//! Runs many seeds on all cores, or traces a single seed.
//!
//! Each seed runs in its own process, so that it can be replayed exactly. The runtime drops a crashed machine's tasks
//! in an order that depends on how many tasks the process has spawned before.

use meta::PlantedFault;
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use simulation::{
    disasters::Mistake,
    invariant::Invariant,
    run::{Options, RunResult, run},
    sets::Variant,
};
use std::{
    collections::{BTreeMap, BTreeSet},
    fmt::Debug,
    process::{Command, ExitCode, Stdio},
    sync::atomic::{AtomicU64, Ordering},
    time::{Duration, Instant},
};

/// The maximum number of violations printed per seed. The first often causes the others.
const MAX_PRINTED_VIOLATIONS: usize = 4;

/// The number of seeds between progress lines.
const PROGRESS: u64 = 100;

const USAGE: &str = "usage: tests/simulate COUNT [--from SEED] [--threads N]   run COUNT seeds
       tests/simulate --seed SEED                        run one, and print its events
       --small with either: short runs about small objects and packs
       --health with either: short runs in which chunks are lost, and health must not overstate the tolerance
       --years with either: three years with a dead disk each month
       --members with either: metadata nodes join and leave, and all are restored from a backup
       --steps with either: a metadata node crashes at each step of a replacement
       --reencode with either: short runs in which versions change their policy and follow redundancy goals
       --rights with either: an operator denies what a user keeps requesting
       --renames with either: short runs in which clients race to rename a few objects
         --plant TwoSteps, also with --replication: a copy and a deletion pass for a rename, which a checker must find
       --clocks with either: short runs in which all metadata clocks are wrong, and then right again
       --replication with either: short runs with two sites, lost disks, restores, failovers, switches and rewinds
         --variant NAME: the incident, in place of the seed's choice
       --network with either: short runs with three partitions, a quota, faulty links, and a host that may stop
       --sets with either: short runs in which a partition moves to another replica set, and a node loses power
         --variant NAME: what else happens, in place of the seed's choice
         --plant NAME: a deliberate bug, which a checker must find
       --disasters with either: short runs in which nodes and disks are lost, and an operator does what Cairn advises
         --plant NAME: a deliberate mistake of the operator, which a checker must find";

/// The flags that select a scenario other than the default.
const SCENARIOS: [&str; 13] = [
    "--small",
    "--health",
    "--years",
    "--members",
    "--steps",
    "--reencode",
    "--rights",
    "--renames",
    "--clocks",
    "--replication",
    "--network",
    "--sets",
    "--disasters",
];

/// The bugs that `--plant` can put into the metadata nodes.
const PLANTED_FAULTS: [PlantedFault; 7] = [
    PlantedFault::DiscardEarly,
    PlantedFault::DropVote,
    PlantedFault::NoFence,
    PlantedFault::LocalUsage,
    PlantedFault::LocalLosses,
    PlantedFault::SkipSilentSet,
    PlantedFault::NoMargin,
];

/// The bug that `--plant` can put into the operator.
const VOTERS_TOGETHER: &str = "VotersTogether";

/// The bug that `--plant` can put into the clients that rename.
const TWO_STEPS: &str = "TwoSteps";

/// The arguments that select a scenario and its options.
type Scenario<'a> = &'a [&'a str];

fn main() -> ExitCode {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let flag = SCENARIOS.into_iter().find(|flag| arguments.iter().any(|arg| arg == flag));
    let mut options = match flag {
        None => Options::default(),
        Some("--small") => Options::small(),
        Some("--health") => Options::health(),
        Some("--members") => Options::members(),
        Some("--steps") => Options::steps(),
        Some("--reencode") => Options::reencode(),
        Some("--rights") => Options::rights(),
        Some("--renames") => Options::renames(),
        Some("--clocks") => Options::clocks(),
        Some("--replication") => Options::replication(),
        Some("--network") => Options::network(),
        Some("--sets") => Options::sets(),
        Some("--disasters") => Options::disasters(),
        Some(_) => Options::years(),
    };
    let mut scenario: Vec<&str> = Vec::from_iter(flag);
    for (position, argument) in arguments.iter().enumerate() {
        if argument == "--variant" || argument == "--plant" {
            let name = arguments.get(position + 1).map_or("", String::as_str);
            if let Err(error) = choose(&mut options, argument, name) {
                eprintln!("{argument} {error}");
                return ExitCode::from(2);
            }
            scenario.extend([argument.as_str(), name]);
        }
    }
    let scenario = scenario.as_slice();
    match Request::parse(&arguments) {
        Some(Request::Trace(seed)) => trace(seed, options, scenario),
        Some(Request::One(seed)) => run_one(seed, &options, scenario),
        Some(Request::Many { from, count, threads }) => run_many(from, count, threads, scenario),
        None => {
            eprintln!("{USAGE}");
            ExitCode::from(2)
        }
    }
}

/// Applies `--variant` or `--plant`.
fn choose(options: &mut Options, flag: &str, name: &str) -> Result<(), String> {
    if let Some(disasters) = options.disasters.as_mut().filter(|_| flag == "--plant") {
        disasters.mistake = Some(find_named(&Mistake::ALL, name)?);
        return Ok(());
    }
    if options.replication && flag == "--variant" {
        options.incident = Some(find_named(&simulation::sites::Incident::ALL, name)?);
        return Ok(());
    }
    if flag == "--plant" && name == TWO_STEPS {
        options.bugs.renames_in_two_steps = true;
        // The source's checker would fire first.
        options.only = options.replication.then_some(Invariant::MirroredRenames);
        return Ok(());
    }
    let sets = options.sets.as_mut().ok_or("needs --sets")?;
    if flag == "--variant" {
        sets.variant = Some(find_named(&Variant::ALL, name)?);
    } else if name == VOTERS_TOGETHER {
        options.bugs.counts_voters_together = true;
    } else {
        let fault = find_named(&PLANTED_FAULTS, name);
        sets.fault = Some(fault.map_err(|error| format!("{error}, or {VOTERS_TOGETHER}"))?);
    }
    Ok(())
}

fn find_named<T: Debug + Copy>(choices: &[T], name: &str) -> Result<T, String> {
    let found = choices.iter().find(|choice| format!("{choice:?}") == name);
    found.copied().ok_or_else(|| format!("needs one of {choices:?}"))
}

enum Request {
    Trace(u64),
    /// Runs one seed as a child process of `Many`.
    One(u64),
    Many {
        from: u64,
        count: u64,
        threads: u64,
    },
}

impl Request {
    fn parse(arguments: &[String]) -> Option<Self> {
        let cores = std::thread::available_parallelism().map_or(1, |n| n.get() as u64);
        let (mut count, mut from, mut threads) = (None, 0, cores);
        let mut arguments = arguments.iter();
        while let Some(argument) = arguments.next() {
            let mut number = || arguments.next()?.parse().ok();
            match argument.as_str() {
                "--seed" => return number().map(Self::Trace),
                "--one" => return number().map(Self::One),
                "--from" => from = number()?,
                "--threads" => threads = number()?,
                "--variant" | "--plant" => _ = arguments.next(),
                flag if SCENARIOS.contains(&flag) => {}
                text => count = Some(text.parse().ok()?),
            }
        }
        Some(Self::Many { from, count: count?, threads })
    }
}

fn trace(seed: u64, options: Options, scenario: Scenario<'_>) -> ExitCode {
    // Print the logs of the code under test, as selected by RUST_LOG.
    let filter = tracing_subscriber::EnvFilter::from_default_env();
    let logger = tracing_subscriber::fmt().with_writer(std::io::stderr).without_time();
    let _ = logger.with_env_filter(filter).with_ansi(false).try_init();
    let result = run(seed, &Options { trace: Some(true), ..options });
    report(&result, scenario);
    if result.violations.is_empty() { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}

/// Runs a seed, and prints its totals as JSON on the last line.
fn run_one(seed: u64, options: &Options, scenario: Scenario<'_>) -> ExitCode {
    let result = run(seed, options);
    if !result.violations.is_empty() {
        report(&result, scenario);
    }
    match serde_json::to_string(&RunTotals::of(&result)) {
        Ok(line) => println!("{line}"),
        Err(error) => eprintln!("seed {seed}: {error}"),
    }
    ExitCode::SUCCESS
}

/// Runs a seed in a child process.
fn run_in_subprocess(seed: u64, scenario: Scenario<'_>) -> Result<RunTotals, String> {
    let run = || {
        let program = std::env::current_exe()?;
        let mut command = Command::new(program);
        command.args(["--one", &seed.to_string()]).args(scenario);
        command.stderr(Stdio::inherit()).output()
    };
    let output = run().map_err(|error| format!("cannot run seed {seed}: {error}"))?;
    let text = String::from_utf8_lossy(&output.stdout);
    let text = text.trim_end();
    let (printed, last) =
        text.rsplit_once('\n').map_or(("", text), |(printed, last)| (printed, last));
    if !printed.is_empty() {
        println!("{printed}");
    }
    serde_json::from_str(last)
        .map_err(|_| format!("the process of seed {seed} failed with {}", output.status))
}

/// The totals of many seeds.
#[derive(Default, Serialize, Deserialize)]
struct RunTotals {
    done: u64,
    violated: BTreeMap<u64, BTreeSet<String>>,
    events: u64,
    simulated: Duration,
    operations: BTreeMap<String, u64>,
    completed: BTreeMap<String, u64>,
    requests: BTreeMap<String, BTreeMap<String, u64>>,
    totals: BTreeMap<String, u64>,
    upgraded_under_load: u64,
}

impl RunTotals {
    fn of(result: &RunResult) -> Self {
        let counts = |counts: &BTreeMap<&str, u64>| {
            counts.iter().map(|(name, count)| ((*name).to_owned(), *count)).collect()
        };
        let invariants: BTreeSet<_> =
            result.violations.iter().map(|v| format!("{:?}", v.invariant)).collect();
        let violated =
            Some((result.seed, invariants)).filter(|(_, invariants)| !invariants.is_empty());
        Self {
            done: 1,
            violated: violated.into_iter().collect(),
            events: result.events,
            simulated: result.simulated,
            operations: counts(&result.operations),
            completed: counts(&result.completed),
            requests: result.requests.clone(),
            totals: result.totals.clone(),
            upgraded_under_load: result.upgraded_under_load.into(),
        }
    }

    fn add(&mut self, other: Self) {
        self.done += other.done;
        self.events += other.events;
        self.simulated += other.simulated;
        self.violated.extend(other.violated);
        self.upgraded_under_load += other.upgraded_under_load;
        let add = |sums: &mut BTreeMap<String, u64>, counts: BTreeMap<String, u64>| {
            counts.into_iter().for_each(|(name, count)| *sums.entry(name).or_default() += count);
        };
        add(&mut self.operations, other.operations);
        add(&mut self.totals, other.totals);
        add(&mut self.completed, other.completed);
        for (kind, counts) in other.requests {
            add(self.requests.entry(kind).or_default(), counts);
        }
    }

    /// Prints the summary, and returns the exit code.
    fn print_summary(
        &self,
        from: u64,
        count: u64,
        seconds: f64,
        scenario: Scenario<'_>,
    ) -> ExitCode {
        let Self { done, violated, events, simulated, operations, completed, .. } = self;
        println!("operations {operations:?}; definite results {completed:?}");
        for (kind, counts) in &self.requests {
            println!("{kind:<28}{:>8} {counts:?}", counts.values().sum::<u64>());
        }
        for (event, count) in &self.totals {
            println!("{event:<64}{count:>8}");
        }
        println!("seeds that upgraded the feature level under load: {}", self.upgraded_under_load);
        for (seed, invariants) in violated {
            println!("seed {seed} violates {invariants:?}: {}", command(*seed, scenario));
        }
        println!(
            "simulation: {done} of {count} seeds starting at {from}, {} with a violation; \
             {events} events in {} simulated hours; {seconds:.0} s, {:.2} s per seed",
            violated.len(),
            simulated.as_secs() / 3600,
            seconds / (*done).max(1) as f64
        );
        let passed = violated.is_empty() && *done == count;
        if passed { ExitCode::SUCCESS } else { ExitCode::FAILURE }
    }
}

fn run_many(from: u64, count: u64, threads: u64, scenario: Scenario<'_>) -> ExitCode {
    let started = Instant::now();
    let seconds = || started.elapsed().as_secs_f64();
    let (next, tally) = (AtomicU64::new(0), Mutex::new(RunTotals::default()));
    std::thread::scope(|scope| {
        for _ in 0..threads {
            scope.spawn(|| {
                loop {
                    let n = next.fetch_add(1, Ordering::Relaxed);
                    if n >= count {
                        return;
                    }
                    let outcome = run_in_subprocess(from + n, scenario);
                    let mut tally = tally.lock();
                    match outcome {
                        Ok(totals) => tally.add(totals),
                        Err(error) => println!("{error}"),
                    }
                    if tally.done.is_multiple_of(PROGRESS) {
                        let (done, violated, seconds) =
                            (tally.done, tally.violated.len(), seconds());
                        println!(
                            "{done} of {count} seeds, {violated} with a violation, \
                             {seconds:.0} s, {:.2} s each",
                            seconds / done as f64
                        );
                    }
                }
            });
        }
    });
    tally.into_inner().print_summary(from, count, seconds(), scenario)
}

/// The command that replays a seed.
fn command(seed: u64, scenario: Scenario<'_>) -> String {
    format!("tests/simulate --seed {seed} {}", scenario.join(" ")).trim_end().to_owned()
}

fn report(result: &RunResult, scenario: Scenario<'_>) {
    let RunResult { seed, violations, hash, events, simulated, operations, .. } = result;
    println!(
        "seed {seed}: {} violations, {events} events in {simulated:.1?}, operations {operations:?}, \
         hash {}",
        violations.len(),
        &hash[..16]
    );
    for violation in violations.iter().take(MAX_PRINTED_VIOLATIONS) {
        println!("  {violation}");
    }
    if let more @ 1.. = violations.len().saturating_sub(MAX_PRINTED_VIOLATIONS) {
        println!("  and {more} more, of which the last is {}", violations[violations.len() - 1]);
    }
    if !violations.is_empty() {
        println!("  to reproduce: {}", command(*seed, scenario));
    }
}
