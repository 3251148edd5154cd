//! Concurrent clients that put, delete, list and read, with a record of the expected state.
//!
//! Each client uses its own names and has one request in flight. An object must therefore reflect its last acknowledged
//! change, or a later change whose outcome is unknown. A change that was definitely rejected must have no effect.

use super::{CHUNKED_BYTES, Scene, names, test_data::seeded_bytes};
use client::{Client, Error, Source};
use parking_lot::Mutex;
use rand::{RngExt, rngs::StdRng, seq::IndexedRandom};
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicUsize, Ordering},
    },
    time::Duration,
};
use tokio::task::JoinHandle;

/// Number of object names in a client's container.
const NAMES: usize = 20;

/// Policies, and object sizes: empty, within one block, within one stripe, and with several stripes.
const POLICIES: [&str; 3] = ["EC42", "THREECOPIES", "SINGLE"];
const SIZES: [usize; 7] = [0, 1, 4_000, 60_000, CHUNKED_BYTES, 400_000, 1_500_000];

/// A client's pause after a failure.
const FAILURE_PAUSE: Duration = Duration::from_millis(20);

/// Number of objects that are checked concurrently.
const CONCURRENT_CHECKS: usize = 16;

/// The state of an object.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum ExpectedObject {
    /// The object does not exist.
    Absent,
    /// The object's data was generated from this seed and size.
    Bytes { seed: u64, size: usize },
}

/// The possible states of an object or a container.
#[derive(Debug, Clone)]
struct PossibleStates<T> {
    /// The state after the last acknowledged change.
    acknowledged: T,
    /// The states after later changes whose outcome is unknown.
    unconfirmed: Vec<T>,
}

impl<T: Copy + PartialEq> PossibleStates<T> {
    fn new(state: T) -> Self {
        Self { acknowledged: state, unconfirmed: Vec::new() }
    }

    /// All possible states.
    fn possible(&self) -> impl Iterator<Item = T> + '_ {
        std::iter::once(self.acknowledged).chain(self.unconfirmed.iter().copied())
    }

    /// The state, if only one is possible.
    fn certain(&self) -> Option<T> {
        self.unconfirmed.is_empty().then_some(self.acknowledged)
    }
}

/// The names of a container and an object.
pub type ObjectPath = (String, String);

/// The expected state of all objects and containers.
#[derive(Debug, Clone, Default)]
struct ExpectedState {
    objects: BTreeMap<ObjectPath, PossibleStates<ExpectedObject>>,
    /// The containers that clients create and delete, and whether each exists.
    containers: BTreeMap<String, PossibleStates<bool>>,
}

/// The number of successful operations of each kind.
#[derive(Debug, Default)]
pub struct OperationCounts {
    puts: AtomicUsize,
    deletes: AtomicUsize,
    listings: AtomicUsize,
    containers: AtomicUsize,
    reads: AtomicUsize,
    /// Objects and containers that had several possible states when they were checked.
    uncertain: AtomicUsize,
}

impl OperationCounts {
    /// The smallest count of any kind of operation.
    pub fn fewest(&self) -> usize {
        let all = [&self.puts, &self.deletes, &self.listings, &self.containers, &self.reads];
        all.iter().map(|n| n.load(Ordering::Relaxed)).min().unwrap_or(0)
    }

    /// Objects and containers that had several possible states when they were checked.
    pub fn uncertain(&self) -> usize {
        self.uncertain.load(Ordering::Relaxed)
    }

    /// Objects stored.
    pub fn puts(&self) -> usize {
        self.puts.load(Ordering::Relaxed)
    }
}

/// The workload's record, which accumulates over any number of rounds.
#[derive(Clone, Default)]
pub struct MixedWorkload {
    record: Arc<Mutex<ExpectedState>>,
    /// The operations so far.
    pub counts: Arc<OperationCounts>,
}

/// The running clients of one round.
pub struct RunningClients {
    stop: Arc<AtomicBool>,
    tasks: Vec<JoinHandle<()>>,
}

impl RunningClients {
    /// Stops the clients, and aborts those that take longer than `after`. An aborted request has an unknown outcome.
    pub fn stop(self, scene: &Scene, timeout: Duration) {
        self.stop.store(true, Ordering::Relaxed);
        scene.run(async {
            let end = tokio::time::Instant::now() + timeout;
            for mut task in self.tasks {
                let result = match tokio::time::timeout_at(end, &mut task).await {
                    Ok(result) => result,
                    Err(_) => {
                        task.abort();
                        task.await
                    }
                };
                if let Err(error) = result {
                    assert!(error.is_cancelled(), "{error}");
                }
            }
        });
    }
}

impl MixedWorkload {
    /// Starts `clients` clients, each with its own containers.
    pub fn start(
        &self,
        scene: &Scene,
        client: &Client,
        clients: usize,
        round: u64,
    ) -> RunningClients {
        let stop = Arc::<AtomicBool>::default();
        let tasks = (0..clients).map(|number| {
            let seed = (round << 16) | number as u64;
            let mut worker = WorkloadClient {
                workload: self.clone(),
                client: client.clone(),
                number,
                seed: seed << 24,
                rng: rand::SeedableRng::seed_from_u64(seed),
            };
            let stop = stop.clone();
            scene.runtime().spawn(async move {
                while !stop.load(Ordering::Relaxed) {
                    worker.step().await;
                }
            })
        });
        RunningClients { tasks: tasks.collect(), stop }
    }

    /// Reads everything, and returns a message for each mismatch. Records the observed state of everything that was
    /// uncertain.
    pub async fn check(&self, client: &Client) -> Vec<String> {
        let mut mismatches = Vec::new();
        let ExpectedState { objects, containers } = self.record.lock().clone();
        let uncertain = objects.values().filter(|expected| expected.certain().is_none()).count()
            + containers.values().filter(|expected| expected.certain().is_none()).count();
        self.counts.uncertain.fetch_add(uncertain, Ordering::Relaxed);
        let mut checks = tokio::task::JoinSet::new();
        let permits = Arc::new(tokio::sync::Semaphore::new(CONCURRENT_CHECKS));
        for (path, expected) in objects {
            let (client, permits) = (client.clone(), permits.clone());
            checks.spawn(async move {
                let _permit = permits.acquire_owned().await;
                let actual = read(&client, &path, expected.possible()).await;
                (path, expected, actual)
            });
        }
        while let Some(check) = checks.join_next().await {
            let (path, expected, actual) = check.unwrap();
            match actual {
                Ok(actual) => {
                    self.record.lock().objects.insert(path, PossibleStates::new(actual));
                }
                Err(reason) => {
                    mismatches.push(format!("{}/{}: {reason}; {expected:?}", path.0, path.1))
                }
            }
        }
        for (name, expected) in containers {
            match exists(client, &name).await {
                Ok(actual) if expected.possible().any(|possible| possible == actual) => {
                    self.record.lock().containers.insert(name, PossibleStates::new(actual));
                }
                actual => mismatches.push(format!("container {name} is {actual:?}; {expected:?}")),
            }
        }
        if mismatches.is_empty() {
            let all: BTreeSet<_> =
                self.record.lock().objects.keys().map(|(container, _)| container.clone()).collect();
            for container in all {
                mismatches.extend(self.check_listing(client, &container).await.err());
            }
        }
        mismatches
    }

    /// The objects that may exist.
    pub fn object_paths(&self) -> Vec<ObjectPath> {
        let record = self.record.lock();
        let may_exist = |expected: &PossibleStates<ExpectedObject>| {
            expected.certain() != Some(ExpectedObject::Absent)
        };
        record.objects.iter().filter(|(_, k)| may_exist(k)).map(|(path, _)| path.clone()).collect()
    }

    /// Checks that a listing has every object that must exist, and none that must be absent.
    async fn check_listing(&self, client: &Client, container: &str) -> Result<(), String> {
        let (account, name, _) = names(container, "any");
        let before = self.objects_of(container);
        let mut listed = Vec::new();
        let mut next = None;
        loop {
            let mut page = client.list_objects(&account, &name).limit(7);
            if let Some(next) = next.take() {
                page = page.resume(next);
            }
            let page = match page.await {
                Ok(page) => page,
                Err(Error::NoSuchContainer(_) | Error::NoSuchAccount(_)) => break,
                // An unavailable listing is not a wrong listing.
                Err(Error::Unavailable(_)) => return Ok(()),
                Err(error) => return Err(format!("{container} cannot be listed: {error}")),
            };
            listed.extend(page.items.into_iter().map(|item| match item {
                client::ListedName::Entry(entry) => entry.name.to_string(),
                client::ListedName::Prefix(prefix) => prefix,
            }));
            match page.next {
                Some(more) => next = Some(more),
                None => break,
            }
        }
        if !listed.is_sorted_by(|a, b| a < b) {
            return Err(format!("{container} is listed out of order or twice: {listed:?}"));
        }
        let listed: BTreeSet<_> = listed.into_iter().collect();
        for (object, expected) in before {
            let is_listed = listed.contains(&object);
            if !expected.possible().any(|state| (state != ExpectedObject::Absent) == is_listed) {
                return Err(format!("{container}/{object}: listed: {is_listed}, but {expected:?}"));
            }
        }
        Ok(())
    }

    fn objects_of(&self, container: &str) -> BTreeMap<String, PossibleStates<ExpectedObject>> {
        let record = self.record.lock();
        let own = record.objects.iter().filter(|((c, _), _)| c == container);
        own.map(|((_, object), expected)| (object.clone(), expected.clone())).collect()
    }
}

/// Reads an object, and returns which of the possible states it has.
async fn read(
    client: &Client,
    path: &ObjectPath,
    possible: impl Iterator<Item = ExpectedObject>,
) -> Result<ExpectedObject, String> {
    let (account, container, object) = names(&path.0, &path.1);
    let read = async { client.get_object(&account, &container, &object).await?.bytes().await };
    let possible: Vec<_> = possible.collect();
    match read.await {
        Ok(bytes) => {
            let matches_data = |possible: &ExpectedObject| match *possible {
                ExpectedObject::Absent => false,
                ExpectedObject::Bytes { seed, size } => bytes[..] == seeded_bytes(seed, size)[..],
            };
            let actual = possible.into_iter().find(matches_data);
            actual.ok_or_else(|| format!("has {} bytes that it should not have", bytes.len()))
        }
        Err(Error::NoSuchObject(_) | Error::NoSuchContainer(_) | Error::NoSuchAccount(_)) => {
            let absent = possible.contains(&ExpectedObject::Absent);
            absent.then_some(ExpectedObject::Absent).ok_or_else(|| "is lost".to_owned())
        }
        Err(error) => Err(format!("cannot be read: {error}")),
    }
}

async fn exists(client: &Client, container: &str) -> Result<bool, Error> {
    let (account, container, _) = names(container, "any");
    match client.show_container(&account, &container).await {
        Ok(_) => Ok(true),
        Err(Error::NoSuchContainer(_) | Error::NoSuchAccount(_)) => Ok(false),
        Err(error) => Err(error),
    }
}

/// The outcome of a change.
enum ChangeOutcome {
    Done,
    /// The change definitely did not happen.
    Rejected,
    Unknown,
}

fn outcome<T>(result: Result<T, Error>) -> ChangeOutcome {
    match result {
        Ok(_) => ChangeOutcome::Done,
        Err(Error::Indeterminate(_)) => ChangeOutcome::Unknown,
        Err(_) => ChangeOutcome::Rejected,
    }
}

struct WorkloadClient {
    workload: MixedWorkload,
    client: Client,
    number: usize,
    /// The seed of the last object's data.
    seed: u64,
    rng: StdRng,
}

impl WorkloadClient {
    async fn step(&mut self) {
        let outcome = match self.rng.random_range(0..100) {
            0..50 => self.put().await,
            50..70 => self.delete().await,
            70..80 => self.create_or_delete_container().await,
            80..90 => self.list().await,
            _ => self.get().await,
        };
        if !matches!(outcome, ChangeOutcome::Done) {
            tokio::time::sleep(FAILURE_PAUSE).await;
        }
    }

    fn random_path(&mut self) -> ObjectPath {
        let name = format!("k{:02}", self.rng.random_range(0..NAMES));
        (format!("mixed{}", self.number), name)
    }

    /// Changes an object, and records the outcome.
    async fn change(
        &self,
        path: ObjectPath,
        new_state: ExpectedObject,
        change: impl IntoFuture<Output = Result<(), Error>>,
    ) -> ChangeOutcome {
        // Record the attempt first, in case this task is aborted during the request.
        self.update_expected(&path, |expected| expected.unconfirmed.push(new_state));
        let outcome = outcome(change.await);
        self.update_expected(&path, |expected| match outcome {
            ChangeOutcome::Done => *expected = PossibleStates::new(new_state),
            ChangeOutcome::Rejected => drop(expected.unconfirmed.pop()),
            ChangeOutcome::Unknown => {}
        });
        outcome
    }

    fn update_expected(
        &self,
        path: &ObjectPath,
        note: impl FnOnce(&mut PossibleStates<ExpectedObject>),
    ) {
        let mut record = self.workload.record.lock();
        let new = || PossibleStates::new(ExpectedObject::Absent);
        note(record.objects.entry(path.clone()).or_insert_with(new));
    }

    async fn put(&mut self) -> ChangeOutcome {
        self.seed += 1;
        let path = self.random_path();
        let size = *SIZES.choose(&mut self.rng).unwrap();
        let policy = *POLICIES.choose(&mut self.rng).unwrap();
        let (account, container, object) = names(&path.0, &path.1);
        let source = Source::from(seeded_bytes(self.seed, size));
        let put = self.client.put_object(&account, &container, &object, source);
        let put = put.policy(policy.parse().unwrap());
        let new_state = ExpectedObject::Bytes { seed: self.seed, size };
        let outcome = self.change(path, new_state, async { put.await.map(drop) }).await;
        self.count_if_done(outcome, |counts| &counts.puts)
    }

    async fn delete(&mut self) -> ChangeOutcome {
        let path = self.random_path();
        let (account, container, object) = names(&path.0, &path.1);
        let delete = self.client.delete_object(&account, &container, &object);
        let delete = async {
            match delete.await {
                // An object that is already absent counts as deleted.
                Ok(_) | Err(Error::NoSuchObject(_)) => Ok(()),
                Err(error) => Err(error),
            }
        };
        let outcome = self.change(path, ExpectedObject::Absent, delete).await;
        self.count_if_done(outcome, |counts| &counts.deletes)
    }

    /// Creates a container, or deletes one.
    async fn create_or_delete_container(&mut self) -> ChangeOutcome {
        let name = format!("own{}-{}", self.number, self.rng.random_range(0..6));
        let expected = self.workload.record.lock().containers.get(&name).cloned();
        let create = expected.and_then(|expected| expected.certain()) != Some(true);
        let note = |note: &dyn Fn(&mut PossibleStates<bool>)| {
            let mut record = self.workload.record.lock();
            note(record.containers.entry(name.clone()).or_insert(PossibleStates::new(false)));
        };
        note(&|expected| expected.unconfirmed.push(create));
        let (account, container, _) = names(&name, "any");
        let result = if create {
            match self.client.create_container(&account, &container).await {
                Ok(_) | Err(Error::AlreadyExists(_)) => Ok(()),
                Err(error) => Err(error),
            }
        } else {
            match self.client.delete_container(&account, &container).await {
                Ok(_) | Err(Error::NoSuchContainer(_)) => Ok(()),
                Err(error) => Err(error),
            }
        };
        let outcome = outcome(result);
        note(&|expected| match outcome {
            ChangeOutcome::Done => *expected = PossibleStates::new(create),
            ChangeOutcome::Rejected => drop(expected.unconfirmed.pop()),
            ChangeOutcome::Unknown => {}
        });
        self.count_if_done(outcome, |counts| &counts.containers)
    }

    async fn list(&mut self) -> ChangeOutcome {
        let container = format!("mixed{}", self.number);
        self.workload.check_listing(&self.client, &container).await.unwrap();
        self.count_if_done(ChangeOutcome::Done, |counts| &counts.listings)
    }

    async fn get(&mut self) -> ChangeOutcome {
        let path = self.random_path();
        let Some(expected) = self.workload.record.lock().objects.get(&path).cloned() else {
            return ChangeOutcome::Done;
        };
        let read = read(&self.client, &path, expected.possible()).await;
        match read {
            Ok(_) => self.count_if_done(ChangeOutcome::Done, |counts| &counts.reads),
            // The power may already be cut. The object is checked again after the restart.
            Err(reason) if reason.starts_with("cannot be read") => ChangeOutcome::Unknown,
            Err(reason) => panic!("{path:?} {reason}; {expected:?}"),
        }
    }

    fn count_if_done(
        &self,
        outcome: ChangeOutcome,
        counter: impl FnOnce(&OperationCounts) -> &AtomicUsize,
    ) -> ChangeOutcome {
        if matches!(outcome, ChangeOutcome::Done) {
            counter(&self.workload.counts).fetch_add(1, Ordering::Relaxed);
        }
        outcome
    }
}
