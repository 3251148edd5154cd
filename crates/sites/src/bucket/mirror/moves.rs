//! A replica loses no object while a queued name of its mirror may have the same data.
//!
//! Such an object may have moved: by a copy and a deletion, to another bucket, or in a swap, which has no safe order. So
//! the replica keeps it aside (`replica/kept.rs`) before its old name is sent, and until no queued name has its data.

use super::{
    transfer::{Failures, ReplicaWriter},
    unsent_data::{self, UnsentObject},
};
use crate::bucket::target::{JobError, SendError};
use model::{Fingerprint, ObjectName, ReplicationStatus};
use replication::{Entry, wire::Kept};
use tokio::{sync::RwLock, time::Instant};

/// What a session knows of the objects that its replica keeps.
#[derive(Default)]
pub struct Moves {
    /// A release holds this lock for writing. Its list would lack the moves of objects that are kept meanwhile.
    exclusion: RwLock<()>,
    last_answer: parking_lot::Mutex<Option<(Kept, Instant)>>,
}

impl ReplicaWriter<'_> {
    /// Precedes the removal of the replica's current versions. A name whose version cannot be kept is stopped.
    pub async fn keep_moved(
        self,
        removed: Vec<Entry>,
        failures: &mut Failures,
    ) -> Result<(), JobError> {
        if removed.is_empty() {
            return Ok(());
        }
        let unsent = unsent_data::read(self.source).await;
        let mut moved: Vec<ObjectName> = Vec::new();
        for entry in removed {
            if unsent.as_ref().is_none_or(|unsent| may_have_moved(&entry, unsent)) {
                moved.push(entry.name);
            }
        }
        if moved.is_empty() {
            return Ok(());
        }
        let _no_release = self.moves.exclusion.read().await;
        *self.moves.last_answer.lock() = Some((Kept::Objects, Instant::now()));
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
            && let Some(unsent) = unsent_data::read(self.source).await
        {
            let unsent = unsent.iter().map(|object| object.data).collect();
            kept = self.session.release(Some(unsent)).await?;
        }
        *self.moves.last_answer.lock() = Some((kept, Instant::now()));
        Ok(kept == Kept::Surplus)
    }
}

/// An object's own successor does not count: it replaces the object in one step.
fn may_have_moved(entry: &Entry, unsent: &[UnsentObject]) -> bool {
    let data = Fingerprint { size: entry.size, md5: entry.md5 };
    unsent
        .iter()
        .any(|other| other.data.may_equal(data) && other.own_name.as_ref() != Some(&entry.name))
}
