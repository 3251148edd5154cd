//! Random calls against a naive model, with closes, kills and power cuts at random points.

use crate::support::model::{Model, SLOTS, Step, observe};
use crate::support::{open, seeded_disk, small_config};
use bytes::Bytes;
use disk::testing::{DiskDevice, Rng};
use std::future::Future;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::task::{Context, Poll, Waker};
use wal::{Config, Error, LogEntry, Wal};

/// All calls so far. The log must hold a prefix of the steps that includes the acknowledged ones.
#[derive(Default)]
struct CallHistory {
    base: Model,
    steps: Vec<Step>,
    acknowledged: Arc<AtomicUsize>,
}

type PendingCall = (Pin<Box<dyn Future<Output = Result<(), Error>>>>, usize);

impl CallHistory {
    fn latest_model(&self) -> Model {
        self.model_after(self.steps.len())
    }

    fn model_after(&self, count: usize) -> Model {
        let mut model = self.base.clone();
        self.steps[..count].iter().for_each(|step| model.apply(step));
        model
    }

    /// Checks that the observed state is one of the allowed ones, and continues from it.
    fn check_recovered(&mut self, observed: &Model, seed: u64) {
        let from = self.acknowledged.load(Ordering::SeqCst);
        let mut model = self.model_after(from);
        let mut rest = self.steps[from..].iter();
        while model != *observed {
            match rest.next() {
                Some(step) => model.apply(step),
                None => panic!(
                    "seed {seed}: {observed:#?} is none of the states after {from} to {} of {:#?} on {:#?}",
                    self.steps.len(),
                    self.steps,
                    self.base
                ),
            }
        }
        *self = CallHistory { base: model, ..CallHistory::default() };
    }
}

/// Fewer than `limit` bytes, and mostly far fewer.
fn random_bytes(rng: &mut Rng, limit: u64) -> Bytes {
    let length = if rng.one_in(8) { rng.below(limit) } else { rng.below(limit / 8) };
    (0..length).map(|_| rng.next() as u8).collect()
}

/// The power is off.
struct PowerLoss;

/// Queues one random call, without waiting for it. Returns `None` if it has already completed.
fn start_random_call(
    wal: &Wal,
    rng: &mut Rng,
    history: &mut CallHistory,
) -> Result<Option<PendingCall>, PowerLoss> {
    let model = history.latest_model();
    let group = rng.below(4) as u32;
    let next = model.next(group);
    let (wal, before) = (wal.clone(), history.steps.len());
    let mut pending: PendingCall = match rng.below(16) {
        0 => {
            let from = next.saturating_sub(rng.below(6));
            history.steps.push(Step::Truncate(group, from));
            (Box::pin(async move { wal.truncate(group, from).await }), before + 1)
        }
        1 | 2 => {
            let upto = next.saturating_sub(rng.below(12)) + rng.below(4);
            let marker = random_bytes(rng, 64);
            history.steps.push(Step::Purge(group, upto, marker.clone()));
            (Box::pin(async move { wal.purge(group, upto, marker).await }), before + 1)
        }
        kind @ 3..=5 => {
            let (slot, value) = (rng.below(SLOTS.into()) as u8, random_bytes(rng, 64));
            history.steps.push(Step::Put(group, slot, value.clone()));
            if kind == 5 {
                let put = async move { wal.put_later(group, slot, value).await };
                (Box::pin(put), 0)
            } else {
                (Box::pin(async move { wal.put(group, slot, value).await }), before + 1)
            }
        }
        6 if rng.one_in(4) => {
            history.steps.push(Step::Drop(group));
            (Box::pin(async move { wal.drop_group(group).await }), before + 1)
        }
        _ => {
            let count = 1 + rng.below(4);
            let entry = |index| LogEntry { index, payload: random_bytes(rng, 700) };
            let entries: Vec<LogEntry> = (next..next + count).map(entry).collect();
            let step = |e: &LogEntry| Step::Entry(group, e.index, e.payload.clone());
            history.steps.extend(entries.iter().map(step));
            let (acknowledged, count) = (history.acknowledged.clone(), history.steps.len());
            let done = Box::new(move |result: Result<(), Error>| {
                if result.is_ok() {
                    let before = acknowledged.fetch_max(count, Ordering::SeqCst);
                    assert!(before < count, "appends were acknowledged out of order");
                }
            });
            (Box::pin(async move { wal.append(group, entries, done).await }), 0)
        }
    };
    match poll(&mut pending) {
        Poll::Ready(Err(error)) => {
            assert!(matches!(error, Error::Failed(_)), "{error}");
            history.steps.truncate(before);
            Err(PowerLoss)
        }
        Poll::Ready(Ok(())) => Ok(None),
        Poll::Pending => Ok(Some(pending)),
    }
}

fn poll(pending: &mut PendingCall) -> Poll<Result<(), Error>> {
    pending.0.as_mut().poll(&mut Context::from_waker(Waker::noop()))
}

/// Runs calls until the power goes off, or until the round ends in a close or a kill.
async fn run_round(
    disk: &DiskDevice,
    config: Config,
    rng: &mut Rng,
    history: &mut CallHistory,
    seed: u64,
) {
    let wal = match open(disk, config).await {
        Ok(wal) => wal,
        Err(Error::Io { .. }) => return,
        Err(error) => panic!("seed {seed}: {error}"),
    };
    let observed = match observe(&wal).await {
        Ok(observed) => observed,
        Err(error) => panic!("seed {seed}: {error}"),
    };
    history.check_recovered(&observed, seed);
    let mut pending: Vec<PendingCall> = Vec::new();
    for _ in 0..rng.below(80) {
        match start_random_call(&wal, rng, history) {
            Ok(call) => pending.extend(call),
            Err(PowerLoss) => return,
        }
        for _ in 0..rng.below(4) {
            tokio::task::yield_now().await;
        }
        if rng.one_in(40) {
            tokio::time::sleep(std::time::Duration::from_millis(700)).await;
        }
        pending.retain_mut(|call| match poll(call) {
            Poll::Ready(Ok(())) => {
                history.acknowledged.fetch_max(call.1, Ordering::SeqCst);
                false
            }
            Poll::Ready(Err(_)) => false,
            Poll::Pending => true,
        });
        if rng.one_in(16) {
            match observe(&wal).await {
                Ok(observed) => assert_eq!(observed, history.latest_model(), "seed {seed}"),
                Err(error) => assert!(matches!(error, Error::Failed(_)), "seed {seed}: {error}"),
            }
        }
    }
    if rng.one_in(3) && wal.close().await.is_ok() {
        history.acknowledged.store(history.steps.len(), Ordering::SeqCst);
    }
}

fn run(seed: u64, cuts_power: bool) {
    let mut rng = Rng(seed);
    let disk = seeded_disk(rng.next());
    let mut history = CallHistory::default();
    for _ in 0..8 {
        let config = Config {
            segment_bytes: 1024 << rng.below(4),
            cache_bytes: rng.below(2048) as usize,
            salt: rng.next(),
            ..small_config()
        };
        if cuts_power {
            disk.faults_mut().changes_left = Some(1 + rng.below(120));
        }
        // Dropping the runtime simulates killing the process.
        let runtime = tokio::runtime::Builder::new_current_thread()
            .enable_time()
            .start_paused(true)
            .build()
            .unwrap();
        runtime.block_on(run_round(&disk, config, &mut rng, &mut history, seed));
        drop(runtime);
        if cuts_power {
            disk.lose_power();
        }
    }
}

#[test]
fn the_log_matches_the_model_across_closes_and_kills() {
    (0..200).for_each(|seed| run(seed, false));
}

#[test]
fn a_power_cut_keeps_what_was_acknowledged_and_a_prefix_of_the_rest() {
    let seeds =
        std::env::var("CAIRN_TEST_WAL_SEEDS").ok().and_then(|n| n.parse().ok()).unwrap_or(600);
    (1000..1000 + seeds).for_each(|seed| run(seed, true));
}
