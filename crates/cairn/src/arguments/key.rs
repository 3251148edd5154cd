//! Access keys for S3.

use super::{UserAccess, Who};
use clap::{ArgGroup, Args, Subcommand};
use client::{AccessKeyId, UserName};
use std::{ffi::OsString, path::PathBuf};

/// `cairn key`.
#[derive(Debug, Args)]
pub struct KeyCommand {
    #[command(flatten)]
    pub store: UserAccess,
    #[command(subcommand)]
    pub action: KeyAction,
}

/// The commands for access keys.
#[derive(Debug, Subcommand)]
pub enum KeyAction {
    /// Create an access key with the rights of a user; its secret is shown once
    #[command(after_help = "\
Examples:
  cairn key create acme:alice
  cairn key create acme:alice --policy backups-only.json
  cairn key create acme:alice --access-key OLDSTOREKEY --secret-key-file old.secret
  cairn key create root --save ~/.config/cairn/credentials.toml")]
    Create(NewKey),
    /// List the access keys, or those of one user
    #[command(after_help = "Example: cairn key list acme:alice")]
    List {
        /// account:user, or user where it belongs to no account
        user: Option<UserName>,
    },
    /// Disable or enable an access key, or change its policy
    #[command(after_help = "\
Gateways obey within five seconds.

Examples:
  cairn key set CKQ4ZJ7M2XW5RT3B6NYA --disable
  cairn key set CKQ4ZJ7M2XW5RT3B6NYA --enable --policy backups-only.json")]
    Set(KeyChange),
    /// Delete an access key
    #[command(after_help = "\
Gateways refuse it, and the links that it signed, within five seconds.

Example: cairn key delete CKQ4ZJ7M2XW5RT3B6NYA")]
    Delete {
        /// The public half of the key
        access_key: AccessKeyId,
    },
}

/// `cairn key create`.
#[derive(Debug, Args)]
#[command(group(ArgGroup::new("secret").requires("access_key")))]
pub struct NewKey {
    #[command(flatten)]
    pub who: Who,
    /// The public half of a pair from another store
    #[arg(long, value_name = "ID", requires = "secret")]
    pub access_key: Option<AccessKeyId>,
    /// Its secret half; everybody on this machine can see it while the command runs
    #[arg(long, value_name = "SECRET", group = "secret", allow_hyphen_values = true)]
    pub secret_key: Option<OsString>,
    /// Read the secret half from the first line of a file; `-` is standard input
    #[arg(long, value_name = "FILE", group = "secret")]
    pub secret_key_file: Option<PathBuf>,
    /// A policy in IAM's JSON that narrows the user's rights for this key; `-` is standard input
    #[arg(long, value_name = "FILE")]
    pub policy: Option<PathBuf>,
    /// Write the pair into the user's file of credentials, and do not show the secret
    #[arg(long, value_name = "FILE")]
    pub save: Option<PathBuf>,
}

/// `cairn key set`.
#[derive(Debug, Args)]
#[command(group(ArgGroup::new("change").required(true).multiple(true)))]
pub struct KeyChange {
    /// The public half of the key
    pub access_key: AccessKeyId,
    /// Refuse its requests, and keep the key
    #[arg(long, group = "change", conflicts_with = "enable")]
    pub disable: bool,
    /// Accept its requests again
    #[arg(long, group = "change")]
    pub enable: bool,
    /// A policy in IAM's JSON that narrows the user's rights for this key; `-` is standard input
    #[arg(long, value_name = "FILE", group = "change", conflicts_with = "no_policy")]
    pub policy: Option<PathBuf>,
    /// Remove its policy: it has all rights of its user then
    #[arg(long, group = "change")]
    pub no_policy: bool,
}
