//! The audit log: one JSON line for each change and each rejection, written by the process that decides.
//!
//! A failing log never fails a request. Lost lines leave a gap in `seq`, and [`AuditLog::problem`] gives the cause.

mod event;
mod file;
mod rejections;
mod writer;

pub use event::{Event, Kind, Outcome, without_secret};

use file::LogFile;
use parking_lot::Mutex;
use rejections::{Admission, RejectionLimit};
use std::{
    fmt, io,
    path::{Path, PathBuf},
    sync::Arc,
};
use tokio::runtime::Handle;
use writer::Writer;

/// The audit log of a process. Clones share it.
///
/// The default has no file, and writes only deletions, changes of rights and failed logins, to the ordinary log.
#[derive(Clone, Default)]
pub struct AuditLog(Arc<Inner>);

#[derive(Default)]
struct Inner {
    writer: Option<Writer>,
    logs_reads: bool,
    rejections: Mutex<RejectionLimit>,
    upload_problem: Mutex<Option<String>>,
}

impl fmt::Debug for AuditLog {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("AuditLog(..)")
    }
}

impl AuditLog {
    /// Appends to the file at `path`, or to standard output for `-`. `node` names this process in each line.
    pub fn open(path: &Path, node: &str, logs_reads: bool) -> io::Result<Self> {
        let writer = Some(Writer::start(LogFile::open(path)?, node)?);
        Ok(Self(Arc::new(Inner { writer, logs_reads, ..Inner::default() })))
    }

    /// Whether such an event gets a line.
    #[inline]
    pub fn wants(&self, kind: Kind, outcome: Outcome) -> bool {
        match (kind, self.0.writer.is_some()) {
            (Kind::Read, true) => self.0.logs_reads || outcome == Outcome::Denied,
            (_, true) | (Kind::Deletion | Kind::Rights, false) => true,
            (Kind::Login, false) => outcome == Outcome::Denied,
            (Kind::Read | Kind::Change, false) => false,
        }
    }

    /// Queues the event's line, without blocking.
    pub fn record(&self, event: &Event<'_>) {
        if !self.wants(event.kind, event.outcome) {
            return;
        }
        let admission = match event.outcome {
            Outcome::Denied => self.0.rejections.lock().admit(event),
            _ => Admission::Logged,
        };
        match admission {
            Admission::Logged => self.add_line(event, None),
            Admission::Counted => {}
            Admission::FirstCounted => match Handle::try_current() {
                Ok(runtime) => {
                    let log = self.clone();
                    runtime.spawn(async move {
                        tokio::time::sleep(rejections::PERIOD).await;
                        log.add_counts();
                    });
                }
                Err(_) => self.add_counts(),
            },
        }
    }

    /// Waits until the recorded changes and rejections are in the file, for a second at most. Lines of reads are not
    /// waited for, nor is a file that already hangs.
    pub async fn written(&self) {
        if let Some(writer) = &self.0.writer {
            writer.written().await;
        }
    }

    /// Why the file or its upload currently fails.
    pub fn problem(&self) -> Option<String> {
        self.0.writer.as_ref()?.problem().or_else(|| self.0.upload_problem.lock().clone())
    }

    /// Records the outcome of the last upload, for [`Self::problem`].
    pub fn set_upload_problem(&self, problem: Option<String>) {
        *self.0.upload_problem.lock() = problem;
    }

    /// Moves the file's lines into a finished file, and returns all finished files, the oldest first, each with the
    /// time at which it was finished. The caller uploads and deletes them. Blocks.
    pub fn rotate(&self) -> io::Result<Vec<(String, PathBuf)>> {
        self.0.writer.as_ref().map_or(Ok(Vec::new()), Writer::rotate)
    }

    /// Writes and syncs all that was recorded, before the process exits. Blocks.
    pub fn flush(&self) {
        self.add_counts();
        if let Some(writer) = &self.0.writer {
            writer.flush();
        }
    }

    fn add_counts(&self) {
        let counts = self.0.rejections.lock().take_counts();
        for (source, count) in counts {
            let reason = Some("too many rejections to log each");
            let event = Event { outcome: Outcome::Denied, source, reason, ..Event::default() };
            self.add_line(&event, Some(count));
        }
    }

    fn add_line(&self, event: &Event<'_>, count: Option<u64>) {
        match &self.0.writer {
            Some(writer) => {
                let is_awaited = event.kind != Kind::Read || event.outcome == Outcome::Denied;
                writer.add(is_awaited, |line| event.write_fields(count, line));
            }
            None => event.trace(count),
        }
    }
}

#[cfg(test)]
mod tests;
