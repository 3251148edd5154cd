//! The progress of a transfer: a bar on a terminal, otherwise a periodic plain line.

use super::{Output, words};
use indicatif::{ProgressBar, ProgressDrawTarget, ProgressStyle};
use std::{
    io::{self, IsTerminal, Write},
    time::{Duration, Instant},
};

/// How often a plain line is written. Short transfers finish before the first.
const PROGRESS_INTERVAL: Duration = Duration::from_secs(10);

/// The progress of one transfer.
pub struct TransferProgress {
    bar: ProgressBar,
    /// Set if there is no terminal: the name of the transfer, and when the last line was written.
    plain: Option<(String, Instant)>,
}

impl TransferProgress {
    /// A transfer of `total` bytes, or of unknown size. Prints nothing with `--json`.
    pub fn new(output: Output, name: &str, total: Option<u64>) -> Self {
        let terminal = io::stderr().is_terminal();
        if output.json || !terminal {
            let plain = (!output.json).then(|| (super::printable(name), Instant::now()));
            let bar = ProgressBar::with_draw_target(total, ProgressDrawTarget::hidden());
            return Self { bar, plain };
        }
        let template = match total {
            Some(_) => {
                "{msg} {wide_bar} {binary_bytes:>10} of {binary_total_bytes} \
                        {binary_bytes_per_sec:>12} {eta:>4}"
            }
            None => "{msg} {spinner} {binary_bytes} {binary_bytes_per_sec}",
        };
        let bar = ProgressBar::with_draw_target(total, ProgressDrawTarget::stderr_with_hz(5));
        if let Ok(style) = ProgressStyle::with_template(template) {
            bar.set_style(style.progress_chars("=> "));
        }
        bar.set_message(super::printable(name));
        Self { bar, plain: None }
    }

    /// Records `bytes` more as transferred.
    pub fn advance(&mut self, bytes: u64) {
        self.bar.inc(bytes);
        if let Some((name, last_printed_at)) = &mut self.plain
            && last_printed_at.elapsed() >= PROGRESS_INTERVAL
        {
            *last_printed_at = Instant::now();
            let done = words::format_bytes(self.bar.position());
            let total_suffix = self.bar.length().map(|l| format!(" of {}", words::format_bytes(l)));
            let _ = writeln!(io::stderr(), "{name}: {done}{}", total_suffix.unwrap_or_default());
        }
    }

    /// Clears the bar. The caller reports the result.
    pub fn finish(&self) {
        self.bar.finish_and_clear();
    }
}

impl Drop for TransferProgress {
    fn drop(&mut self) {
        self.finish();
    }
}
