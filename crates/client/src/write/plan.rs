//! The write of one metachunk as a pure state machine. It decides which positions to open on which volumes, when to
//! drop a position, and whether enough chunks are durable.
//!
//! All positions open concurrently. A position that fails before its server requests the body is reopened on a spare;
//! after that it is dropped. A position counts as failed after five seconds without progress while a quorum advances.
//! The limit is two seconds if a spare can replace it or a quorum is already durable.
//! A position that the quorum may need gets 30 seconds: dropping it would fail a write to servers that are only busy.
//!
//! These limits grow with the time that the other positions took, and with the queue at the position's volume. So load
//! costs no chunk, while a disk that is many times slower than the others is still left behind.
//!
//! A position whose server is known to be unreachable gets one second, unless the write would fail without it.
//!
//! The plan waits for every position. It succeeds if the `minimum` acknowledged, and fails as soon as that is
//! impossible.

use crate::rpc::volume_health::MAX_QUEUE_TIME;
use model::VolumeId;
use std::{
    collections::{BTreeSet, VecDeque},
    time::Duration,
};

/// How long a position may stall while a quorum advances.
pub(crate) const STALL_TIMEOUT: Duration = Duration::from_secs(5);

/// The shorter limit for a position that is cheap to drop.
const MIN_STALL_TIMEOUT: Duration = Duration::from_secs(2);

/// Each request in a volume's queue may take this many times as long as the slowest other position took.
const SLOWDOWN_FACTOR: u32 = 4;

/// The least time assumed for such a request: a sync on a hard disk. The other positions may not have synced yet.
const MIN_STEP_TIME: Duration = Duration::from_millis(25);

/// How long a busy volume may store no chunk, as during one large journal commit.
const MAX_QUEUE_PAUSE: Duration = Duration::from_secs(10);

/// How long a position may stall if the quorum may need it.
const NEEDED_STALL_TIMEOUT: Duration = Duration::from_secs(30);

/// How long a position may stall if its server is unreachable.
const UNREACHABLE_STALL_TIMEOUT: Duration = Duration::from_secs(1);

/// How long a position on a remote volume may stall.
const REMOTE_STALL_TIMEOUT: Duration = Duration::from_secs(60);

/// The limit once a remote volume's chunk server has received a whole chunk that the quorum needs. That server queues
/// the chunk and uploads it to the provider before it responds; its own timeout is shorter than this.
const REMOTE_UPLOAD_TIMEOUT: Duration = Duration::from_secs(15 * 60);

/// An input of the state machine.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum WriteEvent {
    /// A position's server requested the body.
    Connected(usize),
    /// The chunk of a position is durable.
    Acknowledged(usize),
    /// A position's write failed on its current volume.
    Failed(usize),
    /// A position's server has no memory for the chunk at present. The volume is tried again after the spares.
    Postponed(usize),
    /// A progress report: the bytes queued for each position, whether that is all data, and the bytes that each
    /// position has sent.
    Progress { bytes_queued: u64, ended: bool, bytes_sent: Vec<u64> },
}

/// An output of the state machine.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum WriteCommand {
    /// Start writing a position to a volume, replacing any earlier attempt.
    Open { position: usize, volume: VolumeId },
    /// Drop a position.
    Drop { position: usize, stalled: bool },
    /// Every position is acknowledged or dropped, and the minimum is durable on these volumes.
    Succeed(Vec<Option<VolumeId>>),
    /// The minimum is no longer possible.
    Fail,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum PositionState {
    Opening,
    Streaming,
    Acknowledged,
    Dropped,
}

#[derive(Debug)]
struct PositionProgress {
    volume: VolumeId,
    state: PositionState,
    bytes_sent: u64,
    /// Whether the position has sent its last byte.
    is_sent: bool,
    /// When the position last made progress, or last had nothing to send.
    last_progress: Duration,
    queue: SeenQueue,
}

/// What a position has seen of its volume's queue.
#[derive(Debug)]
struct SeenQueue {
    /// The greatest length, this request included.
    length: u32,
    /// The volume's count of stored chunks at the first sight, and the chunks since.
    first_count: Option<u32>,
    stored: u32,
}

impl SeenQueue {
    const UNSEEN: Self = Self { length: 1, first_count: None, stored: 0 };
}

/// The state of one metachunk's write.
#[derive(Debug)]
pub(crate) struct WritePlan {
    quorum: usize,
    /// The number of chunks without which the write fails: the quorum, or fewer if the metachunk can be written again
    /// from them.
    pub(crate) minimum: usize,
    /// The volumes whose servers are unreachable.
    pub(crate) unreachable: BTreeSet<VolumeId>,
    /// The volumes whose disks may have to spin up.
    pub(crate) may_sleep: BTreeSet<VolumeId>,
    positions: Vec<PositionProgress>,
    spares: VecDeque<VolumeId>,
    /// The longest time that a position took to open, or to be acknowledged after its last byte.
    slowest_step: Duration,
    finished: bool,
    /// Whether the volumes are remote.
    pub(crate) remote: bool,
}

impl WritePlan {
    /// Returns the plan and its first commands. A position without a volume is dropped immediately: too few volumes
    /// were writable when it was placed.
    pub(crate) fn new(
        quorum: usize,
        volumes: &[Option<VolumeId>],
        spares: impl IntoIterator<Item = VolumeId>,
        now: Duration,
    ) -> (Self, Vec<WriteCommand>) {
        let position = |volume: &Option<VolumeId>| PositionProgress {
            volume: volume.unwrap_or_default(),
            state: if volume.is_some() { PositionState::Opening } else { PositionState::Dropped },
            bytes_sent: 0,
            is_sent: false,
            last_progress: now,
            queue: SeenQueue::UNSEEN,
        };
        let positions: Vec<_> = volumes.iter().map(position).collect();
        let opens = volumes.iter().enumerate();
        let first_command = |(position, &volume): (usize, &Option<VolumeId>)| match volume {
            Some(volume) => WriteCommand::Open { position, volume },
            None => WriteCommand::Drop { position, stalled: false },
        };
        let opens = opens.map(first_command).collect();
        let (spares, slowest) = (spares.into_iter().collect(), Duration::ZERO);
        (
            Self {
                quorum,
                minimum: quorum,
                unreachable: BTreeSet::new(),
                may_sleep: BTreeSet::new(),
                positions,
                spares,
                slowest_step: slowest,
                finished: false,
                remote: false,
            },
            opens,
        )
    }

    /// The number of acknowledged chunks.
    pub(crate) fn durable(&self) -> usize {
        self.positions.iter().filter(|p| p.state == PositionState::Acknowledged).count()
    }

    /// The number of positions that are not dropped.
    pub(crate) fn alive(&self) -> usize {
        self.positions.iter().filter(|p| p.state != PositionState::Dropped).count()
    }

    /// Records the length of the queue at each position's volume, and the volume's count of stored chunks.
    pub(crate) fn record_queues(&mut self, queue_at: impl Fn(VolumeId) -> (u32, u32)) {
        for PositionProgress { volume, queue, .. } in &mut self.positions {
            let (length, count) = queue_at(*volume);
            queue.length = queue.length.max(length);
            queue.stored = count.wrapping_sub(*queue.first_count.get_or_insert(count));
        }
    }

    /// The volumes of the unfinished positions, each with the time since its last progress.
    pub(crate) fn waits(&self, now: Duration) -> impl Iterator<Item = (VolumeId, Duration)> {
        let is_unfinished = |p: &&PositionProgress| {
            matches!(p.state, PositionState::Opening | PositionState::Streaming)
        };
        let unfinished = self.positions.iter().filter(is_unfinished);
        unfinished.map(move |p| (p.volume, now.saturating_sub(p.last_progress)))
    }

    /// Handles an event, and returns the commands to execute.
    pub(crate) fn handle(&mut self, now: Duration, event: WriteEvent) -> Vec<WriteCommand> {
        let mut commands = Vec::new();
        if self.finished {
            return commands;
        }
        match event {
            WriteEvent::Connected(index) => self.advance(now, index, PositionState::Streaming),
            WriteEvent::Acknowledged(index) => {
                self.advance(now, index, PositionState::Acknowledged)
            }
            WriteEvent::Failed(index) => self.fail(now, index, false, &mut commands),
            WriteEvent::Postponed(index) => {
                self.spares.extend(self.positions.get(index).map(|position| position.volume));
                self.fail(now, index, false, &mut commands);
            }
            WriteEvent::Progress { bytes_queued, ended, bytes_sent } => {
                self.record_progress(now, bytes_queued, ended, &bytes_sent);
                for index in 0..self.positions.len() {
                    if self.is_stalled(now, index) {
                        self.fail(now, index, true, &mut commands);
                    }
                }
            }
        }
        self.settle(&mut commands);
        commands
    }

    /// Advances a position's state. A position never moves backwards, and stays dropped.
    fn advance(&mut self, now: Duration, index: usize, to: PositionState) {
        let Some(position) = self.positions.get_mut(index) else { return };
        match (position.state, to) {
            (PositionState::Opening, _)
            | (PositionState::Streaming, PositionState::Acknowledged) => {
                self.slowest_step =
                    self.slowest_step.max(now.saturating_sub(position.last_progress));
                position.state = to;
                position.last_progress = now;
            }
            _ => {}
        }
    }

    /// A position that fails before the body was requested moves to a spare. A later failure drops it.
    fn fail(
        &mut self,
        now: Duration,
        index: usize,
        stalled: bool,
        commands: &mut Vec<WriteCommand>,
    ) {
        let Some(position) = self.positions.get_mut(index) else { return };
        let reachable_spare =
            self.spares.iter().position(|spare| !self.unreachable.contains(spare));
        match position.state {
            PositionState::Opening => match self.spares.remove(reachable_spare.unwrap_or(0)) {
                Some(volume) => {
                    position.volume = volume;
                    position.bytes_sent = 0;
                    position.queue = SeenQueue::UNSEEN;
                    position.last_progress = now;
                    commands.push(WriteCommand::Open { position: index, volume });
                }
                None => {
                    position.state = PositionState::Dropped;
                    commands.push(WriteCommand::Drop { position: index, stalled });
                }
            },
            PositionState::Streaming => {
                position.state = PositionState::Dropped;
                commands.push(WriteCommand::Drop { position: index, stalled });
            }
            PositionState::Acknowledged | PositionState::Dropped => {}
        }
    }

    fn record_progress(
        &mut self,
        now: Duration,
        bytes_queued: u64,
        ended: bool,
        bytes_sent: &[u64],
    ) {
        for (position, &bytes_sent) in self.positions.iter_mut().zip(bytes_sent) {
            let idle =
                position.state == PositionState::Streaming && bytes_sent >= bytes_queued && !ended;
            position.is_sent =
                position.state == PositionState::Streaming && bytes_sent >= bytes_queued && ended;
            if bytes_sent > position.bytes_sent || idle {
                position.bytes_sent = bytes_sent;
                position.last_progress = now;
            }
        }
    }

    fn is_stalled(&self, now: Duration, index: usize) -> bool {
        let Some(position) = self.positions.get(index) else { return false };
        if !matches!(position.state, PositionState::Opening | PositionState::Streaming) {
            return false;
        }
        let is_ahead = |other: &PositionProgress| match (position.state, other.state) {
            (_, PositionState::Acknowledged) => true,
            (PositionState::Opening, PositionState::Streaming) => true,
            (PositionState::Streaming, PositionState::Streaming) => {
                other.bytes_sent > position.bytes_sent
            }
            _ => false,
        };
        let replaceable = position.state == PositionState::Opening && !self.spares.is_empty();
        let ahead = self.positions.iter().filter(|other| is_ahead(other)).count();
        let step_time = self.slowest_step.max(MIN_STEP_TIME) * SLOWDOWN_FACTOR;
        let queue_time = (step_time * position.queue.length).min(MAX_QUEUE_TIME);
        // Requests also pile up at a sick disk, but its queue hardly moves.
        let moving_queue_time =
            queue_time.min(MAX_QUEUE_PAUSE + step_time * position.queue.stored.saturating_add(1));
        let timeout = match ahead >= if replaceable { 1 } else { self.quorum } {
            _ if self.remote && position.is_sent && self.durable() < self.quorum => {
                REMOTE_UPLOAD_TIMEOUT
            }
            _ if self.remote => REMOTE_STALL_TIMEOUT,
            _ if self.unreachable.contains(&position.volume)
                && (replaceable || self.has_minimum_within_reach()) =>
            {
                UNREACHABLE_STALL_TIMEOUT
            }
            _ if self.may_sleep.contains(&position.volume) => {
                queue_time.max(model::SPIN_UP_TIME + STALL_TIMEOUT)
            }
            false => queue_time.max(NEEDED_STALL_TIMEOUT),
            // A move to a spare costs no chunk.
            true if replaceable => queue_time.clamp(MIN_STALL_TIMEOUT, STALL_TIMEOUT),
            true if self.durable() >= self.quorum => moving_queue_time.max(MIN_STALL_TIMEOUT),
            true => moving_queue_time.max(STALL_TIMEOUT),
        };
        now.saturating_sub(position.last_progress) >= timeout
    }

    fn has_minimum_within_reach(&self) -> bool {
        let counts = |p: &&PositionProgress| match p.state {
            PositionState::Acknowledged => true,
            PositionState::Dropped => false,
            PositionState::Opening | PositionState::Streaming => {
                !self.unreachable.contains(&p.volume)
            }
        };
        self.positions.iter().filter(counts).count() >= self.minimum
    }

    /// Emits `Fail` or `Succeed` once the outcome is decided.
    fn settle(&mut self, commands: &mut Vec<WriteCommand>) {
        if self.alive() < self.minimum {
            self.finished = true;
            commands.push(WriteCommand::Fail);
            return;
        }
        let is_settled = |p: &PositionProgress| {
            matches!(p.state, PositionState::Acknowledged | PositionState::Dropped)
        };
        if self.positions.iter().all(is_settled) {
            self.finished = true;
            let durable =
                |p: &PositionProgress| (p.state == PositionState::Acknowledged).then_some(p.volume);
            commands.push(WriteCommand::Succeed(self.positions.iter().map(durable).collect()));
        }
    }
}

#[cfg(test)]
mod tests;
