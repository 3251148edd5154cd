//! Recounts of containers that wait for their client's next call.

use kvstore::Read;
use model::{ContainerId, RequestId};
use parking_lot::Mutex;
use state::read::ContainerRecount;
use std::{collections::BTreeMap, time::Duration};
use tokio::time::Instant;

/// How long a recount waits. Its view keeps replaced tables on the disk.
const MAX_PAUSE: Duration = Duration::from_secs(30);

type RecountKey = (ContainerId, RequestId);

/// A recount, with the view that all its steps must use.
pub(crate) struct OpenRecount {
    pub(crate) view: Box<dyn Read>,
    pub(crate) counted: ContainerRecount,
}

/// Each entry has cost a whole call's scan within [`MAX_PAUSE`], which bounds their number.
#[derive(Default)]
pub(crate) struct PausedRecounts(Mutex<BTreeMap<RecountKey, (Instant, OpenRecount)>>);

impl PausedRecounts {
    pub(crate) fn pause(&self, key: RecountKey, recount: OpenRecount) {
        self.0.lock().insert(key, (Instant::now(), recount));
    }

    pub(crate) fn resume(&self, key: &RecountKey) -> Option<OpenRecount> {
        self.0.lock().remove(key).map(|(_, recount)| recount)
    }

    pub(crate) fn drop_abandoned(&self) {
        self.0.lock().retain(|_, (paused, _)| paused.elapsed() < MAX_PAUSE);
    }
}
