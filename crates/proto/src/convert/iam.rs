//! Identities and KMS keys. Their bounds are checked where they are written, so that a later release can raise them.

use super::{
    missing, role_from, role_to, unknown,
    user::{suspension_from, suspension_to},
};
use crate::v1;
use model::{
    EffectivePolicy, Error, Identity, IdentityKind, IdentityName, KmsKey, Limits, PolicyVersion,
    Principal, Sealed,
};

impl TryFrom<v1::IdentityName> for IdentityName {
    type Error = Error;
    fn try_from(m: v1::IdentityName) -> Result<Self, Error> {
        let kind = IdentityKind::ALL.into_iter().find(|kind| *kind as i32 + 1 == m.kind);
        Ok(Self {
            account: m.account.map(|account| account.parse()).transpose()?,
            kind: kind.ok_or_else(|| unknown("identity kind", m.kind))?,
            name: m.name,
        })
    }
}

impl From<IdentityName> for v1::IdentityName {
    fn from(IdentityName { account, kind, name }: IdentityName) -> Self {
        Self { account: account.map(|account| account.to_string()), kind: kind as i32 + 1, name }
    }
}

fn limits_from(m: v1::identity::Limits) -> Limits {
    let mut limits = Limits::default();
    (limits.requests, limits.bytes, limits.transfers) = (m.requests, m.bytes, m.transfers);
    limits
}

fn limits_to(Limits { requests, bytes, transfers, .. }: Limits) -> v1::identity::Limits {
    v1::identity::Limits { requests, bytes, transfers }
}

impl TryFrom<v1::Identity> for Identity {
    type Error = Error;
    fn try_from(m: v1::Identity) -> Result<Self, Error> {
        let base_role = role_from(m.base_role());
        let mut identity = Self::new(m.name.ok_or_else(|| missing("name"))?.try_into()?);
        (identity.id, identity.revision, identity.created) = (m.id, m.revision, m.created);
        identity.session_generation = m.session_generation;
        (identity.path, identity.description, identity.tags) = (m.path, m.description, m.tags);
        identity.groups.extend(m.groups);
        identity.policies.extend(m.policies);
        identity.inline_policies = m.inline_policies;
        identity.limits = limits_from(m.limits.unwrap_or_default());
        for (key, limits) in m.key_limits {
            identity.key_limits.insert(key.parse()?, limits_from(limits));
        }
        (identity.login_profile, identity.trust_policy) = (m.login_profile, m.trust_policy);
        (identity.base_role, identity.max_session_seconds) = (base_role, m.max_session_seconds);
        for (number, v1::identity::Version { document, created }) in m.versions {
            identity.versions.insert(number, PolicyVersion { document, created });
        }
        (identity.default_version, identity.last_version) = (m.default_version, m.last_version);
        (identity.audiences, identity.thumbprints) = (m.audiences, m.thumbprints);
        Ok(identity)
    }
}

impl From<Identity> for v1::Identity {
    fn from(identity: Identity) -> Self {
        let version = |(number, PolicyVersion { document, created })| {
            (number, v1::identity::Version { document, created })
        };
        let keys = identity.key_limits.into_iter();
        Self {
            name: Some(identity.name.into()),
            id: identity.id,
            revision: identity.revision,
            created: identity.created,
            session_generation: identity.session_generation,
            path: identity.path,
            description: identity.description,
            tags: identity.tags,
            groups: identity.groups.into_iter().collect(),
            policies: identity.policies.into_iter().collect(),
            inline_policies: identity.inline_policies,
            limits: Some(limits_to(identity.limits)),
            key_limits: keys.map(|(key, limits)| (key.to_string(), limits_to(limits))).collect(),
            login_profile: identity.login_profile,
            trust_policy: identity.trust_policy,
            base_role: role_to(identity.base_role).into(),
            max_session_seconds: identity.max_session_seconds,
            versions: identity.versions.into_iter().map(version).collect(),
            default_version: identity.default_version,
            last_version: identity.last_version,
            audiences: identity.audiences,
            thumbprints: identity.thumbprints,
        }
    }
}

impl TryFrom<v1::Principal> for Principal {
    type Error = Error;
    fn try_from(m: v1::Principal) -> Result<Self, Error> {
        let policy = |v1::principal::Policy { name, group, document }| EffectivePolicy {
            name,
            group,
            document,
        };
        let base_role = role_from(m.base_role()).ok_or_else(|| missing("base role"))?;
        let mut identity = Identity::try_from(m.identity.ok_or_else(|| missing("identity"))?)?;
        identity.suspension = suspension_from(m.suspension);
        Ok(Self {
            base_role,
            identity,
            credential_generation: m.credential_generation,
            cluster_generation: m.cluster_generation,
            policies: m.policies.into_iter().map(policy).collect(),
        })
    }
}

impl From<Principal> for v1::Principal {
    fn from(principal: Principal) -> Self {
        let policy = |EffectivePolicy { name, group, document }| v1::principal::Policy {
            name,
            group,
            document,
        };
        Self {
            suspension: suspension_to(principal.identity.suspension),
            identity: Some(principal.identity.into()),
            base_role: role_to(Some(principal.base_role)).into(),
            credential_generation: principal.credential_generation,
            cluster_generation: principal.cluster_generation,
            policies: principal.policies.into_iter().map(policy).collect(),
        }
    }
}

impl TryFrom<v1::KmsKey> for KmsKey {
    type Error = Error;
    fn try_from(m: v1::KmsKey) -> Result<Self, Error> {
        let mut key = Self::new(m.account.parse()?, &m.name);
        (key.number, key.revision, key.created) = (m.number, m.revision, m.created);
        (key.enabled, key.vault) = (m.enabled, m.vault);
        key.versions = m.versions.into_iter().map(Sealed).collect();
        Ok(key)
    }
}

impl From<KmsKey> for v1::KmsKey {
    fn from(key: KmsKey) -> Self {
        let KmsKey { name, number, revision, created, enabled, vault, .. } = key;
        let account = key.account.to_string();
        let versions = key.versions.into_iter().map(|version| version.0).collect();
        Self { account, name, number, revision, created, enabled, vault, versions }
    }
}
