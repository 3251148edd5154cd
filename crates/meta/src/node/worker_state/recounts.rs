//! A recount of a large container's usage takes several calls. This module keeps its state between those calls.

use kvstore::Read;
use model::{ContainerId, RequestId};
use parking_lot::Mutex;
use state::read::ContainerRecount;
use std::{collections::BTreeMap, time::Duration};
use tokio::time::Instant;

/// How long a recount waits for its next call. The wait is short, because the recount's view keeps the store from
/// deleting replaced files.
const MAX_PAUSE: Duration = Duration::from_secs(30);

type RecountKey = (ContainerId, RequestId);

/// A recount, with the view that all its steps must use.
pub(crate) struct OpenRecount {
    pub(crate) view: Box<dyn Read>,
    pub(crate) counted: ContainerRecount,
}

/// The recounts that wait, each with the start of its pause. The map needs no limit: an entry is added only after a
/// long scan, and is dropped after [`MAX_PAUSE`].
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
