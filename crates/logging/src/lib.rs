//! Log lines on standard error.
//!
//! Every request runs this code, so it cannot be part of the binary's crate, which is optimised for size.

mod escape;
mod format;
mod lines;

pub use escape::{printable, printable_json, printable_lines};
pub use lines::FlushGuard;
pub use tracing_subscriber::EnvFilter;

use lines::LogWriter;
use std::error::Error;

/// The tracing target of the access log.
const ACCESS_TARGET: &str = "access";

/// The format of log lines.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LogFormat {
    /// For people.
    Text,
    /// One JSON object per line.
    Json,
}

/// Starts logging, once per process. A daemon must hold the returned guard until it exits.
pub fn start(
    filter: EnvFilter,
    format: LogFormat,
) -> Result<FlushGuard, Box<dyn Error + Send + Sync>> {
    let out = LogWriter::new(std::io::stderr(), format);
    // Colour codes would be indistinguishable from escape sequences in logged object names.
    let builder =
        tracing_subscriber::fmt().with_env_filter(filter).with_writer(out.clone()).with_ansi(false);
    match format {
        LogFormat::Text => builder.event_format(format::TextFormat::default()).try_init()?,
        LogFormat::Json => builder.json().try_init()?,
    }
    Ok(FlushGuard(out))
}
