//! `cairn remote`.

use super::AccountArgs;
use clap::{Args, Subcommand};
use std::path::PathBuf;

/// `cairn remote`.
#[derive(Debug, Args)]
pub struct RemoteCommand {
    #[command(flatten)]
    pub scope: AccountArgs,
    #[command(subcommand)]
    pub action: RemoteAction,
}

/// The commands for the remotes that the cluster stores.
#[derive(Debug, Subcommand)]
pub enum RemoteAction {
    /// Let an account replicate to another site or store; needs no restart
    #[command(after_help = "\
For the mirror of a whole account, both sites add each other with the same key file, which
--new-key writes. For single buckets, the file has an access key of the other site. Adding a name
again replaces its settings and its key, and keeps its accounts.

Examples:
  cairn remote add b https://b.example:9000 --key-file sites.toml --new-key -a acme
  cairn remote add cloud https://s3.example --key-file cloud.toml --mode copy -a acme")]
    Add(AddRemoteArgs),
    /// List the remotes, except those in the gateways' settings
    #[command(after_help = "Example: cairn remote list")]
    List,
    /// Remove a remote; the rules that use it fail from then on
    #[command(after_help = "Example: cairn remote remove b")]
    Remove {
        /// Remote name
        name: String,
    },
}

/// `cairn remote add`.
#[derive(Debug, Args)]
pub struct AddRemoteArgs {
    /// Remote name, as in --to
    pub name: String,
    /// URL of its S3 API; http:// only for localhost
    pub url: String,
    /// File with the lines key_id = "…" and key = "…"; the cluster stores the key encrypted
    #[arg(long, value_name = "FILE")]
    pub key_file: PathBuf,
    /// Generate the key, and write it to the key file, unless that exists
    #[arg(long)]
    pub new_key: bool,
    /// An exact mirror in another Cairn cluster, or a copy by plain S3 requests
    #[arg(long, default_value = "mirror", value_parser = ["mirror", "copy"])]
    pub mode: String,
    /// Region for which requests are signed
    #[arg(long, default_value = "us-east-1")]
    pub region: String,
    /// Certificates to trust in place of the system's, in PEM
    #[arg(long, value_name = "FILE")]
    pub ca_file: Option<PathBuf>,
    /// For a copy to a store without tags: send none
    #[arg(long)]
    pub no_tags: bool,
    /// For a copy to a store without encryption: send encrypted objects to be stored as plaintext
    #[arg(long)]
    pub no_encrypt: bool,
}
