//! All command-line output: JSON and tables on standard output, errors and notes on standard error. Nothing
//! else in the crate prints.
#![allow(clippy::print_stdout, clippy::print_stderr)]

mod advice;
mod progress;
mod render;
mod screen;
pub mod time;
mod transfers;

pub use advice::Advised;
pub use diagnosis::words;
pub use logging::{printable, printable_json, printable_lines};
pub use operate::view::Table;
pub use progress::TransferProgress;
pub use render::Render;
pub use screen::Screen;
pub use transfers::{BatchProgress, FileProgress};

use crate::failure::ErrorReport;
use serde::Serialize;
use std::io::{self, IsTerminal, Write};

/// The output format of a command.
#[derive(Debug, Clone, Copy)]
pub struct Output {
    /// Print JSON, one object per line. Listings have one object per entry.
    pub json: bool,
}

impl Output {
    /// Prints one result, as JSON or formatted by `to_text`.
    pub fn show<T: Serialize>(
        self,
        value: &T,
        to_text: impl FnOnce(&T) -> String,
    ) -> io::Result<()> {
        let mut text = if self.json {
            json_line(value)?
        } else {
            printable_lines(&to_text(value)).into_owned()
        };
        if !text.is_empty() && !text.ends_with('\n') {
            text.push('\n');
        }
        write(io::stdout().lock(), text.as_bytes())
    }

    /// Prints a listing, as one JSON object per entry or formatted by `to_text`.
    pub fn list<T: Serialize>(
        self,
        entries: &[T],
        to_text: impl FnOnce(&[T]) -> String,
    ) -> io::Result<()> {
        let text = match self.json {
            true => entries.iter().map(json_line).collect::<io::Result<String>>()?,
            false => printable_lines(&to_text(entries)).into_owned(),
        };
        write(io::stdout().lock(), text.as_bytes())
    }

    /// Prints a line for each entry of an endless listing. Unlike [`Self::list`], fails if the reader has closed the
    /// pipe, and can be interrupted while the reader stalls.
    pub async fn stream<T: Serialize>(
        self,
        entries: &[T],
        to_line: fn(&T) -> String,
    ) -> io::Result<()> {
        let mut text = String::new();
        for entry in entries {
            let line = if self.json {
                json_line(entry)?
            } else {
                format!("{}\n", printable(&to_line(entry)))
            };
            text.push_str(&line);
        }
        tokio::task::spawn_blocking(move || io::stdout().write_all(text.as_bytes())).await?
    }

    /// Prints a JSON result on standard error, for commands whose standard output carries object data.
    pub fn show_on_stderr(self, value: &impl Serialize) -> io::Result<()> {
        write(io::stderr().lock(), json_line(value)?.as_bytes())
    }

    /// Prints a note on standard error, except with `--json`.
    pub fn note(self, text: &str) {
        if !self.json {
            // Notes are optional, so ignore write errors.
            let _ = writeln!(io::stderr().lock(), "{}", printable_lines(text));
        }
    }

    /// Says on standard error that a result is incomplete or a setting cannot work, also with `--json`.
    pub fn warning(self, message: &str) {
        if self.json {
            let _ = self.show_on_stderr(&serde_json::json!({ "warning": { "message": message } }));
        } else {
            self.note(&format!("warning: {message}"));
        }
    }

    /// Reports a failure on standard error.
    pub fn failure(self, failure: &ErrorReport) {
        #[derive(Serialize)]
        struct Report<'a> {
            error: &'a ErrorReport,
        }
        let text = match self.json {
            true => json_line(&Report { error: failure }).unwrap_or_default(),
            false if failure.has_lines => format!("error: {}\n", printable_lines(&failure.message)),
            false => format!("error: {}\n", printable(&failure.message)),
        };
        let _ = io::stderr().lock().write_all(text.as_bytes());
    }
}

/// Writes preformatted text (help, completions).
pub fn raw(bytes: &[u8]) -> io::Result<()> {
    write(io::stdout().lock(), bytes)
}

/// Whether standard output is a terminal.
pub fn stdout_is_terminal() -> bool {
    io::stdout().is_terminal()
}

/// Whether standard error is a terminal.
pub fn stderr_is_terminal() -> bool {
    io::stderr().is_terminal()
}

fn json_line(value: &impl Serialize) -> io::Result<String> {
    let text = serde_json::to_string(value).map_err(io::Error::other)?;
    Ok(format!("{}\n", printable_json(&text)))
}

fn write(mut writer: impl Write, bytes: &[u8]) -> io::Result<()> {
    match writer.write_all(bytes).and_then(|()| writer.flush()) {
        // A reader that closes the pipe early (`head`) is not an error.
        Err(error) if error.kind() == io::ErrorKind::BrokenPipe => Ok(()),
        other => other,
    }
}

/// A feature level as the manual numbers it. A store that was never upgraded is at level 1, but reports 0.
pub fn level_number(reported: u32) -> u32 {
    reported.max(1)
}
