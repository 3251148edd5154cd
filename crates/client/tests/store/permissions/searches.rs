//! A search shows nothing that the caller could not list.

use super::{
    key_logins::{id, start},
    key_objects::{assert_refused, deny, log_in},
};
use crate::{
    cluster::{account, object, stones, test_data},
    searches::names,
};
use cairn_client::{Description, ObjectFilter, ObjectOrder, TagCondition, types::Protection};
use serde_json::json;
use std::time::Duration;

fn tagged(value: &str) -> Description {
    Description { tags: [("state".into(), value.into())].into(), ..Default::default() }
}

fn by_tag(value: &str) -> ObjectFilter {
    let tags = vec![TagCondition { key: "state".into(), value: Some(value.into()) }];
    ObjectFilter { tags, ..Default::default() }
}

#[tokio::test]
async fn a_search_by_tag_needs_the_right_to_read_every_tag() {
    let cluster = start().await;
    let client = log_in(&cluster).await;
    let (root, key) = (stones(&cluster.client), stones(&client));
    root.put_object(&object("own"), test_data(1)).description(tagged("secret")).await.unwrap();
    assert_eq!(names(&key.list_objects().filter(by_tag("secret")).await.unwrap()), ["own"]);

    let if_secret = json!({"StringEquals": {"s3:ExistingObjectTag/state": "secret"}});
    for (statement, action) in [
        (json!({"Action": "s3:GetObject"}), "s3:GetObject"),
        (json!({"Action": "s3:GetObjectTagging"}), "s3:GetObjectTagging"),
        (json!({"Action": "s3:GetObjectTagging", "Condition": if_secret}), "s3:GetObjectTagging"),
    ] {
        deny(&cluster, statement).await;
        assert_refused(key.list_objects().filter(by_tag("secret")).await, action);
        let by_name = key.list_objects().filter(ObjectFilter::for_search("own")).await;
        assert_eq!(names(&by_name.unwrap()), ["own"]);
    }
    cluster.stop().await;
}

#[tokio::test]
async fn hidden_tags_of_foreign_objects_change_no_result() {
    let cluster = start().await;
    let client = log_in(&cluster).await;
    let (root, key) = (stones(&cluster.client), stones(&client));
    root.put_object(&object("d/own"), test_data(1)).description(tagged("secret")).await.unwrap();
    let foreign = Protection { owner: Some(account("b")), ..Default::default() };
    let put = root.put_object(&object("d/foreign"), test_data(9));
    put.description(tagged("secret")).protection(foreign).await.unwrap();

    let search = |value| key.list_objects().prefix("d/").filter(by_tag(value)).limit(1);
    // The marker would tell a match too.
    let right_guess = search("secret").page().await.unwrap();
    assert_eq!(right_guess, search("wrong").page().await.unwrap());
    assert_eq!(right_guess.items, []);
    let largest = search("secret").best(ObjectOrder::Largest, Duration::MAX).await.unwrap();
    assert_eq!(names(&largest), ["d/own"]);

    // A caller who sees the tags finds the object.
    let for_root = root.list_objects().filter(by_tag("secret")).await.unwrap();
    assert_eq!(names(&for_root), ["d/foreign", "d/own"]);
    assert_eq!(root.list_objects().filter(by_tag("wrong")).await.unwrap().items, []);
    cluster.stop().await;
}

#[tokio::test]
async fn a_search_stays_within_the_prefix_that_a_policy_allows() {
    let cluster = start().await;
    let client = log_in(&cluster).await;
    let (root, key) = (stones(&cluster.client), stones(&client));
    for name in ["home/a.txt", "private/b.txt"] {
        root.put_object(&object(name), test_data(1)).await.unwrap();
    }
    let statement = json!({"Effect": "Allow", "Action": "s3:ListBucket", "Resource": "*",
        "Condition": {"StringLike": {"s3:prefix": "home/*"}}});
    let policy = json!({"Statement": [statement]}).to_string();
    cluster.client.access_keys().update(&id(), None, Some(Some(policy))).await.unwrap();

    let search = |text| key.list_objects().filter(ObjectFilter::for_search(text));
    assert_eq!(names(&search("*.txt").prefix("home/").await.unwrap()), ["home/a.txt"]);
    assert_refused(search("home/*").await, "s3:ListBucket");
    assert_refused(key.list_objects().best(ObjectOrder::Newest, Duration::MAX).await, "ListBucket");
    assert_refused(search("*").prefix("home/").with_deleted(true).await, "s3:ListBucketVersions");
    cluster.stop().await;
}
