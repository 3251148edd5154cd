//! Packs: verification, repair, lost volumes, and unrecoverable packs.

use crate::cluster::{StoreFixture, object, stones, test_data, within};
use cairn_client::{InContainer, admin::LocatedChunk};
use operator::ClientExt;
use proto::v1::{self, metadata_client::MetadataClient, verified_chunk::State};
use std::time::Duration;

/// Two objects of this size fill a metachunk of the policy `EC`.
const SIZE: usize = 128 << 10;

/// Starts a cluster with one pack, which has `a` and `b` in its first metachunk, and `c` in its second.
async fn start_with_pack() -> (StoreFixture, InContainer) {
    let cluster = StoreFixture::start_packing().await;
    let stones = stones(&cluster.client);
    for name in ["a", "b", "c"] {
        stones.put_object(&object(name), test_data(SIZE)).await.unwrap();
    }
    assert!(
        stones.repair_object(&object("a")).await.unwrap().is_whole(),
        "an inline object is intact"
    );
    cluster.pack().await;
    (cluster, stones)
}

async fn pack_chunks(stones: &InContainer) -> Vec<LocatedChunk> {
    let placed = stones.place_of_object(&object("a")).await.unwrap();
    assert!(placed.small.is_some(), "the object was moved out of its pack");
    placed.located.chunks
}

fn remove_chunk(cluster: &StoreFixture, chunk: &LocatedChunk) {
    std::fs::remove_file(cluster.chunk_path(chunk.volume.as_ref().unwrap().id, &chunk.name))
        .unwrap();
}

async fn wait_until(condition: impl AsyncFn() -> bool) {
    let waiting = async {
        while !condition().await {
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
    };
    within("the condition holds", waiting).await;
}

#[tokio::test]
async fn node_verifies_a_pack_without_issuing_a_capability() {
    let (cluster, stones) = start_with_pack().await;
    remove_chunk(&cluster, &pack_chunks(&stones).await[2]);
    let request = v1::LocateRequest {
        account: "acme".into(),
        container: "stones".into(),
        object: "a".into(),
        small: true,
        place_only: true,
        verify: true,
        ..Default::default()
    };
    let response = MetadataClient::new(cluster.channel.clone()).locate(request).await;
    let response = response.unwrap().into_inner();
    assert_eq!(response.capabilities, []);
    let states = response.small.unwrap().verified.into_iter().map(|chunk| chunk.state.unwrap());
    let mut expected = vec![State::Whole(v1::Empty {}); 6];
    expected[2] = State::Missing(v1::Empty {});
    assert_eq!(Vec::from_iter(states), expected);
    cluster.stop().await;
}

#[tokio::test]
async fn pack_is_repaired_after_a_read_and_after_a_volume_loss() {
    let (cluster, stones) = start_with_pack().await;
    let before = pack_chunks(&stones).await;
    remove_chunk(&cluster, &before[0]);
    let read = stones.get_object(&object("a")).await.unwrap().bytes().await.unwrap();
    assert!(read == test_data(SIZE));
    wait_until(async || pack_chunks(&stones).await[0].name != before[0].name).await;

    let volume = |chunk: &LocatedChunk| chunk.volume.as_ref().unwrap().id;
    cluster.client.cluster().rebuild_volume(volume(&before[1]), true).await.unwrap();
    wait_until(async || volume(&pack_chunks(&stones).await[1]) != volume(&before[1])).await;
    let checked = stones.repair_object(&object("b")).wait(Duration::ZERO).await.unwrap().before;
    assert_eq!((checked.whole, checked.lost), (6, 0));
    cluster.stop().await;
}

#[tokio::test]
async fn a_pack_beyond_repair_is_reported_by_the_objects_in_its_lost_metachunk() {
    let (cluster, stones) = start_with_pack().await;
    pack_chunks(&stones).await[..3].iter().for_each(|chunk| remove_chunk(&cluster, chunk));
    let checked = stones.repair_object(&object("a")).wait(Duration::ZERO).await.unwrap();
    assert_eq!(checked.before.lost, 3);
    let operator = cluster.client.cluster();
    wait_until(async || {
        let lost = operator.lost_objects().await.unwrap();
        lost.iter().map(|lost_object| lost_object.object.as_str()).eq(["a", "b"])
    })
    .await;
    cluster.stop().await;
}
