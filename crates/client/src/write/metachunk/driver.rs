//! The task that writes one metachunk: it executes a [`WritePlan`] with HTTP PUTs, and tells the plan their results.

use super::{MetachunkOutcome, MetachunkPlacement, WriteContext};
use crate::{
    Error,
    counters::Counters,
    error::VolumeFailure,
    rpc::{
        body_queue::BodyQueue,
        chunk_servers::{ChunkPutError, MEMORY_RETRY_DELAY, MEMORY_TIMEOUT, VolumeRef},
    },
    write::plan::{WriteCommand, WriteEvent, WritePlan},
};
use futures::{
    StreamExt,
    future::{AbortHandle, Abortable, Aborted, BoxFuture},
    stream::FuturesUnordered,
};
use model::{ChunkName, VolumeId, WriteId, rejection::disks_overloaded};
use std::{
    collections::{BTreeMap, BTreeSet},
    ops::ControlFlow,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering::Relaxed},
    },
    time::Duration,
};
use tokio::{
    sync::mpsc,
    time::{Instant, MissedTickBehavior, interval_at},
};
use tokio_util::sync::CancellationToken;

/// The interval between progress checks.
const TICK: Duration = Duration::from_millis(500);

/// How long a new upload waits for volumes that have a backlog.
const BACKLOG_TIMEOUT: Duration = Duration::from_secs(10);

/// The time during which a write was running. It leaves out pauses of the process or its virtual machine, in which no
/// volume could show progress.
struct RunningTime {
    total: Duration,
    last_reading: Instant,
}

impl RunningTime {
    fn start() -> Self {
        Self { total: Duration::ZERO, last_reading: Instant::now() }
    }

    /// Must be called at least once per [`TICK`].
    fn read(&mut self) -> Duration {
        let previous = std::mem::replace(&mut self.last_reading, Instant::now());
        self.total += (self.last_reading - previous).min(2 * TICK);
        self.total
    }
}

/// The result of a PUT: position, attempt and outcome.
type PutResult = (usize, u32, Result<(), ChunkPutError>);

pub(super) struct WritePlanDriver {
    context: Arc<WriteContext>,
    number: u32,
    write_id: WriteId,
    volumes: BTreeMap<VolumeId, VolumeRef>,
    queues: Vec<BodyQueue>,
    bytes_queued: Arc<AtomicU64>,
    time: RunningTime,
    /// Each position's current attempt: volume, attempt number and abort handle.
    attempts: Vec<Option<(VolumeId, u32, AbortHandle)>>,
    puts: FuturesUnordered<Abortable<BoxFuture<'static, PutResult>>>,
    /// The positions and attempts whose server is ready for the body. Bounded in practice: one message per
    /// attempt, and attempts are limited by positions and spares.
    ready_rx: mpsc::UnboundedReceiver<(usize, u32)>,
    ready_tx: mpsc::UnboundedSender<(usize, u32)>,
    failures: Vec<VolumeFailure>,
    /// Every chunk whose PUT was started, with its volume.
    started_chunks: Vec<(VolumeRef, ChunkName)>,
    opened_at: Instant,
    /// The positions whose servers have asked for the body.
    connected: BTreeSet<usize>,
    /// Whether the upload has been asked to end this metachunk.
    is_disturbed: bool,
    /// Whether a position has timed out in a long queue.
    is_overloaded: bool,
    /// The value of `bytes_queued` at the last tick.
    bytes_at_last_tick: Option<u64>,
}

impl WritePlanDriver {
    pub(super) fn new(
        context: Arc<WriteContext>,
        number: u32,
        placement: &MetachunkPlacement,
        queues: Vec<BodyQueue>,
        bytes_queued: Arc<AtomicU64>,
    ) -> Self {
        let (ready_tx, ready_rx) = mpsc::unbounded_channel();
        let all_volumes = placement.volumes.iter().flatten().chain(&placement.spares);
        Self {
            context,
            number,
            write_id: placement.write_id,
            volumes: all_volumes.map(|v| (v.id, v.clone())).collect(),
            attempts: queues.iter().map(|_| None).collect(),
            queues,
            bytes_queued,
            time: RunningTime::start(),
            puts: FuturesUnordered::new(),
            ready_rx,
            ready_tx,
            failures: Vec::new(),
            started_chunks: Vec::new(),
            opened_at: Instant::now(),
            connected: BTreeSet::new(),
            is_disturbed: false,
            is_overloaded: false,
            bytes_at_last_tick: None,
        }
    }

    /// Runs the write to completion. Returns `None` if it failed.
    pub(super) async fn run(
        mut self,
        placement: MetachunkPlacement,
        accepted: CancellationToken,
    ) -> Option<MetachunkOutcome> {
        let volumes: Vec<_> = placement.volumes.iter().map(|v| v.as_ref().map(|v| v.id)).collect();
        if self.number == 0 && !self.wait_for_backlogs(&volumes).await {
            self.fail(disks_overloaded().into());
            return None;
        }
        self.time = RunningTime::start();
        let spares = placement.spares.iter().map(|v| v.id);
        let (mut plan, mut commands) =
            WritePlan::new(self.context.quorum, &volumes, spares, Duration::ZERO);
        plan.remote = placement.volumes.iter().flatten().any(|volume| volume.remote);
        plan.may_sleep = self.volumes.values().filter(|v| v.may_sleep).map(|v| v.id).collect();
        let mut ticks = interval_at(Instant::now() + TICK, TICK);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        loop {
            for command in commands {
                match self.execute(command, &plan) {
                    ControlFlow::Continue(()) => {}
                    ControlFlow::Break(outcome) => return outcome,
                }
            }
            commands = Vec::new();
            if !accepted.is_cancelled() && self.queues.iter().all(BodyQueue::is_accepted_or_dropped)
            {
                accepted.cancel();
            }
            if let Some(event) = self.next_event(&mut ticks).await {
                match event {
                    WriteEvent::Connected(position) => drop(self.connected.insert(position)),
                    WriteEvent::Acknowledged(_) | WriteEvent::Postponed(_) => {}
                    WriteEvent::Failed(_) | WriteEvent::Progress { .. } => {
                        self.check_servers(&mut plan)
                    }
                }
                let is_tick = matches!(event, WriteEvent::Progress { .. });
                let now = self.time.read();
                commands = plan.handle(now, event);
                if is_tick {
                    self.record_waits(&plan, now);
                }
                if plan.alive() < self.context.quorum {
                    self.disturb();
                }
            }
        }
    }

    /// Waits until none of the volumes has a backlog. Returns false after a timeout.
    async fn wait_for_backlogs(&mut self, volumes: &[Option<VolumeId>]) -> bool {
        let health = &self.context.servers.health;
        while volumes.iter().flatten().any(|volume| health.has_backlog(*volume)) {
            if self.opened_at.elapsed() >= BACKLOG_TIMEOUT {
                return false;
            }
            tokio::time::sleep(TICK).await;
        }
        true
    }

    /// Reports whether the write has advanced since the last tick, and for which volumes it waits.
    fn record_waits(&mut self, plan: &WritePlan, now: Duration) {
        let servers = &self.context.servers;
        let bytes = self.bytes_queued.load(Relaxed);
        let has_advanced =
            self.bytes_at_last_tick.replace(bytes).is_some_and(|before| before < bytes);
        // With a durable quorum the write succeeds, however long the other positions take.
        if has_advanced || plan.durable() >= self.context.quorum {
            servers.health.record_step();
        }
        for (id, time) in plan.waits(now).filter(|(_, time)| *time > TICK) {
            if let Some(volume) = self.volumes.get(&id) {
                servers.record_wait(volume, time);
            }
        }
    }

    fn fail(&self, error: Error) {
        // In this order, the writer learns of the failure before it gets the queues' buffers back.
        self.context.fail(error.traced(self.context.servers.trace.as_ref()));
        self.queues.iter().for_each(BodyQueue::close);
    }

    /// Probes the servers of a write that has a failure or takes long, and informs the plan.
    fn check_servers(&mut self, plan: &mut WritePlan) {
        if plan.remote {
            return;
        }
        let health = &self.context.servers.health;
        plan.record_queues(|volume| (health.queue_length(volume), health.stored_chunks(volume)));
        let links = &self.context.servers.links;
        let mut is_losing_server = false;
        for position in 0..self.attempts.len() {
            let Some(volume) = self.volume_of(position).and_then(|id| self.volumes.get(&id)) else {
                continue;
            };
            if self.opened_at.elapsed() >= TICK {
                links.probe(&volume.address);
            }
            is_losing_server |= self.is_streaming(position)
                && links.has_refused_since(&volume.address, self.opened_at);
        }
        let unreachable = links.seemingly_unreachable();
        let volumes = self.volumes.values().filter(|volume| unreachable.contains(&volume.address));
        plan.unreachable = volumes.map(|volume| volume.id).collect();
        plan.minimum = self.context.minimum(&self.failures, &unreachable);
        if is_losing_server {
            self.disturb();
        }
    }

    /// Whether a position has begun to receive data, and more is to come.
    fn is_streaming(&self, position: usize) -> bool {
        self.connected.contains(&position) && !self.queues[position].is_ended()
    }

    /// Asks the upload to end this metachunk, and to go on with a new placement.
    fn disturb(&mut self) {
        if self.context.relocation.is_some() && !std::mem::replace(&mut self.is_disturbed, true) {
            self.context.disturbed.notify_one();
        }
    }

    async fn next_event(&mut self, ticks: &mut tokio::time::Interval) -> Option<WriteEvent> {
        tokio::select! {
            // Order matters: a server's request for the body must be handled before the PUT's result.
            biased;
            Some((position, attempt)) = self.ready_rx.recv() => {
                self.is_current(position, attempt).then_some(WriteEvent::Connected(position))
            }
            Some(response) = self.puts.next() => match response {
                Ok((position, attempt, result)) => self.on_response(position, attempt, result),
                Err(Aborted) => None,
            },
            _ = ticks.tick() => {
                let ended = self.queues.iter().all(BodyQueue::is_ended);
                let bytes_queued = self.bytes_queued.load(Relaxed);
                let bytes_sent = self.queues.iter().map(BodyQueue::bytes_sent).collect();
                Some(WriteEvent::Progress { bytes_queued, ended, bytes_sent })
            }
        }
    }

    fn is_current(&self, position: usize, attempt: u32) -> bool {
        matches!(self.attempts.get(position), Some(Some((_, current, _))) if *current == attempt)
    }

    fn on_response(
        &mut self,
        position: usize,
        attempt: u32,
        result: Result<(), ChunkPutError>,
    ) -> Option<WriteEvent> {
        if !self.is_current(position, attempt) {
            return None;
        }
        let drained = self.queues.get(position).is_some_and(BodyQueue::is_drained);
        match result {
            Ok(()) if drained => Some(WriteEvent::Acknowledged(position)),
            Ok(()) => {
                self.record_failure(
                    position,
                    ChunkPutError::new("the server responded before the chunk was complete"),
                );
                Some(WriteEvent::Failed(position))
            }
            Err(error) if error.lacks_memory && self.may_wait_for_memory() => {
                self.attempts[position] = None;
                Some(WriteEvent::Postponed(position))
            }
            Err(reason) => {
                self.record_failure(position, reason);
                Some(WriteEvent::Failed(position))
            }
        }
    }

    fn record_failure(&mut self, position: usize, cause: ChunkPutError) {
        let ChunkPutError { reason, full, lacks_memory, fault } = cause;
        let Some(Some((volume, ..))) = self.attempts.get(position) else { return };
        let address = self.volumes.get(volume).map_or("", |v| &v.address).to_owned();
        tracing::debug!(%volume, address, reason, metachunk = self.number, "cannot write a chunk");
        self.context.servers.health.record_failure(*volume);
        self.failures.push(VolumeFailure {
            volume: *volume,
            address,
            reason,
            full,
            unreachable: false,
            lacks_memory,
            fault,
            trace: None,
        });
    }

    fn execute(
        &mut self,
        command: WriteCommand,
        plan: &WritePlan,
    ) -> ControlFlow<Option<MetachunkOutcome>> {
        match command {
            WriteCommand::Open { position, volume } => {
                self.cancel(position, "the server did not accept the chunk in time");
                self.open(position, volume);
            }
            WriteCommand::Drop { position, .. } if self.lacks_memory(position) => {
                self.fail(disks_overloaded().into());
                return ControlFlow::Break(None);
            }
            WriteCommand::Drop { position, stalled } => {
                if stalled {
                    let volume = self.volume_of(position).and_then(|id| self.volumes.get(&id));
                    self.is_overloaded |=
                        volume.is_some_and(|v| self.context.servers.is_overloaded(v));
                    // A hung disk of this process keeps the batch that it is writing.
                    if volume.is_some_and(|v| self.context.servers.is_local(v)) {
                        self.context.window.replace_slot();
                        self.context.frame_window.replace_slot();
                    }
                    self.cancel(position, "the transfer stalled");
                }
                if self.is_streaming(position) {
                    self.disturb();
                }
                self.attempts[position] = None;
                self.queues[position].close();
                Counters::add(&self.context.counters.positions_dropped, 1);
            }
            WriteCommand::Succeed(volumes) => {
                self.context.servers.health.record_step();
                let opened = std::mem::take(&mut self.started_chunks).into_iter();
                let is_unreferenced = |(volume, chunk): &(VolumeRef, ChunkName)| {
                    volumes.get(usize::from(chunk.position)).copied().flatten() != Some(volume.id)
                };
                self.context.orphans.mark_unreferenced(opened.filter(is_unreferenced));
                let failures = std::mem::take(&mut self.failures);
                return ControlFlow::Break(Some(MetachunkOutcome { volumes, failures }));
            }
            WriteCommand::Fail if self.is_overloaded => {
                self.fail(disks_overloaded().into());
                return ControlFlow::Break(None);
            }
            WriteCommand::Fail => {
                let error = Error::BelowQuorum {
                    metachunk: self.number,
                    durable: plan.durable(),
                    needed: self.context.quorum,
                    failures: std::mem::take(&mut self.failures),
                };
                self.fail(self.context.servers.with_network_advice(error));
                return ControlFlow::Break(None);
            }
        }
        ControlFlow::Continue(())
    }

    /// Cancels a position's current attempt, and records the reason unless the volume has already failed.
    fn cancel(&mut self, position: usize, cause: &str) {
        let Some(Some((_, _, abort))) = self.attempts.get(position) else { return };
        abort.abort();
        if !self.failures.iter().any(|f| Some(f.volume) == self.volume_of(position)) {
            self.record_failure(position, ChunkPutError::new(cause));
        }
    }

    /// A waiting position keeps the memory of the others. So a new upload does not wait: many of them would each hold a
    /// part of what the others need. It lets go of all, and starts again.
    fn may_wait_for_memory(&self) -> bool {
        self.number > 0 && self.opened_at.elapsed() < MEMORY_TIMEOUT
    }

    /// Whether a position's server has refused the chunk because its transfer memory is used up.
    fn lacks_memory(&self, position: usize) -> bool {
        self.failures
            .iter()
            .any(|failure| Some(failure.volume) == self.volume_of(position) && failure.lacks_memory)
    }

    fn volume_of(&self, position: usize) -> Option<VolumeId> {
        self.attempts.get(position)?.as_ref().map(|(volume, ..)| *volume)
    }

    fn open(&mut self, position: usize, volume: VolumeId) {
        let Some(volume) = self.volumes.get(&volume).cloned() else { return };
        let chunk = ChunkName {
            blob: self.context.blob,
            metachunk: self.number,
            position: position as u8,
            write: self.write_id,
        };
        let is_repeated =
            self.started_chunks.iter().any(|(other, name)| other.id == volume.id && *name == chunk);
        if !is_repeated {
            self.context.orphans.add(volume.clone(), chunk);
            self.started_chunks.push((volume.clone(), chunk));
        }
        let queue = self.queues[position].clone();
        let (attempt, body) = queue.body();
        if self.context.servers.links.is_slow(&volume.address) {
            queue.send_early();
        }
        let (abort, registration) = AbortHandle::new_pair();
        self.attempts[position] = Some((volume.id, attempt, abort));
        let events = self.ready_tx.clone();
        let on_ready = move || {
            queue.open(attempt);
            // The receiver is gone if the metachunk has finished.
            events.send((position, attempt)).ok();
        };
        let (servers, blob) = (self.context.servers.clone(), self.context.blob);
        let put = async move {
            if is_repeated {
                tokio::time::sleep(MEMORY_RETRY_DELAY).await;
            }
            let _queued = servers.health.enqueue(volume.id);
            (position, attempt, servers.put(&volume, &chunk, blob, body, on_ready).await)
        };
        self.puts.push(Abortable::new(Box::pin(put), registration));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_pause_of_the_process_does_not_count_as_a_stall() {
        let mut time = RunningTime::start();
        tokio::time::advance(TICK).await;
        assert_eq!(time.read(), TICK);
        tokio::time::advance(Duration::from_secs(60)).await;
        assert_eq!(time.read(), 3 * TICK);
    }
}
