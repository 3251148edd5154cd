//! Identities and KMS keys. Their bounds are checked where they are written, so that a later release can raise them.

use super::{
    missing, unknown,
    user::{optional_role_from, optional_role_to, suspension_from, suspension_to},
    wire::{OrDefault, Required, Unchanged, decode, encode},
};
use crate::v1;
use model::{
    EffectivePolicy, Error, Identity, IdentityKind, IdentityName, KmsKey, Limits, PolicyVersion,
    Principal,
    iam::{ConsoleLogin, ShareLink},
};

fn kind_from(number: i32) -> Result<IdentityKind, Error> {
    let known = IdentityKind::ALL.into_iter().find(|kind| kind_to(*kind) == number);
    known.ok_or_else(|| unknown("identity kind", number))
}

fn kind_to(kind: IdentityKind) -> i32 {
    kind as i32 + 1
}

convert!(IdentityName <=> v1::IdentityName { account, kind: (kind_from, kind_to), name });
convert!(ConsoleLogin <=> v1::ConsoleLogin { principal: Required("principal"), id, expires });
convert!(ShareLink <=> v1::ShareLink {
    principal: Required("principal"), id, creator, account, container, object, expires, key,
});

convert!(Limits <=> v1::identity::Limits { requests, bytes, transfers });
convert_infallible!(PolicyVersion <=> v1::identity::Version { document, created });
convert_infallible!(EffectivePolicy <=> v1::principal::Policy { name, group, document });

// The suspension of an identity is sent only in a `Principal`.
convert!(Identity <=> v1::Identity {
    name: Required("name"),
    id, revision, created, session_generation, path, description, groups, policies, key_limits,
    login_profile, trust_policy, max_session_seconds, versions, default_version, last_version,
    tags: Unchanged,
    inline_policies: Unchanged,
    audiences: Unchanged,
    thumbprints: Unchanged,
    limits: OrDefault,
    base_role: (optional_role_from, optional_role_to),
} model_only {
    suspension: None,
});

impl TryFrom<v1::Principal> for Principal {
    type Error = Error;
    fn try_from(m: v1::Principal) -> Result<Self, Error> {
        let v1::Principal {
            identity,
            base_role,
            credential_generation,
            cluster_generation,
            policies,
            suspension,
        } = m;
        let base_role = optional_role_from(base_role)?.ok_or_else(|| missing("base role"))?;
        let mut identity = Identity::try_from(identity.ok_or_else(|| missing("identity"))?)?;
        identity.suspension = suspension_from(suspension);
        Ok(Self {
            base_role,
            identity,
            credential_generation,
            cluster_generation,
            policies: decode(policies)?,
        })
    }
}

impl From<Principal> for v1::Principal {
    fn from(principal: Principal) -> Self {
        Self {
            suspension: suspension_to(principal.identity.suspension),
            identity: Some(principal.identity.into()),
            base_role: optional_role_to(Some(principal.base_role)),
            credential_generation: principal.credential_generation,
            cluster_generation: principal.cluster_generation,
            policies: encode(principal.policies),
        }
    }
}

convert!(KmsKey <=> v1::KmsKey { account, name, number, revision, created, enabled, vault, versions });
