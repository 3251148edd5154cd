//! The `[[vault]]` sections: the servers of Vault or OpenBao that protect KMS keys.

use super::TimeSpan;
use crate::failure::usage;
use gateway::VaultConfig;
use model::AccountName;
use serde::Deserialize;
use std::path::PathBuf;

/// `[[vault]]`
#[derive(Debug, PartialEq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct VaultSection {
    name: String,
    url: String,
    #[serde(default)]
    redirect_urls: Vec<String>,
    token_file: PathBuf,
    accounts: Vec<AccountName>,
    mount: Option<String>,
    ca_file: Option<PathBuf>,
    key_lifetime: Option<TimeSpan>,
}

/// Validates the sections.
pub fn resolve(sections: Vec<VaultSection>) -> anyhow::Result<Vec<VaultConfig>> {
    let mut vaults = Vec::<VaultConfig>::new();
    for section in sections {
        let name = section.name.clone();
        if vaults.iter().any(|vault| vault.name == name) {
            return Err(usage!("[[vault]] {name} is defined twice"));
        }
        vaults.push(section.config().map_err(|fault| usage!("[[vault]] {name}: {fault}"))?);
    }
    Ok(vaults)
}

impl VaultSection {
    fn config(self) -> Result<VaultConfig, String> {
        let mut vault = VaultConfig::new(self.name, &self.url, self.token_file, self.accounts)?;
        for url in &self.redirect_urls {
            vault.redirect_urls.push(VaultConfig::parse_url("redirect_urls", url)?);
        }
        vault.mount = self.mount.unwrap_or(vault.mount);
        vault.ca_file = self.ca_file;
        vault.key_lifetime = self.key_lifetime.map_or(vault.key_lifetime, |span| span.0);
        vault.check().map(|()| vault)
    }
}
