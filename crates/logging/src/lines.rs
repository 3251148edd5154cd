//! Writes a busy gateway's access log in batches. Every other line is written immediately, after the
//! buffered lines.

use crate::{ACCESS_TARGET, LogFormat, printable, printable_json};
use parking_lot::Mutex;
use std::{
    io::{self, Write},
    sync::Arc,
    time::Duration,
};
use tokio::{runtime::Handle, time::Instant};
use tracing::Metadata;
use tracing_subscriber::fmt::MakeWriter;

/// The longest time that a line is buffered. A process that is killed loses the buffered lines.
const MAX_DELAY: Duration = Duration::from_millis(10);

/// A pipe does not mix writes of up to this size with those of other processes (`PIPE_BUF`).
const BATCH_BYTES: usize = 4096;

/// The output of the log. Cheap to clone.
#[derive(Clone)]
pub struct LogWriter(Arc<Mutex<LogBuffer>>, LogFormat);

struct LogBuffer {
    out: Box<dyn Write + Send>,
    buffered: Vec<u8>,
    /// When the last line of the access log was added.
    last_access_line: Option<Instant>,
    /// Whether a task is scheduled to flush the buffer.
    has_timer: bool,
}

impl LogBuffer {
    fn flush(&mut self) {
        // There is nowhere to report a failure to write the log.
        let _ = self.out.write_all(&self.buffered);
        self.buffered.clear();
    }
}

impl LogWriter {
    /// Creates a log that writes to `out`.
    pub fn new(out: impl Write + Send + 'static, format: LogFormat) -> Self {
        let state = LogBuffer {
            out: Box::new(out),
            buffered: Vec::new(),
            last_access_line: None,
            has_timer: false,
        };
        Self(Arc::new(Mutex::new(state)), format)
    }

    /// Escapes control characters, because fields hold names chosen by clients. Returns `None` for plain ASCII.
    fn escape(&self, line: &[u8]) -> Option<String> {
        let line = line.strip_suffix(b"\n").unwrap_or(line);
        // Without an early exit, the compiler vectorises the loop.
        if line.iter().fold(true, |is_plain, byte| is_plain & matches!(byte, b' '..=b'~')) {
            return None;
        }
        let line = String::from_utf8_lossy(line);
        Some(match self.1 {
            LogFormat::Text => printable(&line) + "\n",
            LogFormat::Json => printable_json(&line).into_owned() + "\n",
        })
    }

    fn add(&self, line: &[u8], is_access: bool) {
        let mut state = self.0.lock();
        if state.buffered.len() + line.len() > BATCH_BYTES {
            state.flush();
        }
        state.buffered.extend_from_slice(line);
        let now = Instant::now();
        let is_busy =
            is_access && state.last_access_line.replace(now).is_some_and(|at| now - at < MAX_DELAY);
        if is_busy && state.has_timer {
            return;
        }
        let Some(runtime) = Handle::try_current().ok().filter(|_| is_busy) else {
            return state.flush();
        };
        state.has_timer = true;
        // Unlock first: a runtime that has shut down drops the new task immediately, and its `FlushGuard` then takes
        // the lock.
        drop(state);
        let timer = FlushGuard(self.clone());
        runtime.spawn(async move {
            tokio::time::sleep_until(now + MAX_DELAY).await;
            drop(timer);
        });
    }
}

/// Flushes the buffered lines when dropped.
pub struct FlushGuard(pub(crate) LogWriter);

impl Drop for FlushGuard {
    fn drop(&mut self) {
        let mut state = self.0.0.lock();
        state.has_timer = false;
        state.flush();
    }
}

/// A writer that expects one whole line per write.
pub struct EventWriter<'a> {
    lines: &'a LogWriter,
    is_access: bool,
}

impl Write for EventWriter<'_> {
    fn write(&mut self, line: &[u8]) -> io::Result<usize> {
        let escaped = self.lines.escape(line);
        self.lines.add(escaped.as_ref().map_or(line, String::as_bytes), self.is_access);
        Ok(line.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        self.lines.0.lock().flush();
        Ok(())
    }
}

impl<'a> MakeWriter<'a> for LogWriter {
    type Writer = EventWriter<'a>;

    fn make_writer(&'a self) -> EventWriter<'a> {
        EventWriter { lines: self, is_access: false }
    }

    fn make_writer_for(&'a self, event: &Metadata<'_>) -> EventWriter<'a> {
        EventWriter { lines: self, is_access: event.target() == ACCESS_TARGET }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn control_characters_in_fields_are_escaped() {
        for (format, expected) in [
            (LogFormat::Text, "a\\n\\u{1b}\\u{202e}\n"),
            (LogFormat::Json, "a\\u000a\\u001b\\u202e\n"),
        ] {
            let file = tempfile::NamedTempFile::new().unwrap();
            let lines = LogWriter::new(file.reopen().unwrap(), format);
            lines.make_writer().write_all("a\n\u{1b}\u{202e}\n".as_bytes()).unwrap();
            assert_eq!(std::fs::read_to_string(file.path()).unwrap(), expected);
        }
    }
}
