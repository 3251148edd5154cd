//! The flags for S3 of `cairn server` and `cairn gateway`.

use crate::config::Span;
use clap::Args;

/// Where and how S3 is served. Webhooks have secrets, so only the file names them.
#[derive(Debug, Clone, Default, Args)]
#[command(next_help_heading = "S3")]
pub struct S3Settings {
    /// Where to serve S3; port 0 takes any free port, `none` serves none [default: port 9000 of
    /// the host where Swift is served, if that port is free]
    #[arg(long, value_name = "HOST:PORT", env = "CAIRN_S3_LISTEN", hide_env_values = true)]
    pub s3_listen: Option<String>,
    /// Where to serve buckets as websites [default: none]
    #[arg(long, value_name = "HOST:PORT", env = "CAIRN_WEBSITE_LISTEN", hide_env_values = true)]
    pub website_listen: Option<String>,
    /// The URL of S3 behind a proxy; with https, requests count as secured
    #[arg(long, value_name = "URL", env = "CAIRN_S3_URL", hide_env_values = true)]
    pub s3_url: Option<String>,
    /// The region of all buckets; requests may be signed for any [default: us-east-1]
    #[arg(long, value_name = "NAME", env = "CAIRN_S3_REGION", hide_env_values = true)]
    pub s3_region: Option<String>,
    /// A domain below which hosts name buckets, as in bucket.DOMAIN; may be repeated
    #[arg(
        long = "s3-domain",
        value_name = "DOMAIN",
        env = "CAIRN_S3_DOMAINS",
        hide_env_values = true,
        value_delimiter = ','
    )]
    pub s3_domains: Vec<String>,
    /// The same for websites; any other host is the name of its bucket
    #[arg(
        long = "website-domain",
        value_name = "DOMAIN",
        env = "CAIRN_WEBSITE_DOMAINS",
        hide_env_values = true,
        value_delimiter = ','
    )]
    pub website_domains: Vec<String>,
    /// New buckets block public access and have no access lists, as at AWS [default: false]
    #[arg(long, value_name = "BOOL", env = "CAIRN_PRIVATE_BUCKETS", hide_env_values = true,
          num_args = 0..=1, default_missing_value = "true")]
    pub private_buckets: Option<bool>,
    /// The length of a day in lifecycle rules; a shorter one deletes early, so use it only to try
    /// rules out [default: 1d]
    #[arg(long, value_name = "TIME", env = "CAIRN_LIFECYCLE_DAY", hide_env_values = true)]
    pub lifecycle_day: Option<Span>,
}
