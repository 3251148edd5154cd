//! The state shared by handles and writer: the view, the queue limit, and whether the log has stopped.

use crate::error::Error;
use crate::record::LogRecord;
use crate::segment::SyncedLog;
use crate::view::LogView;
use parking_lot::{Mutex, MutexGuard};
use std::sync::{
    Arc,
    atomic::{AtomicBool, AtomicU64},
};
use tokio::sync::{OwnedSemaphorePermit, Semaphore, watch};

pub(crate) struct SharedLog {
    inner: Mutex<LogState>,
    /// Free space in the writer's queue, one permit per byte.
    pub queue_space: Arc<Semaphore>,
    pub failure: watch::Sender<Option<Arc<Error>>>,
    /// Incremented when a disk operation starts and when it finishes, so it is odd during one.
    pub disk_operations: AtomicU64,
    pub delays_commits: AtomicBool,
}

pub(crate) struct LogState {
    pub view: LogView,
    /// Number of the last call accepted.
    pub last_call: u64,
    /// The number of segment files, and their total bytes.
    pub files: (usize, u64),
    /// The sequence number of the last synced frame. Only batches with a [`SyncUrgency::Now`] call update it.
    pub synced: u64,
    /// The log's bytes after the last batch.
    pub synced_log: SyncedLog,
    /// The error for new calls, once the log is closed or has failed.
    pub stop_error: Option<Error>,
}

impl SharedLog {
    pub(crate) fn new(
        view: LogView,
        files: (usize, u64),
        synced_log: SyncedLog,
        queue_bytes: usize,
    ) -> SharedLog {
        let synced = synced_log.sequence;
        let state = LogState { view, last_call: 0, files, synced, synced_log, stop_error: None };
        SharedLog {
            inner: Mutex::new(state),
            queue_space: Arc::new(Semaphore::new(queue_bytes)),
            failure: watch::Sender::new(None),
            disk_operations: AtomicU64::new(0),
            delays_commits: AtomicBool::new(false),
        }
    }

    pub(crate) fn lock(&self) -> MutexGuard<'_, LogState> {
        self.inner.lock()
    }

    /// Fails the log. `failure` keeps the first cause; new calls get the latest.
    pub(crate) fn fail(&self, cause: Error) -> Error {
        let cause = Arc::new(cause);
        let error = Error::Failed(cause.clone());
        self.inner.lock().stop_error = Some(error.clone());
        self.queue_space.close();
        self.failure.send_if_modified(|failure| {
            let first = failure.is_none();
            failure.get_or_insert(cause);
            first
        });
        error
    }

    /// The error for new calls, once the log is closed or has failed.
    pub(crate) fn stop_error(&self) -> Error {
        self.inner.lock().stop_error.clone().unwrap_or(Error::Closed)
    }
}

/// A call that is queued for the writer.
pub(crate) struct WriteRequest {
    pub records: Vec<LogRecord>,
    pub number: u64,
    pub urgency: SyncUrgency,
    pub done: CompletionGuard,
    /// The call's share of the queue, released when the call completes.
    pub _permit: Option<OwnedSemaphorePermit>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum SyncUrgency {
    /// A caller waits for the sync.
    Now,
    /// May wait for the next sync.
    Later,
    /// Closes the log: the writer stops after this call.
    Close,
}

/// The function that is called when a call is durable or has failed.
pub type CompletionCallback = Box<dyn FnOnce(Result<(), Error>) + Send>;

/// A callback that is called exactly once, even if it is dropped.
pub(crate) struct CompletionGuard(Option<CompletionCallback>);

impl CompletionGuard {
    pub(crate) fn new(callback: CompletionCallback) -> CompletionGuard {
        CompletionGuard(Some(callback))
    }

    pub(crate) fn without_callback() -> CompletionGuard {
        CompletionGuard(None)
    }

    pub(crate) fn call(mut self, result: Result<(), Error>) {
        if let Some(callback) = self.0.take() {
            callback(result);
        }
    }
}

impl Drop for CompletionGuard {
    fn drop(&mut self) {
        if let Some(callback) = self.0.take() {
            callback(Err(Error::Failed(Arc::new(Error::Stopped))));
        }
    }
}
