//! The arguments of `cairn ready`.

use crate::config::TimeSpan;
use clap::Args;

/// `cairn ready`.
#[derive(Debug, Args)]
#[command(after_help = "\
Exits with 0 if the daemon is ready, and with 1 if it is not. Needs no credentials.

Example: cairn ready --wait 30s")]
pub struct ReadyCommand {
    /// HOST:PORT or http:// URL of a daemon or of its S3 API [default: CAIRN_ADMIN_LISTEN, then
    /// CAIRN_LISTEN, then 127.0.0.1:7800 or the port that the local server took instead]
    pub address: Option<String>,
    /// Wait up to this long for the daemon to become ready
    #[arg(long, value_name = "TIME")]
    pub wait: Option<TimeSpan>,
}
