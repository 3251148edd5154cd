//! The `[log]` section. Its flags are accepted by every command.

use super::section::{ArgExt, section};
use crate::arguments::GLOBAL_HEADING;
use serde::Deserialize;

section! {
    /// `[log]`
    pub struct LogSection {}

    /// The flags of `[log]`.
    pub struct LogFlags {
        /// Log filter for standard error, such as `info` or `warn,meta=debug`
        #[arg(id = "log", long = "log", global = true, help_heading = GLOBAL_HEADING,
              value_name = "FILTER", variable = "CAIRN_LOG")]
        filter: Option<String>,
        /// Format of log lines [default: text]
        #[arg(id = "log_format", long = "log-format", global = true, help_heading = GLOBAL_HEADING,
              value_name = "FORMAT", variable = "CAIRN_LOG_FORMAT")]
        format: Option<LogFormat>,
    }
}

/// The format of log lines.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum LogFormat {
    // Doc comments here would switch every command to clap's long help layout.
    Text,
    Json,
}
