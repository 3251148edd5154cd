//! Chunk maps that are too long for their commit.

use crate::cluster::{StoreFixture, account, container, object, read, test_data, wait_for};

/// The metachunk size of `TINY`.
const METACHUNK: usize = 64 * 1024;

#[tokio::test]
async fn long_chunk_map_is_staged_and_supports_every_operation() {
    let cluster = StoreFixture::start_without_grace().await;
    let (client, acme, stones) = (&cluster.client, account("acme"), container("stones"));
    let (name, link) = (object("cairn"), object("link"));
    // More metachunks than one staged page of 256.
    let body = test_data(300 * METACHUNK + 5);
    let put = client.put_object(&acme, &stones, &name, body.clone());
    let stored = put.policy("TINY".parse().unwrap()).await.unwrap();
    assert_eq!(stored.total, body.len() as u64);
    assert_eq!(cluster.chunk_file_count(), 301);
    let more = test_data(40 * METACHUNK);
    client.append_object(&acme, &stones, &name, more.clone()).await.unwrap();
    let all_data = [&body[..], &more[..]].concat();
    assert!(read(client, &acme, &stones, &name).await.unwrap() == all_data);

    client.link_object(&acme, &stones, &name).to(&acme, &stones, &link).await.unwrap();
    client.delete_object(&acme, &stones, &name).await.unwrap();
    wait_for("deletion of the source's chunks", || cluster.chunk_file_count() == 341).await;
    assert!(read(client, &acme, &stones, &link).await.unwrap() == all_data);
    let cut = 270 * METACHUNK + 17;
    client.truncate_object(&acme, &stones, &link, cut as u64).await.unwrap();
    wait_for("deletion of the truncated chunks", || cluster.chunk_file_count() == 271).await;
    assert!(read(client, &acme, &stones, &link).await.unwrap() == all_data[..cut]);
    client.truncate_object(&acme, &stones, &link, 3).await.unwrap();
    assert!(read(client, &acme, &stones, &link).await.unwrap() == all_data[..3]);
    client.delete_object(&acme, &stones, &link).await.unwrap();
    wait_for("deletion of all chunks", || cluster.chunk_file_count() == 0).await;
    cluster.stop().await;
}
