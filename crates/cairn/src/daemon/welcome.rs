//! The banner that a daemon prints once it is ready.

use super::auto_upgrade::shell_quote;
use crate::{apply::KeyVariables, config::DEFAULT_CONSOLE, output::Output};
use serde::Serialize;
use std::{
    io,
    path::{Path, PathBuf},
};

/// The startup report of a daemon. With `--json` it is one line.
#[derive(Serialize)]
pub struct ReadyReport {
    /// Always true: the daemon now serves requests.
    pub ready: bool,
    /// `server`, `meta`, `chunk` or `gateway`.
    pub role: &'static str,
    /// The advertised address, `host:port`.
    pub address: String,
    /// The URL of the Prometheus metrics.
    pub metrics: String,
    /// The URL of the readiness check.
    pub health: String,
    /// The URLs of the daemon's gateway.
    #[serde(flatten)]
    pub endpoints: GatewayUrls,
    /// Whether the credentials have an access key that works.
    #[serde(skip)]
    pub has_s3_key: bool,
    /// The access key ID in the variables, if that key works.
    #[serde(skip)]
    pub declared_key: Option<String>,
    #[serde(skip)]
    pub key_variables: KeyVariables,
    /// A single-use console login URL. It is created only for a terminal.
    #[serde(skip)]
    pub link: Option<String>,
    /// The data directory; empty for a gateway.
    #[serde(skip_serializing_if = "is_none")]
    pub data: PathBuf,
    /// The file with the clients' credentials.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub credentials: Option<PathBuf>,
    /// The directories of the volumes.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub volumes: Vec<PathBuf>,
    /// The policy of containers that specify none.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub default_policy: Option<String>,
    /// Whether this start bootstrapped the cluster.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub created: Option<bool>,
}

/// The URLs of a gateway.
#[derive(Debug, Clone, Default, Serialize)]
pub struct GatewayUrls {
    /// Where Swift is served.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub swift: Option<String>,
    /// Where public containers are served.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub cdn: Option<String>,
    /// Where S3 is served.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub s3: Option<String>,
    /// Where buckets are served as websites.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub website: Option<String>,
    /// Where the console is served.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub console: Option<String>,
    /// The region of S3.
    #[serde(skip)]
    pub region: String,
    /// Whether the daemon runs under the name `minio`.
    #[serde(skip)]
    pub is_minio: bool,
}

fn is_none(path: &Path) -> bool {
    path.as_os_str().is_empty()
}

impl ReadyReport {
    /// The report of a daemon at this address.
    pub fn new(role: &'static str, address: String, data: PathBuf) -> Self {
        Self {
            ready: true,
            role,
            metrics: format!("http://{address}/metrics"),
            health: format!("http://{address}/health/ready"),
            address,
            endpoints: GatewayUrls::default(),
            has_s3_key: false,
            declared_key: None,
            key_variables: KeyVariables::CAIRN,
            link: None,
            data,
            credentials: None,
            volumes: Vec::new(),
            default_policy: None,
            created: None,
        }
    }

    pub fn print(&self, output: Output) -> io::Result<()> {
        let GatewayUrls { s3, is_minio, .. } = &self.endpoints;
        let mut text = self.text() + &self.s3_examples();
        // Test rigs wait for this line of MinIO, which its releases print to one stream or the other.
        if let Some(url) = s3.as_ref().filter(|_| *is_minio) {
            tracing::info!("API: {url}");
            text.push_str(&format!("\nAPI: {url}\n"));
        }
        output.show(self, |_| text)
    }

    fn text(&self) -> String {
        let GatewayUrls { swift, cdn, s3, website, .. } = &self.endpoints;
        // A gateway's own address serves only metrics and health checks, so show an API's URL.
        let address = match (swift.as_ref().or(s3.as_ref()), self.role) {
            (Some(url), "gateway") => url,
            _ => &self.address,
        };
        let mut text = format!("cairn {} is ready at {address}\n", self.role);
        text.extend(self.console());
        let login = swift.as_ref().map(|swift| format!("{swift}/auth/v1.0"));
        for (name, url) in [("s3", s3), ("websites", website), ("swift", &login), ("public", cdn)] {
            if let Some(url) = url {
                text.push_str(&format!("  {name:<13}{url}\n"));
            }
        }
        let Some(credentials) = &self.credentials else {
            text.push_str(&format!("  metrics      {}\n", self.metrics));
            return text;
        };
        if self.created == Some(true) {
            let policy = self.default_policy.as_deref().unwrap_or_default();
            text.push_str(&format!("  data         {}\n", self.data.display()));
            text.push_str(&format!("  volumes      {}, policy {policy}\n", self.volumes.len()));
        }
        text.push_str(&format!("  credentials  {}\n", credentials.display()));
        text.push_str(&format!("  metrics      {}\n", self.metrics));
        if self.created == Some(true) {
            // Commands find the credentials in the default data directory without `CAIRN_CREDENTIALS`.
            let is_custom_data_dir = std::env::current_dir()
                .map(|dir| dir.join(crate::config::DEFAULT_DATA) != self.data)
                .unwrap_or(true);
            text.push_str("\nTo try it, in another terminal:\n");
            if is_custom_data_dir {
                let credentials = credentials.display();
                text.push_str(&format!("  export CAIRN_CREDENTIALS={credentials}\n"));
            }
            text.push_str(
                "  cairn bucket create photos\n  \
                 cairn cp ./cat.jpg s3://photos/\n  \
                 cairn ls s3://photos\n  \
                 cairn status\n",
            );
        }
        text
    }

    /// The line about the console.
    fn console(&self) -> Option<String> {
        let url = self.endpoints.console.as_ref()?;
        let command = match url.strip_prefix("http://") {
            Some(DEFAULT_CONSOLE) => "cairn console".to_owned(),
            _ => format!("cairn console --url {url}"),
        };
        Some(match &self.link {
            Some(link) => format!(
                "  console      {link}\n               (valid for one login within an hour; for a new URL: {command})\n"
            ),
            None => format!("  console      {url}  (for a login URL: {command})\n"),
        })
    }

    /// Example commands for S3 clients. They read the secret key from the file, because this text gets logged.
    fn s3_examples(&self) -> String {
        let GatewayUrls { s3: Some(url), region, .. } = &self.endpoints else {
            return String::new();
        };
        let declared =
            format!("the key in {} and {}", self.key_variables.id, self.key_variables.secret);
        let (source, [id, secret]) =
            match (&self.declared_key, self.credentials.as_deref().map(shell_quote)) {
                (Some(id), _) => (declared.as_str(), [id.clone(), "...".to_owned()]),
                (None, Some(file)) if self.has_s3_key => (
                    "the operator's access key and secret in credentials.toml",
                    ["access_key", "secret_key"]
                        .map(|name| format!("$(grep {name} {file} | cut -d'\"' -f2)")),
                ),
                _ => ("a key from `cairn key create USER`", ["..."; 2].map(String::from)),
            };
        format!(
            "\nS3, with {source}:\n  \
             export AWS_ACCESS_KEY_ID={id}\n  \
             export AWS_SECRET_ACCESS_KEY={secret}\n  \
             aws --endpoint-url {url} --region {region} s3 mb s3://films\n  \
             rclone lsd :s3: --s3-provider Other --s3-env-auth --s3-endpoint {url}\n  \
             python3 -c 'import boto3; \
             print(boto3.client(\"s3\", endpoint_url=\"{url}\").list_buckets())'\n"
        )
    }
}
