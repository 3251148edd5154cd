//! Access keys for S3.

use super::{UserAccess, UserSelector};
use clap::{ArgGroup, Args, Subcommand};
use client::{AccessKeyId, UserName};
use std::{ffi::OsString, path::PathBuf};

/// `cairn key`.
#[derive(Debug, Args)]
pub struct KeyCommand {
    #[command(flatten)]
    pub connection: UserAccess,
    #[command(subcommand)]
    pub action: KeyAction,
}

/// The commands for access keys.
#[derive(Debug, Subcommand)]
pub enum KeyAction {
    /// Create an access key for a bucket or a user; the secret key is shown only once
    #[command(after_help = "\
A key for a bucket can list, read, write and delete its objects. Such a key cannot delete old
versions, change the bucket's settings, or list the buckets. Without USER, the key belongs to you. If
you are an operator, the key belongs to the user app-BUCKET instead, which is created with rights in
that bucket only, and a password that nobody learns.

Examples:
  cairn key create --bucket photos
  cairn key create --bucket photos --bucket films --read-only
  cairn key create acme:alice
  cairn key create acme:alice --policy backups-only.json
  cairn key create acme:alice --expires 90d
  cairn key create root --admin
  cairn key create acme:alice --access-key OLDSTOREKEY --secret-key-file old.secret
  cairn key create root --save ~/.config/cairn/credentials.toml")]
    Create(NewKey),
    /// List all access keys, or those of one user
    #[command(after_help = "Example: cairn key list acme:alice")]
    List {
        /// User name: account:user, or just user for a user without an account
        user: Option<UserName>,
    },
    /// Disable or enable an access key, or change its policy or its expiry
    #[command(after_help = "\
Gateways apply the change within five seconds. Only an operator can lift a restriction that an
operator has set.

Examples:
  cairn key set CKQ4ZJ7M2XW5RT3B6NYA --disable
  cairn key set CKQ4ZJ7M2XW5RT3B6NYA --expires 12h
  cairn key set CKQ4ZJ7M2XW5RT3B6NYA --enable --policy backups-only.json")]
    Set(KeyChange),
    /// Delete an access key
    #[command(after_help = "\
Within five seconds, gateways reject the key and all presigned URLs created with it.

Example: cairn key delete CKQ4ZJ7M2XW5RT3B6NYA")]
    Delete {
        /// Access key ID
        access_key: AccessKeyId,
    },
}

/// `cairn key create`.
#[derive(Debug, Args)]
#[command(group(ArgGroup::new("secret").requires("access_key")))]
#[command(mut_arg("name", |name| name.required_unless_present("buckets")))]
#[command(mut_arg("account", |account| account.short('a')))]
pub struct NewKey {
    #[command(flatten)]
    pub selector: UserSelector,
    /// Limit the key to this bucket; may be repeated
    #[arg(long = "bucket", value_name = "BUCKET", conflicts_with = "policy")]
    pub buckets: Vec<OsString>,
    /// With --bucket: allow only listing and reading
    #[arg(long, requires = "buckets", conflicts_with = "policy")]
    pub read_only: bool,
    /// Let the key call the admin API, with the rights of its user
    #[arg(long, conflicts_with_all = ["buckets", "policy"])]
    pub admin: bool,
    /// Access key ID to import from another object store
    #[arg(long, value_name = "ID", requires = "secret")]
    pub access_key: Option<AccessKeyId>,
    /// Secret key to import; visible to other users of this machine while the command runs
    #[arg(long, value_name = "SECRET", group = "secret", allow_hyphen_values = true)]
    pub secret_key: Option<OsString>,
    /// Read the secret key from the first line of a file; `-` is standard input
    #[arg(long, value_name = "FILE", group = "secret")]
    pub secret_key_file: Option<PathBuf>,
    /// IAM policy (JSON) that restricts the user's permissions for this key; `-` is standard input
    #[arg(long, value_name = "FILE")]
    pub policy: Option<PathBuf>,
    /// When the key stops working, with its sessions and presigned URLs: 90d, or 2027-01-31T12:00:00Z
    #[arg(long, value_name = "TIME")]
    pub expires: Option<String>,
    /// Save the key pair in the user's credentials file instead of printing the secret key
    #[arg(long, value_name = "FILE")]
    pub save: Option<PathBuf>,
    /// Write the key pair to a new key file, for a remote or an import, instead of printing the secret key
    #[arg(long, value_name = "FILE", conflicts_with = "save")]
    pub out: Option<PathBuf>,
}

/// `cairn key set`.
#[derive(Debug, Args)]
#[command(group(ArgGroup::new("change").required(true).multiple(true)))]
pub struct KeyChange {
    /// Access key ID
    pub access_key: AccessKeyId,
    /// Reject requests signed with this key, without deleting the key
    #[arg(long, group = "change", conflicts_with = "enable")]
    pub disable: bool,
    /// Accept requests signed with this key again
    #[arg(long, group = "change")]
    pub enable: bool,
    /// IAM policy (JSON) that restricts the user's permissions for this key; `-` is standard input
    #[arg(long, value_name = "FILE", group = "change", conflicts_with = "no_policy")]
    pub policy: Option<PathBuf>,
    /// Remove the key's policy, which gives the key all permissions of its user
    #[arg(long, group = "change")]
    pub no_policy: bool,
    /// When the key stops working, with its sessions and presigned URLs: 90d, or 2027-01-31T12:00:00Z
    #[arg(long, value_name = "TIME", group = "change", conflicts_with = "no_expiry")]
    pub expires: Option<String>,
    /// Remove the key's expiry
    #[arg(long, group = "change")]
    pub no_expiry: bool,
}
