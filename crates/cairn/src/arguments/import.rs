//! Importing from another store.

use super::ConnectionArgs;
use crate::config::TimeSpan;
use clap::Args;
use std::{ffi::OsString, path::PathBuf};

/// Copy buckets, with their versions and settings, from MinIO, S3 or Swift, or from MinIO's drives
#[derive(Debug, Args)]
#[command(after_help = "\
The source is only read, and can stay in use. Each run copies what has changed since the last, and
the buckets stay read-only. Stop the source's writers, then add --finish. Differences exit with 1,
and a bucket that fails with the code of its error.

To read the drives of a stopped MinIO, name its directories. Its keys come from the variables
MINIO_ROOT_USER, MINIO_ROOT_PASSWORD and MINIO_KMS_SECRET_KEY.

Examples:
  cairn import https://minio:9000 --key-file old.toml --gateway https://cairn:9000 --users
  cairn import https://minio:9000 --key-file old.toml --gateway https://cairn:9000 --users --finish
  cairn import /mnt/minio1 /mnt/minio2 --gateway https://cairn:9000 --users --finish")]
pub struct ImportArgs {
    /// S3 endpoint of the source, or its Swift storage URL, or the directories of a stopped MinIO
    #[arg(id = "url", value_name = "URL|DIR", required = true)]
    pub source: Vec<String>,
    /// File with the source's S3 key, as the lines key_id = "…" and key = "…"
    #[arg(long, value_name = "FILE")]
    pub key_file: Option<PathBuf>,
    /// File with a token, if the source is Swift
    #[arg(long, value_name = "FILE", conflicts_with_all = ["key_file", "users"])]
    pub token_file: Option<PathBuf>,
    /// S3 endpoint of this cluster; not needed to finish a server's takeover of these directories
    #[arg(long, value_name = "URL")]
    pub gateway: Option<String>,
    /// Account that receives the buckets and users [default: "default"]
    #[arg(long, short = 'a', env = "CAIRN_ACCOUNT", hide_env_values = true)]
    pub account: Option<OsString>,
    /// Import only this bucket, optionally under a new name; repeatable
    #[arg(long, value_name = "NAME[=NEW]")]
    pub bucket: Vec<String>,
    /// Also import MinIO's users, groups, policies and access keys
    #[arg(long)]
    pub users: bool,
    /// Count the source's versions, and change nothing
    #[arg(long, conflicts_with = "finish")]
    pub plan: bool,
    /// Copy the last changes, prove that both sides are equal, and make the buckets writable
    #[arg(long)]
    pub finish: bool,
    /// Also read all data on both sides, and compare it
    #[arg(long, requires = "finish")]
    pub read_data: bool,
    /// Finish in spite of the difference with this id; repeatable
    #[arg(long, value_name = "ID", requires = "finish", value_delimiter = ',')]
    pub accept: Vec<String>,
    /// Let this bucket be public, or open to other accounts, even if the source does not confirm that; repeatable
    #[arg(long, value_name = "BUCKET")]
    pub allow_public: Vec<String>,
    /// Make the buckets writable even if they differ
    #[arg(long, requires = "finish")]
    pub accept_differences: bool,
    /// Continue in finished buckets, which become read-only again
    #[arg(long, conflicts_with = "plan")]
    pub reopen: bool,
    /// Continue in buckets that were promoted early, or reopened after changes; those changes are lost
    #[arg(long)]
    pub discard: bool,
    /// File with objects that the source does not list, one BUCKET/NAME per line
    #[arg(long, value_name = "FILE")]
    pub also: Option<PathBuf>,
    /// How long to wait for MinIO's object counts to match its listings; 0s skips the check
    /// [default: 20m with --finish, otherwise no wait]
    #[arg(long, value_name = "TIME")]
    pub count_wait: Option<TimeSpan>,
    /// Agree to pay for the requests to buckets with Requester Pays
    #[arg(long, conflicts_with = "token_file")]
    pub requester_pays: bool,
    /// Copy versions whose ETag is not their MD5; --finish reads them again on both sides
    #[arg(long)]
    pub ignore_etags: bool,
    /// Begin even if the buckets do not seem to fit into the free space
    #[arg(long)]
    pub ignore_space: bool,
    /// Maximum number of concurrent transfers
    #[arg(long, value_name = "NUMBER", default_value_t = Self::CONCURRENCY, value_parser = clap::value_parser!(u16).range(1..=512))]
    pub concurrency: u16,
    /// Region of the source, unless its responses name one
    #[arg(long, default_value = "us-east-1")]
    pub region: String,
    /// CA certificates for the source, in PEM format
    #[arg(long, value_name = "FILE")]
    pub ca_file: Option<PathBuf>,
    /// CA certificates for the gateway, in PEM format
    #[arg(long, value_name = "FILE")]
    pub gateway_ca_file: Option<PathBuf>,
    /// Allow http:// to other machines, which exposes the data and the users' secret keys
    #[arg(long)]
    pub allow_http: bool,
    #[command(flatten)]
    pub access: ConnectionArgs,
}

impl ImportArgs {
    pub const CONCURRENCY: u16 = 16;
}
