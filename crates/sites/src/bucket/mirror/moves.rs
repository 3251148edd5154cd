//! A replica loses no object while a queued name of its mirror may have the same data.
//!
//! Such an object may have moved: by a copy and a deletion, to another bucket, or in a swap, which has no safe order. So
//! the replica keeps it aside (`replica/kept.rs`) before its old name is sent, and until no queued name has its data.

use super::{
    transfer::{Failures, ReplicaWriter},
    unsent_data::{self, UnsentObject},
};
use crate::bucket::target::{JobError, SendError};
use model::{Fingerprint, ObjectName, ReplicationStatus, Version};
use replication::{Entry, wire::Kept};
use tokio::{sync::RwLock, time::Instant};

/// The most queued names that are read before each removal. With more, keeping the objects costs less.
const MAX_NAMES_TO_KEEP: usize = 3000;

/// The most that are read for a release. Their fingerprints fit into one request.
const MAX_NAMES_TO_RELEASE: usize = 200_000;

/// Maximum number of calls that release objects after one reading.
const MAX_RELEASE_CALLS: usize = 10;

/// A current version that a replica is about to lose.
pub struct Removal {
    pub entry: Entry,
    /// The source's version that replaces it in the same step.
    pub successor: Option<Version>,
}

/// What a session knows of the objects that its replica keeps.
#[derive(Default)]
pub struct Moves {
    /// A release holds this lock for writing. Its list would lack the moves of objects that are kept meanwhile.
    exclusion: RwLock<()>,
    last_answer: parking_lot::Mutex<Option<(Kept, Instant)>>,
}

impl Moves {
    /// Further objects do not put the next release off.
    fn note_keeping(&self) {
        let mut last_answer = self.last_answer.lock();
        if matches!(*last_answer, Some((Kept::Nothing, _))) {
            *last_answer = Some((Kept::Objects, Instant::now()));
        }
    }
}

impl ReplicaWriter<'_> {
    /// Precedes the removal of the replica's current versions. A name whose version cannot be kept is stopped.
    pub async fn keep_moved(
        self,
        removed: Vec<Removal>,
        failures: &mut Failures,
    ) -> Result<(), JobError> {
        if removed.is_empty() {
            return Ok(());
        }
        let unsent = unsent_data::read(self.source, MAX_NAMES_TO_KEEP).await;
        let mut moved: Vec<ObjectName> = Vec::new();
        for removal in removed {
            if unsent.as_ref().is_none_or(|unsent| removal.may_have_moved(unsent)) {
                moved.push(removal.entry.name);
            }
        }
        if moved.is_empty() {
            return Ok(());
        }
        let _no_release = self.moves.exclusion.read().await;
        self.moves.note_keeping();
        let results = self.session.keep(moved.clone()).await?;
        for (name, result) in moved.iter().zip(results) {
            let Err(error) = result else { continue };
            let message =
                format!("may have moved, and the replica cannot keep it aside: {}", error.message);
            failures.add(name, true, SendError::failed(error.kind.reason(), &message))?;
        }
        Ok(())
    }

    /// Has the replica delete the kept objects that it needs no longer, if that is due. Returns whether more are left.
    pub async fn release_kept(self, status: &ReplicationStatus) -> Result<bool, JobError> {
        let tuning = self.source.tuning();
        // A turn with an empty queue ends soon.
        let pause = if status.behind_since.is_none() { tuning.poll } else { tuning.max_retry };
        let last_answer = *self.moves.last_answer.lock();
        let is_due = match last_answer {
            None | Some((Kept::Surplus, _)) => true,
            Some((Kept::Objects, time)) => time.elapsed() >= pause,
            Some((Kept::Nothing, _)) => false,
        };
        if !is_due {
            return Ok(false);
        }
        let _no_keeping = self.moves.exclusion.write().await;
        let mut kept = self.session.release(None).await?;
        if kept != Kept::Nothing
            && let Some(unsent) = unsent_data::read(self.source, MAX_NAMES_TO_RELEASE).await
        {
            let unsent = Vec::from_iter(unsent.into_iter().map(|object| object.data));
            for _ in 0..MAX_RELEASE_CALLS {
                kept = self.session.release(Some(unsent.clone())).await?;
                if kept != Kept::Surplus {
                    break;
                }
            }
        }
        *self.moves.last_answer.lock() = Some((kept, Instant::now()));
        Ok(kept == Kept::Surplus)
    }
}

impl Removal {
    fn may_have_moved(&self, unsent: &[UnsentObject]) -> bool {
        let data = Fingerprint { size: self.entry.size, md5: self.entry.md5 };
        let successor = self.successor.map(|version| (self.entry.name.clone(), version));
        let is_successor = |other: &UnsentObject| successor.is_some() && other.own == successor;
        unsent.iter().any(|other| other.data.may_equal(data) && !is_successor(other))
    }
}
