//! Permissions that depend on more than the method and the account.

mod audit_log;
mod key_buckets;
mod key_logins;
mod key_objects;
mod policies;
mod replication;
mod searches;

use crate::cluster::{StoreFixture, account, container};
use cairn_client::{Error, Properties, UserKey, UserName, admin::Role};

#[track_caller]
fn assert_denied<T: std::fmt::Debug>(outcome: Result<T, Error>) {
    assert!(matches!(outcome, Err(Error::Denied(_))), "{outcome:?}");
}

#[tokio::test]
async fn session_is_invalidated_when_its_user_is_deleted_or_changed() {
    let cluster = StoreFixture::start().await;
    let (users, acme) = (cluster.client.users(), account("acme"));
    let name = |text: &str| text.parse::<UserName>().unwrap();
    let deleted_user = cluster.create_user("leaver", Role::Operator, "").await;
    cluster.create_user("root", Role::Operator, "").await;
    deleted_user.create_account(&acme).await.unwrap();
    users.delete(&name("leaver")).await.unwrap();
    assert_denied(
        deleted_user
            .users()
            .create(&name("after"), Role::Operator, &UserKey::generate([2; 32]))
            .await,
    );
    assert_denied(deleted_user.show_account(&acme).await);

    let writer = cluster.create_user("walt", Role::Writer, "acme").await;
    writer.create_container(&acme, &container("before")).await.unwrap();
    users.change(&name("acme:walt"), Some(Role::Reader), None).await.unwrap();
    assert_denied(writer.create_container(&acme, &container("after")).await);
    writer.show_container(&acme, &container("before")).await.unwrap();
    cluster.stop().await;
}

#[tokio::test]
async fn grant_and_quota_properties_are_protected_from_lesser_roles() {
    let cluster = StoreFixture::start().await;
    let (daemon, acme, docs) = (&cluster.client, account("acme"), container("docs"));
    let writer = cluster.create_user("walt", Role::Writer, "acme").await;
    let admin = cluster.create_user("alice", Role::Admin, "acme").await;
    let grants = ["swift:cdn-enabled", "swift:x-container-write", "temp-url-key-2"];
    let properties_for = |keys: &[&str]| -> Properties {
        keys.iter().map(|key| ((*key).to_owned(), "7".to_owned())).collect()
    };
    for key in grants {
        assert_denied(writer.create_container(&acme, &docs).property(key, "7").await);
    }
    let create = writer.create_container(&acme, &docs).quota(9);
    create.properties(properties_for(&["colour", "quota-count"])).await.unwrap();
    admin.update_container(&acme, &docs).set_all(properties_for(&grants)).await.unwrap();
    for key in grants.into_iter().chain(["quota-count"]) {
        assert_denied(writer.update_container(&acme, &docs).remove(key).await);
    }
    writer.update_container(&acme, &docs).clear().await.unwrap();
    assert_eq!(
        writer.show_container(&acme, &docs).await.unwrap().properties,
        properties_for(&["quota-count"])
    );
    assert_eq!(admin.show_container(&acme, &docs).await.unwrap().properties.len(), 4);

    let quotas = ["quota-bytes", "swift:x-account-quota-count"];
    daemon
        .update_account(&acme)
        .set_all(properties_for(&quotas))
        .set("colour", "red")
        .await
        .unwrap();
    admin.update_account(&acme).clear().set("swift:x-account-access-control", "{}").await.unwrap();
    assert_eq!(writer.show_account(&acme).await.unwrap().properties, properties_for(&quotas));
    assert_denied(admin.update_account(&acme).set(quotas[1], "8").await);
    let nonsense = daemon.update_account(&acme).set("quota-bytes", "10G").await;
    assert!(matches!(nonsense, Err(Error::Invalid(_))), "{nonsense:?}");
    cluster.stop().await;
}
