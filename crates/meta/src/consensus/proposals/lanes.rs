//! The commands that wait for the log, in two lanes: those with a small content, and all others.
//!
//! Each lane gets half of a batch if it needs it. So megabytes of contents do not hold up the commit
//! of a large upload, nor the command that takes contents into a pack.

use super::{ALONE_BYTES, Pending};
use crate::raft::MAX_BATCH;
use std::{collections::VecDeque, time::Duration};
use tokio::{
    sync::mpsc::{self, error::SendTimeoutError},
    time::{Instant, timeout_at},
};

/// Commands that wait in a lane; more wait at the sender.
const QUEUE: usize = 4 * MAX_BATCH;

/// Parts that the completions of one batch read at most, so that it is applied before callers give up.
const BATCH_PARTS: u64 = 50_000;

/// The entrance of both lanes.
pub struct Entrance([mpsc::Sender<Pending>; 2]);

impl Entrance {
    /// Queues a command in its lane, and waits for room there within `patience`.
    pub async fn send(
        &self,
        pending: Pending,
        patience: Duration,
    ) -> Result<(), SendTimeoutError<Pending>> {
        self.0[usize::from(pending.has_content)].send_timeout(pending, patience).await
    }
}

struct Lane {
    /// The first commands, taken from the channel already.
    front: VecDeque<Pending>,
    channel: mpsc::Receiver<Pending>,
}

impl Lane {
    /// The first command that a caller still waits for. The others need not enter the log.
    fn pop(&mut self) -> Option<Pending> {
        std::iter::from_fn(|| self.front.pop_front().or_else(|| self.channel.try_recv().ok()))
            .find(|pending| !pending.answer.is_closed())
    }
}

/// The exit of both lanes.
pub struct Lanes {
    lanes: [Lane; 2],
    /// The lane that began the last batch. They take turns, since one command can fill a batch.
    first: usize,
}

impl Lanes {
    /// Empty lanes.
    pub fn new() -> (Entrance, Self) {
        let ((plain, one), (contents, other)) = (mpsc::channel(QUEUE), mpsc::channel(QUEUE));
        let lanes = [one, other].map(|channel| Lane { front: VecDeque::new(), channel });
        (Entrance([plain, contents]), Self { lanes, first: 0 })
    }

    /// The number of commands that wait.
    pub fn waiting(&self) -> usize {
        self.lanes.iter().map(|lane| lane.front.len() + lane.channel.len()).sum()
    }

    /// Waits for a command, and until a deadline for `expected` commands or a full batch. False once
    /// the entrance is dropped.
    pub async fn gather(&mut self, expected: usize, deadline: Instant) -> bool {
        if self.waiting() == 0 && self.receive().await.is_none() {
            return false;
        }
        if self.waiting() >= expected || deadline <= Instant::now() {
            return true;
        }
        let more = async {
            let fronts = self.lanes.iter().flat_map(|lane| &lane.front);
            let mut bytes: usize = fronts.map(|pending| pending.entry.0.len()).sum();
            while self.waiting() < expected.min(MAX_BATCH)
                && bytes < ALONE_BYTES
                && let Some(received) = self.receive().await
            {
                bytes += received;
            }
        };
        let _ = timeout_at(deadline, more).await;
        true
    }

    /// Moves one command to the front of its lane, and returns its bytes.
    async fn receive(&mut self) -> Option<usize> {
        let [plain, contents] = &mut self.lanes;
        let pending = tokio::select! {
            biased;
            pending = plain.channel.recv() => pending?,
            pending = contents.channel.recv() => pending?,
        };
        let bytes = pending.entry.0.len();
        self.lanes[usize::from(pending.has_content)].front.push_back(pending);
        Some(bytes)
    }

    /// Takes a batch of at most `max_bytes`, or one larger command.
    pub fn take(&mut self, max_bytes: usize) -> Vec<Pending> {
        self.first = 1 - self.first;
        let (mut batch, mut bytes, mut parts) = (Vec::new(), [0, 0], 0);
        let mut open = vec![self.first, 1 - self.first];
        while batch.len() < MAX_BATCH
            && let Some(lane) = open.iter().copied().min_by_key(|lane| bytes[*lane])
        {
            let fits = |next: &Pending| {
                bytes[0] + bytes[1] + next.entry.0.len() <= max_bytes
                    && parts + next.parts <= BATCH_PARTS
            };
            match self.lanes[lane].pop() {
                Some(next) if batch.is_empty() || fits(&next) => {
                    bytes[lane] += next.entry.0.len();
                    parts += next.parts;
                    batch.push(next);
                    continue;
                }
                Some(next) => self.lanes[lane].front.push_front(next),
                None => {}
            }
            open.retain(|other| *other != lane);
        }
        batch
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::raft::EncodedEntry;

    /// Queues a command. Its caller waits until the result is dropped.
    async fn send(entrance: &Entrance, bytes: usize, has_content: bool) -> impl Sized + use<> {
        let (answer, answered) = tokio::sync::oneshot::channel();
        let (entry, depends_on_expiry) = (EncodedEntry(vec![0; bytes].into()), false);
        let pending =
            Pending { entry, time: 0, level: 0, depends_on_expiry, has_content, parts: 0, answer };
        assert!(entrance.send(pending, Duration::from_secs(1)).await.is_ok());
        answered
    }

    fn take(lanes: &mut Lanes) -> Vec<usize> {
        lanes.take(100).iter().map(|pending| pending.entry.0.len()).collect()
    }

    #[tokio::test]
    async fn commands_pass_contents_and_no_lane_starves() {
        let (entrance, mut lanes) = Lanes::new();
        let mut callers = Vec::new();
        drop(send(&entrance, 9, false).await);
        for bytes in [40, 41, 42, 43, 44, 1, 2, 150, 151] {
            callers.push(send(&entrance, bytes, (40..50).contains(&bytes)).await);
        }
        for batch in [&[40, 1, 2, 41][..], &[150], &[42, 43], &[151], &[44], &[]] {
            assert_eq!(take(&mut lanes), batch);
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_batch_waits_only_for_expected_commands_and_only_until_its_deadline() {
        let (entrance, mut lanes) = Lanes::new();
        let start = Instant::now();
        let deadline = start + Duration::from_secs(1);
        let _first = send(&entrance, 1, false).await;
        assert!(lanes.gather(1, deadline).await);
        let _second = tokio::join!(lanes.gather(2, deadline), send(&entrance, 2, true));
        assert_eq!(Instant::now(), start);
        assert!(lanes.gather(3, deadline).await);
        assert!(Instant::now() >= deadline);
        assert_eq!(take(&mut lanes), [2, 1]);
        drop(entrance);
        assert!(!lanes.gather(1, deadline).await);
    }
}
