//! An access key achieves nothing with objects that it could not achieve through S3.

use super::key_logins::{SECRET, builder, id, start};
use crate::cluster::{StoreFixture, account, container, object, stones, test_data, tomorrow};
use cairn_client::{
    Client, Condition, Description, DescriptionChanges, Error, Versioning,
    admin::Role,
    types::{Grant, Grantee, Permission, Protection},
};
use model::{Header, Rules};
use serde_json::{Value, json};
use std::fmt::Debug;

const PASSWORD: &str = "log in with a user and its password";

pub(super) async fn log_in(cluster: &StoreFixture) -> Client {
    builder(cluster, "APPKEY", SECRET).connect().await.unwrap()
}

/// Lets the key do everything, except what `statement` denies.
pub(super) async fn deny(cluster: &StoreFixture, mut statement: Value) {
    (statement["Effect"], statement["Resource"]) = (json!("Deny"), json!("*"));
    let all = json!({"Effect": "Allow", "Action": "s3:*", "Resource": "*"});
    let policy = json!({"Statement": [all, statement]}).to_string();
    cluster.client.access_keys().update(&id(), None, Some(Some(policy))).await.unwrap();
}

#[track_caller]
pub(super) fn assert_refused<T: Debug>(outcome: Result<T, Error>, words: &str) {
    let error = outcome.unwrap_err();
    assert!(matches!(error, Error::Denied(_)) && error.to_string().contains(words), "{error}");
}

fn as_html() -> DescriptionChanges {
    DescriptionChanges { media_type: Some("text/html".into()), ..Default::default() }
}

fn tagged() -> Description {
    Description { tags: [("public".into(), "yes".into())].into(), ..Default::default() }
}

#[tokio::test]
async fn a_key_changes_in_place_only_private_objects_of_its_account() {
    let cluster = start().await;
    let (client, writer) =
        (log_in(&cluster).await, cluster.create_user("w", Role::Writer, "acme").await);
    let (root, key, open) = (stones(&cluster.client), stones(&client), object("open"));
    root.update_container().versioning(Versioning::Unlimited).await.unwrap();
    let grants = Some(vec![Grant { grantee: Grantee::AllUsers, permission: Permission::Read }]);
    let public = Protection { grants: grants.clone(), ..Default::default() };
    let foreign = Protection { owner: Some(account("b")), grants, ..Default::default() };
    for (name, protection, words) in [("public", public, "ACL"), ("foreign", foreign, "account")] {
        let name = object(name);
        root.put_object(&name, test_data(9)).protection(protection).await.unwrap();
        assert_refused(key.append_object(&name, test_data(1)).await, words);
        assert_refused(key.truncate_object(&name, 5).await, words);
        assert_refused(key.set_object_metadata(&name, as_html()).await, words);
        assert_refused(key.update_object(&name).set("a", "b").await, words);
        stones(&writer).append_object(&name, test_data(1)).await.unwrap();

        key.put_object(&name, test_data(3)).await.unwrap();
    }

    key.append_object(&open, test_data(1)).await.unwrap();
    key.append_object(&object("new"), test_data(1)).await.unwrap();
    key.truncate_object(&open, 5).await.unwrap();
    key.set_object_metadata(&open, as_html()).await.unwrap();
    key.link_object(&open)
        .to(&account("acme"), &container("stones"), &object("copy"))
        .await
        .unwrap();
    let old = key.put_object(&open, test_data(3)).await.unwrap().version;
    key.put_object(&open, test_data(4)).await.unwrap();
    assert_refused(key.update_object(&open).version(old).set("a", "b").await, "not current");
    // A rewind of the key would not see this change.
    assert_refused(key.make_current(&open, old).await, PASSWORD);
    cluster.stop().await;
}

#[tokio::test]
async fn a_change_in_place_needs_the_rights_of_a_copy() {
    let cluster = start().await;
    let client = log_in(&cluster).await;
    let (key, name, open) = (stones(&client), object("tagged"), object("open"));
    key.put_object(&name, test_data(9)).description(tagged()).await.unwrap();
    deny(&cluster, json!({"Action": "s3:PutObjectTagging"})).await;
    assert_refused(key.append_object(&name, test_data(1)).await, "PutObjectTagging");
    key.append_object(&open, test_data(1)).await.unwrap();

    deny(&cluster, json!({"Action": "s3:GetObject"})).await;
    assert_refused(key.append_object(&open, test_data(1)).await, "GetObject");
    assert_refused(
        key.lock_object(&open).condition(Condition::Size(10)).hold(true).await,
        "GetObject",
    );
    assert_refused(
        key.remove_object(&open).condition(Condition::EndsAt(tomorrow())).await,
        "GetObject",
    );
    cluster.stop().await;
}

#[tokio::test]
async fn conditions_see_the_website_redirect() {
    let cluster = start().await;
    let client = log_in(&cluster).await;
    let (key, open, flat) =
        (stones(&client), object("open"), "swift:x-amz-website-redirect-location");
    let condition = json!({"StringLike": {"s3:x-amz-website-redirect-location": "https:*"}});
    deny(&cluster, json!({"Action": "s3:PutObject", "Condition": condition})).await;
    let to = |target: &str| Description {
        headers: [(Header::Redirect, target.into())].into(),
        ..Default::default()
    };
    let (away, denied) = ("https://example.com/", "PutObject");
    for size in [9, 300_000] {
        assert_refused(key.put_object(&open, test_data(size)).description(to(away)).await, denied);
        assert_refused(key.put_object(&open, test_data(size)).property(flat, away).await, denied);
    }
    assert_refused(key.create_upload(&open).description(to(away)).await, denied);
    assert_refused(key.update_object(&open).set(flat, away).await, denied);
    let changes = DescriptionChanges { headers: Some(to(away).headers), ..Default::default() };
    assert_refused(key.set_object_metadata(&open, changes).await, denied);
    key.put_object(&open, test_data(9)).description(to("/here")).await.unwrap();
    cluster.stop().await;
}

#[tokio::test]
async fn only_a_key_that_may_list_learns_that_a_name_is_missing() {
    let cluster = start().await;
    let client = log_in(&cluster).await;
    let (root, key, name) = (stones(&cluster.client), stones(&client), object("name"));
    root.update_container().versioning(Versioning::Unlimited).await.unwrap();
    assert!(matches!(key.show_object(&name).await, Err(Error::NoSuchObject(_))));

    deny(&cluster, json!({"Action": "s3:ListBucket"})).await;
    key.show_object(&object("open")).await.unwrap();
    assert_refused(key.get_object(&name).await.map(drop), "s3:ListBucket");
    assert_refused(key.set_object_metadata(&name, as_html()).await, "s3:ListBucket");
    let missing = key.show_object(&name).await.unwrap_err().to_string();

    let foreign = Protection { owner: Some(account("b")), ..Default::default() };
    root.put_object(&name, test_data(9)).protection(foreign).await.unwrap();
    assert_eq!(key.show_object(&name).await.unwrap_err().to_string(), missing);
    root.remove_object(&name).await.unwrap();
    assert_refused(key.show_object(&name).markers(true).await, "s3:ListBucket");
    cluster.stop().await;
}

#[tokio::test]
async fn the_metadata_of_an_upload_needs_the_right_to_read() {
    let cluster = start().await;
    let client = log_in(&cluster).await;
    let (key, name) = (stones(&client), object("parts"));
    let description =
        Description { properties: [("a".into(), "b".into())].into(), ..Default::default() };
    let upload = key.create_upload(&name).description(description).await.unwrap();
    let properties = async || key.show_upload(&name, upload).await.unwrap().description.properties;
    assert_eq!(properties().await.len(), 1);
    deny(&cluster, json!({"Action": "s3:GetObject"})).await;
    assert!(properties().await.is_empty());
    cluster.stop().await;
}

#[tokio::test]
async fn writes_that_s3_lacks_need_a_password() {
    let cluster = start().await;
    let client = log_in(&cluster).await;
    let (key, open) = (stones(&client), object("open"));
    let put = || key.put_object(&open, test_data(9));
    assert_refused(put().keep_latest().await, PASSWORD);
    assert_refused(put().property("swift:x-symlink-target", "other/secret").await, PASSWORD);
    assert_refused(put().mime_type("text/plain;swift_bytes=1").await, PASSWORD);
    assert_refused(
        key.update_object(&open).set("swift:x-object-manifest", "other/").await,
        PASSWORD,
    );
    assert_refused(key.drain_object(&open).await, PASSWORD);
    assert_refused(stones(&client.with_rules(Rules::Swift)).remove_object(&open).await, PASSWORD);
    cluster.stop().await;
}
