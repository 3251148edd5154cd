//! The `[s3]` section: the S3 API of `cairn server` and `cairn gateway`.

use super::{
    TimeSpan, base_url,
    remote::{self, RemoteSection},
    section::{ArgExt, section},
    validate::{check_name, is_label},
};
use crate::failure::{chain, usage};
use anyhow::Context;
use gateway::{OutboundNetwork, S3Config, WebhookConfig};
use model::AccountName;
use provider::api::Internet;
use s3::cors::DefaultCors;
use serde::Deserialize;
use std::{fmt, path::PathBuf, time::Duration};
use transport::Renewable;

/// The default S3 port.
pub const DEFAULT_S3_PORT: u16 = 9000;

/// With a shorter day, gateways would do nothing but lifecycle passes.
const MIN_LIFECYCLE_DAY: Duration = Duration::from_millis(100);

section! {
    /// `[s3]`. Webhooks and remotes have secrets, so they have no flags.
    pub struct S3Section {
        webhook: Vec<WebhookSection>,
        remote: Vec<RemoteSection>,
    }

    /// The flags of `[s3]`.
    #[command(next_help_heading = "S3")]
    pub struct S3Flags {
        /// Address of the S3 API; port 0 picks a free port, `none` disables it
        #[arg(id = "s3_listen", long = "s3-listen", value_name = "HOST:PORT",
              variable = "CAIRN_S3_LISTEN",
              help_default = format!(
                  "port {DEFAULT_S3_PORT} on the host of the Swift API; with a declared key, also without Swift"))]
        listen: Option<String>,
        /// Address for static website hosting [default: none]
        #[arg(long, value_name = "HOST:PORT", variable = "CAIRN_WEBSITE_LISTEN")]
        website_listen: Option<String>,
        /// Public URL of the S3 API behind a proxy; with https, that proxy's requests count as secure
        #[arg(id = "s3_url", long = "s3-url", value_name = "URL", variable = "CAIRN_S3_URL")]
        public_url: Option<String>,
        /// Region of all buckets. Signatures may use any region, but CreateBucket accepts only this
        /// one
        #[arg(id = "s3_region", long = "s3-region", value_name = "NAME",
              variable = "CAIRN_S3_REGION",
              help_default = S3Config::default().region + ", and CreateBucket accepts any region")]
        region: Option<String>,
        /// Domain for virtual-hosted-style requests, as in bucket.DOMAIN; may be repeated
        #[arg(id = "s3_domains", long = "s3-domain", value_name = "DOMAIN",
              variable = "CAIRN_S3_DOMAINS", list())]
        domains: Vec<String>,
        /// Domain for websites, as in bucket.DOMAIN; may be repeated. Any other host name is used
        /// as the bucket name
        #[arg(long = "website-domain", value_name = "DOMAIN", variable = "CAIRN_WEBSITE_DOMAINS",
              list())]
        website_domains: Vec<String>,
        /// Let an upload with a public ACL publish its object, in all buckets whose owners have set no public access block
        #[arg(long, value_name = "BOOL", variable = "CAIRN_ALLOW_PUBLIC_ACLS", switch(),
              help_default = S3Config::default().allow_public_acls)]
        allow_public_acls: Option<bool>,
        /// Keep uploads with a public ACL private, and create buckets that ignore public ACLs
        #[arg(long, value_name = "BOOL", variable = "CAIRN_IGNORE_PUBLIC_ACLS", switch(),
              help_default = S3Config::default().ignore_public_acls)]
        ignore_public_acls: Option<bool>,
        /// Origin whose pages may use buckets that have no CORS rules, or `*` for any; may be
        /// repeated; `none` allows no origin [default: none]
        #[arg(long = "s3-cors-origin", value_name = "ORIGIN", variable = "CAIRN_S3_CORS_ORIGINS",
              list())]
        cors_origins: Vec<String>,
        /// Show a user who may not list all buckets those that the user's policies allow listing
        #[arg(long, value_name = "BOOL", variable = "CAIRN_FILTER_BUCKET_LIST", switch(),
              help_default = S3Config::default().filter_bucket_list)]
        filter_bucket_list: Option<bool>,
        /// Answer AssumeRole for a role that does not exist with the caller's own rights
        #[arg(long, value_name = "BOOL", variable = "CAIRN_IGNORE_UNKNOWN_ROLES", switch(),
              help_default = S3Config::default().ignore_unknown_roles)]
        ignore_unknown_roles: Option<bool>,
        /// Remove leading slashes from the object keys of S3 requests
        #[arg(long, value_name = "BOOL", variable = "CAIRN_STRIP_LEADING_SLASHES", switch(),
              help_default = S3Config::default().strip_leading_slashes)]
        strip_leading_slashes: Option<bool>,
        /// Has no effect: an unsigned GET / always gets AccessDenied
        #[arg(long, value_name = "BOOL", variable = "CAIRN_DENY_ANONYMOUS_BUCKET_LIST", switch(),
              hide = true)]
        deny_anonymous_bucket_list: Option<bool>,
        /// Let PutBucketPolicy with an empty list of statements delete the bucket's policy
        #[arg(long, value_name = "BOOL", variable = "CAIRN_ACCEPT_EMPTY_POLICY", switch(),
              help_default = S3Config::default().accept_empty_policy)]
        accept_empty_policy: Option<bool>,
        /// Abort a multipart upload that gets no part for this time, unless a lifecycle rule covers
        /// it; 0 means never [default: 0]
        #[arg(long, value_name = "TIME", variable = "CAIRN_ABORT_UPLOADS_AFTER")]
        abort_uploads_after: Option<TimeSpan>,
        /// Length of a day in lifecycle rules. For testing only: a shorter day deletes objects
        /// early
        #[arg(long, value_name = "TIME", variable = "CAIRN_LIFECYCLE_DAY",
              help_default = TimeSpan(S3Config::default().lifecycle_day))]
        lifecycle_day: Option<TimeSpan>,
    }

    /// The flags of `[s3]` that metadata nodes accept too.
    #[command(next_help_heading = "S3")]
    pub struct NewBucketFlags {
        /// Create buckets with public access blocked and ACLs disabled, as AWS does. Set it on every
        /// server or metadata node; on a gateway alone, it binds only that gateway
        #[arg(long, value_name = "BOOL", variable = "CAIRN_PRIVATE_BUCKETS", switch(),
              help_default = S3Config::default().private_buckets)]
        private_buckets: Option<bool>,
    }
}

/// `[[s3.webhook]]`
#[derive(Clone, PartialEq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct WebhookSection {
    name: String,
    url: String,
    secret: Option<String>,
    secret_file: Option<PathBuf>,
    accounts: Vec<AccountName>,
}

impl S3Section {
    pub(super) fn has_private_buckets(&self) -> bool {
        self.private_buckets.unwrap_or(S3Config::default().private_buckets)
    }

    /// The S3 configuration: the gateway's defaults, overridden by the operator's settings.
    pub fn config(&self) -> anyhow::Result<S3Config> {
        let default = S3Config::default();
        let region = self.region.clone().unwrap_or(default.region);
        check_name("region", &region)?;
        let lifecycle_day = self.lifecycle_day.map_or(default.lifecycle_day, |span| span.0);
        if !(MIN_LIFECYCLE_DAY..=default.lifecycle_day).contains(&lifecycle_day) {
            return Err(usage!("--lifecycle-day (lifecycle_day) must be from 100ms to 1d"));
        }
        let public_url = self.public_url.as_deref().map(base_url).transpose()?;
        let mut domains = self.domains.clone();
        domains.extend(public_url.as_deref().and_then(host_below_localhost));
        if self.deny_anonymous_bucket_list == Some(false) {
            tracing::warn!(
                "deny_anonymous_bucket_list = false is ignored: point health checks at /health/ready"
            );
        }
        Ok(S3Config {
            public_url,
            region,
            enforces_region: self.region.is_some(),
            domains: check_domains(domains)?,
            website_domains: check_domains(self.website_domains.clone())?,
            private_buckets: self.has_private_buckets(),
            allow_public_acls: self.allow_public_acls.unwrap_or(default.allow_public_acls),
            ignore_public_acls: self.ignore_public_acls.unwrap_or(default.ignore_public_acls),
            filter_bucket_list: self.filter_bucket_list.unwrap_or(default.filter_bucket_list),
            ignore_unknown_roles: self.ignore_unknown_roles.unwrap_or(default.ignore_unknown_roles),
            strip_leading_slashes: self
                .strip_leading_slashes
                .unwrap_or(default.strip_leading_slashes),
            accept_empty_policy: self.accept_empty_policy.unwrap_or(default.accept_empty_policy),
            abort_uploads_after: self
                .abort_uploads_after
                .map(|span| span.0)
                .filter(|time| !time.is_zero()),
            default_cors: self.default_cors()?,
            webhooks: self.webhooks()?,
            remotes: remote::resolve(&self.remote)?,
            outbound: OutboundNetwork::new(std::sync::Arc::new(Internet::from_environment())),
            lifecycle_day,
            ..default
        })
    }

    fn default_cors(&self) -> anyhow::Result<Option<DefaultCors>> {
        if self.cors_origins.is_empty() || self.cors_origins == ["none"] {
            return Ok(None);
        }
        let cors = DefaultCors::new(self.cors_origins.clone());
        cors.map(Some).map_err(|error| usage!("--s3-cors-origin (cors_origins): {}", error.message))
    }

    fn webhooks(&self) -> anyhow::Result<Vec<WebhookConfig>> {
        let mut webhooks = Vec::<WebhookConfig>::new();
        for section in &self.webhook {
            let name = &section.name;
            check_name("webhook", name)?;
            if webhooks.iter().any(|webhook| webhook.name == *name) {
                return Err(usage!("webhook {name} is defined twice"));
            }
            webhooks.push(section.webhook().with_context(|| format!("webhook {name}"))?);
        }
        Ok(webhooks)
    }
}

impl WebhookSection {
    /// Validates the webhook. Errors do not quote the URL, which may hold a token.
    fn webhook(&self) -> anyhow::Result<WebhookConfig> {
        let url = self.url.parse::<http::Uri>().ok().filter(|url| {
            matches!(url.scheme_str(), Some("http" | "https"))
                && url
                    .authority()
                    .is_some_and(|a| !a.host().is_empty() && !a.as_str().contains('@'))
        });
        let url = url.ok_or_else(|| usage!("write its url as http[s]://HOST[:PORT]/PATH"))?;
        let secret = match (&self.secret, &self.secret_file) {
            (Some(secret), None) if secret.is_empty() => return Err(usage!("its secret is empty")),
            (Some(secret), None) => Renewable::fixed(secret.clone()),
            (None, Some(file)) => renewable_secret(file.clone())?,
            _ => return Err(usage!("set either `secret` or `secret_file`")),
        };
        if self.accounts.is_empty() {
            return Err(usage!("list the accounts whose buckets may use it in `accounts`"));
        }
        Ok(WebhookConfig { name: self.name.clone(), url, secret, accounts: self.accounts.clone() })
    }
}

fn renewable_secret(file: PathBuf) -> anyhow::Result<Renewable<String>> {
    let paths = vec![file.clone()];
    let read = move || -> anyhow::Result<String> {
        match transport::read_private(&file)?.trim_end() {
            "" => Err(usage!("the secret in {} is empty", file.display())),
            secret => Ok(secret.to_owned()),
        }
    };
    let secret = read()?;
    let load = move |_: Option<&String>| read().map_err(|error| chain(&error));
    Ok(Renewable::new("secret of a webhook", paths, load).with_loaded(secret))
}

impl fmt::Debug for WebhookSection {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("WebhookSection").field("name", &self.name).finish_non_exhaustive()
    }
}

/// The URL's host if it ends in `.localhost`. Unless it is listed as a domain, the gateway would mistake
/// such a host for a virtual-hosted bucket.
fn host_below_localhost(url: &str) -> Option<String> {
    let host = url.parse::<http::Uri>().ok()?.host()?.to_ascii_lowercase();
    host.ends_with(".localhost").then_some(host)
}

fn check_domains(domains: Vec<String>) -> anyhow::Result<Vec<String>> {
    let check_domain = |domain: String| match domain.split('.').all(is_label) {
        true => Ok(domain.to_ascii_lowercase()),
        false => {
            Err(usage!("{domain:?} is not a domain: write it as s3.example.net, without a port"))
        }
    };
    domains.into_iter().map(check_domain).collect()
}
