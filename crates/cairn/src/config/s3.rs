//! The section `[s3]` under its flags, checked.

use super::{Span, base_url, either};
use crate::{arguments::S3Settings, failure::usage};
use anyhow::Context;
use gateway::{S3, Webhook};
use model::AccountName;
use serde::Deserialize;
use std::{fmt, path::PathBuf, time::Duration};

/// With shorter days, gateways would do nothing but lifecycle passes.
const SHORTEST_DAY: Duration = Duration::from_millis(100);

/// `[s3]`
#[derive(Debug, Default, PartialEq, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct S3Section {
    pub listen: Option<String>,
    pub website_listen: Option<String>,
    public_url: Option<String>,
    region: Option<String>,
    domains: Vec<String>,
    website_domains: Vec<String>,
    private_buckets: Option<bool>,
    lifecycle_day: Option<Span>,
    #[serde(rename = "webhook")]
    webhooks: Vec<WebhookSection>,
}

/// `[[s3.webhook]]`
#[derive(PartialEq, Deserialize)]
#[serde(deny_unknown_fields)]
struct WebhookSection {
    name: String,
    url: String,
    secret: Option<String>,
    secret_file: Option<PathBuf>,
    accounts: Vec<AccountName>,
}

impl S3Section {
    /// The settings: flags over this section over the gateway's defaults.
    pub fn under(&self, flags: S3Settings) -> anyhow::Result<S3> {
        let default = S3::default();
        let region = flags.s3_region.or_else(|| self.region.clone()).unwrap_or(default.region);
        check_name("region", &region)?;
        let day = flags.lifecycle_day.or(self.lifecycle_day);
        let lifecycle_day = day.map_or(default.lifecycle_day, |span| span.0);
        if !(SHORTEST_DAY..=default.lifecycle_day).contains(&lifecycle_day) {
            return Err(usage!("a day of lifecycle rules lasts from 100ms to 1d"));
        }
        let url = flags.s3_url.or_else(|| self.public_url.clone());
        let private = flags.private_buckets.or(self.private_buckets);
        Ok(S3 {
            public_url: url.as_deref().map(base_url).transpose()?,
            region,
            domains: domains(either(flags.s3_domains, self.domains.clone()))?,
            website_domains: domains(either(flags.website_domains, self.website_domains.clone()))?,
            private_buckets: private.unwrap_or(default.private_buckets),
            webhooks: self.webhooks()?,
            lifecycle_day,
            ..default
        })
    }

    fn webhooks(&self) -> anyhow::Result<Vec<Webhook>> {
        let mut webhooks = Vec::<Webhook>::new();
        for section in &self.webhooks {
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
    /// Errors do not quote the URL, which may hold a token.
    fn webhook(&self) -> anyhow::Result<Webhook> {
        let url = self.url.parse::<http::Uri>().ok().filter(|url| {
            matches!(url.scheme_str(), Some("http" | "https"))
                && url
                    .authority()
                    .is_some_and(|a| !a.host().is_empty() && !a.as_str().contains('@'))
        });
        let url = url.ok_or_else(|| usage!("write its url as http[s]://HOST[:PORT]/PATH"))?;
        let secret = match (&self.secret, &self.secret_file) {
            (Some(secret), None) => secret.clone(),
            (None, Some(file)) => transport::read_private(file)?.trim_end().to_owned(),
            _ => return Err(usage!("it needs either secret or secret_file")),
        };
        if secret.is_empty() {
            return Err(usage!("its secret is empty"));
        }
        if self.accounts.is_empty() {
            return Err(usage!("name the accounts whose buckets may use it"));
        }
        Ok(Webhook { name: self.name.clone(), url, secret, accounts: self.accounts.clone() })
    }
}

impl fmt::Debug for WebhookSection {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("WebhookSection").field("name", &self.name).finish_non_exhaustive()
    }
}

fn is_label(text: &str) -> bool {
    let fits = |byte: u8| byte.is_ascii_alphanumeric() || b"-_".contains(&byte);
    (1..=63).contains(&text.len()) && text.bytes().all(fits)
}

fn check_name(kind: &str, name: &str) -> anyhow::Result<()> {
    match is_label(name) {
        true => Ok(()),
        false => {
            Err(usage!("{name:?} is no name of a {kind}: use 1 to 63 letters, digits, - and _"))
        }
    }
}

fn domains(named: Vec<String>) -> anyhow::Result<Vec<String>> {
    let checked = |domain: String| match domain.split('.').all(is_label) {
        true => Ok(domain.to_ascii_lowercase()),
        false => Err(usage!("{domain:?} is no domain: write it as s3.example.net, without a port")),
    };
    named.into_iter().map(checked).collect()
}
