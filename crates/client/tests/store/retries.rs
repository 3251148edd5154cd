//! Changes that the caller retries as a whole, with `repeatable`.

use crate::cluster::{StoreFixture, object, revisions, stones, wait_for};
use cairn_client::{Condition, Error, Versioning, Which};
use futures::future::try_join_all;

const KEY: [u8; 32] = [1; 32];

#[tokio::test]
async fn all_attempts_create_one_version_and_leave_only_its_chunks() {
    let cluster = StoreFixture::start().await;
    let (stones, o) = (stones(&cluster.client), object("o"));
    stones.create_container().versioning(Versioning::Unlimited).await.unwrap();
    let put = |bytes, attempt| stones.put_object(&o, bytes).repeatable(KEY, attempt);
    let attempts = [3, 1, 2, 2].map(|n| put("once", n).condition(Condition::Absent).into_future());
    let stored = try_join_all(attempts).await.unwrap();
    assert!(stored.iter().all(|other| other.version == stored[0].version));
    wait_for("deletion of the other attempts' chunks", || cluster.chunk_file_count() == 6).await;
    assert_eq!(stones.get_object(&o).await.unwrap().bytes().await.unwrap(), "once");

    put("else", 2).await.unwrap();
    put("once", u32::MAX).await.unwrap();
    let remove = |attempt| stones.remove_object(&o).repeatable(KEY, attempt);
    assert_eq!(remove(1).await.unwrap(), remove(2).await.unwrap());
    assert_eq!(revisions(&stones).await.len(), 4);
    cluster.stop().await;
}

#[tokio::test]
async fn retry_can_succeed_after_a_rejected_attempt() {
    let cluster = StoreFixture::start().await;
    let (stones, o) = (stones(&cluster.client), object("o"));
    stones.put_object(&o, "").await.unwrap();
    let put = |n| stones.put_object(&o, "new").condition(Condition::Absent).repeatable(KEY, n);
    assert!(matches!(put(1).await, Err(Error::Precondition(_))));
    let remove =
        |conditions| stones.remove_objects([(o.clone(), Which::Current)]).conditions(conditions);
    assert!(matches!(remove(Vec::new()).await, Err(Error::Invalid(_))));
    assert!(remove(vec![vec![Condition::Size(1)]]).await.unwrap()[0].is_err());
    assert!(remove(vec![vec![Condition::Size(0)]]).await.unwrap()[0].is_ok());
    assert_eq!(put(2).await.unwrap().version, put(3).await.unwrap().version);
    wait_for("deletion of the other attempts' chunks", || cluster.chunk_file_count() == 6).await;
    assert_eq!(stones.get_object(&o).await.unwrap().bytes().await.unwrap(), "new");
    cluster.stop().await;
}
