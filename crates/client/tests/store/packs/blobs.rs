//! The individual steps of packing, with lost responses and races between them.

use super::{assert_readable, data_of, delete, pack_of, put_all};
use crate::cluster::{StoreFixture, wait_for};
use cairn_client::{
    pack::{BlobReader, NewBlob, WrittenBlob},
    types::{Damage, DamageKind},
};
use meta::packs::{BlobPurpose, PackMove, PartitionHandle};
use model::{Error, Extent};
use operator::ClientExt;

const SIZE: usize = 4000;

/// A cluster with one inline object.
struct PackFixture {
    cluster: StoreFixture,
    partition: PartitionHandle,
    inline_object: meta::packs::SmallObjectInfo,
}

impl PackFixture {
    async fn new() -> Self {
        let cluster = StoreFixture::start_packing().await;
        put_all(&cluster, &[SIZE], "EC").await;
        let find = |partition: PartitionHandle| {
            Some((partition.inline_objects(0, 1, 1).unwrap().pop()?.object, partition))
        };
        let (inline_object, partition) =
            cluster.node.partition_handles().into_iter().find_map(find).unwrap();
        Self { cluster, partition, inline_object }
    }

    async fn write(&self) -> (Extent, WrittenBlob) {
        let policy = self.partition.policy(&self.inline_object.policy).unwrap();
        let placing = self.partition.begin_blob(policy, BlobPurpose::Pack).await.unwrap();
        let slot = self.inline_object.at.container.slot();
        let blob = NewBlob {
            account: self.inline_object.account.clone(),
            container: self.inline_object.container.clone(),
            object: None,
            pieces: vec![data_of(SIZE)],
            place: Box::new(move |count, avoid| placing.place(slot, count, avoid)),
        };
        let written = blob.write(&self.cluster.client).await.unwrap();
        (written.extent().clone(), written)
    }

    async fn store(&self, extent: &Extent) -> Result<bool, Error> {
        let moves = [PackMove { from: self.inline_object.at.clone(), offset: 0 }];
        Ok(self.partition.store_pack(extent, SIZE as u64, &moves, &[]).await? > 0)
    }

    fn open(&self, extent: &Extent) -> BlobReader {
        let volumes = self.partition.volumes(extent).unwrap();
        BlobReader::open(&self.cluster.client, extent, volumes, 0..extent.length()).unwrap()
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn after_a_lost_response_chunks_are_deleted_only_if_the_abort_wins() {
    let fixture = PackFixture::new().await;
    let lost_response = || Err(Error::indeterminate("no response"));
    let (late, written) = fixture.write().await;
    written.commit_or_abort(async { lost_response() }).await.unwrap_err();
    assert_eq!(fixture.store(&late).await, Ok(false));

    let (applied, written) = fixture.write().await;
    written
        .commit_or_abort(async { fixture.store(&applied).await.and(lost_response()) })
        .await
        .unwrap_err();
    assert_eq!(pack_of(&fixture.cluster, SIZE).await, Some(applied.blob));
    wait_for("the deletion", || fixture.cluster.chunk_file_count() == 6).await;
    assert_readable(&fixture.cluster.client, &[SIZE]).await;
    fixture.cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_corrupt_inline_object_is_reported_until_it_is_deleted() {
    let PackFixture { cluster, partition, .. } = PackFixture::new().await;
    let corrupt_objects = async || {
        let status = cluster.client.cluster().status().await.unwrap().remove(0).status.unwrap();
        status.corrupt_small_objects
    };
    partition.note_corrupt(partition.inline_objects(0, 1, 1).unwrap()[0].number);
    assert_eq!(corrupt_objects().await, 1);
    delete(&cluster, SIZE).await;
    assert_eq!(corrupt_objects().await, 0);
    drop(partition);
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn pack_is_deleted_if_its_objects_moved_or_were_deleted_meanwhile() {
    let fixture = PackFixture::new().await;
    let ((moved, first), (deleted, second)) = (fixture.write().await, fixture.write().await);
    fixture.cluster.pack().await;
    assert_eq!(first.commit_or_abort(fixture.store(&moved)).await, Ok(false));
    assert_readable(&fixture.cluster.client, &[SIZE]).await;

    let winner = fixture
        .partition
        .pack(&pack_of(&fixture.cluster, SIZE).await.unwrap())
        .unwrap()
        .unwrap()
        .extent;
    let pack_data = fixture.open(&winner).read(0, winner.length()).await.unwrap();
    let entry = packer::format::directory(&pack_data).unwrap().remove(0);
    assert_eq!(
        (entry.version, entry.hash),
        (fixture.inline_object.at.version, fixture.inline_object.hash)
    );

    delete(&fixture.cluster, SIZE).await;
    assert_eq!(second.commit_or_abort(fixture.store(&deleted)).await, Ok(false));
    wait_for("the deletion", || fixture.cluster.chunk_file_count() == 6).await;
    fixture.cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn read_back_detects_wrong_bytes_and_enforces_the_quorum() {
    let fixture = PackFixture::new().await;
    let (extent, mut written) = fixture.write().await;
    assert_eq!(fixture.open(&extent).has(1, &data_of(SIZE)[..100]).await, Ok(false));
    for ((volume, chunk), durable) in extent.chunks().zip([5, 4]) {
        std::fs::remove_file(fixture.cluster.chunk_path(volume, &chunk)).unwrap();
        assert_eq!(fixture.open(&extent).has(0, &data_of(SIZE)).await, Ok(true));
        let damages = [Damage { chunk, volume, kind: DamageKind::Missing, detail: "gone".into() }];
        assert_eq!(written.leave_out(&damages).is_ok(), durable == 5, "the quorum is five");
        assert_eq!(written.extent().metachunks[0].durable(), durable);
    }
    drop(written);
    wait_for("the deletion", || fixture.cluster.chunk_file_count() == 0).await;
    fixture.cluster.stop().await;
}
