//! The steps of a move one by one, with lost answers and races between them.

use super::{bytes, check, delete, pack_of, put_all};
use crate::cluster::{Cluster, wait_for};
use cairn_client::{
    Damage, DamageKind,
    pack::{BlobReader, NewBlob, WrittenBlob},
};
use meta::packs::{Door, Move, Purpose};
use model::{Error, Extent};

const SIZE: usize = 4000;

/// A store in which one content waits.
struct Scene {
    cluster: Cluster,
    door: Door,
    waiting: meta::packs::SmallContent,
}

impl Scene {
    async fn new() -> Self {
        let cluster = Cluster::start_packing().await;
        put_all(&cluster, &[SIZE], "EC").await;
        let find = |door: Door| Some((door.waiting(0, 1, 1).unwrap().pop()?.content, door));
        let (waiting, door) = cluster.node.doors().into_iter().find_map(find).unwrap();
        Self { cluster, door, waiting }
    }

    async fn write(&self) -> (Extent, WrittenBlob) {
        let policy = self.door.policy(&self.waiting.policy).unwrap();
        let placing = self.door.begin(policy, Purpose::Pack).await.unwrap();
        let slot = self.waiting.at.container.slot();
        let blob = NewBlob {
            account: self.waiting.account.clone(),
            container: self.waiting.container.clone(),
            object: None,
            pieces: vec![bytes(SIZE)],
            place: Box::new(move |count, avoid| placing.place(slot, count, avoid)),
        };
        let written = blob.write(&self.cluster.client).await.unwrap();
        (written.extent().clone(), written)
    }

    async fn store(&self, extent: &Extent) -> Result<bool, Error> {
        let moves = [Move { from: self.waiting.at.clone(), offset: 0 }];
        Ok(self.door.store_pack(extent, SIZE as u64, &moves).await? > 0)
    }

    fn open(&self, extent: &Extent) -> BlobReader {
        let volumes = self.door.volumes(extent).unwrap();
        BlobReader::open(&self.cluster.client, extent, volumes, 0..extent.length()).unwrap()
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn without_an_answer_the_chunks_go_only_if_the_abort_comes_first() {
    let scene = Scene::new().await;
    let lost = || Err(Error::indeterminate("no answer"));
    let (late, written) = scene.write().await;
    written.conclude(async { lost() }).await.unwrap_err();
    assert_eq!(scene.store(&late).await, Ok(false));

    let (applied, written) = scene.write().await;
    written.conclude(async { scene.store(&applied).await.and(lost()) }).await.unwrap_err();
    assert_eq!(pack_of(&scene.cluster, SIZE).await, Some(applied.blob));
    wait_for("the deletion", || scene.cluster.files() == 6).await;
    check(&scene.cluster.client, &[SIZE]).await;
    scene.cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_pack_whose_contents_were_moved_or_deleted_meanwhile_is_deleted() {
    let scene = Scene::new().await;
    let ((moved, first), (deleted, second)) = (scene.write().await, scene.write().await);
    scene.cluster.pack().await;
    assert_eq!(first.conclude(scene.store(&moved)).await, Ok(false));
    check(&scene.cluster.client, &[SIZE]).await;

    let winner =
        scene.door.pack(&pack_of(&scene.cluster, SIZE).await.unwrap()).unwrap().unwrap().extent;
    let whole = scene.open(&winner).read(0, winner.length()).await.unwrap();
    let entry = packer::format::directory(&whole).unwrap().remove(0);
    assert_eq!((entry.version, entry.hash), (scene.waiting.at.version, scene.waiting.hash));

    delete(&scene.cluster, SIZE).await;
    assert_eq!(second.conclude(scene.store(&deleted)).await, Ok(false));
    wait_for("the deletion", || scene.cluster.files() == 6).await;
    scene.cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn reading_back_notices_other_bytes_and_a_pack_keeps_its_quorum() {
    let scene = Scene::new().await;
    let (extent, mut written) = scene.write().await;
    assert_eq!(scene.open(&extent).has(1, &bytes(SIZE)[..100]).await, Ok(false));
    for ((volume, chunk), durable) in extent.chunks().zip([5, 4]) {
        std::fs::remove_file(scene.cluster.file(volume, &chunk)).unwrap();
        assert_eq!(scene.open(&extent).has(0, &bytes(SIZE)).await, Ok(true));
        let damages = [Damage { chunk, volume, kind: DamageKind::Missing, detail: "gone".into() }];
        assert_eq!(written.leave_out(&damages).is_ok(), durable == 5, "the quorum is five");
        assert_eq!(written.extent().metachunks[0].durable(), durable);
    }
    drop(written);
    wait_for("the deletion", || scene.cluster.files() == 0).await;
    scene.cluster.stop().await;
}
