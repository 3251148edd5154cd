//! Settings of a gateway.

use crate::http::{outbound::Outbound, tls::Tls};
use client::AccountName;
use std::{fmt, num::NonZeroU32, time::Duration};
use transport::Keys;

/// What an operator may want to be otherwise.
#[derive(Debug, Clone)]
pub struct Config {
    /// What clients are told to use, `https://storage.example.com`; what they used to log in
    /// otherwise.
    pub public_url: Option<String>,
    /// How long a token is good.
    pub token_lifetime: Duration,
    /// How long a client may let us wait: for a request and its head, for more of a body, and to
    /// take more of an answer.
    pub idle_timeout: Duration,
    /// Domains below which names of hosts are those of accounts and containers.
    pub storage_domains: Vec<String>,
    /// Regions under which clients of OpenStack find the storage, beside `ORD`.
    pub regions: Vec<String>,
    /// How fast it may be written.
    pub rates: Rates,
    /// With what connections are secured, if they are.
    pub tls: Option<Tls>,
    /// Where public containers are served and managed, if they are.
    pub cdn: Option<Cdn>,
    /// The settings of S3's API.
    pub s3: S3,
    /// The settings of the console, if it is served.
    pub console: Option<Console>,
}

/// The settings of the console.
#[derive(Debug, Clone)]
pub struct Console {
    /// The URL under which browsers reach it through a proxy.
    pub public_url: Option<String>,
    /// The port at which this gateway serves S3.
    pub s3_port: Option<u16>,
    /// The port at which it serves Swift.
    pub swift_port: Option<u16>,
    /// The cluster's keys. The console signs cookies, and makes tokens of its users.
    pub keys: Keys,
}

/// The settings of S3's API.
#[derive(Debug, Clone)]
pub struct S3 {
    /// The URL under which clients reach it through a proxy. With `https` their requests count as
    /// secured.
    pub public_url: Option<String>,
    /// The region of all buckets. Requests may be signed for any.
    pub region: String,
    /// Domains below which the name of a host is that of a bucket.
    pub domains: Vec<String>,
    /// The same for websites.
    pub website_domains: Vec<String>,
    /// Whether new buckets block public access and have no access lists, as at AWS since 2023.
    pub private_buckets: bool,
    /// The receivers that buckets can name for their notifications.
    pub webhooks: Vec<Webhook>,
    /// The network over which they are reached.
    pub outbound: Outbound,
    /// The length of a day in lifecycle rules. A shorter one is for trying rules out.
    pub lifecycle_day: Duration,
    /// The fewest bytes of every part but the last: 5 MiB, except in a simulation.
    pub least_part_bytes: u64,
}

/// A receiver of notifications.
#[derive(Clone)]
pub struct Webhook {
    /// Buckets name it as `arn:cairn:sqs:::NAME`.
    pub name: String,
    /// Events are posted there, by `http` or `https`.
    pub url: http::Uri,
    /// The key of the HMAC over each body.
    pub secret: String,
    /// The accounts whose buckets may name it.
    pub accounts: Vec<AccountName>,
}

/// The URL may hold a token, so it is left out like the secret.
impl fmt::Debug for Webhook {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Webhook").field("name", &self.name).finish_non_exhaustive()
    }
}

impl Default for S3 {
    fn default() -> Self {
        Self {
            public_url: None,
            region: "us-east-1".to_owned(),
            domains: Vec::new(),
            website_domains: Vec::new(),
            private_buckets: false,
            webhooks: Vec::new(),
            outbound: Outbound::default(),
            lifecycle_day: Duration::from_secs(24 * 3600),
            least_part_bytes: s3::object::completion::LEAST_PART_BYTES,
        }
    }
}

/// How fast may be written, each a second; as fast as it goes otherwise.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Rates {
    /// Containers of an account, made and removed.
    pub containers: Option<NonZeroU32>,
    /// Objects of a container, written and removed.
    pub objects: Option<NonZeroU32>,
}

/// Where public containers are served and managed.
#[derive(Debug, Clone)]
pub struct Cdn {
    /// The port it listens on, which clients are told with the host they came to.
    pub port: u16,
    /// What they are told instead.
    pub public_url: Option<String>,
}

impl Default for Config {
    fn default() -> Self {
        Self {
            public_url: None,
            token_lifetime: Duration::from_secs(24 * 3600),
            idle_timeout: Duration::from_secs(60),
            storage_domains: Vec::new(),
            // What OpenStack's installers call the only one.
            regions: vec!["RegionOne".to_owned()],
            rates: Rates::default(),
            tls: None,
            cdn: None,
            s3: S3::default(),
            console: None,
        }
    }
}
