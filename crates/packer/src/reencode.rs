//! The worker `reencode`: carries out the queued transitions and the redundancy goals of one partition.
//!
//! It stores no position, because a new leader just finds less to do.
//!
//! | module | purpose |
//! |---|---|
//! | `segment` | which bytes one step rewrites (pure) |
//! | `limits` | the concurrency and the rate that the partitions of a node share |
//! | `locks` | the data that must keep its redundancy |
//! | `convert` | the steps that rewrite a version, an extent or packs |
//! | `jobs` | running jobs, and the retries of failed ones |
//! | `requests` | finds the work of transitions, in turns by account |
//! | `goals` | finds the work of goals, the weakest data first |
//! | `compression` | the pass that compresses stored data |

mod compression;
mod convert;
mod goals;
mod jobs;
mod limits;
mod locks;
mod requests;
mod segment;

pub(crate) use convert::Converter;

use convert::Conversion;
use goals::GoalWalk;
use jobs::ReencodeJobs;
use model::Error;
use requests::RequestScans;
use std::{sync::Arc, time::Duration};
use tokio::{
    task::JoinSet,
    time::{Instant, sleep, timeout},
};
use work::{BackgroundTask, NextStep, WorkMeter};

/// The time between checks while the partition applies no command.
const IDLE_INTERVAL: Duration = Duration::from_secs(1);

/// Runs the worker. Never returns.
pub(crate) async fn serve(converter: Converter) {
    let converter = Arc::new(converter);
    let new = || ReencodeWorker {
        converter: converter.clone(),
        jobs: ReencodeJobs::new(converter.clone()),
        requests: RequestScans::default(),
        goals: GoalWalk::default(),
        pass: JoinSet::new(),
        next_check: Instant::now(),
    };
    converter.blobs.partition.run_reencoder(new).await;
}

/// Dropping the worker, at a pause or when the node stops leading, cancels its jobs.
struct ReencodeWorker {
    converter: Arc<Converter>,
    jobs: ReencodeJobs,
    requests: RequestScans,
    goals: GoalWalk,
    /// The running pass, if there is one.
    pass: JoinSet<Result<(), Error>>,
    next_check: Instant,
}

impl ReencodeWorker {
    /// Reports how a pass has ended, and starts one that is requested.
    fn check_pass(&mut self, meter: &WorkMeter) -> Result<(), Error> {
        if let Some(ended) = self.pass.try_join_next() {
            ended.map_err(|error| Error::internal(error.to_string()))??;
        }
        if self.pass.is_empty()
            && let Some(pass) = self.converter.blobs.partition.requested_pass()?
        {
            let conversion = Conversion {
                converter: self.converter.clone(),
                owner: None,
                meter: meter.clone(),
                goal_progressed: Arc::default(),
            };
            self.pass.spawn(Box::pin(conversion.run_pass(pass)));
        }
        Ok(())
    }
}

impl BackgroundTask for ReencodeWorker {
    async fn step(&mut self, meter: &WorkMeter) -> Result<NextStep, Error> {
        self.check_pass(meter)?;
        let (partition, interval) =
            (&self.converter.blobs.partition, self.converter.config.check_interval);
        let (mut applied, now, waiting) =
            (partition.applied(), Instant::now(), partition.reason_to_wait());
        applied.mark_unchanged();
        self.jobs.meter = meter.clone();
        self.jobs.collect_finished();
        let is_check = now >= self.next_check;
        if is_check {
            let (epoch, goals) = partition.active_goals()?;
            self.requests.discover(partition)?;
            self.goals.update(partition, goals, &mut self.jobs);
            let has_work =
                !(self.jobs.is_idle() && self.requests.is_idle() && self.goals.is_idle());
            self.jobs.review(epoch, waiting.filter(|_| has_work));
            // A check is slow if it has to step over many removed requests.
            self.next_check = now + interval.max((10 * now.elapsed()).min(IDLE_INTERVAL));
        }
        if waiting.is_none() {
            self.jobs.start_retries();
            if self.goals.advance(partition, &mut self.jobs).await?
                | self.requests.advance(partition, &mut self.jobs)?
            {
                return Ok(NextStep::More);
            }
        }
        if !self.jobs.is_idle() {
            timeout(interval, self.jobs.wait_for_one()).await.ok();
            return Ok(NextStep::More);
        }
        sleep(interval).await;
        if is_check {
            tokio::select! {
                biased;
                _ = applied.changed() => {}
                () = partition.pause(IDLE_INTERVAL) => {}
            }
        }
        Ok(NextStep::Wait(Duration::ZERO))
    }
}
