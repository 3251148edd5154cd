//! The `[gateway]` section: `cairn gateway`, and the gateway inside `cairn server`.

use super::{
    ByteSize, TimeSpan, base_url,
    limits::LimitsSection,
    oidc::{self, OidcSection},
    s3::S3Section,
    section::{ArgExt, section},
    vault::{self, VaultSection},
};
use crate::failure::usage;
use gateway::{CdnConfig, CidrRange, Config, RateLimits, TlsCertificate};
use model::iam::Limits;
use serde::Deserialize;
use std::{num::NonZeroU32, path::PathBuf, time::Duration};

/// The default address of the Swift API.
pub const DEFAULT_SWIFT_LISTEN: &str = "127.0.0.1:8080";

/// The default address of a gateway's metrics.
pub const DEFAULT_ADMIN_LISTEN: &str = "127.0.0.1:7820";

/// The default console address of `cairn server`.
pub const DEFAULT_CONSOLE: &str = "127.0.0.1:9001";

section! {
    /// `[gateway]`
    pub struct GatewaySection {
        anonymous_limits: AnonymousLimits,
    }

    /// The flags of `[gateway]` for `cairn gateway` alone.
    pub struct GatewayFlags {
        /// Address of the Swift API; port 0 picks a free port, `none` disables it
        #[arg(long, value_name = "HOST:PORT", variable = "CAIRN_LISTEN",
              help_default = DEFAULT_SWIFT_LISTEN)]
        listen: Option<String>,
        /// Address at which other machines reach this process; port 0 means the listening port
        /// [default: the --listen address]
        #[arg(long, value_name = "HOST:PORT", variable = "CAIRN_ADVERTISE")]
        advertise: Option<String>,
        /// Address of the metrics and health endpoints
        #[arg(long, value_name = "HOST:PORT", variable = "CAIRN_ADMIN_LISTEN",
              help_default = DEFAULT_ADMIN_LISTEN)]
        admin_listen: Option<String>,
        /// Addresses of the metadata nodes
        #[arg(long, value_name = "HOST:PORT", variable = "CAIRN_META", list())]
        meta: Vec<String>,
        /// File with the cluster secret
        #[arg(long, value_name = "FILE", variable = "CAIRN_SECRET_FILE")]
        secret: Option<PathBuf>,
        /// File of accounts, users, keys and buckets to apply at every start, as `cairn apply` does
        #[arg(long, value_name = "FILE", variable = "CAIRN_APPLY")]
        apply: Option<PathBuf>,
    }

    /// The flags of `[gateway]` for both `cairn gateway` and `cairn server`.
    #[command(next_help_heading = "Gateway")]
    pub struct HttpFlags {
        /// Public URL of the Swift API behind a proxy [default: the URL that the client logged in
        /// at]
        #[arg(long = "swift-url", value_name = "URL",
              variable = "CAIRN_PUBLIC_URL")]
        public_url: Option<String>,
        /// Address or network of a proxy whose X-Forwarded-For header is believed; may be repeated
        #[arg(long = "trusted-proxy", value_name = "CIDR", variable = "CAIRN_TRUSTED_PROXIES",
              list())]
        trusted_proxies: Vec<String>,
        /// Lifetime of a Swift token
        #[arg(long, value_name = "TIME", variable = "CAIRN_SWIFT_TOKEN_LIFETIME",
              help_default = TimeSpan(Config::default().token_lifetime))]
        swift_token_lifetime: Option<TimeSpan>,
        /// Timeout while waiting for a client's request, or for more of its body
        #[arg(long, value_name = "TIME", variable = "CAIRN_IDLE_TIMEOUT",
              help_default = TimeSpan(Config::default().idle_timeout))]
        idle_timeout: Option<TimeSpan>,
        /// Timeout while a client reads nothing of a response
        #[arg(long, value_name = "TIME", variable = "CAIRN_SEND_TIMEOUT",
              help_default = format!("--idle-timeout if that is set, otherwise {}",
              TimeSpan(Config::default().send_timeout)))]
        send_timeout: Option<TimeSpan>,
        /// Verify each GET of a whole object against its BLAKE3, in addition to the checksums of its
        /// blocks
        #[arg(long, value_name = "BOOL", variable = "CAIRN_HASH_DOWNLOADS", switch(),
              help_default = Config::default().hash_downloads)]
        hash_downloads: Option<bool>,
        /// Maximum bucket creations and deletions per second, per account and gateway [default:
        /// unlimited]
        #[arg(long = "bucket-rate", value_name = "NUMBER",
              variable = "CAIRN_CONTAINER_RATE")]
        container_rate: Option<NonZeroU32>,
        /// Maximum object writes and deletions per second, per bucket and gateway [default:
        /// unlimited]
        #[arg(long, value_name = "NUMBER", variable = "CAIRN_OBJECT_RATE")]
        object_rate: Option<NonZeroU32>,
        /// Domain for virtual-hosted Swift URLs, as in bucket.AUTH-account.DOMAIN; may be repeated
        #[arg(long = "swift-domain", value_name = "DOMAIN",
              variable = "CAIRN_STORAGE_DOMAINS", list())]
        storage_domains: Vec<String>,
        /// Region of the Swift API in the OpenStack service catalog (OS_REGION_NAME); may be
        /// repeated; ORD is always included
        #[arg(long = "swift-region", value_name = "NAME",
              variable = "CAIRN_REGIONS", list(),
              help_default = Config::default().regions.join(","))]
        regions: Vec<String>,
        /// Address of Swift's CDN API (Cloud Files), which serves public buckets; port 0 picks a
        /// free port, `none` disables it [default: the Swift port plus one]
        #[arg(long, value_name = "HOST:PORT", variable = "CAIRN_CDN_LISTEN")]
        cdn_listen: Option<String>,
        /// Public URL of Swift's CDN API [default: the host that the client used, with the CDN
        /// port]
        #[arg(long, value_name = "URL", variable = "CAIRN_CDN_URL")]
        cdn_url: Option<String>,
        /// Address of the web console; `none` disables it
        #[arg(long, value_name = "HOST:PORT", variable = "CAIRN_CONSOLE_LISTEN",
              help_default = format!("{DEFAULT_CONSOLE} for a server, none for a gateway"))]
        console_listen: Option<String>,
        /// Public URL of the web console, if it is behind a proxy
        #[arg(long, value_name = "URL", variable = "CAIRN_CONSOLE_URL")]
        console_url: Option<String>,
        /// Let the key pair in CAIRN_S3_ACCESS_KEY and CAIRN_S3_SECRET_KEY log in to the console as
        /// the user `operator`
        #[arg(long, value_name = "BOOL", variable = "CAIRN_CONSOLE_KEY_IS_OPERATOR", switch(),
              help_default = false)]
        console_key_is_operator: Option<bool>,
        /// Certificate chain (PEM), with the gateway's own certificate first; enables HTTPS for
        /// clients
        #[arg(long, value_name = "FILE", variable = "CAIRN_TLS_CERT")]
        tls_cert: Option<PathBuf>,
        /// Private key of the certificate (PEM)
        #[arg(long, value_name = "FILE", variable = "CAIRN_TLS_KEY")]
        tls_key: Option<PathBuf>,
    }
}

/// What the anonymous callers of one address may use.
#[derive(Debug, Clone, Default, PartialEq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct AnonymousLimits {
    requests: Option<NonZeroU32>,
    bytes: Option<ByteSize>,
    transfers: Option<NonZeroU32>,
}

impl AnonymousLimits {
    fn limits(&self) -> anyhow::Result<Limits> {
        let limits = Limits {
            requests: self.requests.map(NonZeroU32::get),
            bytes: self.bytes.map(|bytes| bytes.0),
            transfers: self.transfers.map(NonZeroU32::get),
        };
        if limits.bytes == Some(0) {
            return Err(usage!("anonymous_limits has bytes = 0: leave it out for no limit"));
        }
        Ok(limits)
    }
}

impl GatewaySection {
    /// The gateway's configuration: its defaults, overridden by the operator's settings.
    pub fn config(
        &self,
        s3: &S3Section,
        limits: &LimitsSection,
        issuers: Vec<OidcSection>,
        vaults: Vec<VaultSection>,
    ) -> anyhow::Result<Config> {
        let default = Config::default();
        let url = |url: &Option<String>| url.as_deref().map(base_url).transpose();
        let tls = match (&self.tls_cert, &self.tls_key) {
            (Some(cert), Some(key)) => Some(TlsCertificate::read(cert, key)?),
            (None, None) => None,
            _ => return Err(usage!("TLS needs both --tls-cert FILE and --tls-key FILE")),
        };
        // An idle timeout that the operator set covers responses too.
        let send_timeout = self.send_timeout.or(self.idle_timeout);
        let proxies = self.trusted_proxies.iter().map(|text| {
            CidrRange::parse(text).ok_or_else(|| {
                usage!("the trusted proxy {text:?} is not an address or a network like 10.0.0.0/8")
            })
        });
        Ok(Config {
            public_url: url(&self.public_url)?,
            token_lifetime: at_least_a_second(
                "lifetime of a Swift token",
                self.swift_token_lifetime,
                default.token_lifetime,
            )?,
            idle_timeout: at_least_a_second(
                "idle timeout",
                self.idle_timeout,
                default.idle_timeout,
            )?,
            send_timeout: at_least_a_second("send timeout", send_timeout, default.send_timeout)?,
            hash_downloads: self.hash_downloads.unwrap_or(default.hash_downloads),
            memory: limits.transfer_memory()?,
            policy_memory: super::limits::policy_memory(),
            storage_domains: self.storage_domains.clone(),
            regions: if self.regions.is_empty() { default.regions } else { self.regions.clone() },
            rates: RateLimits { containers: self.container_rate, objects: self.object_rate },
            tls,
            s3: s3.config()?,
            trusted_proxies: proxies.collect::<Result<_, _>>()?,
            anonymous_limits: self.anonymous_limits.limits()?,
            oidc: oidc::resolve(issuers)?,
            vaults: vault::resolve(vaults)?,
            // The daemon opens the file.
            audit: default.audit,
            // Set later: these need the cluster's keys.
            console: None,
            user_tokens: None,
            end_of_takeover: None,
            has_access_log: true,
            // Set later, from the declarations.
            operator_pair: None,
            // The port is filled in once the listener is bound.
            cdn: Some(CdnConfig { port: 0, public_url: url(&self.cdn_url)? }),
        })
    }
}

fn at_least_a_second(
    name: &str,
    span: Option<TimeSpan>,
    default: Duration,
) -> anyhow::Result<Duration> {
    match span.map_or(default, |span| span.0) {
        span if span < Duration::from_secs(1) => Err(usage!("the {name} must be a second or more")),
        span => Ok(span),
    }
}
