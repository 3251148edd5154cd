//! The worker `reencode`: transitions and goals for all kinds of versions.

mod recovery;

use crate::{
    cluster::{
        StoreFixture, account, container, manual_packer, object, policy, revisions, stones,
        test_data, wait_for, within,
    },
    uploads::UploadFixture,
};
use bytes::Bytes;
use cairn_client::{InContainer, requests::PolicyChange};
use futures::future::join_all;
use model::{Extent, Failures, Goal, Worker, WorkerChange};
use operator::ClientExt;
use proto::v1::{self, upkeep_client::UpkeepClient};
use std::{collections::BTreeSet, path::PathBuf, time::Duration};

const TIMEOUT: Duration = Duration::from_secs(120);

/// Three segments: of 256 KiB, 512 KiB and the rest.
const LARGE: usize = 1_200_000;

/// Names and sizes of the objects that [`put_mixed`] stores.
const MIXED: [(&str, usize); 8] = [
    ("plain", 200_000),
    ("large", LARGE),
    ("packed", 4),
    ("packed-copies", 5000),
    ("empty", 0),
    ("appended", 500_000),
    ("link", 200_000),
    ("parts", 700_009),
];

fn packing() -> packer::Config {
    let soon = Duration::from_millis(10);
    packer::Config {
        segment_bytes: 512 << 10,
        check_interval: soon,
        retry_pause: 10 * soon,
        ..manual_packer()
    }
}

async fn start_with_grace(delete_grace: Duration) -> StoreFixture {
    let cluster =
        StoreFixture::start_with(Some(packing()), |config| config.delete_grace = delete_grace)
            .await;
    set_free(&cluster, 900 << 20).await;
    cluster.client.cluster().map().await.unwrap();
    cluster
}

async fn start() -> StoreFixture {
    start_with_grace(Duration::ZERO).await
}

async fn eventually(description: &str, condition: impl AsyncFn() -> bool) {
    let waiting = async {
        while !condition().await {
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    };
    within(description, waiting).await;
}

pub(crate) async fn set_free(cluster: &StoreFixture, free: u64) {
    cluster.disk.set_free(free);
    let is_reported = |volume: &model::Volume| volume.free.abs_diff(free) <= 64 << 20;
    eventually("heartbeats", async || {
        cluster.client.cluster().volumes().await.unwrap().iter().all(is_reported)
    })
    .await;
}

async fn configure(cluster: &StoreFixture, change: WorkerChange) {
    cluster.client.cluster().set_worker(Worker::Reencode, change).await.unwrap();
}

async fn put(bucket: &InContainer, name: &str, size: usize, policy: &str) {
    bucket
        .put_object(&object(name), test_data(size))
        .policy(policy.parse().unwrap())
        .await
        .unwrap();
}

async fn put_mixed(cluster: &StoreFixture) {
    let stones = stones(&cluster.client);
    for (name, size) in &MIXED[..5] {
        put(&stones, name, *size, if name.ends_with("copies") { "COPIES" } else { "EC" }).await;
    }
    cluster.pack().await;
    put(&stones, "appended", 300_000, "EC").await;
    stones.append_object(&object("appended"), test_data(500_000).slice(300_000..)).await.unwrap();
    stones
        .link_object(&object("plain"))
        .to(&account("acme"), &container("stones"), &object("link"))
        .await
        .unwrap();
    UploadFixture::new(&cluster.client, "parts", "EC")
        .await
        .complete_with_sizes(&[700_000, 0, 9])
        .await;
}

async fn assert_readable(cluster: &StoreFixture, objects: &[(&str, usize)]) {
    for (name, size) in objects {
        let download = stones(&cluster.client).get_object(&object(name)).await.expect(name);
        let bytes: Bytes = download.bytes().await.expect(name);
        assert!(bytes == test_data(*size), "{name} has other bytes");
    }
}

async fn change(bucket: &InContainer, name: &str, policy: &str, wait: Duration) -> PolicyChange {
    bucket.change_policy(&object(name), policy.parse().unwrap()).wait(wait).await.unwrap()
}

/// Converts objects, and outlasts earlier reasons for being stuck.
async fn convert(cluster: &StoreFixture, objects: &[(&str, usize)], policy: &str) {
    let stones = &stones(&cluster.client);
    join_all(objects.iter().map(|(name, _)| {
        eventually(name, async move || change(stones, name, policy, TIMEOUT).await.done)
    }))
    .await;
}

/// The extents of objects, or of their packs.
async fn extents(cluster: &StoreFixture, objects: &[(&str, usize)]) -> Vec<Extent> {
    let mut extents = Vec::new();
    for (name, _) in objects {
        let placed = stones(&cluster.client).place_of_object(&object(name)).await.unwrap();
        extents.extend_from_slice(placed.located.object.extents());
        if let Some(model::SmallPlace::Packed { pack, .. }) = placed.small {
            let partitions = cluster.node.partition_handles();
            match partitions.iter().find_map(|partition| partition.pack(&pack).unwrap()) {
                Some(pack) => extents.push(pack.extent),
                None => return Box::pin(self::extents(cluster, objects)).await,
            }
        }
    }
    extents
}

fn files(cluster: &StoreFixture, extents: &[Extent]) -> BTreeSet<PathBuf> {
    extents
        .iter()
        .flat_map(Extent::chunks)
        .map(|(volume, chunk)| cluster.chunk_path(volume, &chunk))
        .collect()
}

async fn wait_for_deletions(cluster: &StoreFixture, objects: &[(&str, usize)]) {
    let count = files(cluster, &extents(cluster, objects).await).len();
    wait_for("the deletion of all other chunks", || cluster.chunk_file_count() == count).await;
}

/// Sets a goal with a 3+`parity` code, and waits until the objects have that code.
async fn reach_goal(cluster: &StoreFixture, parity: u8, objects: &[(&str, usize)]) {
    let policy = policy("STANDARD", &format!("ec/k=3,m={parity}"), 1);
    eventually("a goal for the current epoch", async || {
        let goal = Goal {
            policy: policy.name.clone(),
            failures: Failures { hosts: 0, disks: parity },
            replaces: ["EC", "COPIES", "TINY"].map(|name| name.parse().unwrap()).into(),
            epoch: cluster.client.cluster().map().await.unwrap().epoch,
        };
        let (request_id, policy) =
            (rand::random::<[u8; 16]>().to_vec(), Some(policy.clone().into()));
        let request = v1::SetGoalRequest {
            request_id,
            goal: Some(goal.into()),
            policy,
            ..Default::default()
        };
        UpkeepClient::new(cluster.channel.clone()).set_goal(request).await.is_ok()
    })
    .await;
    eventually("the goal's code", async || {
        extents(cluster, objects).await.iter().all(|extent| extent.method == policy.method)
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn transitions_change_only_the_layout_and_the_policy() {
    let cluster = start().await;
    let (stones, objects) = (stones(&cluster.client), [&MIXED[..], &[("inline", 7)]].concat());
    put_mixed(&cluster).await;
    put(&stones, "inline", 7, "EC").await;
    let mut expected = revisions(&stones).await;
    for (target, width) in [("TINY", 1), ("COPIES", 3), ("EC", 6)] {
        convert(&cluster, &objects, target).await;
        cluster.pack().await;
        expected.iter_mut().for_each(|entry| entry.policy = target.parse().unwrap());
        let actual = revisions(&stones).await;
        let visible =
            |e: &model::ObjectEntry| (e.version, e.modified, e.hash, e.md5, e.policy.clone());
        assert!(actual.iter().map(visible).eq(expected.iter().map(visible)), "{actual:?}");
        assert!(
            extents(&cluster, &objects).await.iter().all(|extent| extent.method.width() == width)
        );
        assert_eq!(extents(&cluster, &[("large", LARGE)]).await.len(), 3);
        wait_for_deletions(&cluster, &objects).await;
        assert_readable(&cluster, &objects).await;
    }
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn another_name_for_the_same_code_copies_nothing_and_neighbours_stay_in_their_pack() {
    let cluster = start().await;
    put(&stones(&cluster.client), "neighbour", 9, "EC").await;
    put_mixed(&cluster).await;
    let unmoved = [("large", 0), ("parts", 0), ("neighbour", 0)];
    let before = files(&cluster, &extents(&cluster, &unmoved).await);
    convert(&cluster, &MIXED, "EC42").await;
    assert_eq!(files(&cluster, &extents(&cluster, &unmoved).await), before);
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn goal_rewrites_the_weakest_data_first_and_new_packs_follow_it() {
    let cluster = start().await;
    let (stones, names) = (stones(&cluster.client), Vec::from_iter((0..24).map(|n| n.to_string())));
    let mut objects = vec![("weak", 140_000)];
    objects.extend(names.iter().map(|name| (name.as_str(), 140_000)));
    for (name, size) in &objects {
        put(&stones, name, *size, if *name == "weak" { "TINY" } else { "EC" }).await;
    }
    put(&stones, "inline", 7, "TINY").await;
    reach_goal(&cluster, 3, &objects).await;
    let began = Vec::from_iter(
        extents(&cluster, &objects).await.iter().map(|extent| extent.metachunks[0].write.millis()),
    );
    assert!(began.iter().filter(|other| **other < began[0]).count() < 12, "{began:?}");
    cluster.pack().await;
    assert_eq!(extents(&cluster, &[("inline", 7)]).await[0].method.parity(), 3);
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn unreadable_data_is_reported_and_blocks_nothing_else() {
    let cluster = start().await;
    let (stones, objects) =
        (stones(&cluster.client), [("a", 140_000), ("b", 5), ("c", 140_000), ("d", 6)]);
    cluster.pause_repairs().await;
    for (name, size) in objects {
        put(&stones, name, size, "TINY").await;
        cluster.pack().await;
    }
    for file in files(&cluster, &extents(&cluster, &objects[..2]).await) {
        std::fs::remove_file(file).unwrap();
    }
    let changes = join_all(objects.map(|(name, _)| change(&stones, name, "COPIES", TIMEOUT))).await;
    assert!(changes[..2].iter().all(|change| change.stuck.is_some()), "{changes:?}");
    convert(&cluster, &objects[2..], "COPIES").await;
    let stuck = async || -> u64 {
        let survey = cluster.client.cluster().survey().await.unwrap();
        survey.partitions.values().map(|report| report.reencode.stuck_bytes).sum()
    };
    assert_eq!(stuck().await, 140_005);
    for (name, _) in &objects[..2] {
        stones.delete_object(&object(name)).await.unwrap();
    }
    eventually("nothing is stuck", async || stuck().await == 0).await;
    wait_for_deletions(&cluster, &objects[2..]).await;
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn copy_with_another_hash_is_discarded() {
    let cluster = StoreFixture::start().await;
    let partition = cluster.node.partition_handles().remove(0);
    let placer = partition
        .begin_blob(policy("TINY", "plain/nb_copy=1", 1), meta::packs::BlobPurpose::Unpack)
        .await
        .unwrap();
    let blob = cairn_client::pack::StreamedBlob {
        account: account("acme"),
        container: container("stones"),
        object: Some(object("x")),
        content: None,
        source: "data".into(),
        hash: Some(model::Hash([0; 32])),
        needs_all_chunks: true,
        place: Box::new(move |count, avoid| placer.place(model::Slot(0), count, avoid)),
    };
    assert_eq!(blob.write(&cluster.client).await.err().unwrap().kind, model::ErrorKind::Corrupt);
    wait_for("the deletion of the chunk", || cluster.chunk_file_count() == 0).await;
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn step_needs_space_to_grow_and_a_volume_for_every_chunk() {
    let cluster = start().await;
    let (stones, operator) = (stones(&cluster.client), cluster.client.cluster());
    put(&stones, "x", 140_000, "COPIES").await;
    set_free(&cluster, 100 << 20).await;
    convert(&cluster, &[("x", 0)], "TINY").await;
    let is_stuck =
        async |reason| change(&stones, "x", "EC", TIMEOUT).await.stuck.unwrap().contains(reason);
    assert!(is_stuck("90 % full").await);
    for id in [1, 2] {
        operator.lock_volume(model::VolumeId(id)).await.unwrap();
    }
    set_free(&cluster, 900 << 20).await;
    eventually("another reason", async || is_stuck("6 writable volumes").await).await;
    operator.unlock_volume(model::VolumeId(1)).await.unwrap();
    convert(&cluster, &[("x", 0)], "EC").await;
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn busy_account_does_not_delay_another_until_it_is_done() {
    let cluster = start().await;
    let (stones, map) = (stones(&cluster.client), cluster.client.cluster().map().await.unwrap());
    let id = |name: &str| model::ContainerId::of(&account(name), &container("stones"));
    let partition = |name: &str| map.slots.partition_of(id(name).slot());
    let later = (0..)
        .map(|n| format!("a{n}"))
        .find(|name| partition(name) == partition("acme") && id(name) > id("acme"));
    let other = cluster.client.container(&account(&later.unwrap()), &container("stones"));
    // At this rate the busy account needs a minute.
    configure(&cluster, WorkerChange { rate: Some(Some(1_000_000)), ..Default::default() }).await;
    put(&stones, "source", 500_000, "SINGLE").await;
    put(&other, "x", 140_000, "SINGLE").await;
    let names = Vec::from_iter((100..220).map(|n| n.to_string()));
    for name in &names {
        stones
            .link_object(&object("source"))
            .to(&account("acme"), &container("stones"), &object(name))
            .await
            .unwrap();
    }
    join_all(names.iter().map(|name| change(&stones, name, "COPIES", Duration::ZERO))).await;
    assert!(change(&other, "x", "COPIES", TIMEOUT).await.done);
    configure(&cluster, WorkerChange { pause_seconds: Some(3600), ..Default::default() }).await;
    let mut waiting = revisions(&stones).await;
    waiting.retain(|entry| entry.policy.as_str() == "SINGLE");
    assert!(waiting.len() > 30);
    assert!(
        change(&stones, waiting[29].name.as_str(), "COPIES", TIMEOUT)
            .await
            .stuck
            .unwrap()
            .contains("paused")
    );
    cluster.stop().await;
}
