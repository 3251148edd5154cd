//! The checks that a policy gets before it is stored, whichever API or program sends it.

use crate::{
    consensus::partition::{Partition, RequestError},
    service::Services,
};
use model::{DocumentKind, Error, Identity, level};
use s3::{
    access::{Policy, TrustPolicy},
    settings::BucketSettings,
};
use state::read;

/// The partition's feature level for the checks below. A follower, or a node that has just started, may not have
/// applied an upgrade yet.
pub(crate) async fn confirmed_level(partition: &Partition) -> Result<u32, RequestError> {
    if partition.feature_level() < level::CONDITION_KEYS {
        partition.linearizable_view().await?;
    }
    Ok(partition.feature_level())
}

/// Rejects a policy that the daemons of a cluster at `level` may be unable to parse. They would deny everything.
/// `has_newer_keys` tells whether the policy has condition keys or actions that need `level::CONDITION_KEYS`.
fn check_level(level: u32, has_newer_keys: impl FnOnce() -> bool) -> Result<(), Error> {
    let needed = level::CONDITION_KEYS;
    if level >= needed || !has_newer_keys() {
        return Ok(());
    }
    Err(Error::invalid(format!(
        "the policy has condition keys or actions that need feature level {needed}, and the cluster is at {level}: \
         upgrade all nodes and gateways, then run `cairn cluster upgrade`"
    )))
}

fn has_newer_keys(text: &str) -> bool {
    Policy::parse_for_identity(text).is_ok_and(|policy| policy.needs_condition_keys_level())
}

/// Checks the feature level of an access key's policy.
pub(crate) fn check_key_policy(level: u32, text: Option<&str>) -> Result<(), Error> {
    check_level(level, || text.is_some_and(has_newer_keys))
}

/// Checks the feature level of an identity's policies.
pub(crate) fn check_identity_policies(level: u32, identity: &Identity) -> Result<(), Error> {
    check_level(level, || {
        let versions = identity.versions.values().map(|version| &version.document);
        let trust = identity.trust_policy.as_deref().and_then(|text| TrustPolicy::parse(text).ok());
        versions.chain(identity.inline_policies.values()).any(|text| has_newer_keys(text))
            || trust.is_some_and(|trust| trust.needs_condition_keys_level())
    })
}

/// Checks the feature level of a bucket configuration in its stored form, if it is a policy.
pub(crate) fn check_bucket_policy(
    level: u32,
    kind: DocumentKind,
    stored: Option<&[u8]>,
) -> Result<(), Error> {
    if kind != DocumentKind::Policy {
        return Ok(());
    }
    check_level(level, || {
        let mut settings = BucketSettings::default();
        settings.load(kind, stored);
        settings.policy.is_some_and(|policy| {
            policy.needs_condition_keys_level() || policy.names_cairn_actions()
        })
    })
}

impl Services {
    /// Rejects a trust policy that is malformed or open to strangers.
    ///
    /// An earlier release may have stored a role with such a policy. That role can still be changed, for example to
    /// revoke its sessions, as long as its trust policy and its base role stay the same.
    pub(crate) async fn check_trust_policy(&self, role: &Identity) -> Result<(), RequestError> {
        let Some(text) = &role.trust_policy else { return Ok(()) };
        let Err(error) = TrustPolicy::check(text, role.name.account.as_ref()) else {
            return Ok(());
        };
        // The stored role may change after this read. That is safe, because the caller's write names the revision that
        // it replaces, and is rejected if the role has another one by then.
        let view = self.node.directory().linearizable_view().await?;
        let stored = read::find_identity(&*view, &role.name)?;
        let is_unchanged = stored.is_some_and(|stored| {
            stored.trust_policy == role.trust_policy && stored.base_role == role.base_role
        });
        if is_unchanged {
            return Ok(());
        }
        let message = format!("the trust policy of role {}: {}", role.name, error.message);
        Err(Error::invalid(message).into())
    }
}
