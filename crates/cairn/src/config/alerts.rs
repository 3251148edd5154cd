//! The `[alerts]` section: where a server or a metadata node reports the store's health.

use super::section::{ArgExt, section};
use crate::failure::usage;
use http::{HeaderValue, Uri};
use std::fmt;

section! {
    /// `[alerts]`
    pub struct AlertSection {}

    /// The flags of `[alerts]`. They are strings, because `clap` quotes a value that it rejects.
    #[command(next_help_heading = "Alerts")]
    pub struct AlertFlags {
        /// URL that gets each change of the store's health, with the next step: a webhook, Slack or
        /// ntfy
        #[arg(id = "alert_url", long = "alert-url", value_name = "URL",
              variable = "CAIRN_ALERT_URL")]
        url: Option<String>,
        /// URL that gets a request every minute, so that a monitor notices a dead server
        #[arg(long, value_name = "URL", variable = "CAIRN_HEARTBEAT_URL")]
        heartbeat_url: Option<String>,
    }
}

/// The validated settings of alerts.
#[derive(Debug, Clone)]
pub struct AlertSettings {
    pub url: Option<SecretUrl>,
    pub heartbeat_url: Option<SecretUrl>,
}

impl AlertSection {
    pub fn settings(self) -> anyhow::Result<AlertSettings> {
        let parse = |text, setting| {
            SecretUrl::parse(text).ok_or_else(|| {
                usage!(
                    "{setting} is not a valid URL: write http[s]://[USER:PASSWORD@]HOST[:PORT]/PATH, \
                     and percent-encode special characters"
                )
            })
        };
        let url = self.url.map(|url| parse(url, "--alert-url"));
        let heartbeat_url = self.heartbeat_url.map(|url| parse(url, "--heartbeat-url"));
        Ok(AlertSettings { url: url.transpose()?, heartbeat_url: heartbeat_url.transpose()? })
    }
}

impl AlertSettings {
    /// The section, as TOML, that a joining machine receives.
    pub(super) fn shared_settings(&self) -> String {
        let line = |key: &str, url: &Option<SecretUrl>| {
            Some(format!("{key} = {}\n", toml::Value::from(url.as_ref()?.text.as_str())))
        };
        let lines = [line("url", &self.url), line("heartbeat_url", &self.heartbeat_url)];
        let lines = String::from_iter(lines.into_iter().flatten());
        if lines.is_empty() { lines } else { format!("[alerts]\n{lines}\n") }
    }
}

/// A URL whose user, path and query may be secrets. It prints as its host and port.
#[derive(Clone)]
pub struct SecretUrl {
    text: String,
    server: String,
    pub uri: Uri,
    pub authorization: Option<HeaderValue>,
}

impl SecretUrl {
    fn parse(text: String) -> Option<Self> {
        let uri: Uri = text.parse().ok()?;
        let (host, authority) = (uri.host()?, uri.authority()?.as_str());
        let (credentials, server) = authority.rsplit_once('@').unwrap_or(("", authority));
        // A slash in a password would otherwise make the user pass for the host.
        let host_and_port = uri.port().map_or(host.to_owned(), |port| format!("{host}:{port}"));
        let is_http = matches!(uri.scheme_str(), Some("http" | "https"));
        if !is_http || host.is_empty() || server != host_and_port {
            return None;
        }
        let authorization = match credentials {
            "" => None,
            _ => Some(provider::api::basic_authorization(credentials)?),
        };
        Some(Self { text, server: host_and_port, uri, authorization })
    }

    /// Tells URLs apart without revealing them.
    pub fn hash(&self) -> String {
        blake3::hash(self.text.as_bytes()).to_string()
    }
}

impl fmt::Display for SecretUrl {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.server)
    }
}

impl fmt::Debug for SecretUrl {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.server)
    }
}
