//! Object lock: of containers, of new versions, and of versions that exist.

use super::object::ObjectArgs;
use clap::{ArgGroup, Args, ValueEnum};

/// The heading of these options.
const LOCK: &str = "Object lock";

/// How strict a retention is.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum RetentionMode {
    // As for the formats of logs: remarks would stretch the help.
    Governance,
    Compliance,
}

/// The lock of a container.
#[derive(Debug, Args)]
#[command(group = ArgGroup::new("period").requires("retention_mode"))]
pub struct ContainerLockArgs {
    /// Turn object lock on, for good: versions can be locked, and the container always keeps
    /// versions. A single metadata node whose clock is set ahead ends retentions early
    #[arg(long, help_heading = LOCK)]
    pub lock: bool,
    /// With --lock: retain new versions by default. An admin can bypass governance, nobody
    /// compliance
    #[arg(long, value_name = "MODE", help_heading = LOCK, requires_all = ["lock", "period"])]
    pub retention_mode: Option<RetentionMode>,
    /// The default retention lasts so many days
    #[arg(long, value_name = "NUMBER", help_heading = LOCK, group = "period")]
    pub retention_days: Option<u32>,
    /// The default retention lasts so many years, at most 100
    #[arg(long, value_name = "NUMBER", help_heading = LOCK, group = "period")]
    pub retention_years: Option<u32>,
}

/// The lock of a version.
#[derive(Debug, Args)]
#[group(id = "version_lock")]
pub struct VersionLockArgs {
    /// Retain the version. An admin can bypass governance, nobody compliance
    #[arg(long, value_name = "MODE", help_heading = LOCK, requires = "retain_until")]
    pub retention_mode: Option<RetentionMode>,
    /// The end of the retention: 2027-01-31T12:00:00Z, +30d, or seconds since 1970
    #[arg(long, value_name = "TIME", help_heading = LOCK, requires = "retention_mode")]
    pub retain_until: Option<String>,
    /// Keep the version until an admin releases the hold
    #[arg(long, help_heading = LOCK)]
    pub legal_hold: bool,
}

/// `cairn object lock`.
#[derive(Debug, Args)]
#[command(after_help = "\
The container needs object lock (`cairn container set --lock`). A retention can always be prolonged.

Examples:
  cairn object lock books 2026.pdf --retention-mode compliance --retain-until 2037-01-01T00:00:00Z
  cairn object lock books 2026.pdf --version 1767225600000000 --legal-hold")]
pub struct LockArgs {
    #[command(flatten)]
    pub object: ObjectArgs,
    #[command(flatten)]
    pub lock: VersionLockArgs,
    /// Shorten a retention in governance mode, or change its mode; for admins
    #[arg(long, help_heading = LOCK, requires = "retention_mode")]
    pub bypass_governance: bool,
}

/// `cairn object unlock`.
#[derive(Debug, Args)]
#[command(after_help = "\
A retention in compliance mode cannot be removed before its end.

Examples:
  cairn object unlock books 2026.pdf --legal-hold
  cairn object unlock books 2026.pdf --retention --bypass-governance")]
pub struct UnlockArgs {
    #[command(flatten)]
    pub object: ObjectArgs,
    /// Remove the retention
    #[arg(long, help_heading = LOCK, required_unless_present = "legal_hold")]
    pub retention: bool,
    /// Release the legal hold; for admins
    #[arg(long, help_heading = LOCK)]
    pub legal_hold: bool,
    /// Remove a retention in governance mode before its end; for admins
    #[arg(long, help_heading = LOCK, requires = "retention")]
    pub bypass_governance: bool,
}
