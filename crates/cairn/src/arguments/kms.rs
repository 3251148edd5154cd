//! `cairn kms`.

use super::UserAccess;
use clap::{Args, Subcommand};
use client::AccountName;

/// `cairn kms`.
#[derive(Debug, Args)]
pub struct KmsCommand {
    #[command(flatten)]
    pub connection: UserAccess,
    #[command(subcommand)]
    pub action: KmsAction,
}

/// The commands for KMS keys.
#[derive(Debug, Subcommand)]
pub enum KmsAction {
    /// Create a key with which an account can encrypt objects (SSE-KMS)
    #[command(after_help = "\
A key that may have objects cannot be deleted, only disabled.

Examples:
  cairn kms create acme:payroll
  cairn kms create acme:payroll --vault corp/cairn-payroll")]
    Create {
        #[command(flatten)]
        key: KmsKeySelector,
        /// Protect the key with Vault or OpenBao: the name of a vault in the gateways' settings, and its transit key
        #[arg(long, value_name = "NAME/KEY")]
        vault: Option<String>,
    },
    /// List all KMS keys, or those of one account
    #[command(after_help = "Example: cairn kms list acme")]
    List {
        /// Account name
        #[arg(value_name = "ACCOUNT")]
        owner: Option<AccountName>,
    },
    /// Add a version of a key for new objects; existing objects stay readable
    #[command(after_help = "\
With Vault, the next upload creates the version, and rewraps the older ones under the newest
version of the transit key.

Example: cairn kms rotate acme:payroll")]
    Rotate(KmsKeySelector),
    /// Reject all reads and writes of data under a key, within five seconds
    #[command(after_help = "Example: cairn kms disable acme:payroll")]
    Disable(KmsKeySelector),
    /// Allow the use of a disabled key again
    #[command(after_help = "Example: cairn kms enable acme:payroll")]
    Enable(KmsKeySelector),
    /// Delete a key in Vault that no upload has used, such as one with a misspelt --vault
    #[command(after_help = "Example: cairn kms delete acme:payroll")]
    Delete(KmsKeySelector),
}

/// The name of a KMS key.
#[derive(Debug, Args)]
pub struct KmsKeySelector {
    /// Key name
    #[arg(value_name = "ACCOUNT:NAME")]
    pub name: String,
}
