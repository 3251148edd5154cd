//! The `[[oidc]]` sections: the issuers whose tokens STS and the console accept.

use crate::failure::usage;
use gateway::{OidcConfig, SingleSignOnConfig};
use serde::Deserialize;
use std::path::PathBuf;

/// `[[oidc]]`
#[derive(Debug, PartialEq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct OidcSection {
    issuer: String,
    discovery_url: Option<String>,
    jwks_file: Option<PathBuf>,
    ca_file: Option<PathBuf>,
    token_file: Option<PathBuf>,
    #[serde(default)]
    default_audiences: Vec<String>,
    console: Option<ConsoleSection>,
}

#[derive(Debug, PartialEq, Deserialize)]
#[serde(deny_unknown_fields)]
struct ConsoleSection {
    client_id: String,
    secret_file: Option<PathBuf>,
    roles: Vec<String>,
    scopes: Option<Vec<String>>,
    label: Option<String>,
}

/// Validates the sections.
pub fn resolve(sections: Vec<OidcSection>) -> anyhow::Result<Vec<OidcConfig>> {
    let mut issuers = Vec::new();
    for OidcSection {
        issuer,
        discovery_url,
        jwks_file,
        ca_file,
        token_file,
        default_audiences,
        console,
    } in sections
    {
        let console =
            console.map(|ConsoleSection { client_id, secret_file, roles, scopes, label }| {
                SingleSignOnConfig { client_id, secret_file, roles, scopes, label }
            });
        issuers.push(OidcConfig {
            issuer,
            discovery_url,
            jwks_file,
            ca_file,
            token_file,
            default_audiences,
            console,
        });
    }
    OidcConfig::check_all(&issuers).map_err(|fault| usage!("[[oidc]]: {fault}"))?;
    Ok(issuers)
}
