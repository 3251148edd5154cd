//! The node's part in moves: the grace of packs, their ids, and the looks after unpacking.

use super::{
    kind,
    taker::{Taker, full, request_id},
};
use crate::{
    packs::{Door, Move, Packing, Purpose, SmallContent},
    room::LAST_BYTES,
    tests::harness::{data, wait_for},
    worker::deletion,
};
use bytes::Bytes;
use futures::future::BoxFuture;
use model::{
    AccountName, ContainerName, Error, ErrorKind, Extent, Metachunk, VolumeId, VolumeReport,
    WriteId,
};
use proto::v1;
use std::sync::{
    Arc,
    atomic::{AtomicUsize, Ordering},
};

/// Stores a content, which then waits.
async fn waiting(taker: &Taker) -> (Door, SmallContent) {
    taker.offer(3).await;
    let door = taker.services.0.doors().remove(0);
    let content = door.waiting(0, 1, 1).unwrap().remove(0).content;
    (door, content)
}

/// The table of a new blob for a content. No chunks are written.
async fn extent(door: &Door, content: &SmallContent, purpose: Purpose) -> Extent {
    let policy = door.policy(&content.policy).unwrap();
    let placing = door.begin(policy.clone(), purpose).await.unwrap();
    let placed = placing.place(content.at.container.slot(), 1, &[]).unwrap();
    let blob = placed.blob[..].try_into().unwrap();
    let volumes = (1..=6).map(|id| Some(VolumeId(id))).collect();
    let row = Metachunk {
        length: content.size,
        write: WriteId(placed.write),
        volumes,
        rewritten: Vec::new(),
    };
    let (policy, method, metachunks) = (policy.name, policy.method, vec![row]);
    Extent { blob, origin: blob, policy, method, chunk_blocks: 1, metachunks }
}

async fn move_to_new_pack(door: &Door, content: &SmallContent) -> SmallContent {
    let pack = extent(door, content, Purpose::Pack).await;
    let moves = [Move { from: content.at.clone(), offset: 0 }];
    assert_eq!(door.store_pack(&pack, content.size, &moves).await, Ok(1));
    door.pack_contents(&pack.blob).unwrap().remove(0)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_low_metadata_disk_frees_rewritten_packs_only_if_volumes_are_low_too() {
    let taker = Taker::start().await;
    let (node, (door, content)) = (&taker.services.0, waiting(&taker).await);
    move_to_new_pack(&door, &move_to_new_pack(&door, &content).await).await;
    let queue = || state::read::due_deletions(&*data(node).local(), 0, u64::MAX, 9).unwrap();
    let queued = queue();
    taker.cluster.ahead[0].store(3_600_000_000, Ordering::Relaxed);
    for (free, goes) in [(1 << 40, false), (100 << 20, true)] {
        wait_for("the reports", || {
            for id in (1..=6).map(VolumeId) {
                node.0.registry.hear(VolumeReport {
                    vitals: Default::default(),
                    id,
                    capacity: free,
                    free,
                    score: 50,
                    failed: None,
                });
            }
            node.0.registry.map().unwrap().volumes.iter().all(|it| it.free == free)
        })
        .await;
        taker.cluster.free.set(100 << 20);
        assert!(node.0.room.look().await.unwrap().low);
        let due = deletion::next(node, &data(node)).await.unwrap().entries;
        // The node's own worker may have been faster.
        assert_eq!(!due.is_empty() || queue() != queued, goes);
    }
    drop(door);
    taker.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn making_room_leaves_the_metadata_its_last_bytes() {
    let taker = Taker::start().await;
    let (door, content) = waiting(&taker).await;
    taker.cluster.free.set(LAST_BYTES + 1500);
    taker.services.0.0.room.look().await.unwrap();
    for (bytes, refusal) in [(1000, None), (1001, Some(ErrorKind::Exhausted))] {
        let begun = door.begin(door.policy(&content.policy).unwrap(), Purpose::MakeRoom { bytes });
        assert_eq!(begun.await.err().map(|error| error.kind), refusal);
    }
    drop(door);
    taker.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn only_daemons_abort_a_pack() {
    let taker = Taker::start().await;
    let (door, content) = waiting(&taker).await;
    for purpose in [Purpose::Pack, Purpose::MakeRoom { bytes: 3 }] {
        let blob = extent(&door, &content, purpose).await.blob.0.to_vec();
        let (account, container) = ("a".into(), "c".into());
        let abort = v1::AbortRequest { request_id: request_id(), account, container, blob };
        assert_eq!(kind(taker.services.abort(abort.clone(), false).await), ErrorKind::Invalid);
        taker.services.abort(abort, true).await.unwrap();
    }
    drop(door);
    taker.stop().await;
}

/// A packer whose unpacking loses so many races with a move.
struct Outrun(AtomicUsize);

impl Packing for Outrun {
    fn recover(
        &self,
        _: Door,
        _: model::Extent,
        _: Option<SmallContent>,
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
        full()
    }

    fn unpack(&self, door: Door, content: SmallContent) -> BoxFuture<'_, Result<(), Error>> {
        Box::pin(async move {
            let chunks = extent(&door, &content, Purpose::Unpack).await;
            if self.0.fetch_sub(1, Ordering::Relaxed) > 0 {
                move_to_new_pack(&door, &content).await;
            }
            door.store_unpacked(&content, chunks).await.map(drop)
        })
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_last_try_to_unpack_counts() {
    let taker = Taker::start().await;
    let services = &taker.services;
    for (races, appends) in [(3, false), (3, true), (4, false), (4, true)] {
        let _packer = services.0.attach(Arc::new(Outrun(races.into())));
        let at = waiting(&taker).await.1.at;
        let (account, container, object) = ("a".into(), "c".into(), "o".into());
        let locate = v1::LocateRequest { account, container, object, ..Default::default() };
        let outcome = match appends {
            true => services.unpack_for_append(&data(&services.0), at.container, &at.object).await,
            false => services.locate(locate, false).await.map(drop),
        };
        assert_eq!(outcome.is_ok(), races == 3, "{outcome:?}");
    }
    taker.stop().await;
}
