//! The OIDC providers whose tokens a gateway accepts. Only the operator names them, so that no tenant can make a
//! gateway fetch a URL.

use http::Uri;
use model::{IdentityKind, IdentityName};
use s3::{access::issuer_name, sts::KeySet};
use std::{collections::BTreeSet, path::PathBuf};

/// An OIDC provider.
#[derive(Debug, Clone, Default)]
pub struct OidcConfig {
    /// The URL that the provider's tokens have as `iss`.
    pub issuer: String,
    /// Where the gateway reaches the provider, if not at `issuer`.
    pub discovery_url: Option<String>,
    /// The provider's public keys, in place of those that it publishes.
    pub jwks_file: Option<PathBuf>,
    /// The certificates to trust in place of the system's.
    pub ca_file: Option<PathBuf>,
    /// A bearer token for fetching the keys, as Kubernetes demands.
    pub token_file: Option<PathBuf>,
    /// The audiences of the provider records that list none.
    pub default_audiences: Vec<String>,
    /// Single sign-on to the console.
    pub console: Option<SingleSignOnConfig>,
}

/// The console as a client of a provider.
#[derive(Debug, Clone, Default)]
pub struct SingleSignOnConfig {
    /// The client ID.
    pub client_id: String,
    /// The file with the client secret; `None` for a public client.
    pub secret_file: Option<PathBuf>,
    /// The IAM roles that a login may assume, as `ACCOUNT:NAME` or `NAME`.
    pub roles: Vec<String>,
    /// The scopes besides `openid`. Defaults to `profile` and `email`.
    pub scopes: Option<Vec<String>>,
    /// The provider's name on the login page. Defaults to the issuer.
    pub label: Option<String>,
}

impl OidcConfig {
    /// Rejects settings that could never work. Reads their files, but contacts no provider.
    pub fn check_all(all: &[Self]) -> Result<(), String> {
        let mut names = BTreeSet::new();
        for (number, config) in (1..).zip(all) {
            config.check().map_err(|problem| format!("provider {number}: {problem}"))?;
            if !names.insert(issuer_name(&config.issuer)) {
                return Err(format!("the issuer {} is listed twice", config.issuer));
            }
        }
        Ok(())
    }

    fn check(&self) -> Result<(), String> {
        let is_url = |text: &str| {
            let url = text.parse::<Uri>().unwrap_or_default();
            matches!(url.scheme_str(), Some("http" | "https")) && !text.contains(['@', '#'])
        };
        if !is_url(&self.issuer) || !self.discovery_url.as_deref().is_none_or(is_url) {
            return Err("issuer and discovery_url must look like https://sso.example".to_owned());
        }
        let read = |path: &PathBuf| {
            std::fs::read(path)
                .and_then(|bytes| model::text::decode(&bytes))
                .map_err(|error| format!("cannot read {}: {error}", path.display()))
        };
        if let Some(path) = &self.jwks_file {
            KeySet::parse(read(path)?.as_bytes()).ok_or("jwks_file must be a JSON Web Key Set")?;
        }
        if let Some(path) = &self.ca_file {
            provider::api::check_ca_file(path).map_err(|error| error.to_string())?;
        }
        self.token_file.as_ref().map(read).transpose()?;
        let Some(console) = &self.console else { return Ok(()) };
        console.secret_file.as_ref().map(read).transpose()?;
        if console.client_id.is_empty() || console.roles.is_empty() {
            return Err("console needs a client_id, and at least one of roles".to_owned());
        }
        console.role_names().map(drop).map_err(|error| format!("console.roles: {error}"))
    }
}

impl SingleSignOnConfig {
    pub fn role_names(&self) -> Result<Vec<IdentityName>, model::Error> {
        self.roles.iter().map(|role| IdentityName::parse(IdentityKind::Role, role)).collect()
    }
}
