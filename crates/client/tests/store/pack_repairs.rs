//! The metadata's care for packs: access, repair, lost volumes, and packs beyond repair.

use crate::cluster::{Cluster, content, object, stones};
use cairn_client::{InContainer, LocatedChunk};
use proto::v1::{self, metadata_client::MetadataClient, pack_chunk::State};
use std::time::Duration;

/// Two such contents fill a metachunk of the policy `EC`.
const SIZE: usize = 128 << 10;

/// One pack with `a` and `b` in its first metachunk, and `c` in its second.
async fn packed() -> (Cluster, InContainer) {
    let cluster = Cluster::start_packing().await;
    let stones = stones(&cluster.client);
    for name in ["a", "b", "c"] {
        stones.put_object(&object(name), content(SIZE)).await.unwrap();
    }
    assert!(stones.repair_object(&object("a")).await.unwrap().is_whole(), "it waits");
    cluster.pack().await;
    (cluster, stones)
}

async fn chunks(stones: &InContainer) -> Vec<LocatedChunk> {
    let placed = stones.place_of_object(&object("a")).await.unwrap();
    assert!(placed.small.is_some(), "it was unpacked");
    placed.located.chunks
}

fn remove(cluster: &Cluster, chunk: &LocatedChunk) {
    std::fs::remove_file(cluster.file(chunk.volume.as_ref().unwrap().id, &chunk.name)).unwrap();
}

async fn until(holds: impl AsyncFn() -> bool) {
    let waiting = async {
        while !holds().await {
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
    };
    tokio::time::timeout(Duration::from_secs(60), waiting).await.unwrap();
}

#[tokio::test]
async fn the_node_verifies_a_pack_for_callers_and_gives_no_capability() {
    let (cluster, stones) = packed().await;
    remove(&cluster, &chunks(&stones).await[2]);
    let request = v1::LocateRequest {
        account: "acme".into(),
        container: "stones".into(),
        object: "a".into(),
        small: true,
        place_only: true,
        verify: true,
        ..Default::default()
    };
    let answer = MetadataClient::new(cluster.channel.clone()).locate(request).await;
    let answer = answer.unwrap().into_inner();
    assert_eq!(answer.capabilities, []);
    let states = answer.small.unwrap().verified.into_iter().map(|chunk| chunk.state.unwrap());
    let mut expected = vec![State::Whole(v1::Empty {}); 6];
    expected[2] = State::Missing(v1::Empty {});
    assert_eq!(Vec::from_iter(states), expected);
    cluster.stop().await;
}

#[tokio::test]
async fn a_pack_is_repaired_after_a_read_and_leaves_a_lost_volume() {
    let (cluster, stones) = packed().await;
    let before = chunks(&stones).await;
    remove(&cluster, &before[0]);
    let read = stones.get_object(&object("a")).await.unwrap().bytes().await.unwrap();
    assert!(read == content(SIZE));
    until(async || chunks(&stones).await[0].name != before[0].name).await;

    let volume = |chunk: &LocatedChunk| chunk.volume.as_ref().unwrap().id;
    cluster.client.cluster().rebuild_volume(volume(&before[1]), true).await.unwrap();
    until(async || volume(&chunks(&stones).await[1]) != volume(&before[1])).await;
    let checked = stones.repair_object(&object("b")).wait(Duration::ZERO).await.unwrap().before;
    assert_eq!((checked.whole, checked.lost), (6, 0));
    cluster.stop().await;
}

#[tokio::test]
async fn a_pack_beyond_repair_is_reported_by_the_objects_in_its_lost_metachunk() {
    let (cluster, stones) = packed().await;
    chunks(&stones).await[..3].iter().for_each(|chunk| remove(&cluster, chunk));
    let checked = stones.repair_object(&object("a")).wait(Duration::ZERO).await.unwrap();
    assert_eq!(checked.before.lost, 3);
    let operator = cluster.client.cluster();
    until(async || {
        let lost = operator.lost_objects().await.unwrap();
        lost.iter().map(|it| it.object.as_str()).eq(["a", "b"])
    })
    .await;
    cluster.stop().await;
}
