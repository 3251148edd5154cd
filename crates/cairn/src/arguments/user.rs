//! Users and their passwords.

use super::{CONNECTION_HEADING, ConnectionArgs};
use crate::config::{ArgExt, TimeSpan};
use clap::{Args, Subcommand};
use std::{ffi::OsString, path::PathBuf};

/// `cairn user`.
#[derive(Debug, Args)]
pub struct UserCommand {
    #[command(flatten)]
    pub connection: UserAccess,
    #[command(subcommand)]
    pub action: UserAction,
}

/// How the commands for users and their access keys reach the store.
#[derive(Debug, Args)]
pub struct UserAccess {
    #[command(flatten)]
    pub access: ConnectionArgs,
    /// Authenticate with the cluster secret in this file, for example to create the first operator
    #[arg(long, global = true, help_heading = CONNECTION_HEADING, value_name = "FILE",
          env = "CAIRN_SECRET_FILE", hide_env_values = true)]
    pub secret_file: Option<PathBuf>,
    /// Addresses of the metadata nodes, if no credentials file provides them
    #[arg(long, global = true, help_heading = CONNECTION_HEADING, value_name = "HOST:PORT", env = "CAIRN_META",
          hide_env_values = true, list())]
    pub meta: Vec<String>,
    /// Has no effect: TLS is always used
    #[arg(
        long,
        global = true,
        value_name = "MODE",
        env = "CAIRN_CLUSTER_TLS",
        hide_env_values = true,
        hide = true
    )]
    pub cluster_tls: Option<crate::config::TlsMode>,
}

/// The commands for users.
#[derive(Debug, Subcommand)]
pub enum UserAction {
    /// Create a user; unless you supply a password, a random one is shown once
    #[command(after_help = "\
Roles: operator (everything), reseller (all accounts), admin (one account), writer (buckets and
objects of one account), reader (read-only access to one account). A member may do only what
policies and ACLs grant. The role service is like member, but its Swift token also gives access to
service accounts. A viewer sees the cluster's health, activity and space, and no objects.

Examples:
  cairn user create default:alice --role writer
  cairn user create acme:alice --role admin --create-account
  cairn user create acme:alice --role writer --out alice.toml
  cairn user create --account acme --user bob --role reader --password-file bob.txt
  pass show bob | cairn user create acme:bob --role reader --password-file -

To create a cluster's first operator, run this on a daemon's machine (adds an S3 access key too):
  cairn user create root --role operator --secret-file /etc/cairn/secret \\
      --meta meta1:7800,meta2:7800,meta3:7800 --out ~/.config/cairn/credentials.toml")]
    Create {
        #[command(flatten)]
        selector: UserSelector,
        /// Role: operator, viewer, reseller, admin, writer, reader, member or service
        #[arg(long, value_name = "ROLE")]
        role: model::Role,
        #[command(flatten)]
        key: UserKeyArgs,
        /// Write the user's credentials to a new file instead of printing the password
        #[arg(long, value_name = "FILE")]
        out: Option<PathBuf>,
        /// Succeed without a change if the file of --out already has this user's credentials
        #[arg(long, requires = "out")]
        if_missing: bool,
        /// Create the user's account if it does not exist
        #[arg(long)]
        create_account: bool,
    },
    /// List all users, or those of one account
    #[command(after_help = "Example: cairn user list --account acme")]
    List {
        /// List only the users of this account
        #[arg(long, value_name = "ACCOUNT")]
        account: Option<OsString>,
    },
    /// Show a user; the password cannot be shown again
    #[command(after_help = "Example: cairn user show acme:alice")]
    Show {
        #[command(flatten)]
        selector: UserSelector,
    },
    /// Change the role or the password of a user, or suspend the user
    #[command(after_help = "\
The user's sessions are revoked, at gateways within five seconds. Clients must log in again, with
the new password if it changed. A suspended user cannot use any password, access key or session.

Examples:
  cairn user set acme:alice --role admin
  cairn user set acme:alice --new-password
  cairn user set acme:alice --ask-password
  cairn user set acme:alice --disable")]
    Set {
        #[command(flatten)]
        selector: UserSelector,
        /// Role: operator, viewer, reseller, admin, writer, reader, member or service
        #[arg(long, value_name = "ROLE")]
        role: Option<model::Role>,
        #[command(flatten)]
        key: UserKeyArgs,
        /// Generate a random password, which is shown only once
        #[arg(long = "new-password", visible_alias = "new-key",
              conflicts_with_all = ["key", "key_file", "ask_key"])]
        new_key: bool,
        #[command(flatten)]
        suspension: SuspensionArgs,
    },
    /// Delete a user
    #[command(after_help = "\
The user's sessions and access keys are revoked, at gateways within five seconds.

Example: cairn user delete acme:alice")]
    Delete {
        #[command(flatten)]
        selector: UserSelector,
    },
}

/// The name of a user, in either form.
#[derive(Debug, Args)]
pub struct UserSelector {
    /// User name: account:user, or just user for a user without an account
    #[arg(value_name = "USER", required_unless_present = "user")]
    pub name: Option<OsString>,
    /// User name without the account
    #[arg(long, value_name = "NAME", conflicts_with = "name")]
    pub user: Option<OsString>,
    /// Account of the user, if the name does not include it
    #[arg(long, value_name = "ACCOUNT")]
    pub account: Option<OsString>,
}

/// The flags that suspend a user or an account.
#[derive(Debug, Args)]
pub struct SuspensionArgs {
    /// Suspend: reject all access within five seconds, and delete nothing; requires the operator role
    #[arg(long, visible_alias = "suspend", conflicts_with = "enable")]
    disable: bool,
    /// Lift the suspension; earlier tokens and sessions stay invalid
    #[arg(long)]
    enable: bool,
}

impl SuspensionArgs {
    /// Whether to suspend; `None` without either flag.
    pub fn suspended(&self) -> Option<bool> {
        (self.disable || self.enable).then_some(self.disable)
    }
}

/// The ways to supply a password of your own.
#[derive(Debug, Args)]
pub struct UserKeyArgs {
    /// The password; visible to other users of this machine while the command runs
    #[arg(long = "password", visible_alias = "key", value_name = "PASSWORD",
          conflicts_with_all = ["key_file", "ask_key"])]
    pub key: Option<OsString>,
    /// Read the password from the first line of a file; `-` is standard input
    #[arg(
        long = "password-file",
        visible_alias = "key-file",
        value_name = "FILE",
        conflicts_with = "ask_key"
    )]
    pub key_file: Option<PathBuf>,
    /// Prompt for the password on the terminal, without echo
    #[arg(long = "ask-password", visible_alias = "ask-key")]
    pub ask_key: bool,
}

/// `cairn console`.
#[derive(Debug, Args)]
#[command(after_help = "\
The URL works once; treat it like a password. Only operators can create one. Any user can also log
in with a name and a password.

Example: cairn console --url https://console.example")]
pub struct ConsoleCommand {
    /// URL at which the browser reaches the console [default: the URL in the credentials, else
    /// http://127.0.0.1:9001]
    #[arg(long, value_name = "URL", env = "CAIRN_CONSOLE_URL", hide_env_values = true)]
    pub url: Option<String>,
    /// User to log in as [default: the user in the credentials]
    #[arg(long, value_name = "USER")]
    pub user: Option<client::UserName>,
    /// Lifetime of the login URL, at most 1d [default: 1h]
    #[arg(long, value_name = "TIME")]
    pub lifetime: Option<TimeSpan>,
    #[command(flatten)]
    pub access: ConnectionArgs,
}
