//! The progress of concurrent transfers: one bar on a terminal, otherwise a periodic plain line.

use super::{Output, words};
use indicatif::{ProgressBar, ProgressDrawTarget, ProgressStyle};
use std::{
    io::{self, IsTerminal, Write},
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
};

/// The combined progress of several transfers. Cheap to clone.
#[derive(Clone)]
pub struct BatchProgress {
    bar: ProgressBar,
    output: Output,
    has_bar: bool,
    files: Arc<FileCounts>,
}

#[derive(Default)]
struct FileCounts {
    total: AtomicU64,
    done: AtomicU64,
}

/// One transfer. If it is dropped early, its remaining bytes are subtracted from the total.
pub struct FileProgress {
    batch: BatchProgress,
    remaining: u64,
}

impl BatchProgress {
    /// Starts without transfers. Prints nothing with `--json`.
    pub fn new(output: Output) -> Self {
        let terminal = io::stderr().is_terminal() && !output.json;
        let target = match terminal {
            true => ProgressDrawTarget::stderr_with_hz(5),
            false => ProgressDrawTarget::hidden(),
        };
        let bar = ProgressBar::with_draw_target(Some(0), target);
        let template = "{msg} {wide_bar} {binary_bytes:>10} of {binary_total_bytes} \
                        {binary_bytes_per_sec:>12} {eta:>4}";
        if let Ok(style) = ProgressStyle::with_template(template) {
            bar.set_style(style.progress_chars("=> "));
        }
        Self { bar, output, has_bar: terminal, files: Arc::default() }
    }

    /// Adds a transfer of `bytes` bytes.
    pub fn begin(&self, bytes: u64) -> FileProgress {
        self.files.total.fetch_add(1, Ordering::Relaxed);
        self.bar.inc_length(bytes);
        self.update_message();
        FileProgress { batch: self.clone(), remaining: bytes }
    }

    fn update_message(&self) {
        if self.has_bar {
            self.bar.set_message(self.text());
        }
    }

    fn text(&self) -> String {
        let done = self.files.done.load(Ordering::Relaxed);
        format!("{done} of {} files", self.files.total.load(Ordering::Relaxed))
    }

    /// Prints a progress line if there is no bar.
    pub fn print_line(&self) {
        if !self.has_bar {
            let (done, total) = (self.bar.position(), self.bar.length().unwrap_or(0));
            let bytes = format!("{} of {}", words::format_bytes(done), words::format_bytes(total));
            self.output.note(&format!("{}, {bytes}", self.text()));
        }
    }

    /// Prints a note above the bar.
    pub fn note(&self, text: &str) {
        if !self.output.json {
            // Notes are optional, so ignore write errors.
            let _ = self.bar.suspend(|| writeln!(io::stderr(), "{}", super::printable(text)));
        }
    }

    /// Clears the bar. The caller reports the results.
    pub fn finish(&self) {
        self.bar.finish_and_clear();
    }
}

impl FileProgress {
    /// Records `bytes` more as transferred.
    pub fn advance(&mut self, bytes: u64) {
        // If a file grows while it is read, count only its original size.
        let bytes = bytes.min(self.remaining);
        self.remaining -= bytes;
        self.batch.bar.inc(bytes);
    }
}

impl Drop for FileProgress {
    fn drop(&mut self) {
        self.batch.bar.dec_length(self.remaining);
        self.batch.files.done.fetch_add(1, Ordering::Relaxed);
        self.batch.update_message();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_abandoned_transfer_is_subtracted_from_the_total() {
        let batch = BatchProgress::new(Output { json: true });
        let (mut first, mut second) = (batch.begin(100), batch.begin(50));
        assert_eq!((batch.text(), batch.bar.length()), ("0 of 2 files".to_owned(), Some(150)));
        first.advance(100);
        second.advance(20);
        drop((first, second));
        assert_eq!(batch.text(), "2 of 2 files");
        assert_eq!((batch.bar.position(), batch.bar.length()), (120, Some(120)));
    }
}
