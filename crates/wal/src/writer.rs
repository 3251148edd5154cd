//! The task that owns the files. It writes the queued calls with one sync, notifies the callers, and
//! compacts when idle.

use crate::error::Error;
use crate::record::{FrameKind, LogRecord};
use crate::shared::{SharedLog, SyncUrgency, WriteRequest};
use crate::storage::{CommittedBatch, SegmentStore};
use disk::{Disk, offload};
use std::sync::{Arc, atomic::Ordering::Relaxed};
use std::time::Duration;
use tokio::sync::mpsc::{UnboundedReceiver, error::TryRecvError};

/// A batch collects calls until it has this many bytes.
const BATCH_BYTES: u64 = 4 << 20;
/// Deferred calls are written at the latest when they total this many bytes.
const MAX_DEFERRED_BYTES: u64 = 64 << 10;
/// After this long without calls, deferred calls are written, with a mark that proves to recovery that the last batch
/// was durable.
const IDLE_DELAY: Duration = Duration::from_secs(1);
/// How long a call waits for others to share its sync, if commits are delayed.
const COMMIT_DELAY: Duration = Duration::from_millis(3);

pub(crate) struct LogWriter {
    pub disk: Arc<dyn Disk>,
    pub shared: Arc<SharedLog>,
    /// The queued calls. The channel is unbounded, but each call holds permits for its bytes.
    pub queue: UnboundedReceiver<WriteRequest>,
    pub batch: Vec<WriteRequest>,
    pub max_deferred_bytes: u64,
    pub finished: bool,
}

/// The next step with the gathered batch.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum WriterStep {
    Commit,
    /// No caller is waiting: compact.
    Idle,
    /// There will be no more calls.
    End,
}

impl LogWriter {
    pub(crate) fn new(
        disk: Arc<dyn Disk>,
        shared: Arc<SharedLog>,
        queue: UnboundedReceiver<WriteRequest>,
        queue_bytes: usize,
    ) -> LogWriter {
        // Deferred calls must leave queue space for the urgent call that would flush them.
        let max_deferred_bytes = MAX_DEFERRED_BYTES.min(queue_bytes as u64 / 2);
        LogWriter { disk, shared, queue, batch: Vec::new(), max_deferred_bytes, finished: false }
    }

    /// Runs until the log is closed, its last handle is dropped, or it fails.
    pub(crate) async fn run(mut self, storage: Box<SegmentStore>) {
        let mut storage = storage;
        loop {
            let next = self.gather(&storage).await;
            let (returned_storage, committed) = self.commit(storage, next).await;
            storage = returned_storage;
            let committed = match committed {
                Ok(committed) => committed,
                Err(error) => return self.fail(error),
            };
            let closed = self.publish(committed, &storage);
            if next != WriterStep::End && storage.has_freed() {
                let (disk, shared) = (self.disk.clone(), self.shared.clone());
                let (returned_storage, deleted) =
                    run_blocking(disk, shared, storage, SegmentStore::delete_freed).await;
                storage = returned_storage;
                match deleted {
                    Ok(dead) => {
                        let mut inner = self.shared.lock();
                        inner.files = storage.files();
                        dead.into_iter().for_each(|id| inner.view.remove_segment(id));
                    }
                    Err(error) => return self.fail(error),
                }
            }
            if next == WriterStep::End {
                // The lock is released first, because a caller that waits for the close may open
                // the log again.
                drop(storage);
                self.finished = true;
                closed.into_iter().for_each(|request| request.done.call(Ok(())));
                return;
            }
        }
    }

    /// Waits for calls and adds them to the batch.
    async fn gather(&mut self, storage: &SegmentStore) -> WriterStep {
        loop {
            let has_idle_work = !self.batch.is_empty() || !storage.is_sync_proven();
            let first = if storage.needs_maintenance() {
                // Let other tasks run even if this loop never blocks.
                tokio::task::yield_now().await;
                match self.queue.try_recv() {
                    Ok(request) => Some(request),
                    Err(TryRecvError::Empty) => return WriterStep::Idle,
                    Err(TryRecvError::Disconnected) => None,
                }
            } else if has_idle_work {
                match tokio::time::timeout(IDLE_DELAY, self.queue.recv()).await {
                    Ok(request) => request,
                    Err(_) => return WriterStep::Idle,
                }
            } else {
                self.queue.recv().await
            };
            let Some(first) = first else { return WriterStep::End };
            if self.shared.delays_commits.load(Relaxed) {
                tokio::time::sleep(COMMIT_DELAY).await;
            }
            if let Some(next) = self.fill(first) {
                return next;
            }
        }
    }

    /// Adds a call and those queued after it. Returns `None` if the whole batch can be deferred.
    fn fill(&mut self, first: WriteRequest) -> Option<WriterStep> {
        let size =
            |request: &WriteRequest| request.records.iter().map(LogRecord::bytes).sum::<u64>();
        let mut bytes: u64 = self.batch.iter().map(size).sum();
        let mut next = Some(first);
        while let Some(request) = next {
            let urgency = request.urgency;
            bytes += size(&request);
            self.batch.push(request);
            if urgency == SyncUrgency::Close {
                return Some(WriterStep::End);
            }
            next = (bytes < BATCH_BYTES).then(|| self.queue.try_recv().ok()).flatten();
        }
        let urgent = self.batch.iter().any(|request| request.urgency == SyncUrgency::Now);
        (urgent || bytes >= self.max_deferred_bytes).then_some(WriterStep::Commit)
    }

    /// Writes the batch, followed by a mark if the log is idle or closing.
    fn commit(
        &self,
        storage: Box<SegmentStore>,
        next: WriterStep,
    ) -> impl Future<Output = (Box<SegmentStore>, Result<CommittedBatch, Error>)> + use<> {
        let records = self.batch.iter().flat_map(|request| request.records.iter().cloned());
        let mut records: Vec<LogRecord> = records.collect();
        if !records.is_empty() {
            let entries = records.iter().filter(|record| record.kind == FrameKind::Entry).count();
            metrics::histogram!("cairn_wal_batch_entries").record(entries as f64);
        }
        let work = move |storage: &mut SegmentStore| {
            let mut committed = storage.commit(&records)?;
            let is_quiet = next == WriterStep::End
                || (next == WriterStep::Idle && !storage.needs_maintenance());
            if is_quiet && !storage.is_sync_proven() {
                records = vec![LogRecord::mark()];
                let marked = storage.commit(&records)?;
                committed.moved.extend(marked.moved);
                committed.opened.extend(marked.opened);
            }
            Ok(committed)
        };
        run_blocking(self.disk.clone(), self.shared.clone(), storage, work)
    }

    /// Publishes a committed batch to readers, then notifies its callers. Returns the close request, if there is one.
    fn publish(
        &mut self,
        committed: CommittedBatch,
        storage: &SegmentStore,
    ) -> Option<WriteRequest> {
        let synced_log = storage.synced_log();
        let mut inner = self.shared.lock();
        inner.files = storage.files();
        inner.synced_log = synced_log;
        if self.batch.iter().any(|request| request.urgency == SyncUrgency::Now) {
            inner.synced = storage.synced();
        }
        let view = &mut inner.view;
        committed.opened.into_iter().for_each(|segment| view.add_segment(segment));
        for (group, index, from, to) in committed.moved {
            view.mark_moved(group, index, from, to);
        }
        let records =
            self.batch.iter().flat_map(|call| call.records.iter().map(|r| (call.number, r)));
        for ((number, record), at) in records.zip(committed.locations) {
            if record.kind == FrameKind::Entry {
                view.mark_stored(record.group, record.index, number, at);
            }
        }
        drop(inner);
        let mut closing = None;
        for request in std::mem::take(&mut self.batch) {
            match request.urgency {
                SyncUrgency::Close => closing = Some(request),
                _ => request.done.call(Ok(())),
            }
        }
        closing
    }

    /// Fails the log. All waiting and future calls get the error.
    fn fail(mut self, cause: Error) {
        tracing::error!(error = &cause as &dyn std::error::Error, "the log has failed");
        let error = self.shared.fail(cause);
        self.finished = true;
        let batch = std::mem::take(&mut self.batch);
        batch.into_iter().for_each(|request| request.done.call(Err(error.clone())));
        while let Ok(request) = self.queue.try_recv() {
            request.done.call(Err(error.clone()));
        }
    }
}

/// Runs blocking work on the segment files.
async fn run_blocking<T: Send + 'static>(
    disk: Arc<dyn Disk>,
    shared: Arc<SharedLog>,
    mut storage: Box<SegmentStore>,
    work: impl FnOnce(&mut SegmentStore) -> T + Send + 'static,
) -> (Box<SegmentStore>, T) {
    shared.disk_operations.fetch_add(1, Relaxed);
    let output = offload(&*disk, move || {
        let result = work(&mut storage);
        (storage, result)
    })
    .await;
    shared.disk_operations.fetch_add(1, Relaxed);
    output
}

impl Drop for LogWriter {
    fn drop(&mut self) {
        // The runtime is shutting down, or the writer panicked.
        if !self.finished {
            self.shared.fail(Error::Stopped);
        }
    }
}
