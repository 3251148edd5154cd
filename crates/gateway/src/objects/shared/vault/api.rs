//! Vault's HTTP API: the token, redirects of standby nodes, and retries.

use crate::{
    config::{Config, VaultConfig},
    http::outbound::OutboundNetwork,
};
use bytes::Bytes;
use http::{HeaderMap, HeaderValue, Method, Response, StatusCode, Uri, header};
use serde_json::Value;
use std::{path::PathBuf, time::Duration};
use transport::{BoxError, Renewable};

/// The pauses before the second and the third attempt of a call.
const RETRY_PAUSES: [Duration; 2] = [Duration::from_millis(100), Duration::from_millis(400)];

/// A response that reports a failure.
#[derive(Debug, thiserror::Error)]
#[error("{status}: {cause:.200}")]
pub struct VaultRejection {
    pub status: StatusCode,
    pub cause: String,
}

/// The connection settings of one Vault.
pub struct VaultApi {
    /// The URL, without a slash at the end.
    base: String,
    token_file: PathBuf,
    pub token: Renewable<String>,
    /// The servers to which a redirect may take the token.
    servers: Vec<Uri>,
    network: OutboundNetwork,
}

impl VaultApi {
    pub fn new(config: &VaultConfig, gateway: &Config) -> Self {
        let urls = gateway.vaults.iter().map(|vault| &vault.url).chain(&config.redirect_urls);
        Self {
            base: config.url.to_string().trim_end_matches('/').to_owned(),
            token_file: config.token_file.clone(),
            token: Renewable::text("token of a Vault", &config.token_file),
            servers: urls.filter(|url| url.scheme() == config.url.scheme()).cloned().collect(),
            network: gateway.s3.outbound.trusting(config.ca_file.clone()),
        }
    }

    /// The token that is in its file now.
    pub async fn token(&self) -> Result<HeaderValue, BoxError> {
        let file = self.token_file.display();
        let token = self.token.current().await?;
        Ok(HeaderValue::from_str(&token).map_err(|_| format!("{file} must have only the token"))?)
    }

    /// Sends a request for a path below `/v1/`. A standby that lags answers 412, and one without a leader 5xx.
    pub async fn call(
        &self,
        method: Method,
        path: &str,
        token: &HeaderValue,
        body: Option<Value>,
    ) -> Result<Value, BoxError> {
        let url: Uri = format!("{}/v1/{path}", self.base).parse()?;
        let body = body.map(|json| Bytes::from(json.to_string())).unwrap_or_default();
        let mut headers = HeaderMap::new();
        headers.insert("x-vault-token", token.clone());
        let mut pauses = RETRY_PAUSES.into_iter();
        loop {
            let response = self.send(&method, &url, &headers, &body).await?;
            let status = response.status();
            let json: Value = serde_json::from_slice(response.body()).unwrap_or_default();
            if status.is_success() {
                return Ok(json);
            }
            let may_pass = status == StatusCode::PRECONDITION_FAILED || status.is_server_error();
            if may_pass && let Some(pause) = pauses.next() {
                tokio::time::sleep(pause).await;
                continue;
            }
            let words = json["errors"][0].as_str().unwrap_or_default().split_whitespace();
            return Err(VaultRejection { status, cause: Vec::from_iter(words).join(" ") }.into());
        }
    }

    /// Sends a request, and follows one redirect.
    async fn send(
        &self,
        method: &Method,
        url: &Uri,
        headers: &HeaderMap,
        body: &Bytes,
    ) -> Result<Response<Bytes>, BoxError> {
        let response =
            self.network.fetch_response(method.clone(), url, headers.clone(), body.clone()).await?;
        if !matches!(response.status().as_u16(), 307 | 308) {
            return Ok(response);
        }
        let target = self.redirect_target(url, response.headers())?;
        self.network.fetch_response(method.clone(), &target, headers.clone(), body.clone()).await
    }

    fn redirect_target(&self, from: &Uri, headers: &HeaderMap) -> Result<Uri, BoxError> {
        let location = headers.get(header::LOCATION).ok_or("a redirect has no Location")?;
        let mut target = location.to_str()?.parse::<Uri>()?.into_parts();
        if target.authority.is_none() {
            target.scheme = from.scheme().cloned();
            target.authority = from.authority().cloned();
        }
        let target = Uri::from_parts(target)?;
        let server = origin(&target);
        if self.servers.iter().any(|known| origin(known) == server) {
            return Ok(target);
        }
        Err(format!("it redirects to {server:.200}, which is not in the setting redirect_urls")
            .into())
    }
}

/// The scheme, the host and the port.
fn origin(url: &Uri) -> String {
    let scheme = url.scheme_str().unwrap_or_default();
    let port = url.port_u16().unwrap_or(if scheme == "http" { 80 } else { 443 });
    format!("{scheme}://{}:{port}", url.host().unwrap_or_default().to_ascii_lowercase())
}
