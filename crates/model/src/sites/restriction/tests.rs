use super::*;
use crate::IdentityName;
use std::convert::Infallible;

fn policy(effects: &[&str]) -> String {
    let statement = |effect| json!({"Effect": effect, "Action": "s3:*", "Resource": "*"});
    statements::join(&Vec::from_iter(effects.iter().map(statement))).unwrap()
}

/// The name of each group and policy lists its statements.
fn effects(_: IdentityKind, name: &str) -> Result<Effects, Infallible> {
    let mut effects = Effects::default();
    effects.add(&policy(&Vec::from_iter(name.split('+'))));
    Ok(effects)
}

fn role(change: impl FnOnce(&mut Identity)) -> SharedItem {
    let mut identity = Identity::new(IdentityName::new(None, IdentityKind::Role, "r"));
    identity.base_role = Some(Role::Writer);
    identity.policies = ["Allow", "Allow+Deny"].map(String::from).into();
    identity.inline_policies.insert("inline".into(), policy(&["Deny"]));
    identity.limits.requests = Some(10);
    change(&mut identity);
    SharedItem::Identity(identity)
}

fn key(change: impl FnOnce(&mut SharedKey)) -> SharedItem {
    let mut key = SharedKey {
        user: "u".into(),
        enabled: true,
        is_disabled_by_user: false,
        policy: None,
        is_policy_by_user: false,
        expires: Some(10),
        is_expiry_by_user: false,
    };
    change(&mut key);
    SharedItem::Key(key)
}

#[test]
fn only_a_change_that_takes_rights_away_is_a_restriction() {
    let inline = |effects: &[&str]| {
        role(|it| drop(it.inline_policies.insert("new".into(), policy(effects))))
    };
    let cases = [
        (role(|it| it.base_role = None), true),
        (role(|it| it.base_role = Some(Role::Admin)), false),
        (role(|it| it.limits.bytes = Some(1)), true),
        (role(|it| it.limits.requests = None), false),
        (role(|it| it.session_generation += 1), true),
        (role(|it| it.max_session_seconds = Some(9000)), false),
        (role(|it| _ = it.groups.insert("Deny".into())), true),
        (role(|it| _ = it.groups.insert("Allow".into())), false),
        (role(|it| _ = it.groups.insert("Allow+Deny".into())), false),
        (role(|it| _ = it.policies.remove("Allow")), true),
        (role(|it| _ = it.policies.remove("Allow+Deny")), false),
        (role(|it| it.inline_policies.clear()), false),
        (inline(&["Deny"]), true),
        (inline(&["Deny", "Allow"]), false),
    ];
    for (local, expected) in cases {
        assert_eq!(is_restricted_copy(&role(|_| {}), &local, &effects), Ok(expected), "{local:?}");
    }
    let cases = [
        (key(|it| it.enabled = false), true),
        (key(|it| it.expires = Some(9)), true),
        (key(|it| it.expires = None), false),
        (key(|it| it.policy = Some(policy(&["Allow"]))), true),
    ];
    for (local, expected) in cases {
        assert_eq!(is_restricted_copy(&key(|_| {}), &local, &effects), Ok(expected), "{local:?}");
    }
}

#[test]
fn a_restriction_outlasts_the_same_one_of_the_source_until_it_is_lifted_here() {
    let (enabled, disabled) = (key(|_| {}), key(|it| it.enabled = false));
    let recorded = between(&enabled, &disabled, &[], &effects).unwrap();
    let recorded = between(&disabled, &disabled, &recorded, &effects).unwrap();
    assert_eq!(restrict(enabled.clone(), &recorded, &effects), Ok(disabled));
    assert_eq!(between(&enabled, &enabled, &recorded, &effects), Ok(Vec::new()));
}

#[test]
fn of_a_change_that_also_grants_only_the_restrictions_stay() {
    let copy = role(|it| it.inline_policies.clear());
    let local = role(|it| {
        it.inline_policies.clear();
        it.base_role = Some(Role::Admin);
        it.groups = ["Allow", "Allow+Deny"].map(String::from).into();
    });
    let restrictions = between(&copy, &local, &[], &effects).unwrap();
    let expected = role(|it| it.inline_policies = [(OWN_DENIES.into(), policy(&["Deny"]))].into());
    assert_eq!(restrict(copy, &restrictions, &effects), Ok(expected));
}

#[test]
fn a_keys_own_policy_narrows_the_one_that_its_source_gets_later() {
    let allow =
        |action| statements::join(&[json!({"Effect": "Allow", "Action": action, "Resource": "*"})]);
    let local = key(|it| it.policy = allow("s3:GetObject"));
    let restrictions = between(&key(|_| {}), &local, &[], &effects).unwrap();
    let restricted =
        restrict(key(|it| it.policy = allow("s3:*")), &restrictions, &effects).unwrap();
    assert_eq!(
        between(&key(|it| it.policy = allow("s3:*")), &restricted, &restrictions, &effects),
        Ok(restrictions)
    );
    let SharedItem::Key(key) = restricted else { unreachable!() };
    assert!(key.policy.is_some_and(|text| text.contains("s3:GetObject") && !text.contains("s3:*")));
}

fn allowing(actions: &[&str]) -> String {
    statements::join(&[json!({"Effect": "Allow", "Action": actions, "Resource": "*"})]).unwrap()
}

#[test]
fn an_unsent_revocation_is_withheld_from_each_kind_of_policy() {
    let in_each_place = |text: String| {
        let version = crate::PolicyVersion { document: text.clone(), created: 0 };
        [
            key(|it| it.policy = Some(text.clone())),
            role(|it| it.inline_policies = [("inline".into(), text.clone())].into()),
            role(|it| it.trust_policy = Some(text.clone())),
            role(|it| it.versions = [(it.default_version, version)].into()),
        ]
    };
    let shared = in_each_place(allowing(&["s3:GetObject", "s3:PutObject"]));
    let local = in_each_place(allowing(&["s3:GetObject"]));
    for (shared, local) in shared.iter().zip(&local) {
        let mut item = shared.clone();
        withhold_revoked(&mut item, shared, local);
        let text = format!("{item:?}");
        assert!(text.contains("s3:GetObject") && !text.contains("s3:PutObject"), "{text}");

        // A right that the new source has granted is not revoked.
        let mut item = shared.clone();
        withhold_revoked(&mut item, local, local);
        assert_eq!(item, *shared);
    }
}

#[test]
fn a_removed_inline_policy_or_audience_stays_removed() {
    let with = |audiences: &[&str], inline: Option<String>| {
        role(|it| {
            it.audiences = audiences.iter().map(ToString::to_string).collect();
            it.inline_policies.extend(inline.map(|text| ("work".to_owned(), text)));
        })
    };
    let work = Some(allowing(&["s3:GetObject"]));
    let mut item = with(&["kept", "removed", "new"], work.clone());
    withhold_revoked(&mut item, &with(&["kept", "removed"], work), &with(&["kept"], None));
    assert_eq!(item, with(&["kept", "new"], None));
}
