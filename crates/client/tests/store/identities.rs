//! Identities, KMS keys and the reach of bucket policies.

use crate::cluster::{StoreFixture, account, manual_packer};
use cairn_client::Error;
use futures::{TryStreamExt, future::try_join_all};
use model::{
    AccountNumber, Identity,
    IdentityKind::{self, Group, Policy, Provider, User},
    IdentityName, KmsKey, KmsKeyRef, PoliciesBind, Role, Sealed, SecretKey,
};
use operator::ClientExt;

fn new(kind: IdentityKind, name: &str) -> Identity {
    Identity::new(IdentityName::parse(kind, name).unwrap())
}

#[tokio::test]
async fn a_user_keeps_its_identity_through_a_restore() {
    let cluster = StoreFixture::start().await;
    let admin = cluster.create_user("u", Role::Admin, "acme").await;
    let (iam, name) = (cluster.client.iam(), new(User, "acme:u").name);
    let before = iam.resolve(&name).await.unwrap().unwrap();
    let only_s3 = cluster.client.cluster().set_policies_bind(PoliciesBind::S3).await;
    assert_eq!(only_s3.unwrap_err().kind(), model::ErrorKind::Invalid);
    cluster.client.cluster().set_policies_bind(PoliciesBind::All).await.unwrap();
    assert_eq!(admin.cluster().features().await.unwrap().level, model::level::HIGHEST);
    assert!(matches!(admin.iam().put(&before.identity).await, Err(Error::Denied(_))));
    try_join_all((0..8).map(|_| iam.revoke_sessions(&name))).await.unwrap();

    let backup = cluster.node.backup().unwrap().try_collect::<Vec<_>>().await.unwrap().concat();
    let cluster = cluster.restore(&backup, manual_packer()).await;
    let after = cluster.client.iam().resolve(&name).await.unwrap().unwrap();
    assert_eq!((after.identity.id, after.identity.session_generation), (before.identity.id, 8));
    assert_ne!(after.cluster_generation, before.cluster_generation);
    cluster.stop().await;
}

/// A trust policy for the tokens of the issuer `sso`.
fn trusting(condition: &str) -> String {
    let rule = r#""Effect": "Allow", "Action": "sts:*", "Principal": {"Federated": "sso"}"#;
    format!(r#"{{"Statement": {{{rule}, "Condition": {condition}}}}}"#)
}

#[tokio::test]
async fn the_library_cannot_store_an_operator_role_for_every_token() {
    let cluster = StoreFixture::start().await;
    let mut role = new(IdentityKind::Role, "ops");
    role.base_role = Some(Role::Operator);
    role.trust_policy = Some(trusting(r#"{"StringLike": {"sso:sub": "*"}}"#));
    let error = cluster.client.iam().put(&role).await.unwrap_err();
    assert!(error.to_string().contains("must require a claim"), "{error}");
    assert_eq!(cluster.client.iam().get(&role.name).await.unwrap(), None);
    cluster.stop().await;
}

#[tokio::test]
async fn every_field_is_stored() {
    let cluster = StoreFixture::start().await;
    let iam = cluster.client.iam();
    let mut policy = new(Policy, "acme:p");
    policy.add_version("{}".into(), 7);
    let mut role = new(IdentityKind::Role, "ops");
    role.base_role = Some(Role::Operator);
    role.trust_policy = Some(trusting(r#"{"StringEquals": {"sso:groups": "storage"}}"#));
    (role.max_session_seconds, role.description) = (Some(7200), "d".into());
    let mut provider = new(Provider, "acme:sso.example:8443/realm");
    (provider.audiences, provider.thumbprints) = (vec!["a".into()], vec!["t".into()]);
    cluster.client.create_account(&account("acme")).await.unwrap();
    let mut user = iam.create_user(&new(User, "acme:u")).await.unwrap();
    (user.groups, user.policies) = (["g".into()].into(), ["p".into()].into());
    (user.path, user.login_profile) = ("/team/".into(), Some(4));
    user.tags.insert("k".into(), "v".into());
    user.inline_policies.insert("i".into(), "{}".into());
    (user.limits.requests, user.limits.bytes, user.limits.transfers) = (Some(1), Some(2), Some(3));
    user.key_limits.insert("KEY".parse().unwrap(), user.limits);
    for mut sent in [policy.clone(), role, provider, new(Group, "acme:g"), user.clone()] {
        let put = iam.put(&sent).await.unwrap();
        (sent.id, sent.revision, sent.created) = (put.id, put.revision, put.created);
        assert_eq!(iam.get(&sent.name).await.unwrap(), Some(sent));
    }
    assert!(matches!(iam.put(&user).await, Err(Error::Precondition(_))));
    assert!(matches!(iam.delete(&policy.name, None).await, Err(Error::Conflict(_))));
    let principal = iam.resolve(&user.name).await.unwrap().unwrap();
    assert_eq!((principal.base_role, principal.policies.len()), (Role::Member, 2));
    assert_eq!(iam.holders(&policy.name).await.unwrap(), [user.name]);
    cluster.stop().await;
}

#[tokio::test]
async fn listings_span_pages_and_stay_in_their_account() {
    let cluster = StoreFixture::start().await;
    let (iam, acme) = (cluster.client.iam(), account("acme"));
    cluster.create_user("root", Role::Operator, "").await;
    let mut names = Vec::from_iter((0..40).map(|n| format!("{}{n}", ["a", "B"][n % 2])));
    names.sort();
    let create = async |owner: &str, name: &str| {
        cluster.client.create_account(&account(owner)).await?;
        iam.create_user(&new(User, &format!("{owner}:{name}"))).await?;
        iam.put(&new(Group, &format!("{owner}:{name}"))).await?;
        let mut key = KmsKey::new(account(owner), name);
        key.versions.push(Sealed(vec![1]));
        iam.put_kms_key(&key).await
    };
    let mut keys = try_join_all(names.iter().map(|name| create("acme", name))).await.unwrap();
    let other = create("other", "x").await.unwrap();
    for kind in [User, Group] {
        let listed = iam.list(Some(&acme), kind).await.unwrap();
        assert!(listed.iter().map(|identity| &identity.name.name).eq(&names));
        assert!(
            iam.names(Some(&acme), kind).await.unwrap().iter().map(|(name, _)| name).eq(&names)
        );
    }
    assert_eq!(iam.names(None, User).await.unwrap(), [("root".into(), "/".into())]);
    keys.sort_by_key(|key| key.number);
    assert_eq!(iam.kms_keys(Some(&acme)).await.unwrap(), keys);
    assert_eq!(iam.kms_keys(None).await.unwrap().last(), Some(&other));
    let by_name = KmsKeyRef::Name("x".into());
    assert_eq!(iam.kms_key(&acme, &by_name).await.unwrap(), None);
    assert_eq!(iam.kms_key(&other.account, &by_name).await.unwrap(), Some(other));
    assert_eq!(iam.accounts().await.unwrap(), [account("acme"), account("other")]);
    assert_eq!(iam.account_of(AccountNumber::new(1).unwrap()).await.unwrap(), None);
    assert_eq!(iam.account_of(AccountNumber::of(&acme)).await.unwrap(), Some(acme));
    cluster.stop().await;
}

#[tokio::test]
async fn a_gateway_that_acts_for_a_user_lifts_no_restriction_of_an_operator() {
    let cluster = StoreFixture::start().await;
    cluster.client.create_account(&account("acme")).await.unwrap();
    cluster.client.iam().create_user(&new(User, "acme:u")).await.unwrap();
    let (keys, id) = (cluster.client.access_keys(), "KEY".parse().unwrap());
    let [user, other] = ["acme:u", "acme:v"].map(|name| name.parse().unwrap());
    keys.create(&user, &id, &SecretKey::generate([1; 40]), None).await.unwrap();
    assert!(matches!(keys.delete_for(&other, &id).await, Err(Error::NotFound(_))));
    keys.update(&id, Some(false), None).await.unwrap();
    assert!(matches!(keys.set_enabled_for(&user, &id, true).await, Err(Error::Denied(_))));
    keys.update(&id, Some(true), None).await.unwrap();
    keys.delete_for(&user, &id).await.unwrap();
    cluster.stop().await;
}
