//! An access key achieves nothing with buckets that it could not achieve through S3.

use super::{
    key_logins::{SECRET, builder, id, start},
    key_objects::{assert_refused, deny, log_in},
};
use crate::cluster::{account, container, stones};
use cairn_client::{ContainerLock, ErrorKind, Versioning, admin::Role, types::DocumentKind};
use serde_json::json;

#[tokio::test]
async fn turning_versioning_off_needs_the_right_to_delete_versions() {
    let cluster = start().await;
    cluster.create_user("admin", Role::Admin, "acme").await;
    let (keys, admin) = (cluster.client.access_keys(), "acme:admin".parse().unwrap());
    keys.delete(&id()).await.unwrap();
    keys.create(&admin, &id(), &SECRET.parse().unwrap(), None).await.unwrap();
    let client = builder(&cluster, "APPKEY", SECRET).connect().await.unwrap();
    let key = stones(&client);
    deny(&cluster, json!({"Action": "s3:DeleteObjectVersion"})).await;

    key.update_container().versioning(Versioning::OFF).await.unwrap();
    for keeps_versions in [Versioning::Unlimited, Versioning::Paused] {
        key.update_container().versioning(keeps_versions).await.unwrap();
        for mode in [Versioning::OFF, Versioning::Disabled, Versioning::Newest(1)] {
            assert_refused(key.update_container().versioning(mode).await, "DeleteObjectVersion");
        }
    }
    deny(&cluster, json!({"Action": "s3:GetObject"})).await;
    key.update_container().versioning(Versioning::OFF).await.unwrap();
    cluster.stop().await;
}

#[tokio::test]
async fn a_key_creates_only_private_buckets_that_s3_reaches() {
    let cluster = start().await;
    let (client, acme) = (log_in(&cluster).await, account("acme"));
    let (taken, odd, new) = (container("taken"), container("Odd_Name"), container("new"));
    cluster.client.create_container(&account("other"), &taken).await.unwrap();
    let error = client.create_container(&acme, &taken).await.unwrap_err();
    assert!(error.to_string().contains("another account has a bucket"), "{error}");
    let error = client.create_container(&acme, &odd).await.unwrap_err();
    assert!(error.to_string().contains("lowercase letters"), "{error}");

    cluster.client.create_container(&acme, &odd).await.unwrap();
    assert!(!client.create_container(&acme, &odd).await.unwrap());
    assert!(client.create_container(&acme, &new).await.unwrap());
    for (name, is_blocked) in [(odd, false), (new, true)] {
        let block =
            cluster.client.document(&acme, &name, DocumentKind::PublicAccess).await.unwrap();
        let is_complete = block.is_some_and(|(_, bytes)| bytes != model::DEFAULT_BLOCK);
        assert_eq!(is_complete, is_blocked, "{name}");
    }
    let locked = client.create_container(&acme, &taken).lock(ContainerLock::default());
    assert!(locked.await.is_err());
    cluster.stop().await;
}

#[tokio::test]
async fn no_user_creates_a_bucket_in_the_name_of_a_mirror() {
    let cluster = start().await;
    let (key, writer) =
        (log_in(&cluster).await, cluster.create_user("w", Role::Writer, "acme").await);
    let (acme, new) = (account("acme"), container("new"));
    for client in [key, writer] {
        let create = client.create_container(&acme, &new).property("cairn-new-replica", "true");
        assert_eq!(create.await.unwrap_err().kind(), ErrorKind::Invalid);
    }
    cluster.stop().await;
}

#[tokio::test]
async fn a_key_sees_its_bucket_without_the_properties_that_it_may_not_read() {
    let cluster = start().await;
    let client = log_in(&cluster).await;
    stones(&cluster.client).update_container().set("team", "blue").await.unwrap();
    let (acme, name) = (account("acme"), container("stones"));
    let properties = async || client.show_container(&acme, &name).await.unwrap().properties;
    assert!(properties().await.contains_key("team"));
    deny(&cluster, json!({"Action": "s3:GetBucketTagging"})).await;
    assert!(properties().await.is_empty());
    cluster.stop().await;
}
