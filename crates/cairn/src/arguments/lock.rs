//! Object lock: of containers, of new versions, and of versions that exist.

use super::object::ObjectArgs;
use clap::{ArgGroup, Args, ValueEnum};

/// The heading of these options.
const LOCK: &str = "Object lock";

/// How strict a retention is.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum RetentionMode {
    // Doc comments here would switch the commands to clap's long help layout.
    Governance,
    Compliance,
}

/// The lock of a container.
#[derive(Debug, Args)]
#[command(group = ArgGroup::new("period").requires("retention_mode"))]
pub struct ContainerLockArgs {
    /// Enable object lock permanently: versions can be locked, and versioning stays on
    #[arg(long, help_heading = LOCK)]
    pub lock: bool,
    /// With --lock: default retention mode for new versions. Admins can bypass governance mode;
    /// nobody can bypass compliance mode
    #[arg(long, value_name = "MODE", help_heading = LOCK, requires_all = ["lock", "period"])]
    pub retention_mode: Option<RetentionMode>,
    /// Default retention period, in days
    #[arg(long, value_name = "NUMBER", help_heading = LOCK, group = "period")]
    pub retention_days: Option<u32>,
    /// Default retention period, in years (at most 100)
    #[arg(long, value_name = "NUMBER", help_heading = LOCK, group = "period")]
    pub retention_years: Option<u32>,
}

/// The lock of a version.
#[derive(Debug, Args)]
#[group(id = "version_lock")]
pub struct VersionLockArgs {
    /// Retention mode of the version. Admins can bypass governance mode; nobody can bypass
    /// compliance mode
    #[arg(long, value_name = "MODE", help_heading = LOCK, requires = "retain_until")]
    pub retention_mode: Option<RetentionMode>,
    /// Retain-until date: 2027-01-31, 2027-01-31T12:00:00Z, +30d, or Unix time in seconds
    #[arg(long, value_name = "TIME", help_heading = LOCK, requires = "retention_mode")]
    pub retain_until: Option<String>,
    /// Place a legal hold, which protects the version until an admin releases it
    #[arg(long, help_heading = LOCK)]
    pub legal_hold: bool,
}

/// `cairn object lock`.
#[derive(Debug, Args)]
#[command(after_help = "\
The bucket must have object lock enabled (`cairn bucket set --lock`). A retention period can
always be extended.

Examples:
  cairn object lock books 2026.pdf --retention-mode compliance --retain-until 2037-01-01T00:00:00Z
  cairn object lock books 2026.pdf --version 1767225600000000 --legal-hold")]
pub struct LockArgs {
    #[command(flatten)]
    pub object: ObjectArgs,
    #[command(flatten)]
    pub lock: VersionLockArgs,
    /// Allow shortening a governance-mode retention or changing its mode (admins only)
    #[arg(long, help_heading = LOCK, requires = "retention_mode")]
    pub bypass_governance: bool,
}

/// `cairn object unlock`.
#[derive(Debug, Args)]
#[command(after_help = "\
A compliance-mode retention cannot be removed before it expires.

Examples:
  cairn object unlock books 2026.pdf --legal-hold
  cairn object unlock books 2026.pdf --retention --bypass-governance")]
pub struct UnlockArgs {
    #[command(flatten)]
    pub object: ObjectArgs,
    /// Remove the retention period
    #[arg(long, help_heading = LOCK, required_unless_present = "legal_hold")]
    pub retention: bool,
    /// Release the legal hold (admins only)
    #[arg(long, help_heading = LOCK)]
    pub legal_hold: bool,
    /// Allow removing a governance-mode retention before it expires (admins only)
    #[arg(long, help_heading = LOCK, requires = "retention")]
    pub bypass_governance: bool,
}
