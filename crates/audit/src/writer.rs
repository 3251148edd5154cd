//! Writes queued lines in one thread and syncs them in another, so that a hung disk blocks no runtime thread, and a
//! sync delays no response.

use crate::{event::write_field, file::LogFile};
use parking_lot::{Condvar, Mutex};
use std::{
    fmt::Write,
    io,
    path::PathBuf,
    sync::{Arc, mpsc},
    thread,
    time::Duration,
};
use tokio::sync::watch;

/// Beyond this, new lines are lost.
const MAX_QUEUED_BYTES: usize = 16 << 20;

/// How long lines that no response waits for are collected.
const BATCH_DELAY: Duration = Duration::from_millis(10);

/// The delay between a write and its sync.
const SYNC_DELAY: Duration = Duration::from_millis(500);

/// After this long, a response no longer waits for its line.
const WRITE_TIMEOUT: Duration = Duration::from_secs(1);

/// The threads end when the writer is dropped.
pub(crate) struct Writer(Arc<Shared>);

struct Shared {
    /// The field `node`, in JSON.
    node: String,
    path: PathBuf,
    /// Locked before `queue`.
    file: Mutex<LogFile>,
    queue: Mutex<Queue>,
    has_lines: Condvar,
    /// The `seq` of the last line that was written or lost.
    done: watch::Sender<u64>,
}

#[derive(Default)]
struct Queue {
    lines: String,
    /// The `seq` of the last line.
    last: u64,
    /// The `seq` of the last line that a response waits for.
    last_awaited: u64,
    is_closed: bool,
    hangs: bool,
    write_error: Option<String>,
    sync_error: Option<String>,
}

impl Writer {
    pub(crate) fn start(file: LogFile, name: &str) -> io::Result<Self> {
        let mut node = String::new();
        write_field("node", name, &mut node);
        let writer = Self(Arc::new(Shared {
            node,
            path: file.path().to_owned(),
            file: Mutex::new(file),
            queue: Mutex::default(),
            has_lines: Condvar::new(),
            done: watch::Sender::new(0),
        }));
        let (writes, syncs) = (writer.0.clone(), writer.0.clone());
        let (request_sync, sync_requests) = mpsc::sync_channel(1);
        thread::Builder::new().name("audit-sync".into()).spawn(move || {
            for () in sync_requests {
                thread::sleep(SYNC_DELAY);
                syncs.sync();
            }
        })?;
        thread::Builder::new().name("audit-write".into()).spawn(move || {
            let mut buffer = String::new();
            while writes.wait_for_lines() {
                writes.write(&mut buffer);
                // If the channel is full, a sync is still to come.
                let _ = request_sync.try_send(());
            }
        })?;
        Ok(writer)
    }

    pub(crate) fn add(&self, is_awaited: bool, write_fields: impl FnOnce(&mut String)) {
        let mut queue = self.0.queue.lock();
        queue.last += 1;
        if queue.lines.len() >= MAX_QUEUED_BYTES {
            queue.hangs = true;
            return count_lost(1);
        }
        let (time, node, seq) = (jiff::Timestamp::now(), &self.0.node, queue.last);
        let was_empty = queue.lines.is_empty();
        let _ = write!(queue.lines, "{{\"time\":\"{time:.6}\"{node},\"seq\":{seq}");
        write_fields(&mut queue.lines);
        queue.lines.push_str("}\n");
        if is_awaited {
            queue.last_awaited = seq;
        }
        drop(queue);
        if is_awaited || was_empty {
            self.0.has_lines.notify_one();
        }
    }

    pub(crate) async fn written(&self) {
        let awaited = match &*self.0.queue.lock() {
            queue if queue.hangs || self.0.is_done(queue.last_awaited) => return,
            queue => queue.last_awaited,
        };
        let mut done = self.0.done.subscribe();
        let wait = tokio::time::timeout(WRITE_TIMEOUT, done.wait_for(|done| *done >= awaited));
        if Box::pin(wait).await.is_err() {
            let mut queue = self.0.queue.lock();
            queue.hangs = !self.0.is_done(awaited);
        }
    }

    pub(crate) fn problem(&self) -> Option<String> {
        let queue = self.0.queue.lock();
        let error = queue.write_error.as_deref().or(queue.sync_error.as_deref());
        Some(self.0.describe(error.or(queue.hangs.then_some("writes hang"))?))
    }

    pub(crate) fn rotate(&self) -> io::Result<Vec<(String, PathBuf)>> {
        self.0.file.lock().rotate()
    }

    pub(crate) fn flush(&self) {
        self.0.write(&mut String::new());
        self.0.sync();
    }
}

impl Drop for Writer {
    fn drop(&mut self) {
        self.0.queue.lock().is_closed = true;
        self.0.has_lines.notify_one();
    }
}

impl Shared {
    fn is_done(&self, seq: u64) -> bool {
        *self.done.borrow() >= seq
    }

    /// Returns false once the log is closed and empty.
    fn wait_for_lines(&self) -> bool {
        let mut queue = self.queue.lock();
        self.has_lines.wait_while(&mut queue, |queue| queue.lines.is_empty() && !queue.is_closed);
        if self.is_done(queue.last_awaited) {
            self.has_lines.wait_for(&mut queue, BATCH_DELAY);
        }
        !(queue.lines.is_empty() && queue.is_closed)
    }

    /// Writes the queued lines. The empty `buffer` becomes the new queue.
    fn write(&self, buffer: &mut String) {
        let mut file = self.file.lock();
        let mut queue = self.queue.lock();
        if queue.lines.is_empty() {
            return;
        }
        std::mem::swap(&mut queue.lines, buffer);
        let (last, had_failed) = (queue.last, queue.write_error.is_some());
        drop(queue);
        let error = file.append(buffer.as_bytes()).err().map(|error| error.to_string());
        if let Some(error) = &error {
            count_lost(buffer.lines().count() as u64);
            if !had_failed {
                tracing::error!("{}", self.describe(error));
            }
        }
        buffer.clear();
        self.queue.lock().write_error = error;
        self.done.send_replace(last);
        self.queue.lock().hangs = false;
    }

    fn sync(&self) {
        let Some(file) = self.file.lock().to_sync() else { return };
        let error = file.sync_data().err().map(|error| error.to_string());
        if let Some(error) = &error {
            tracing::error!("{}", self.describe(error));
        }
        self.queue.lock().sync_error = error;
    }

    fn describe(&self, cause: &str) -> String {
        format!(
            "cannot write the audit log {}: {cause}. Requests go on without a record: check the file's disk",
            self.path.display()
        )
    }
}

fn count_lost(lines: u64) {
    metrics::counter!("cairn_audit_lost_lines_total").increment(lines);
}
