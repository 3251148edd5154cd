//! The arguments of `cairn status` and `cairn alert`.

use super::ConnectionArgs;
use clap::{Args, Subcommand};

/// `cairn status`.
#[derive(Debug, Args)]
#[command(after_help = "\
Prints a few lines, and for each problem the next step. `cairn cluster status` and `cairn cluster
health` have the details.

The exit code is 0 if the store is healthy or only needs attention, and 1 if the store is degraded or
an object may be unreadable. It is 3 if the store does not respond. Only an operator can check the
disks: other users get the figures of their account, and the exit code 4.

Example: cairn status")]
pub struct StatusCommand {
    #[command(flatten)]
    pub access: ConnectionArgs,
}

/// `cairn alert`.
#[derive(Debug, Args)]
pub struct AlertCommand {
    #[command(flatten)]
    pub access: ConnectionArgs,
    #[command(subcommand)]
    pub action: AlertAction,
}

/// The commands for alerts.
#[derive(Debug, Subcommand)]
pub enum AlertAction {
    /// Make the store send a test alert and a heartbeat
    #[command(after_help = "\
Each running server or metadata node uses its own --alert-url and --heartbeat-url. The command shows
whether the receivers accepted the requests: check yourself that the message reaches a person.

The exit code is 1 if a request failed or a node did not respond, and 2 if no node has a URL.

Example: cairn alert test")]
    Test,
}
