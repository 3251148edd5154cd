//! The free space on the disk of the data directory, and which commands it allows.
//!
//! The reserve is room for files that a node has to write whatever it is asked: segments of the
//! log, tables of the state stores and copies of them while they are merged, snapshots. Commands
//! that add to the metadata are refused as soon as less is free. Deletes are still taken, because
//! they make room, and stop short of the last of it: a log or a state store that cannot write ends
//! the node, and a node without room still serves reads.

use model::{Error, ErrorKind, NodeId, Subject};
use parking_lot::Mutex;
use std::{path::PathBuf, time::Duration};
use tokio::time::{Instant, timeout};
use wal::Wal;

/// How old the look may be that a command is judged by. One look costs microseconds, and in this
/// time a fast disk takes some megabytes.
const FRESH: Duration = Duration::from_millis(10);

/// How long a command waits for a look.
const PATIENCE: Duration = Duration::from_secs(1);

/// Free bytes below which no command is taken: as many as all state stores together gather of
/// records and write out at once. Small contents have stopped at the reserve. Less than chunk servers
/// leave free on a disk that they share with the node.
pub const LAST_BYTES: u64 = 32 << 20;

/// The part of a small reserve that takes the place of [`LAST_BYTES`].
const LAST_PART: u64 = 8;

/// Watches the free space of a node's data directory.
pub struct Room {
    node: NodeId,
    data_dir: PathBuf,
    reserve_bytes: u64,
    wal: Wal,
    /// The last look, and when it ended.
    seen: Mutex<Option<(Instant, wal::Room)>>,
    /// Held during a look. Others wait for it and share its result.
    looking: tokio::sync::Mutex<()>,
}

impl Room {
    /// Of a node whose log is in its data directory.
    pub fn new(node: NodeId, data_dir: PathBuf, reserve_bytes: u64, wal: Wal) -> Self {
        let (seen, looking) = (Mutex::default(), tokio::sync::Mutex::default());
        Self { node, data_dir, reserve_bytes, wal, seen, looking }
    }

    /// Free space as last looked at.
    pub fn seen(&self) -> Option<wal::Room> {
        self.seen.lock().map(|(_, room)| room)
    }

    /// Whether less than the reserve was free at the last look.
    pub fn is_low(&self) -> bool {
        self.seen().is_some_and(|room| room.low)
    }

    /// Whether nothing was taken any more at the last look.
    pub fn is_exhausted(&self) -> bool {
        self.seen().is_some_and(|room| room.free < self.last_bytes())
    }

    fn last_bytes(&self) -> u64 {
        LAST_BYTES.min(self.reserve_bytes / LAST_PART)
    }

    /// Looks at the disk.
    ///
    /// # Errors
    /// The file system does not say what is free.
    pub async fn look(&self) -> Result<wal::Room, wal::Error> {
        self.look_within(Duration::ZERO).await
    }

    /// The last look if it is younger than `age`, or else a new one.
    async fn look_within(&self, age: Duration) -> Result<wal::Room, wal::Error> {
        let recent = || self.seen.lock().filter(|(at, _)| at.elapsed() < age);
        if let Some((_, room)) = recent() {
            return Ok(room);
        }
        let _one_at_a_time = self.looking.lock().await;
        if let Some((_, room)) = recent() {
            return Ok(room);
        }
        let room = self.wal.space().await?;
        let before = self.seen.lock().replace((Instant::now(), room));
        let was_low = before.is_some_and(|(_, before)| before.low);
        match (was_low, room.low) {
            (false, true) => tracing::error!(
                free = room.free,
                reserve = self.reserve_bytes,
                "the disk is nearly full: only deletes are taken"
            ),
            (true, false) => tracing::info!(free = room.free, "the disk has room again"),
            _ => {}
        }
        Ok(room)
    }

    /// Refuses a command while there is too little room for any.
    ///
    /// # Errors
    /// [`ErrorKind::Exhausted`].
    pub async fn check(&self) -> Result<(), Error> {
        self.check_after(0).await
    }

    /// As [`Self::check`], once `bytes` more are on the disk.
    pub async fn check_after(&self, bytes: u64) -> Result<(), Error> {
        match timeout(PATIENCE, self.look_within(FRESH)).await {
            Ok(Ok(room)) if room.free < self.last_bytes() + bytes => Err(self.exhausted(
                "full: it takes no changes, not even deletes, until something else is removed from \
                 the file system of",
            )),
            // The keeper warns of a file system that does not say what is free. One that does not
            // answer shows when the log is written.
            _ => Ok(()),
        }
    }

    /// Refuses a command that adds to the metadata while less than the reserve is free.
    ///
    /// # Errors
    /// [`ErrorKind::Exhausted`].
    pub async fn check_growth(&self) -> Result<(), Error> {
        match timeout(PATIENCE, self.look_within(FRESH)).await {
            Ok(Ok(room)) if room.low => {
                Err(self
                    .exhausted("nearly full: it takes only deletes until there is room again in"))
            }
            _ => Ok(()),
        }
    }

    /// Whether twice the reserve would stay free after `bytes` more. Small contents need that much:
    /// they have another way, and must leave room for the metadata that has none.
    pub async fn has_ample(&self, bytes: u64) -> bool {
        match timeout(PATIENCE, self.look_within(FRESH)).await {
            Ok(Ok(room)) => room.free >= self.reserve_bytes.saturating_mul(2).saturating_add(bytes),
            _ => true,
        }
    }

    fn exhausted(&self, how: &str) -> Error {
        let (node, dir) = (self.node, self.data_dir.display());
        let message = format!("the disk of metadata node {node} is {how} {dir}");
        Error::new(ErrorKind::Exhausted, Subject::Node, message)
    }
}
