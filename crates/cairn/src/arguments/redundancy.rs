//! Redundancy goals.

use super::ConnectionArgs;
use crate::config::TimeSpan;
use clap::{Args, Subcommand};
use model::PolicyName;

/// `cairn redundancy`.
#[derive(Debug, Args)]
pub struct RedundancyCommand {
    #[command(flatten)]
    pub access: ConnectionArgs,
    #[command(subcommand)]
    pub action: RedundancyAction,
}

/// The commands for goals.
#[derive(Debug, Subcommand)]
pub enum RedundancyAction {
    /// Set the failures that objects must survive; without numbers, recommend a goal
    #[command(after_help = "\
Cairn chooses the erasure code, shows its plan, and asks for confirmation on a terminal. It then
re-encodes the stored objects in the background. If you give only one number, the other is 0. A
script must pass --yes to apply a recommendation, or a plan that reduces redundancy.

Examples:
  cairn redundancy set
  cairn redundancy set --host-failures 1 --disk-failures 1
  cairn redundancy set --without node4 --plan
  cairn redundancy set --disk-failures 2 --policy GLACIER_IR --volume-class slow")]
    Set(GoalArgs),
    /// Show the goals and their progress; fail unless all are met
    #[command(after_help = "Example: cairn redundancy show --wait 1d")]
    Show {
        /// Wait up to this long until all goals are met and nothing is left to rewrite; fail on timeout
        #[arg(long, value_name = "TIME")]
        wait: Option<TimeSpan>,
    },
}

/// `cairn redundancy set`.
#[derive(Debug, Args)]
pub struct GoalArgs {
    /// Hosts that may be lost at the same time
    #[arg(long, value_name = "NUMBER")]
    pub host_failures: Option<u8>,
    /// Disks that may be lost in addition
    #[arg(long, value_name = "NUMBER")]
    pub disk_failures: Option<u8>,
    /// Dry run: show the plan and change nothing
    #[arg(long, conflicts_with = "yes")]
    pub plan: bool,
    /// Apply the plan without asking for confirmation
    #[arg(long, short)]
    pub yes: bool,
    /// Plan without this host, rack, site or volume ID, before you drain it; can be repeated
    #[arg(long, value_name = "HOST")]
    pub without: Vec<String>,
    /// Also cover the stored and new objects of this policy, permanently; can be repeated
    #[arg(long, value_name = "POLICY")]
    pub include: Vec<PolicyName>,
    /// Policy (S3 storage class) to define [default: STANDARD, which replaces the default policy]
    #[arg(long, value_name = "NAME")]
    pub policy: Option<PolicyName>,
    /// Class of the volumes to use, or `none` [default: that of the policy, or of the default policy]
    #[arg(long, value_name = "CLASS")]
    pub volume_class: Option<String>,
    /// Count volumes that share a device as separate disks
    #[arg(long)]
    pub force: bool,
}
