//! Writers that run while a test injects faults, and a check of their objects afterwards.

use super::{
    CHUNKED_BYTES,
    scene::Scene,
    test_data::seeded_bytes,
    wait::{eventually, within},
};
use client::{Client, Error, ObjectName, PolicyName, Source};
use parking_lot::Mutex;
use std::{
    collections::BTreeMap,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::{Duration, Instant},
};
use tokio::task::JoinHandle;

/// Object sizes, used in rotation: empty, small enough for a pack, within one stripe, and with several stripes.
const SIZES: [usize; 5] = [1, CHUNKED_BYTES, 0, 400_000, 5_000];

/// One in this many writes overwrites the same object.
const OVERWRITE_EVERY: u64 = 3;

/// A writer's pause after a failure, so that failures do not flood the history.
const FAILURE_PAUSE: Duration = Duration::from_millis(50);

/// The pause between two writes of a paced writer.
const PACE: Duration = Duration::from_millis(250);

/// How long reading one object back may take.
const READ_TIMEOUT: Duration = Duration::from_secs(60);

/// One attempted write.
#[derive(Debug, Clone)]
struct WriteAttempt {
    seed: u64,
    size: usize,
    started: Instant,
    acknowledged: bool,
    duration: Duration,
    error: Option<String>,
}

/// The attempted writes of every object, in order. Writes of one object never overlap.
type AttemptsByObject = BTreeMap<(usize, String), Vec<WriteAttempt>>;

/// Running writers.
pub struct WriteLoad {
    record: Arc<Mutex<AttemptsByObject>>,
    stop: Arc<AtomicBool>,
    writers: Vec<JoinHandle<()>>,
    containers: usize,
}

impl WriteLoad {
    /// Starts `writers` writers, each in its own container: `load0`, `load1` and so on.
    pub fn start(scene: &Scene, client: &Client, writers: usize, policy: &str, round: u64) -> Self {
        Self::with_pause(scene, client, writers, policy, round, Duration::ZERO)
    }

    /// Like [`Self::start`], with a pause after each write: for a test that mostly waits, and does not need a write in
    /// flight at every moment.
    pub fn paced(scene: &Scene, client: &Client, writers: usize, policy: &str, round: u64) -> Self {
        Self::with_pause(scene, client, writers, policy, round, PACE)
    }

    fn with_pause(
        scene: &Scene,
        client: &Client,
        writers: usize,
        policy: &str,
        round: u64,
        pause: Duration,
    ) -> Self {
        let (record, stop) =
            (Arc::<Mutex<AttemptsByObject>>::default(), Arc::<AtomicBool>::default());
        let policy: PolicyName = policy.parse().unwrap();
        let tasks = (0..writers).map(|writer| {
            let writer = LoadWriter {
                client: client.clone(),
                number: writer,
                policy: policy.clone(),
                round,
                record: record.clone(),
            };
            let stop = stop.clone();
            scene.runtime().spawn(async move {
                for sequence in 0.. {
                    if stop.load(Ordering::Relaxed) {
                        return;
                    }
                    writer.write_one(sequence).await;
                    if !pause.is_zero() {
                        tokio::time::sleep(pause).await;
                    }
                }
            })
        });
        let writers = tasks.collect::<Vec<_>>();
        Self { record, stop, containers: writers.len(), writers }
    }

    /// The minimum, over all containers, of the acknowledged writes that began after `since`.
    pub fn fewest_acknowledged(&self, since: Instant) -> usize {
        let record = self.record.lock();
        let count_in = |container: usize| {
            let writes = record.iter().filter(|((c, _), _)| *c == container);
            let is_counted = |w: &&WriteAttempt| w.acknowledged && w.started >= since;
            writes.flat_map(|(_, writes)| writes.iter().filter(is_counted)).count()
        };
        (0..self.containers).map(count_in).min().unwrap_or(0)
    }

    /// Waits until every container has acknowledged some new writes.
    #[track_caller]
    pub fn wait_for_progress(&self) {
        let (since, timeout) = (Instant::now(), Duration::from_secs(180));
        eventually("writes are acknowledged", timeout, || {
            (self.fewest_acknowledged(since) >= 5).then_some(())
        });
    }

    /// Stops the writers after their current write.
    pub fn finish(self, scene: &Scene) -> WriteHistory {
        self.stop.store(true, Ordering::Relaxed);
        scene.run(async {
            for writer in self.writers {
                writer.await.unwrap();
            }
        });
        let record = std::mem::take(&mut *self.record.lock());
        WriteHistory(record)
    }
}

/// All writes that a finished load has attempted.
pub struct WriteHistory(AttemptsByObject);

impl WriteHistory {
    /// The numbers of acknowledged and of failed writes.
    pub fn counts(&self) -> (usize, usize) {
        let writes = self.0.values().flatten();
        let (acknowledged, failed): (Vec<_>, Vec<_>) = writes.partition(|w| w.acknowledged);
        (acknowledged.len(), failed.len())
    }

    /// Asserts that every write was acknowledged, and prints the errors otherwise.
    #[track_caller]
    pub fn assert_none_failed(&self) {
        let errors: Vec<_> = self.0.values().flatten().filter_map(|w| w.error.as_ref()).collect();
        let (acknowledged, failed) = self.counts();
        assert!(failed == 0, "{acknowledged} writes acknowledged, {failed} failed: {errors:#?}");
    }

    /// The longest time that an acknowledged write took.
    pub fn longest_write(&self) -> Duration {
        self.0.values().flatten().map(|write| write.duration).max().unwrap_or_default()
    }

    /// Asserts that every object has the data of its last acknowledged write, or of a later attempt. An object may be
    /// absent only if none of its writes was acknowledged.
    pub fn check(&self, scene: &Scene, client: &Client) {
        for ((container, object), writes) in &self.0 {
            let read = scene.run(async {
                let read = async {
                    let (account, container) = container_names(*container);
                    let object: ObjectName = object.parse().unwrap();
                    client.get_object(&account, &container, &object).await?.bytes().await
                };
                within(READ_TIMEOUT, "an object is read", read).await
            });
            let last = writes.iter().rposition(|w| w.acknowledged);
            match read {
                Ok(bytes) => {
                    let possible = &writes[last.unwrap_or(0)..];
                    let matches_write =
                        |w: &WriteAttempt| bytes[..] == seeded_bytes(w.seed, w.size)[..];
                    let size = bytes.len();
                    assert!(
                        possible.iter().any(matches_write),
                        "load{container}/{object} has {size} bytes that match no recent \
                         write: {writes:?}"
                    );
                }
                Err(
                    Error::NoSuchObject(_) | Error::NoSuchContainer(_) | Error::NoSuchAccount(_),
                ) => {
                    assert_eq!(last, None, "load{container}/{object} is lost: {writes:?}");
                }
                Err(error) => panic!("load{container}/{object}: {error}; {writes:?}"),
            }
        }
    }
}

fn container_names(container: usize) -> (client::AccountName, client::ContainerName) {
    ("default".parse().unwrap(), format!("load{container}").parse().unwrap())
}

struct LoadWriter {
    client: Client,
    number: usize,
    policy: PolicyName,
    round: u64,
    record: Arc<Mutex<AttemptsByObject>>,
}

impl LoadWriter {
    async fn write_one(&self, sequence: u64) {
        let object = match sequence % OVERWRITE_EVERY {
            0 => format!("r{}-again", self.round),
            _ => format!("r{}-{sequence}", self.round),
        };
        let size = SIZES[sequence as usize % SIZES.len()];
        let seed = (self.round << 48) | ((self.number as u64) << 32) | (sequence + 1);
        let write = WriteAttempt {
            seed,
            size,
            started: Instant::now(),
            acknowledged: false,
            duration: Duration::ZERO,
            error: None,
        };
        let key = (self.number, object.clone());
        self.record.lock().entry(key.clone()).or_default().push(write);
        let (account, container) = container_names(self.number);
        let object: ObjectName = object.parse().unwrap();
        let source = Source::from(seeded_bytes(seed, size));
        let put = self.client.put_object(&account, &container, &object, source);
        match put.policy(self.policy.clone()).await {
            Ok(_) => {
                if let Some(write) = self.record.lock().get_mut(&key).and_then(|w| w.last_mut()) {
                    (write.acknowledged, write.duration) = (true, write.started.elapsed());
                }
            }
            Err(error) => {
                if let Some(write) = self.record.lock().get_mut(&key).and_then(|w| w.last_mut()) {
                    write.error = Some(format!("after {:.1?}: {error}", write.started.elapsed()));
                }
                tokio::time::sleep(FAILURE_PAUSE).await;
            }
        }
    }
}
