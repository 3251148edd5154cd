//! Two queues of commands waiting for the log: those with inline data, and all others.
//!
//! Each lane gets half of a batch if it needs it. Megabytes of inline data thus delay neither the commit
//! of a large upload nor the command that stores a pack.

use super::{PendingCommand, SOLO_BATCH_BYTES};
use crate::consensus::raft::MAX_BATCH;
use std::{collections::VecDeque, time::Duration};
use tokio::{
    sync::mpsc::{self, error::SendTimeoutError},
    time::{Instant, timeout_at},
};

/// Capacity of a lane. When it is full, senders wait.
const LANE_CAPACITY: usize = 4 * MAX_BATCH;

/// Maximum multipart upload parts that the completions in one batch read, so that it is applied before its callers time
/// out.
const MAX_BATCH_PARTS: u64 = 50_000;

/// The index of a command's lane in the arrays of this module.
fn lane_of(pending: &PendingCommand) -> usize {
    if pending.has_inline_data { 1 } else { 0 }
}

/// The sending side of both lanes.
pub struct LaneSender([mpsc::Sender<PendingCommand>; 2]);

impl LaneSender {
    /// Queues a command in its lane, waiting at most `max_wait` for capacity.
    pub async fn send(
        &self,
        pending: PendingCommand,
        max_wait: Duration,
    ) -> Result<(), SendTimeoutError<PendingCommand>> {
        self.0[lane_of(&pending)].send_timeout(pending, max_wait).await
    }
}

struct CommandLane {
    /// The first commands, already taken from the channel.
    front: VecDeque<PendingCommand>,
    channel: mpsc::Receiver<PendingCommand>,
}

impl CommandLane {
    /// Takes the first command whose caller is still waiting. Abandoned commands are dropped.
    fn pop(&mut self) -> Option<PendingCommand> {
        loop {
            let pending = self.front.pop_front().or_else(|| self.channel.try_recv().ok())?;
            if !pending.reply_to.is_closed() {
                return Some(pending);
            }
        }
    }
}

/// The receiving side of both lanes.
pub struct CommandLanes {
    lanes: [CommandLane; 2],
    /// The lane that began the last batch. They take turns, since one command can fill a batch.
    first: usize,
}

impl CommandLanes {
    /// Empty lanes.
    pub fn new() -> (LaneSender, Self) {
        let (plain, plain_receiver) = mpsc::channel(LANE_CAPACITY);
        let (inline, inline_receiver) = mpsc::channel(LANE_CAPACITY);
        let lanes = [plain_receiver, inline_receiver]
            .map(|channel| CommandLane { front: VecDeque::new(), channel });
        (LaneSender([plain, inline]), Self { lanes, first: 0 })
    }

    /// The number of queued commands.
    pub fn queued(&self) -> usize {
        self.lanes.iter().map(|lane| lane.front.len() + lane.channel.len()).sum()
    }

    /// Whether the last batch had no room for a command. Call it right after `take`, which leaves commands in a lane's
    /// `front` only if they did not fit.
    pub fn has_left_commands(&self) -> bool {
        self.lanes.iter().any(|lane| !lane.front.is_empty())
    }

    /// Waits for a command, and then until `deadline` for `expected` commands or a full batch. Returns false once the
    /// sender is dropped.
    pub async fn gather(&mut self, expected: usize, deadline: Instant) -> bool {
        if self.queued() == 0 && self.receive().await.is_none() {
            return false;
        }
        if self.queued() >= expected || deadline <= Instant::now() {
            return true;
        }
        let more = async {
            let fronts = self.lanes.iter().flat_map(|lane| &lane.front);
            let mut bytes: usize = fronts.map(|pending| pending.entry.0.len()).sum();
            while self.queued() < expected.min(MAX_BATCH)
                && bytes < SOLO_BATCH_BYTES
                && let Some(received) = self.receive().await
            {
                bytes += received;
            }
        };
        let _ = timeout_at(deadline, more).await;
        true
    }

    /// Moves one command from a channel to its lane's `front` queue, and returns the command's size.
    async fn receive(&mut self) -> Option<usize> {
        let [plain, inline] = &mut self.lanes;
        let pending = tokio::select! {
            biased;
            pending = plain.channel.recv() => pending?,
            pending = inline.channel.recv() => pending?,
        };
        let bytes = pending.entry.0.len();
        self.lanes[lane_of(&pending)].front.push_back(pending);
        Some(bytes)
    }

    /// Takes a batch of at most `max_bytes`, or one larger command.
    pub fn take(&mut self, max_bytes: usize) -> Vec<PendingCommand> {
        self.first = 1 - self.first;
        let mut batch = Vec::new();
        let mut bytes_by_lane = [0, 0];
        let mut parts = 0;
        // A lane closes once it is empty, or its next command does not fit.
        let mut open_lanes = vec![self.first, 1 - self.first];
        // The open lane with fewer bytes in the batch goes next. At a tie, `first` does.
        while batch.len() < MAX_BATCH
            && let Some(lane) = open_lanes.iter().copied().min_by_key(|lane| bytes_by_lane[*lane])
        {
            let Some(next) = self.lanes[lane].pop() else {
                open_lanes.retain(|open| *open != lane);
                continue;
            };
            let next_bytes = next.entry.0.len();
            let fits = bytes_by_lane[0] + bytes_by_lane[1] + next_bytes <= max_bytes
                && parts + next.parts <= MAX_BATCH_PARTS;
            if fits || batch.is_empty() {
                bytes_by_lane[lane] += next_bytes;
                parts += next.parts;
                batch.push(next);
            } else {
                self.lanes[lane].front.push_front(next);
                open_lanes.retain(|open| *open != lane);
            }
        }
        batch
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::consensus::raft::EncodedEntry;

    /// Queues a command. Its caller waits until the result is dropped.
    async fn send(sender: &LaneSender, bytes: usize, has_inline_data: bool) -> impl Sized + use<> {
        let (reply_to, receiver) = tokio::sync::oneshot::channel();
        let entry = EncodedEntry(vec![0; bytes].into());
        let pending = PendingCommand { entry, has_inline_data, parts: 0, reply_to };
        assert!(sender.send(pending, Duration::from_secs(1)).await.is_ok());
        receiver
    }

    fn take(lanes: &mut CommandLanes) -> Vec<usize> {
        lanes.take(100).iter().map(|pending| pending.entry.0.len()).collect()
    }

    #[tokio::test]
    async fn plain_commands_overtake_inline_data_and_no_lane_starves() {
        let (sender, mut lanes) = CommandLanes::new();
        let mut callers = Vec::new();
        drop(send(&sender, 9, false).await);
        for bytes in [40, 41, 42, 43, 44, 1, 2, 150, 151] {
            callers.push(send(&sender, bytes, (40..50).contains(&bytes)).await);
        }
        for batch in [&[40, 1, 2, 41][..], &[150], &[42, 43], &[151], &[44], &[]] {
            assert_eq!(take(&mut lanes), batch);
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_batch_waits_only_for_expected_commands_and_only_until_its_deadline() {
        let (sender, mut lanes) = CommandLanes::new();
        let start = Instant::now();
        let deadline = start + Duration::from_secs(1);
        let _first = send(&sender, 1, false).await;
        assert!(lanes.gather(1, deadline).await);
        let _second = tokio::join!(lanes.gather(2, deadline), send(&sender, 2, true));
        assert_eq!(Instant::now(), start);
        assert!(lanes.gather(3, deadline).await);
        assert!(Instant::now() >= deadline);
        assert_eq!(take(&mut lanes), [2, 1]);
        drop(sender);
        assert!(!lanes.gather(1, deadline).await);
    }
}
