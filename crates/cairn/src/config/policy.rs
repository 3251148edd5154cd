//! The `[[policy]]` sections: the operator's storage policies for a new cluster.

use super::ByteSize;
use crate::failure::usage;
use model::{Method, Policy, PolicyName, SmallObjects};
use serde::Deserialize;

/// `[[policy]]`
#[derive(Debug, PartialEq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct PolicySection {
    pub name: PolicyName,
    pub method: Method,
    pub chunk_blocks: Option<u32>,
    pub small: Option<SmallSection>,
}

/// The `small` key of a policy: objects of up to `bytes` are stored with another policy.
#[derive(Debug, PartialEq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SmallSection {
    pub bytes: ByteSize,
    pub policy: PolicyName,
}

/// Validates the operator's policies.
pub fn resolve(sections: &[PolicySection]) -> anyhow::Result<Vec<Policy>> {
    let mut policies = Vec::<Policy>::new();
    for section in sections {
        if policies.iter().any(|p| p.name == section.name) {
            return Err(usage!("policy {} is defined twice", section.name));
        }
        policies.push(section.policy()?);
    }
    for policy in &policies {
        if let Some(small) = &policy.small {
            check_exists(&small.policy, &policies)
                .map_err(|e| e.context(format!("policy {}", policy.name)))?;
        }
    }
    Ok(policies)
}

/// Rejects a policy that is neither built in nor defined by the operator.
pub fn check_exists(name: &PolicyName, custom: &[Policy]) -> anyhow::Result<()> {
    let names: Vec<_> =
        Policy::built_in().into_iter().chain(custom.iter().cloned()).map(|p| p.name).collect();
    if names.contains(name) {
        return Ok(());
    }
    let names: Vec<_> = names.iter().map(PolicyName::as_str).collect();
    Err(usage!("there is no policy {name}; the policies are {}", names.join(", ")))
}

impl PolicySection {
    fn policy(&self) -> anyhow::Result<Policy> {
        let small = self.small.as_ref();
        let policy = Policy {
            name: self.name.clone(),
            method: self.method,
            chunk_blocks: self.chunk_blocks.unwrap_or(Policy::DEFAULT_CHUNK_BLOCKS),
            small: small.map(|s| SmallObjects { bytes: s.bytes.0, policy: s.policy.clone() }),
        };
        Ok(policy.checked()?)
    }
}

/// The best built-in policy with which three servers of this many volumes accept writes while one of them is off.
pub fn fitting_cluster_policy(volumes: usize) -> &'static str {
    match volumes {
        0 | 1 => "THREECOPIES",
        2 => "EC22",
        _ => "EC42",
    }
}
