//! A client for an OIDC provider, with a cache of its endpoints and keys that outlasts an outage.
//!
//! The cause of a failed call may contain addresses and paths, so only operators see it.

#[cfg(test)]
mod tests;

use crate::{
    config::{OidcConfig, SingleSignOnConfig},
    http::outbound::OutboundNetwork,
};
use base64::{Engine, prelude::BASE64_STANDARD};
use boxed::boxed;
use bytes::Bytes;
use http::{HeaderMap, Method, Uri, header};
use parking_lot::Mutex;
use s3::{
    Code, Result,
    access::issuer_name,
    query::escape,
    sts::{KeySet, VerifiedToken, WebToken},
};
use serde_json::Value;
use std::{path::Path, sync::Arc, time::Duration};
use tokio::time::{Instant, timeout};
use transport::{BoxError, Renewable};

/// How long a key is accepted after the provider has withdrawn it.
const MAX_AGE: Duration = Duration::from_secs(300);

/// The pause between fetches, which anybody can cause with a forged token.
const FETCH_INTERVAL: Duration = Duration::from_secs(60);

/// The pause until the first success: a provider may start later than the gateway.
const FIRST_FETCH_INTERVAL: Duration = Duration::from_secs(1);

const FETCH_TIMEOUT: Duration = Duration::from_secs(5);

type CallResult<T> = std::result::Result<T, BoxError>;

/// A provider of the gateway's settings.
pub struct OidcProvider {
    /// The settings.
    pub config: OidcConfig,
    network: OutboundNetwork,
    /// The contents of `token_file` and the console's `secret_file`.
    token: Option<Renewable<String>>,
    client_secret: Option<Renewable<String>>,
    cached: Mutex<Option<Arc<ProviderMetadata>>>,
    /// When the last fetch ended, and whether it succeeded. The lock is held during a fetch.
    last_fetch: tokio::sync::Mutex<Option<(Instant, bool)>>,
    /// When the last fetch for a caller or for [`Self::check`] ended, and whether it succeeded.
    last_outcome: Mutex<Option<(Instant, bool)>>,
}

struct ProviderMetadata {
    discovery: Value,
    keys: KeySet,
    fetched_at: Instant,
}

impl OidcProvider {
    /// Connects to nothing yet, so that a gateway starts while the provider is down.
    pub fn new(config: &OidcConfig, network: &OutboundNetwork) -> Self {
        let token_file = config.token_file.as_deref();
        let secret_file = config.console.as_ref().and_then(|client| client.secret_file.as_deref());
        Self {
            config: config.clone(),
            network: network.trusting(config.ca_file.clone()),
            token: token_file.map(|path| Renewable::text("token for an OIDC provider", path)),
            client_secret: secret_file.map(|path| Renewable::text("OIDC client secret", path)),
            cached: Mutex::default(),
            last_fetch: None.into(),
            last_outcome: Mutex::default(),
        }
    }

    /// The name of the provider's records, and the prefix of its claims in trust policies.
    pub fn name(&self) -> &str {
        issuer_name(&self.config.issuer)
    }

    /// Whether `url` is this provider's issuer. Only Google may leave out the scheme.
    pub fn is_issuer(&self, url: &str) -> bool {
        let url = if url == "accounts.google.com" { "https://accounts.google.com" } else { url };
        url.trim_end_matches('/') == self.config.issuer.trim_end_matches('/')
    }

    /// Verifies a token's issuer, signature and times.
    #[boxed]
    pub async fn verify(&self, token: &WebToken<'_>, now: u64) -> Result<VerifiedToken> {
        if !self.is_issuer(token.issuer()) {
            return Err(Code::InvalidIdentityToken.because("The token is from another issuer."));
        }
        if let Some(path) = &self.config.jwks_file {
            let keys = read_keys(path).await.map_err(|error| self.failure(&error))?;
            return token.verify(&keys, now);
        }
        match token.verify(&self.metadata().await?.keys, now) {
            // The provider may have a new key.
            Err(error) if error.code == Code::InvalidIdentityToken => {}
            result => return result,
        }
        match self.refresh().await? {
            (metadata, false) if !token.has_key_in(&metadata.keys) => Err(self.unavailable()),
            (metadata, _) => token.verify(&metadata.keys, now),
        }
    }

    /// The URL at which a browser logs in.
    pub async fn authorization_url(&self, parameters: &[(&str, &str)]) -> Result<String> {
        let url = endpoint(&self.metadata().await?.discovery, "authorization_endpoint");
        let url = url.map_err(|error| self.failure(&error))?;
        let separator = if url.query().is_some() { '&' } else { '?' };
        Ok(format!("{url}{separator}{}", encode_form(parameters)))
    }

    /// Exchanges an authorization code for an ID token, which is not verified yet.
    #[boxed]
    pub async fn redeem(
        &self,
        client: &SingleSignOnConfig,
        grant: &[(&str, &str)],
    ) -> Result<String> {
        let metadata = self.metadata().await?;
        let token = self.request_token(&metadata.discovery, client, encode_form(grant)).await;
        token.map_err(|error| self.failure(&error))
    }

    async fn request_token(
        &self,
        discovery: &Value,
        client: &SingleSignOnConfig,
        mut form: String,
    ) -> CallResult<String> {
        let (id, mut headers) = (escape(&client.client_id), HeaderMap::new());
        headers.insert(header::CONTENT_TYPE, "application/x-www-form-urlencoded".parse()?);
        let methods = discovery["token_endpoint_auth_methods_supported"].as_array();
        match &self.client_secret {
            Some(secret)
                if methods.is_none_or(|all| all.contains(&"client_secret_basic".into())) =>
            {
                let secret = secret.current().await?;
                let pair = BASE64_STANDARD.encode(format!("{id}:{}", escape(&secret)));
                headers.insert(header::AUTHORIZATION, format!("Basic {pair}").parse()?);
            }
            Some(secret) => {
                let secret = secret.current().await?;
                form += &format!("&client_id={id}&client_secret={}", escape(&secret));
            }
            None => form += &format!("&client_id={id}"),
        }
        let url = self.direct_endpoint(discovery, "token_endpoint")?;
        let (status, body) = self.network.fetch(Method::POST, &url, headers, form.into()).await?;
        let response: Value = serde_json::from_slice(&body).unwrap_or_default();
        // The error's description may quote the request.
        let error = response["error"].as_str().unwrap_or("no ID token");
        let token = response["id_token"].as_str().filter(|_| status.is_success());
        Ok(token.ok_or_else(|| format!("{url}: {status}: {error:.40}"))?.to_owned())
    }

    async fn metadata(&self) -> Result<Arc<ProviderMetadata>> {
        let cached = self.cached.lock().clone();
        match cached.filter(|cached| cached.fetched_at.elapsed() < MAX_AGE) {
            Some(cached) => Ok(cached),
            None => Ok(self.refresh().await?.0),
        }
    }

    /// Fetches the metadata unless that was tried recently. Returns the newest, and whether the last fetch succeeded.
    async fn refresh(&self) -> Result<(Arc<ProviderMetadata>, bool)> {
        let mut last_fetch = self.last_fetch.lock().await;
        let pause =
            if self.cached.lock().is_some() { FETCH_INTERVAL } else { FIRST_FETCH_INTERVAL };
        if last_fetch.is_none_or(|(at, _)| at.elapsed() >= pause) {
            let fetched = self.fetch_in_time().await;
            *last_fetch = Some((Instant::now(), fetched.is_ok()));
            match fetched {
                Ok(metadata) => *self.cached.lock() = Some(Arc::new(metadata)),
                Err(error) => drop(self.failure(&error)),
            }
        }
        let cached = self.cached.lock().clone().ok_or_else(|| self.unavailable())?;
        Ok((cached, matches!(*last_fetch, Some((_, true)))))
    }

    /// The files with this provider's token and client secret.
    pub(super) fn secret_files(&self) -> impl Iterator<Item = &Renewable<String>> {
        self.token.iter().chain(&self.client_secret)
    }

    /// Why the provider's keys cannot be read. Calls the provider only after a caller has needed it, and leaves the cache
    /// alone, so that the next fetch for a new key need not wait.
    pub(super) async fn check(&self) -> Option<String> {
        let issuer = &self.config.issuer;
        if let Some(path) = &self.config.jwks_file
            && let Err(error) = read_keys(path).await
        {
            return Some(format!("{issuer}: {error}"));
        }
        let (at, has_succeeded) = (*self.last_outcome.lock())?;
        if has_succeeded && at.elapsed() < MAX_AGE {
            return None;
        }
        self.fetch_in_time().await.err().map(|error| format!("{issuer}: {error}"))
    }

    async fn fetch_in_time(&self) -> CallResult<ProviderMetadata> {
        let fetched = timeout(FETCH_TIMEOUT, Box::pin(self.fetch())).await;
        let fetched = fetched.unwrap_or_else(|_| Err("no response in time".into()));
        *self.last_outcome.lock() = Some((Instant::now(), fetched.is_ok()));
        fetched
    }

    async fn fetch(&self) -> CallResult<ProviderMetadata> {
        let url = self.discovery_url()?;
        let discovery: Value = serde_json::from_slice(&self.get(&url).await?).unwrap_or_default();
        let issuer = discovery["issuer"].as_str().unwrap_or_default();
        if !self.is_issuer(issuer) {
            return Err(format!("{url} names the issuer \"{issuer:.200}\"").into());
        }
        let mut keys = KeySet::default();
        if self.config.jwks_file.is_none() {
            let url = self.direct_endpoint(&discovery, "jwks_uri")?;
            keys = parse_keys(&self.get(&url).await?)?;
        }
        Ok(ProviderMetadata { discovery, keys, fetched_at: Instant::now() })
    }

    async fn get(&self, url: &Uri) -> CallResult<Bytes> {
        let mut headers = HeaderMap::new();
        if let Some(token) = &self.token {
            let token = token.current().await?;
            headers.insert(header::AUTHORIZATION, format!("Bearer {token}").parse()?);
        }
        match self.network.fetch(Method::GET, url, headers, Bytes::new()).await {
            Ok((status, body)) if status.is_success() => Ok(body),
            Ok((status, _)) => Err(format!("{url}: {status}").into()),
            Err(error) => Err(format!("{url}: {error}").into()),
        }
    }

    fn discovery_url(&self) -> CallResult<Uri> {
        let base = self.config.discovery_url.as_ref().unwrap_or(&self.config.issuer);
        let path =
            if base.contains("/.well-known/") { "" } else { "/.well-known/openid-configuration" };
        Ok(format!("{}{path}", base.trim_end_matches('/')).parse()?)
    }

    /// An endpoint that the gateway calls itself. The host of the discovery stands for the issuer's host, and is the
    /// only one that gets the bearer token.
    fn direct_endpoint(&self, discovery: &Value, name: &str) -> CallResult<Uri> {
        let (url, base) = (endpoint(discovery, name)?, self.discovery_url()?);
        let issuer: Uri = self.config.issuer.parse()?;
        if self.config.token_file.is_some() || url.authority() == issuer.authority() {
            let mut parts = base.into_parts();
            parts.path_and_query = url.path_and_query().cloned();
            return Ok(Uri::from_parts(parts)?);
        }
        if base.scheme_str() == Some("https") && url.scheme_str() != Some("https") {
            return Err(format!("the discovery's {name} does not use https").into());
        }
        Ok(url)
    }

    fn failure(&self, error: &BoxError) -> s3::Error {
        tracing::warn!(issuer = self.config.issuer, %error, "a call to an OIDC provider failed");
        self.unavailable()
    }

    fn unavailable(&self) -> s3::Error {
        Code::IDPCommunicationError.because(format!(
            "The call to the identity provider {} failed. The gateway's log has the cause.",
            self.name()
        ))
    }
}

fn endpoint(discovery: &Value, name: &str) -> CallResult<Uri> {
    let url = discovery[name].as_str().and_then(|url| url.parse::<Uri>().ok());
    let url = url.filter(|url| matches!(url.scheme_str(), Some("http" | "https")));
    url.ok_or_else(|| format!("the discovery has no valid {name}").into())
}

fn parse_keys(json: &[u8]) -> CallResult<KeySet> {
    KeySet::parse(json).ok_or_else(|| "the keys are not a JSON Web Key Set".into())
}

fn encode_form(fields: &[(&str, &str)]) -> String {
    let fields = fields.iter().map(|(name, value)| format!("{name}={}", escape(value)));
    fields.collect::<Vec<_>>().join("&")
}

/// The file is read at each use, and no earlier contents are kept: removing it withdraws the trust.
async fn read_keys(path: &Path) -> CallResult<KeySet> {
    let file = path.display();
    let text = tokio::fs::read(path).await.and_then(|bytes| model::text::decode(&bytes));
    let text = text.map_err(|error| format!("cannot read {file}: {error}"))?;
    KeySet::parse(text.as_bytes()).ok_or_else(|| format!("{file} is not a JSON Web Key Set").into())
}
