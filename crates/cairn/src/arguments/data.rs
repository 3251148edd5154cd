//! Accounts and containers. Names are parsed as raw bytes and validated by the command,
//! which can report an invalid name without echoing two kilobytes of it.

use super::{ConnectionArgs, lock::ContainerLockArgs};
use crate::config::{ByteSize, TimeSpan};
use clap::{Args, Subcommand};
use model::AccessKeyId;
use std::ffi::OsString;

/// `cairn account`.
#[derive(Debug, Args)]
pub struct AccountCommand {
    #[command(flatten)]
    pub access: ConnectionArgs,
    #[command(subcommand)]
    pub action: AccountAction,
}

/// The commands for accounts.
#[derive(Debug, Subcommand)]
pub enum AccountAction {
    /// Create accounts; existing accounts are not an error
    #[command(
        after_help = "Example: cairn account create work --quota 1.5TiB --property owner=ada"
    )]
    Create {
        /// Account names
        #[arg(value_name = "ACCOUNT", required = true)]
        accounts: Vec<OsString>,
        /// Property (custom metadata) to set; may be repeated
        #[arg(long = "property", short = 'p', value_name = "KEY=VALUE")]
        properties: Vec<OsString>,
        /// Storage quota, such as 500GiB (the property quota-bytes); requires the reseller role
        #[arg(long, value_name = "SIZE")]
        quota: Option<ByteSize>,
    },
    /// Show an account's usage and properties
    #[command(after_help = "Example: cairn account show work --json")]
    Show {
        /// Account name
        account: OsString,
    },
    /// List all accounts
    #[command(after_help = "Example: cairn account list")]
    List,
    /// Delete accounts without buckets and IAM roles, and suspend their users
    #[command(after_help = "Example: cairn account delete work play")]
    Delete {
        /// Account names
        #[arg(value_name = "ACCOUNT", required = true)]
        accounts: Vec<OsString>,
    },
    /// Set the quota or properties of an account, or suspend the account
    #[command(after_help = "\
Only operators and resellers reach a suspended account. Its lifecycle rules and replication continue.

Examples:
  cairn account set work --quota 1.5TiB --property owner=ada
  cairn account set work --disable")]
    Set {
        /// Account name
        account: OsString,
        #[command(flatten)]
        change: SetPropertiesArgs,
        /// Storage quota, such as 500GiB (the property quota-bytes); requires the reseller role
        #[arg(long, value_name = "SIZE")]
        quota: Option<ByteSize>,
        #[command(flatten)]
        suspension: super::user::SuspensionArgs,
        /// For an account with the name of a deleted one: let it use what other accounts have granted to that name
        #[arg(long)]
        inherit_grants: bool,
    },
    /// Recalculate the usage counters of accounts
    #[command(after_help = "\
Finds the account's buckets, refreshes each one, and recalculates the totals.

Examples:
  cairn account refresh work
  cairn account refresh --all")]
    Refresh {
        /// Account names
        #[arg(value_name = "ACCOUNT", required_unless_present = "all")]
        accounts: Vec<OsString>,
        /// Refresh all accounts
        #[arg(long, conflicts_with = "accounts")]
        all: bool,
    },
    /// Reset an account's bucket list and usage counters, without deleting any bucket
    #[command(after_help = "\
Buckets and their objects are not affected. A bucket is listed again after its next change, or
after `cairn account refresh`. Deleting a flushed account deletes no buckets, and `cairn account
refresh --all` restores the account.

Example: cairn account flush work")]
    Flush {
        /// Account name
        account: OsString,
    },
    /// Remove the quota or properties of an account
    #[command(after_help = "Example: cairn account unset work --quota --property owner")]
    Unset {
        /// Account name
        account: OsString,
        #[command(flatten)]
        unset: UnsetPropertiesArgs,
        /// Remove the storage quota; requires the reseller role
        #[arg(long)]
        quota: bool,
    },
}

/// Properties to set.
#[derive(Debug, Args)]
pub struct SetPropertiesArgs {
    /// Property (custom metadata) to set; may be repeated
    #[arg(long = "property", short = 'p', value_name = "KEY=VALUE")]
    pub properties: Vec<OsString>,
    /// Remove all other properties, except quotas and those that gateways manage (swift:...)
    #[arg(long)]
    pub replace: bool,
}

/// Properties to remove.
#[derive(Debug, Args)]
pub struct UnsetPropertiesArgs {
    /// Key of a property to remove; may be repeated
    #[arg(long = "property", short = 'p', value_name = "KEY")]
    pub properties: Vec<OsString>,
    /// Remove all properties, except quotas and those that gateways manage (swift:...)
    #[arg(long)]
    pub all_properties: bool,
}

/// The account that a command works in.
#[derive(Debug, Clone, Args)]
pub struct AccountArgs {
    #[command(flatten)]
    pub access: ConnectionArgs,
    /// Account to use [default: the account in the credentials, otherwise "default"]
    #[arg(long, short = 'a', global = true, help_heading = super::CONNECTION_HEADING, value_name = "ACCOUNT",
          env = "CAIRN_ACCOUNT", hide_env_values = true)]
    pub account: Option<OsString>,
    /// Treat BUCKET as a bucket ID, as printed by `cairn bucket show`; new buckets still need a
    /// name
    #[arg(long, global = true, help_heading = super::CONNECTION_HEADING)]
    pub cid: bool,
}

/// `cairn bucket`.
#[derive(Debug, Args)]
pub struct ContainerCommand {
    #[command(flatten)]
    pub scope: AccountArgs,
    #[command(subcommand)]
    pub action: ContainerAction,
}

/// The commands for containers.
#[derive(Debug, Subcommand)]
pub enum ContainerAction {
    /// Create buckets; an existing one is an error only if its settings differ
    #[command(after_help = "\
Examples:
  cairn bucket create photos
  cairn bucket create archive --policy THREECOPIES --versioning unlimited --quota 2TiB
  cairn bucket create books --lock --retention-mode compliance --retention-years 10")]
    Create {
        /// Bucket names
        #[arg(value_name = "BUCKET", required = true)]
        containers: Vec<OsString>,
        #[command(flatten)]
        settings: ContainerSettings,
        /// Property (custom metadata) to set; may be repeated
        #[arg(long = "property", short = 'p', value_name = "KEY=VALUE")]
        properties: Vec<OsString>,
    },
    /// Show a bucket's settings, usage and properties
    #[command(after_help = "Example: cairn bucket show photos")]
    Show {
        /// Bucket name
        #[arg(value_name = "BUCKET")]
        container: OsString,
    },
    /// List the buckets of an account
    #[command(after_help = "Example: cairn bucket list --account work --prefix 2026-")]
    List(ListArgs),
    /// Show the sizes of a bucket's folders, largest first
    #[command(after_help = "\
Lists every version with the prefix, which takes time in a large bucket. Incomplete uploads are not
counted.

Example: cairn bucket du photos 2026/")]
    Du {
        /// Bucket name
        #[arg(value_name = "BUCKET")]
        container: OsString,
        /// Count only names with this prefix; end it with / to look inside a folder
        prefix: Option<OsString>,
    },
    /// Delete buckets, which must be empty
    #[command(after_help = "Example: cairn bucket delete photos films")]
    Delete {
        /// Bucket names
        #[arg(value_name = "BUCKET", required = true)]
        containers: Vec<OsString>,
    },
    /// Delete all objects in a bucket, but keep the bucket
    #[command(name = "empty", visible_alias = "flush")]
    #[command(after_help = "\
In a versioned bucket, each object only gets a delete marker, and no space is freed. With
--all-versions, all versions and delete markers are deleted permanently. Locked versions are kept.
Incomplete multipart uploads that contain data are aborted.

On a terminal, the command asks for confirmation unless --yes or --json is given.

Example: cairn bucket empty photos --all-versions")]
    Flush {
        /// Bucket name
        #[arg(value_name = "BUCKET")]
        container: OsString,
        /// Permanently delete all versions and delete markers
        #[arg(long)]
        all_versions: bool,
        /// Same as --all-versions
        #[arg(long)]
        fast: bool,
        /// Do not ask for confirmation
        #[arg(long, short)]
        yes: bool,
    },
    /// Permanently delete old versions beyond the number to keep
    #[command(after_help = "Example: cairn bucket purge photos --keep 3")]
    Purge {
        /// Bucket name
        #[arg(value_name = "BUCKET")]
        container: OsString,
        /// Number of newest versions to keep per object [default: the bucket's versioning setting]
        #[arg(long, value_name = "NUMBER")]
        keep: Option<u32>,
        /// Also remove objects deleted at least this long ago, with all their versions
        #[arg(long, value_name = "TIME")]
        markers_older_than: Option<TimeSpan>,
    },
    /// Make every object of a versioned bucket as it was at an earlier time
    ///
    /// Prints a plan, unless you add --apply. A rewind only adds versions and delete markers, so another rewind undoes
    /// it. With --apply, exits with 1 if an object cannot be rewound. Exits with 6 if versions of that time were deleted
    /// permanently.
    #[command(after_help = "Example: cairn bucket rewind photos --to 2026-12-26T14:00:00Z --apply")]
    Rewind(RewindArgs),
    /// Recalculate the usage of buckets and update their account, also for deleted buckets
    #[command(after_help = "Example: cairn bucket refresh photos films")]
    Refresh {
        /// Bucket names
        #[arg(value_name = "BUCKET", required = true)]
        containers: Vec<OsString>,
    },
    /// Mark buckets as modified and notify their webhooks
    #[command(after_help = "Example: cairn bucket touch photos")]
    Touch {
        /// Bucket names
        #[arg(value_name = "BUCKET", required = true)]
        containers: Vec<OsString>,
    },
    /// Create a point-in-time copy of a bucket, read-only until `cairn bucket set --thaw`
    Snapshot(SnapshotArgs),
    /// Change the settings and properties of a bucket
    #[command(after_help = "\
Examples:
  cairn bucket set photos --keep-newest 3 --quota 10GiB
  cairn bucket set photos --versioning paused
  cairn bucket set downloads --public
  cairn bucket set books --versioning unlimited --lock
  cairn bucket set books --lock --retention-mode governance --retention-days 30")]
    Set(ContainerChange),
    /// Remove properties of a bucket, or reset its settings
    #[command(after_help = "Example: cairn bucket unset photos --quota --property owner")]
    Unset(ContainerRemoval),
}

impl ContainerAction {
    /// The container arguments of the action.
    pub fn containers_mut(&mut self) -> &mut [OsString] {
        match self {
            Self::Create { containers, .. }
            | Self::Delete { containers }
            | Self::Refresh { containers }
            | Self::Touch { containers } => containers,
            Self::Show { container }
            | Self::Du { container, .. }
            | Self::Flush { container, .. }
            | Self::Purge { container, .. }
            | Self::Unset(ContainerRemoval { container, .. }) => std::slice::from_mut(container),
            Self::Snapshot(args) => std::slice::from_mut(&mut args.container),
            Self::Rewind(args) => std::slice::from_mut(&mut args.container),
            Self::Set(change) => std::slice::from_mut(&mut change.container),
            Self::List(_) => &mut [],
        }
    }
}

/// The arguments of `cairn bucket rewind`.
#[derive(Debug, Args)]
pub struct RewindArgs {
    /// Bucket name
    #[arg(value_name = "BUCKET")]
    pub container: OsString,
    /// Time to return to, like 2026-12-26T14:00:00Z, "2026-12-26 14:00" (in UTC) or "2h ago"
    #[arg(long, value_name = "TIME", allow_hyphen_values = true)]
    pub to: String,
    /// Rewind only the objects with this prefix
    #[arg(long, value_name = "PREFIX")]
    pub prefix: Option<String>,
    /// Revert only the changes of this access key and its sessions, and keep all other writes
    #[arg(long, value_name = "ID", conflicts_with = "began")]
    pub key: Option<AccessKeyId>,
    /// Change the objects
    #[arg(long)]
    pub apply: bool,
    /// Rewind although versions of that time were deleted permanently
    #[arg(long)]
    pub accept_loss: bool,
    /// Continue an interrupted rewind, which printed this time; objects written since then are kept
    #[arg(long, value_name = "TIME")]
    pub began: Option<String>,
}

/// The settings of a new or changed container.
#[derive(Debug, Args)]
pub struct ContainerSettings {
    /// Storage policy for new objects
    #[arg(long, value_name = "POLICY")]
    pub policy: Option<String>,
    /// Versioning mode: off (a write replaces the object),
    /// disabled (objects cannot be overwritten), unlimited, a number (keep all versions until a
    /// purge trims them to that number; 1 means off, as in OpenIO), or paused (alias suspended, as
    /// in S3: a write replaces the version that was written without versioning; others stay)
    #[arg(long, value_name = "VERSIONS")]
    pub versioning: Option<String>,
    /// Keep this many versions per object, 1 to 100; each write deletes older versions
    #[arg(long, value_name = "NUMBER", conflicts_with = "versioning",
          value_parser = clap::value_parser!(u32).range(1..=100))]
    pub keep_newest: Option<u32>,
    /// Storage quota, such as 10GiB; changing a bucket's quota requires the admin role
    #[arg(long, value_name = "SIZE")]
    pub quota: Option<ByteSize>,
    #[command(flatten)]
    pub lock: ContainerLockArgs,
}

/// `cairn bucket set`.
#[derive(Debug, Args)]
pub struct ContainerChange {
    /// Bucket name
    #[arg(value_name = "BUCKET")]
    pub container: OsString,
    #[command(flatten)]
    pub settings: ContainerSettings,
    #[command(flatten)]
    pub change: SetPropertiesArgs,
    /// Let everybody download the objects, but not list them; requires the operator role
    #[arg(long)]
    pub public: bool,
    /// Whether an upload with a public ACL publishes its object; requires the operator role
    #[arg(long, value_name = "RULE")]
    pub public_acls: Option<PublicAcls>,
    /// Make the bucket read-only
    #[arg(long, conflicts_with = "thaw")]
    pub frozen: bool,
    /// Make the bucket writable again
    #[arg(long)]
    pub thaw: bool,
}

/// The values of `--public-acls`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub enum PublicAcls {
    Allow,
    Block,
}

/// `cairn bucket unset`.
#[derive(Debug, Args)]
pub struct ContainerRemoval {
    /// Bucket name
    #[arg(value_name = "BUCKET")]
    pub container: OsString,
    #[command(flatten)]
    pub unset: UnsetPropertiesArgs,
    /// Use the cluster's default storage policy again
    #[arg(long)]
    pub policy: bool,
    /// Remove the quota
    #[arg(long)]
    pub quota: bool,
    /// Turn versioning off: keep one version per object
    #[arg(long)]
    pub versioning: bool,
    /// Remove the public statements of the bucket policy; requires the operator role
    #[arg(long)]
    pub public: bool,
    /// Remove the default retention; object lock stays enabled, and existing versions stay locked
    #[arg(long)]
    pub retention: bool,
}

/// `cairn bucket snapshot`.
#[derive(Debug, Args)]
#[command(after_help = "\
The source bucket is read-only while the snapshot is taken. The snapshot shares the source's data,
and becomes visible when it is complete.

For Swift large objects and symlinks, the snapshot contains only the manifest or link. The command
reports them, and they stay readable only while the objects that they reference exist. A bucket
that contains any cannot be copied to another account, where the references would break.

Examples:
  cairn bucket snapshot photos photos-2026-01
  cairn bucket snapshot photos photos-2026-01 --to-account archive

To resume an interrupted snapshot, repeat the command; to delete it, add --discard. Until its
lease expires, the source bucket stays read-only and other snapshots of that bucket wait.")]
pub struct SnapshotArgs {
    /// Bucket name
    #[arg(value_name = "BUCKET")]
    pub container: OsString,
    /// Name of the snapshot bucket, which must not exist
    #[arg(value_name = "TO_BUCKET")]
    pub to_container: OsString,
    /// Destination account [default: the source account]
    #[arg(long, value_name = "ACCOUNT")]
    pub to_account: Option<OsString>,
    /// How long the source bucket stays read-only if this command dies, at most 1h [default: 1m]
    #[arg(long, value_name = "TIME")]
    pub lease: Option<TimeSpan>,
    /// Delete an interrupted snapshot instead of resuming it
    #[arg(long)]
    pub discard: bool,
}

/// The range and order of a listing.
#[derive(Debug, Default, Args)]
pub struct ListArgs {
    /// List only names that start with this prefix
    #[arg(long, value_name = "TEXT")]
    pub prefix: Option<OsString>,
    /// Group names that contain this delimiter after the prefix into one entry, like a directory
    #[arg(long, value_name = "TEXT")]
    pub delimiter: Option<OsString>,
    /// List only names after this one (before it with --reverse)
    #[arg(long, value_name = "NAME")]
    pub marker: Option<OsString>,
    /// List only names before this one (after it with --reverse)
    #[arg(long, value_name = "NAME")]
    pub end_marker: Option<OsString>,
    /// List in reverse order, with the oldest version of each name first
    #[arg(long)]
    pub reverse: bool,
    /// Maximum number of entries to list [default: all]
    #[arg(long, value_name = "NUMBER")]
    pub limit: Option<u64>,
}
