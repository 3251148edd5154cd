//! The `[[s3.remote]]` sections: the object stores to which buckets can be replicated.

use super::{remote_volume::key_reader, validate::check_name};
use crate::failure::usage;
use gateway::RemoteConfig;
use model::{AccountName, ReplicationMode};
use serde::Deserialize;
use std::path::PathBuf;

/// `[[s3.remote]]`
#[derive(Debug, Clone, PartialEq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RemoteSection {
    name: String,
    url: String,
    key_file: PathBuf,
    accounts: Vec<AccountName>,
    mode: ReplicationMode,
    region: Option<String>,
    ca_file: Option<PathBuf>,
    tags: Option<bool>,
    encrypt: Option<bool>,
}

/// Validates the sections. Key files are not read yet: two new sites must start before they can give each other keys.
pub fn resolve(sections: &[RemoteSection]) -> anyhow::Result<Vec<RemoteConfig>> {
    let mut remotes = Vec::<RemoteConfig>::new();
    for section in sections {
        let RemoteSection { name, url, key_file, accounts, mode, region, ca_file, tags, encrypt } =
            section.clone();
        let region = region.unwrap_or_else(|| "us-east-1".to_owned());
        check_name("remote", &name)?;
        check_name("region", &region)?;
        if remotes.iter().any(|remote| remote.name == name) {
            return Err(usage!("[[s3.remote]] {name} is defined twice"));
        }
        let key = key_reader(key_file);
        let tags = tags.unwrap_or(true);
        let encrypt = encrypt.unwrap_or(true);
        let remote =
            RemoteConfig { name, url, region, key, accounts, mode, ca_file, tags, encrypt };
        remote.check().map_err(|fault| usage!("[[s3.remote]] {}: {fault}", remote.name))?;
        remotes.push(remote);
    }
    Ok(remotes)
}
