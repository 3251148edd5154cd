//! Settings of a gateway.

mod oidc;
mod remote;

pub use oidc::{OidcConfig, SingleSignOnConfig};
pub use remote::{RemoteConfig, ReplicationTuning};

use crate::http::{outbound::OutboundNetwork, tls::TlsCertificate};
use audit::AuditLog;
use client::{AccessKeyId, AccountName, SecretKey, UserName};
use model::Limits;
use parking_lot::Mutex;
use s3::{
    access::{CidrRange, MAX_PARSED_POLICY_BYTES},
    cors::DefaultCors,
};
use std::{fmt, num::NonZeroU32, path::PathBuf, sync::Arc, time::Duration};
use transport::{Budget, InternerMemory, Keys};

/// The gateway's configuration.
#[derive(Debug, Clone)]
pub struct Config {
    /// The URL advertised to clients, such as `https://storage.example.com`. Defaults to the URL of their login.
    pub public_url: Option<String>,
    /// How long a token is valid.
    pub token_lifetime: Duration,
    /// The timeout for receiving a request's headers, and for each pause in its body.
    pub idle_timeout: Duration,
    /// How long a client may stall before it reads more of a response.
    pub send_timeout: Duration,
    /// Whether a GET verifies a whole object against its BLAKE3, in addition to the checksums of its blocks.
    pub hash_downloads: bool,
    /// The memory budget for transfers. A chunk server in the same process shares it.
    pub memory: Budget,
    /// The memory for parsed policies.
    pub policy_memory: InternerMemory,
    /// Domains whose subdomains identify accounts and containers.
    pub storage_domains: Vec<String>,
    /// The regions in the OpenStack service catalog, besides `ORD`.
    pub regions: Vec<String>,
    /// Rate limits for writes.
    pub rates: RateLimits,
    /// The limits of anonymous callers, for each address.
    pub anonymous_limits: Limits,
    /// The proxies whose `X-Forwarded-For` names the client.
    pub trusted_proxies: Vec<CidrRange>,
    pub audit: AuditLog,
    /// The TLS certificate and key, if TLS is enabled.
    pub tls: Option<TlsCertificate>,
    /// The listener for Swift's public containers (CDN), if enabled.
    pub cdn: Option<CdnConfig>,
    /// The settings of the S3 API.
    pub s3: S3Config,
    /// The Vaults that KMS keys can name.
    pub vaults: Vec<VaultConfig>,
    /// The OIDC providers whose tokens can assume IAM roles.
    pub oidc: Vec<OidcConfig>,
    /// The settings of the console, if enabled.
    pub console: Option<ConsoleConfig>,
    /// The key pair that logs in to the console as an operator, if any. It changes with its files.
    pub operator_pair: Option<Arc<Mutex<OperatorPair>>>,
    /// Signs the tokens with which the admin API acts for its callers. Without it, that API denies every call.
    pub user_tokens: Option<transport::TokenKey>,
    /// Until this is cancelled, the store lacks some of MinIO's data, and only the probe for liveness is served.
    pub end_of_takeover: Option<tokio_util::sync::CancellationToken>,
    /// Whether each request gets a line in the log.
    pub has_access_log: bool,
}

/// The user of the access key in a daemon's variables.
pub const DECLARED_USER: &str = "default:s3-admin";

/// The property of the system account that has the ID of that key. No other access key logs in to the console.
pub const CONSOLE_KEY_PROPERTY: &str = "console-key";

/// A key pair of the daemon's own settings, whose holder enters the console as an operator.
#[derive(Debug, Clone)]
pub struct OperatorPair {
    /// The access key ID.
    pub access_key: AccessKeyId,
    /// The secret key.
    pub secret: SecretKey,
    /// The user whose session begins.
    pub operator: UserName,
}

/// The settings of the console.
#[derive(Debug, Clone)]
pub struct ConsoleConfig {
    /// The console's public URL, if it is behind a proxy.
    pub public_url: Option<String>,
    /// This gateway's S3 port.
    pub s3_port: Option<u16>,
    /// This gateway's Swift port.
    pub swift_port: Option<u16>,
    /// The cluster's keys, with which the console signs cookies and mints tokens for its users.
    pub keys: Keys,
}

/// The settings of the S3 API.
#[derive(Debug, Clone)]
pub struct S3Config {
    /// The public URL, if the gateway is behind a proxy. With `https`, requests count as sent over TLS.
    pub public_url: Option<String>,
    /// The URL for links if there is no `public_url`. It does not make requests count as sent over TLS.
    pub link_url: Option<String>,
    /// The region of all buckets. Requests may be signed for any region.
    pub region: String,
    /// Whether CreateBucket is rejected if it specifies another region.
    pub enforces_region: bool,
    /// Domains for virtual-hosted-style bucket addressing.
    pub domains: Vec<String>,
    /// Domains whose subdomains address bucket websites.
    pub website_domains: Vec<String>,
    /// Whether new buckets block public access and have ACLs disabled, as at AWS since 2023.
    pub private_buckets: bool,
    /// Whether the public access block that a bucket gets at its creation has no effect.
    pub allow_public_acls: bool,
    /// Whether uploads lose their public grants, and new buckets get IgnorePublicAcls.
    pub ignore_public_acls: bool,
    /// The origins that may use the S3 port where no bucket has CORS rules.
    pub default_cors: Option<DefaultCors>,
    /// Whether ListBuckets shows a user who may not list all buckets those that the user may list.
    pub filter_bucket_list: bool,
    /// Whether AssumeRole for a role that does not exist starts a session with the caller's own rights.
    pub ignore_unknown_roles: bool,
    /// Whether the key `/a` names the object `a`.
    pub strip_leading_slashes: bool,
    /// Whether PutBucketPolicy with no statements deletes the policy.
    pub accept_empty_policy: bool,
    /// How long a multipart upload may get no part, unless a lifecycle rule covers it.
    pub abort_uploads_after: Option<Duration>,
    /// The webhooks that bucket notifications can use.
    pub webhooks: Vec<WebhookConfig>,
    /// The object stores that replication rules can use.
    pub remotes: Vec<RemoteConfig>,
    /// The intervals of replication jobs.
    pub replication: ReplicationTuning,
    /// The network for connecting to webhooks and remotes.
    pub outbound: OutboundNetwork,
    /// The length of a day in lifecycle rules. Shorten it to test rules.
    pub lifecycle_day: Duration,
    /// The minimum size of every part but the last: 5 MiB, except in a simulation.
    pub min_part_bytes: u64,
}

impl S3Config {
    /// The URL with which links begin, if the operator has set one.
    pub fn url_for_links(&self) -> Option<&str> {
        self.public_url.as_deref().or(self.link_url.as_deref())
    }

    /// The remote of this name in the settings, if `account` may use it.
    pub(crate) fn remote(&self, name: &str, account: &AccountName) -> Option<&RemoteConfig> {
        self.remotes.iter().find(|remote| remote.name == name && remote.accounts.contains(account))
    }
}

/// A receiver of notifications.
#[derive(Clone)]
pub struct WebhookConfig {
    /// Buckets refer to the webhook as `arn:cairn:sqs:::NAME_ESCAPES`.
    pub name: String,
    /// The `http` or `https` URL to which events are posted.
    pub url: http::Uri,
    /// The key of the HMAC over each body.
    pub secret: transport::Renewable<String>,
    /// The accounts whose buckets may use this webhook.
    pub accounts: Vec<AccountName>,
}

/// Prints only the name, because the URL may hold a token, and the secret must not be logged.
impl fmt::Debug for WebhookConfig {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("WebhookConfig").field("name", &self.name).finish_non_exhaustive()
    }
}

impl Default for S3Config {
    fn default() -> Self {
        Self {
            public_url: None,
            link_url: None,
            region: "us-east-1".to_owned(),
            enforces_region: false,
            domains: Vec::new(),
            website_domains: Vec::new(),
            private_buckets: false,
            allow_public_acls: false,
            ignore_public_acls: false,
            default_cors: None,
            filter_bucket_list: false,
            ignore_unknown_roles: false,
            strip_leading_slashes: false,
            accept_empty_policy: false,
            abort_uploads_after: None,
            webhooks: Vec::new(),
            remotes: Vec::new(),
            replication: ReplicationTuning::default(),
            outbound: OutboundNetwork::default(),
            lifecycle_day: Duration::from_secs(24 * 3600),
            min_part_bytes: s3::object::completion::MIN_PART_BYTES,
        }
    }
}

/// A transit engine of Vault or OpenBao.
#[derive(Debug, Clone)]
pub struct VaultConfig {
    /// The name by which KMS keys refer to this Vault.
    pub name: String,
    /// The server's URL, without `/v1`.
    pub url: http::Uri,
    /// The other servers of the same Vault, to which a standby may redirect.
    pub redirect_urls: Vec<http::Uri>,
    /// The file with the token. It is read for each call, so that an agent can replace the token.
    pub token_file: PathBuf,
    /// The accounts whose KMS keys may use this Vault.
    pub accounts: Vec<AccountName>,
    /// The engine's path, with its namespace if it has one.
    pub mount: String,
    /// The certificates to trust in place of the system's.
    pub ca_file: Option<PathBuf>,
    /// How long an unwrapped key is used before Vault is asked again.
    pub key_lifetime: Duration,
}

impl VaultConfig {
    /// Settings with the defaults for the other fields. Fails if the URL is invalid.
    pub fn new(
        name: String,
        url: &str,
        token_file: PathBuf,
        accounts: Vec<AccountName>,
    ) -> Result<Self, String> {
        Ok(Self {
            name,
            url: Self::parse_url("url", url)?,
            redirect_urls: Vec::new(),
            token_file,
            accounts,
            mount: "transit".to_owned(),
            ca_file: None,
            key_lifetime: Duration::from_secs(300),
        })
    }

    /// Parses the URL of a server. The error names the `setting`.
    pub fn parse_url(setting: &str, url: &str) -> Result<http::Uri, String> {
        let parsed = url.parse::<http::Uri>().ok().filter(|parsed| {
            matches!(parsed.scheme_str(), Some("http" | "https")) && !url.contains(['@', '?', '#'])
        });
        parsed.ok_or_else(|| format!("{setting} must look like https://vault.example:8200"))
    }

    /// Rejects settings that could never work.
    pub fn check(&self) -> Result<(), String> {
        let is_word = |text: &str| {
            text.starts_with(|first: char| first != '.')
                && text.chars().all(|c| c.is_ascii_alphanumeric() || "_.-".contains(c))
        };
        let problem = if !is_word(&self.name) {
            "name must consist of letters, digits, '_', '.' and '-'"
        } else if !self.mount.split('/').all(is_word) {
            "mount must be a path such as transit or team/transit"
        } else if self.accounts.is_empty() {
            "accounts must list the accounts that may use this Vault"
        } else if self.ca_file.is_some() && self.url.scheme_str() == Some("http") {
            "ca_file needs a url with https"
        } else if self.redirect_urls.iter().any(|other| other.scheme() != self.url.scheme()) {
            "redirect_urls must have the same scheme as url"
        } else {
            return Ok(());
        };
        Err(problem.to_owned())
    }
}

/// Write rate limits, per second. `None` means unlimited.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct RateLimits {
    /// Container creations and deletions per account.
    pub containers: Option<NonZeroU32>,
    /// Object writes and deletions per container.
    pub objects: Option<NonZeroU32>,
}

/// The listener for Swift's public containers (CDN).
#[derive(Debug, Clone)]
pub struct CdnConfig {
    /// The listening port, advertised together with the host that the client connected to.
    pub port: u16,
    /// The URL to advertise in place of that host and port.
    pub public_url: Option<String>,
}

impl Default for Config {
    fn default() -> Self {
        Self {
            public_url: None,
            token_lifetime: Duration::from_secs(24 * 3600),
            idle_timeout: Duration::from_secs(60),
            // `curl --limit-rate` reads about 10 MB in a burst, and then sleeps until its average is below the limit.
            send_timeout: Duration::from_secs(15 * 60),
            hash_downloads: false,
            memory: Budget::new(1 << 30),
            policy_memory: InternerMemory::new(MAX_PARSED_POLICY_BYTES),
            storage_domains: Vec::new(),
            // The default region name of OpenStack's installers.
            regions: vec!["RegionOne".to_owned()],
            rates: RateLimits::default(),
            anonymous_limits: Limits::default(),
            trusted_proxies: Vec::new(),
            audit: AuditLog::default(),
            tls: None,
            cdn: None,
            s3: S3Config::default(),
            vaults: Vec::new(),
            oidc: Vec::new(),
            console: None,
            operator_pair: None,
            user_tokens: None,
            end_of_takeover: None,
            has_access_log: true,
        }
    }
}
