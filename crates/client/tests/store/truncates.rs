//! Truncating objects, and discarding their data.

use crate::cluster::{StoreFixture, account, container, object, read, test_data, wait_for};
use cairn_client::{Error, Versioning, requests::TrustLevel};

const METACHUNK: u64 = 256 * 1024;

#[tokio::test]
async fn object_can_be_truncated_to_any_smaller_size() {
    let cluster = StoreFixture::start().await;
    let (client, acme, stones) = (&cluster.client, account("acme"), container("stones"));
    let body = test_data(3 * METACHUNK as usize + 1000);
    let size = body.len() as u64;
    for policy in ["EC", "COPIES"] {
        // The second extent begins in the middle of what would be the third metachunk.
        let split = 2 * METACHUNK + 100;
        let mut cuts = vec![0, 1, METACHUNK - 1, METACHUNK, METACHUNK + 1, 2 * METACHUNK];
        cuts.extend([split - 1, split, split + 1, size - 1, size]);
        for cut in cuts {
            let name = object(&format!("{policy}-{cut}"));
            let put = client.put_object(&acme, &stones, &name, body.slice(..split as usize));
            let put = put.policy(policy.parse().unwrap()).await.unwrap();
            let rest = body.slice(split as usize..);
            client.append_object(&acme, &stones, &name, rest).await.unwrap();

            let beyond = client.truncate_object(&acme, &stones, &name, size + 1).await;
            assert!(matches!(beyond, Err(Error::Invalid(_))), "{beyond:?}");
            let truncated = client.truncate_object(&acme, &stones, &name, cut).await.unwrap();
            assert_eq!(
                (truncated.version, truncated.before, truncated.size),
                (put.version, size, cut)
            );
            assert!(truncated.rewritten < METACHUNK, "{truncated:?}");
            let info = client.show_object(&acme, &stones, &name).await.unwrap();
            assert_eq!((info.entry.size, info.entry.content), (cut, put.content));
            let bytes = read(client, &acme, &stones, &name).await.unwrap();
            assert!(bytes == body.slice(..cut as usize), "{policy} cut to {cut}");
            let head = client.head_object(&acme, &stones, &name).trust(TrustLevel::Complete);
            assert!(head.await.unwrap());

            // A truncated object can be appended to.
            client.append_object(&acme, &stones, &name, "more").await.unwrap();
            let bytes = read(client, &acme, &stones, &name).await.unwrap();
            assert!(bytes == [&body[..cut as usize], b"more"].concat(), "{policy} cut to {cut}");
        }
    }
    let info = client.show_container(&acme, &stones).await.unwrap();
    let page = client.list_objects(&acme, &stones).await.unwrap();
    let sizes = page.items.iter().map(|item| match item {
        cairn_client::ListedName::Entry(entry) => entry.size,
        other => panic!("{other:?}"),
    });
    assert_eq!(info.bytes, sizes.sum::<u64>());

    let missing = client.truncate_object(&acme, &stones, &object("missing"), 0).await;
    assert!(matches!(missing, Err(Error::NoSuchObject(_))), "{missing:?}");
    cluster.stop().await;
}

#[tokio::test]
async fn truncating_an_old_version_leaves_the_latest_unchanged() {
    let cluster = StoreFixture::start().await;
    let (client, acme, stones) = (&cluster.client, account("acme"), container("stones"));
    let name = object("cairn");
    client.create_container(&acme, &stones).versioning(Versioning::Unlimited).await.unwrap();
    let old = client.put_object(&acme, &stones, &name, "an older one").await.unwrap();
    client.put_object(&acme, &stones, &name, "the newest").await.unwrap();
    client.truncate_object(&acme, &stones, &name, 2).version(old.version).await.unwrap();
    assert_eq!(read(client, &acme, &stones, &name).await.unwrap(), "the newest");
    let read = client.get_object(&acme, &stones, &name).version(old.version).await.unwrap();
    assert_eq!(read.bytes().await.unwrap(), "an");
    cluster.stop().await;
}

#[tokio::test]
async fn truncation_that_races_with_appends_stays_consistent() {
    let cluster = StoreFixture::start().await;
    let (client, acme, stones) = (&cluster.client, account("acme"), container("stones"));
    let body = test_data(600_000);
    for round in 0..4 {
        let name = object(&format!("o{round}"));
        client.put_object(&acme, &stones, &name, body.clone()).await.unwrap();
        let append = |tail: &'static str| {
            let append = client.append_object(&acme, &stones, &name, tail);
            async move { append.await.unwrap() }
        };
        let cut = async { client.truncate_object(&acme, &stones, &name, 300_001).await.unwrap() };
        tokio::join!(append("a"), cut, append("b"), append("c"));
        let bytes = read(client, &acme, &stones, &name).await.unwrap();
        let (retained, tail) = bytes.split_at(300_001);
        assert!(retained == &body[..300_001]);
        // Appends before the truncation are cut off, and no append appears twice.
        let mut letters = tail.to_vec();
        letters.sort_unstable();
        letters.dedup();
        assert_eq!(letters.len(), tail.len(), "{tail:?}");
        assert!(letters.iter().all(|letter| b"abc".contains(letter)), "{tail:?}");
    }
    cluster.stop().await;
}

#[tokio::test]
async fn discarding_data_keeps_the_metadata() {
    let cluster = StoreFixture::start_without_grace().await;
    let (client, acme, stones) = (&cluster.client, account("acme"), container("stones"));
    let name = object("cairn");
    let put = client.put_object(&acme, &stones, &name, test_data(600_000));
    let put = put.property("height", "2 m").await.unwrap();
    let missing = client.drain_object(&acme, &stones, &object("missing")).await;
    assert!(matches!(missing, Err(Error::NoSuchObject(_))), "{missing:?}");
    client.drain_object(&acme, &stones, &name).await.unwrap();
    client.drain_object(&acme, &stones, &name).await.unwrap();
    wait_for("deletion of the drained object's chunks", || cluster.chunk_file_count() == 0).await;

    let is_drained_error = |outcome: Result<(), Error>| matches!(outcome, Err(Error::Drained(_)));
    assert!(is_drained_error(read(client, &acme, &stones, &name).await.map(drop)));
    assert!(is_drained_error(client.locate_object(&acme, &stones, &name).await.map(drop)));
    assert!(is_drained_error(client.append_object(&acme, &stones, &name, "x").await.map(drop)));
    assert!(is_drained_error(client.truncate_object(&acme, &stones, &name, 3).await.map(drop)));
    let link = client.link_object(&acme, &stones, &name).to(&acme, &stones, &object("link"));
    assert!(is_drained_error(link.await.map(drop)));

    let info = client.show_object(&acme, &stones, &name).await.unwrap();
    assert!(info.entry.drained);
    let entry = (info.entry.size, info.entry.version, info.entry.hash);
    assert_eq!(entry, (600_000, put.version, Some(put.hash)));
    assert_eq!(client.show_container(&acme, &stones).await.unwrap().bytes, 600_000);
    let head = |trust| client.head_object(&acme, &stones, &name).trust(trust);
    assert!(head(TrustLevel::Metadata).await.unwrap());
    assert!(!head(TrustLevel::Readable).await.unwrap());
    client.update_object(&acme, &stones, &name).set("height", "3 m").await.unwrap();
    client.touch_object(&acme, &stones, &name).await.unwrap();
    client.put_object(&acme, &stones, &name, "bytes again").await.unwrap();
    assert_eq!(read(client, &acme, &stones, &name).await.unwrap(), "bytes again");
    client.drain_object(&acme, &stones, &name).await.unwrap();
    client.delete_object(&acme, &stones, &name).await.unwrap();
    assert_eq!(client.show_container(&acme, &stones).await.unwrap().bytes, 0);
    wait_for("deletion of all chunks", || cluster.chunk_file_count() == 0).await;
    cluster.stop().await;
}
