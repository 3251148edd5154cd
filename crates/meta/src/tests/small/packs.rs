//! The node's part in packing: the grace period of packs, their ids, and the retries of unpacking.

use super::{
    error_kind,
    fixture::{InlineFixture, request_id, volumes_full_error},
};
use crate::{
    packs::{BlobPurpose, PackMove, PackerBackend, PartitionHandle, SmallObjectInfo},
    storage::free_space::MIN_FREE_BYTES,
    tests::harness::{data_partition, wait_for},
    worker::deletion,
};
use bytes::Bytes;
use futures::future::BoxFuture;
use model::{
    AccountName, ContainerName, Error, ErrorKind, Extent, Metachunk, VolumeId, VolumeReport,
    WriteId,
};
use proto::v1;
use state::LogTime;
use std::sync::{
    Arc,
    atomic::{AtomicUsize, Ordering},
};

/// Stores an inline object, which stays unpacked.
async fn store_inline_object(fixture: &InlineFixture) -> (PartitionHandle, SmallObjectInfo) {
    fixture.offer(3).await;
    let handle = fixture.services.node.partition_handles().remove(0);
    let object = handle.inline_objects(0, 1, 1).unwrap().remove(0).object;
    (handle, object)
}

/// The extent of a new blob for an object. No chunks are written.
async fn extent(
    handle: &PartitionHandle,
    object: &SmallObjectInfo,
    purpose: BlobPurpose,
) -> Extent {
    let policy = handle.policy(&object.policy).unwrap();
    let placer = handle.begin_blob(policy.clone(), purpose).await.unwrap();
    let placed = placer.place(object.at.container.slot(), 1, &[]).unwrap();
    let blob = placed.blob[..].try_into().unwrap();
    let volumes = (1..=6).map(|id| Some(VolumeId(id))).collect();
    let metachunk = Metachunk {
        length: object.size,
        write: WriteId(placed.write),
        volumes,
        rewritten: Vec::new(),
        compression: None,
    };
    let (policy, method, metachunks) = (policy.name, policy.method, vec![metachunk]);
    Extent { blob, origin: blob, policy, method, chunk_blocks: 1, metachunks }
}

async fn move_to_new_pack(handle: &PartitionHandle, object: &SmallObjectInfo) -> SmallObjectInfo {
    let pack = extent(handle, object, BlobPurpose::Pack).await;
    let moves = [PackMove { from: object.at.clone(), offset: 0 }];
    assert_eq!(handle.store_pack(&pack, object.size, &moves, &[]).await, Ok(1));
    handle.pack_objects(&pack.blob).unwrap().remove(0)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_low_metadata_disk_frees_rewritten_packs_only_if_volumes_are_low_too() {
    let fixture = InlineFixture::start().await;
    let (node, (handle, object)) = (&fixture.services.node, store_inline_object(&fixture).await);
    move_to_new_pack(&handle, &move_to_new_pack(&handle, &object).await).await;
    let queue = || {
        state::read::due_deletions(
            &*data_partition(node).local_view(),
            LogTime::MIN,
            LogTime::MAX,
            9,
        )
        .unwrap()
    };
    let queued = queue();
    fixture.cluster.clock_offsets[0].store(3_600_000_000, Ordering::Relaxed);
    for (free, is_deleted) in [(1 << 40, false), (100 << 20, true)] {
        wait_for("the heartbeats are in the map", || {
            for id in (1..=6).map(VolumeId) {
                let report = VolumeReport {
                    vitals: Default::default(),
                    id,
                    capacity: free,
                    free,
                    score: 50,
                    failed: None,
                };
                node.registry.record_heartbeat(report, std::time::Duration::ZERO);
            }
            node.registry.map().unwrap().volumes.iter().all(|volume| volume.free == free)
        })
        .await;
        fixture.cluster.free.set(100 << 20);
        assert!(node.space.measure().await.unwrap().shortage.is_some());
        let due = deletion::next_batch(node, &data_partition(node)).await.unwrap().entries;
        // The node's own worker may have been faster.
        assert_eq!(!due.is_empty() || queue() != queued, is_deleted);
    }
    drop(handle);
    fixture.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn freeing_space_leaves_the_metadata_its_minimum() {
    let fixture = InlineFixture::start().await;
    let (handle, object) = store_inline_object(&fixture).await;
    fixture.cluster.free.set(MIN_FREE_BYTES + 1500);
    fixture.services.node.space.measure().await.unwrap();
    for (bytes, expected_error) in [(1000, None), (1001, Some(ErrorKind::Exhausted))] {
        let begun = handle
            .begin_blob(handle.policy(&object.policy).unwrap(), BlobPurpose::FreeSpace { bytes });
        assert_eq!(begun.await.err().map(|error| error.kind), expected_error);
    }
    drop(handle);
    fixture.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn only_daemons_abort_a_pack() {
    let fixture = InlineFixture::start().await;
    let (handle, object) = store_inline_object(&fixture).await;
    for purpose in [BlobPurpose::Pack, BlobPurpose::FreeSpace { bytes: 3 }] {
        let blob = extent(&handle, &object, purpose).await.blob.0.to_vec();
        let (account, container) = ("a".into(), "c".into());
        let abort = v1::AbortRequest { request_id: request_id(), account, container, blob };
        assert_eq!(
            error_kind(fixture.services.abort(abort.clone(), false).await),
            ErrorKind::Invalid
        );
        fixture.services.abort(abort, true).await.unwrap();
    }
    drop(handle);
    fixture.stop().await;
}

/// A packer whose unpacking loses the given number of races with a move.
struct RacingPacker(AtomicUsize);

impl PackerBackend for RacingPacker {
    fn recover(
        &self,
        _: PartitionHandle,
        _: model::Extent,
        _: Option<SmallObjectInfo>,
        _: u64,
    ) -> BoxFuture<'_, Result<std::collections::BTreeSet<model::ContainerId>, Error>> {
        unreachable!("nothing is restored")
    }

    fn read(
        &self,
        _: AccountName,
        _: ContainerName,
        _: v1::LocateResponse,
    ) -> BoxFuture<'_, Result<Bytes, Error>> {
        volumes_full_error()
    }

    fn unpack(
        &self,
        handle: PartitionHandle,
        object: SmallObjectInfo,
    ) -> BoxFuture<'_, Result<(), Error>> {
        Box::pin(async move {
            let chunks = extent(&handle, &object, BlobPurpose::Unpack).await;
            if self.0.fetch_sub(1, Ordering::Relaxed) > 0 {
                move_to_new_pack(&handle, &object).await;
            }
            handle.store_unpacked(&object, chunks).await.map(drop)
        })
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_last_attempt_to_unpack_counts() {
    let fixture = InlineFixture::start().await;
    let services = &fixture.services;
    for (races, appends) in [(3, false), (3, true), (4, false), (4, true)] {
        let _packer = services.node.attach(Arc::new(RacingPacker(races.into())));
        let at = store_inline_object(&fixture).await.1.at;
        let (account, container, object) = ("a".into(), "c".into(), "o".into());
        let locate = v1::LocateRequest { account, container, object, ..Default::default() };
        let outcome = match appends {
            true => {
                services
                    .unpack_for_append(&data_partition(&services.node), at.container, &at.object)
                    .await
            }
            false => services.locate(locate, false).await.map(drop),
        };
        assert_eq!(outcome.is_ok(), races == 3, "{outcome:?}");
    }
    fixture.stop().await;
}
