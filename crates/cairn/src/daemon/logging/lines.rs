//! Writes the access log of a busy gateway in batches. Every other line is written at once, behind
//! the lines that wait.

use super::ACCESS;
use parking_lot::Mutex;
use std::{
    io::{self, Write},
    sync::Arc,
    time::Duration,
};
use tokio::{runtime::Handle, time::Instant};
use tracing::Metadata;
use tracing_subscriber::fmt::MakeWriter;

/// The longest time that a line waits. A process that is killed loses the lines that wait.
const WAIT: Duration = Duration::from_millis(10);

/// A pipe does not mix writes of up to this size with those of other processes (`PIPE_BUF`).
const BATCH_BYTES: usize = 4096;

/// The output of the log. Cheap to clone.
#[derive(Clone)]
pub struct Lines(Arc<Mutex<State>>);

struct State {
    out: Box<dyn Write + Send>,
    waiting: Vec<u8>,
    /// When the last line of the access log came.
    latest: Option<Instant>,
    /// Whether a task will write the lines that wait.
    has_timer: bool,
}

impl State {
    fn flush(&mut self) {
        // A log that cannot be written cannot tell of it either.
        let _ = self.out.write_all(&self.waiting);
        self.waiting.clear();
    }
}

impl Lines {
    /// Lines that go to `out`.
    pub fn new(out: impl Write + Send + 'static) -> Self {
        let state =
            State { out: Box::new(out), waiting: Vec::new(), latest: None, has_timer: false };
        Self(Arc::new(Mutex::new(state)))
    }

    fn add(&self, line: &[u8], is_access: bool) {
        let mut state = self.0.lock();
        if state.waiting.len() + line.len() > BATCH_BYTES {
            state.flush();
        }
        state.waiting.extend_from_slice(line);
        let now = Instant::now();
        let is_busy = is_access && state.latest.replace(now).is_some_and(|at| now - at < WAIT);
        if is_busy && state.has_timer {
            return;
        }
        let Some(runtime) = Handle::try_current().ok().filter(|_| is_busy) else {
            return state.flush();
        };
        state.has_timer = true;
        // A runtime that has ended drops the timer at once, which takes the lock.
        drop(state);
        let timer = Flush(self.clone());
        runtime.spawn(async move {
            tokio::time::sleep_until(now + WAIT).await;
            drop(timer);
        });
    }
}

/// Writes the lines that wait when it is dropped.
pub struct Flush(pub Lines);

impl Drop for Flush {
    fn drop(&mut self) {
        let mut state = self.0.0.lock();
        state.has_timer = false;
        state.flush();
    }
}

/// Takes one whole line in each write.
pub struct Line<'a> {
    lines: &'a Lines,
    is_access: bool,
}

impl Write for Line<'_> {
    fn write(&mut self, line: &[u8]) -> io::Result<usize> {
        self.lines.add(line, self.is_access);
        Ok(line.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        self.lines.0.lock().flush();
        Ok(())
    }
}

impl<'a> MakeWriter<'a> for Lines {
    type Writer = Line<'a>;

    fn make_writer(&'a self) -> Line<'a> {
        Line { lines: self, is_access: false }
    }

    fn make_writer_for(&'a self, event: &Metadata<'_>) -> Line<'a> {
        Line { lines: self, is_access: event.target() == ACCESS }
    }
}
