//! Listings with a filter, and in an order by size or time.

use crate::cluster::{StoreFixture, object, stones, test_data};
use cairn_client::{
    Error, ListedName, Listing, ObjectEntry, ObjectFilter, ObjectOrder, Versioning,
};
use std::time::Duration;

pub fn names(listing: &Listing<ObjectEntry>) -> Vec<&str> {
    let names = listing.items.iter().map(|row| match row {
        ListedName::Entry(entry) => entry.name.as_str(),
        ListedName::Prefix(prefix) => prefix.as_str(),
    });
    names.collect()
}

#[tokio::test]
async fn a_search_continues_within_the_versions_of_a_name() {
    let cluster = StoreFixture::start().await;
    let bucket = stones(&cluster.client);
    bucket.create_container().versioning(Versioning::Unlimited).await.unwrap();
    for name in ["a.JPG", "b.txt", "d/c.jpg", "d/c.jpg", "e.jpg"] {
        bucket.put_object(&object(name), test_data(1)).await.unwrap();
    }
    let pictures = || bucket.list_objects().filter(ObjectFilter::for_search("*.jpg")).limit(2);
    let first = pictures().versions(true).first(Duration::MAX).await.unwrap();
    assert_eq!(names(&first), ["a.JPG", "d/c.jpg"]);
    let rest = pictures().versions(true).resume(first.next.unwrap());
    let rest = rest.first(Duration::MAX).await.unwrap();
    assert_eq!((names(&rest), &rest.next), (vec!["d/c.jpg", "e.jpg"], &None));

    let with_writers = pictures().page_with_writers().await.unwrap();
    assert_eq!(with_writers.items.len(), 1);
    assert!(matches!(pictures().limit(0).first(Duration::MAX).await, Err(Error::Invalid(_))));
    cluster.stop().await;
}

#[tokio::test]
async fn an_order_merges_ranges_and_says_where_it_stopped() {
    let cluster = StoreFixture::start().await;
    let bucket = stones(&cluster.client);
    bucket.create_container().await.unwrap();
    let long_name = |number: usize| format!("{}{number}", "a".repeat(1000));
    for (number, size) in [3, 1, 2, 5, 4, 0, 8, 6, 7].into_iter().enumerate() {
        bucket.put_object(&object(&long_name(number)), test_data(size)).await.unwrap();
    }
    // These patterns cost so much that a call covers only two names.
    let mut patterns = vec![format!("*{}b*", "?".repeat(400)); 6];
    patterns.push("*".into());
    let filter = ObjectFilter { names: patterns, ..Default::default() };
    let list = || bucket.list_objects().filter(filter.clone()).limit(4);

    let largest = list().best(ObjectOrder::Largest, Duration::MAX).await.unwrap();
    assert_eq!(names(&largest), [6, 8, 7, 3].map(long_name));
    assert_eq!(largest.next, None);

    let partial = list().best(ObjectOrder::Smallest, Duration::ZERO).await.unwrap();
    assert_eq!(names(&partial), [1, 0].map(long_name));
    let rest = list().resume(partial.next.unwrap()).best(ObjectOrder::Newest, Duration::MAX);
    assert_eq!(names(&rest.await.unwrap()), [8, 7, 6, 5].map(long_name));

    let stopped = list().first(Duration::ZERO).await.unwrap();
    assert_eq!(stopped.next, Some((long_name(1), None)));
    cluster.stop().await;
}

#[tokio::test]
async fn sizes_are_those_that_users_see() {
    let cluster = StoreFixture::start().await;
    let bucket = stones(&cluster.client);
    bucket.create_container().await.unwrap();
    bucket.put_object(&object("encrypted"), test_data(10)).encrypt().await.unwrap();
    let manifest = bucket.put_object(&object("manifest"), test_data(1));
    manifest.mime_type("video/mp4;swift_bytes=5000").await.unwrap();
    let large = ObjectFilter { larger_than: Some(10), ..Default::default() };
    assert_eq!(names(&bucket.list_objects().filter(large).await.unwrap()), ["manifest"]);
    cluster.stop().await;
}
