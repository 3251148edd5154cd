use super::{assert_invalid, round_trip, round_trip_except};
use crate::v1::{self, identity};
use model::{AccessKey, Identity, KmsKey, Principal, User};

fn identity() -> v1::Identity {
    let key_limits = identity::Limits { requests: Some(8), bytes: Some(9), transfers: Some(10) };
    v1::Identity {
        name: Some(v1::IdentityName {
            account: Some("acme".into()),
            kind: 3,
            name: "auditor".into(),
        }),
        id: 1,
        revision: 2,
        created: 3,
        session_generation: 4,
        path: "/staff/".into(),
        description: "reads logs".into(),
        tags: [("team".into(), "red".into())].into(),
        groups: vec!["group".into()],
        policies: vec!["attached".into()],
        inline_policies: [("inline".into(), "text".into())].into(),
        limits: Some(identity::Limits { requests: Some(5), bytes: Some(6), transfers: Some(7) }),
        key_limits: [("KEY".into(), key_limits)].into(),
        login_profile: Some(11),
        trust_policy: Some("trust".into()),
        base_role: v1::Role::Reader.into(),
        max_session_seconds: Some(12),
        versions: [(13, identity::Version { document: "document".into(), created: 14 })].into(),
        default_version: 15,
        last_version: 16,
        audiences: vec!["audience".into()],
        thumbprints: vec!["thumbprint".into()],
    }
}

#[test]
fn users_round_trip() {
    let user = v1::User {
        name: "acme:ann".into(),
        role: v1::Role::Writer.into(),
        created: 11,
        changed: 12,
        revision: 13,
        suspension: v1::Suspension::Account.into(),
    };
    round_trip::<User, _>(user.clone());
    assert_invalid(User::try_from(v1::User { role: 99, ..user }), "the message has no role");
}

#[test]
fn access_keys_round_trip() {
    let key = v1::AccessKey {
        id: "KEY".into(),
        user: "acme:ann".into(),
        created: 1,
        enabled: true,
        policy: Some("policy".into()),
        expires: Some(2),
        is_created_by_user: true,
        is_admin: true,
        last_used: Some(3),
    };
    round_trip::<AccessKey, _>(key);
}

#[test]
fn identities_and_principals_round_trip() {
    round_trip_except::<Identity, _>(identity(), &["suspension"]);
    round_trip::<Principal, _>(v1::Principal {
        identity: Some(identity()),
        base_role: v1::Role::Member.into(),
        credential_generation: 21,
        cluster_generation: 22,
        policies: vec![v1::principal::Policy {
            name: "policy".into(),
            group: Some("staff".into()),
            document: "statements".into(),
        }],
        suspension: v1::Suspension::User.into(),
    });
}

#[test]
fn kms_keys_round_trip() {
    let key = v1::KmsKey {
        account: "acme".into(),
        name: "key".into(),
        number: 1,
        revision: 2,
        created: 3,
        enabled: true,
        vault: Some("vault/transit".into()),
        versions: vec![vec![4], vec![5]],
    };
    round_trip::<KmsKey, _>(key.clone());
    // A new key is enabled.
    round_trip_except::<KmsKey, _>(v1::KmsKey { enabled: false, ..key }, &["enabled"]);
}
