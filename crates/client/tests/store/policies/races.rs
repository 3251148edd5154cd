//! Calls that have located a version before it is re-encoded.

use super::{WAIT, named};
use crate::{
    cluster::{StoreFixture, account, container, manual_packer, object, secret, stones, test_data},
    uploads::UploadFixture,
};
use cairn_client::{
    Client, Error, InContainer,
    requests::TrustLevel,
    types::{BoxIo, Connect},
};
use futures::{TryStreamExt, future::BoxFuture};
use std::{io, path::PathBuf, sync::Arc};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio_util::sync::CancellationToken;

async fn start() -> StoreFixture {
    let packing = packer::Config { segment_bytes: 1 << 20, ..manual_packer() };
    StoreFixture::start_packing_with(packing, |config| config.pack_grace = 60 * WAIT).await
}

/// Re-encodes the object `o`, and returns the files of its old chunks.
async fn reencode(cluster: &StoreFixture, policy: &str) -> Vec<PathBuf> {
    let (stones, o) = (stones(&cluster.client), object("o"));
    let chunks = stones.place_of_object(&o).await.unwrap().located.chunks;
    let change = stones.change_policy(&o, named(policy)).wait(WAIT).await.unwrap();
    assert!(change.done, "{change:?}");
    chunks
        .into_iter()
        .filter_map(|chunk| Some(cluster.chunk_path(chunk.volume?.id, &chunk.name)))
        .collect()
}

/// Re-encodes the object `o`, and deletes its old chunks as the end of the grace period would.
async fn reencode_and_delete(cluster: &StoreFixture, policy: &str) {
    reencode(cluster, policy).await.iter().for_each(|path| std::fs::remove_file(path).unwrap());
}

#[tokio::test]
async fn downloads_continue_through_two_conversions() {
    let cluster = start().await;
    let (stones, o) = (stones(&cluster.client), object("o"));
    let user = crate::cluster::stones(&cluster.create_user("r", model::Role::Reader, "acme").await);
    let data = test_data(5_000_000);
    for shape in ["plain", "appended", "multipart"] {
        if shape == "multipart" {
            UploadFixture::new(&cluster.client, "o", "EC")
                .await
                .complete_with_sizes(&[3_000_000, 0, 1_999_999, 1])
                .await;
        } else if shape == "appended" {
            stones.put_object(&o, data.slice(..3_000_000)).await.unwrap();
            stones.append_object(&o, data.slice(3_000_000..)).await.unwrap();
        } else {
            stones.put_object(&o, data.clone()).await.unwrap();
        }
        let opened = user.get_object(&o).open().await.unwrap();
        let (mut download, mut read) = (opened.read(std::iter::once(0..)).unwrap(), Vec::new());
        for (offset, policy) in [(1, "TWOCOPIES"), (2_500_000, "COPIES")] {
            while read.len() < offset {
                read.extend_from_slice(&download.try_next().await.unwrap().unwrap());
            }
            reencode_and_delete(&cluster, policy).await;
        }
        read.extend_from_slice(&download.bytes().await.unwrap());
        assert!(read == data, "{shape}");
        let ranges = opened.read([(2_900_000, 4_100_000), (5, 6)]).unwrap().bytes().await.unwrap();
        assert!(ranges == [&data[2_900_000..=4_100_000], &data[5..=6]].concat(), "{shape}");
    }
    cluster.stop().await;
}

#[tokio::test]
async fn a_download_continues_within_a_metachunk_but_not_with_other_bytes() {
    let cluster = start().await;
    let (stones, o, data) = (stones(&cluster.client), object("o"), test_data(700_000));
    stones.put_object(&o, data.clone()).policy(named("SINGLE")).await.unwrap();
    let opened = stones.get_object(&o).open().await.unwrap();
    let old_chunk = reencode(&cluster, "EC").await.remove(0);
    let mut bytes = std::fs::read(&old_chunk).unwrap();
    bytes[200_000] ^= 1;
    std::fs::write(old_chunk, bytes).unwrap();
    let download = opened.read(std::iter::once(0..)).unwrap();
    let damages = download.damages();
    assert!(download.bytes().await.unwrap() == data);
    assert_eq!(damages.list(), []);

    // The version gets its old size again. A range has no hash that would reveal the new bytes.
    stones.truncate_object(&o, 1 << 18).await.unwrap();
    stones.append_object(&o, vec![0; data.len() - (1 << 18)]).await.unwrap();
    assert!(matches!(
        opened.read(std::iter::once(1..)).unwrap().bytes().await,
        Err(Error::Unavailable(_))
    ));
    cluster.stop().await;
}

/// A network that holds back requests to chunk servers.
#[derive(Clone, Default)]
struct ChunkGate {
    reached: CancellationToken,
    open: CancellationToken,
}

impl Connect for ChunkGate {
    fn is_encrypted(&self) -> bool {
        true
    }

    fn connect(&self, address: &str) -> BoxFuture<'static, io::Result<BoxIo>> {
        let (gate, connecting) = (self.clone(), secret().connector().connect(address));
        Box::pin(async move {
            let (mut server, (near, mut far)) = (connecting.await?, tokio::io::duplex(1 << 16));
            tokio::spawn(async move {
                let mut start = [0; 3];
                far.read_exact(&mut start).await?;
                // Only gRPC begins with the preface of HTTP/2.
                if start != *b"PRI" {
                    gate.reached.cancel();
                    gate.open.cancelled().await;
                }
                server.write_all(&start).await?;
                server.flush().await?;
                tokio::io::copy_bidirectional(&mut far, &mut server).await
            });
            Ok(Box::new(near) as BoxIo)
        })
    }
}

/// Makes a call, and re-encodes the object `o` before the call's first request reaches a chunk server.
async fn interrupted<C: IntoFuture>(
    cluster: &StoreFixture,
    policy: &str,
    call: impl FnOnce(InContainer) -> C,
) -> C::Output {
    let gate = ChunkGate::default();
    let builder = Client::builder()
        .autocreate(true)
        .seed(&cluster.address)
        .access_key(secret().keys().daemon);
    let client = builder.connector(Arc::new(gate.clone())).connect().await.unwrap();
    let conversion = async {
        gate.reached.cancelled().await;
        reencode_and_delete(cluster, policy).await;
        gate.open.cancel();
    };
    tokio::join!(call(stones(&client)).into_future(), conversion).0
}

#[tokio::test]
async fn checks_truncations_and_packed_reads_follow_the_data() {
    let cluster = start().await;
    let (stones, o, data) = (stones(&cluster.client), object("o"), test_data(300_000));
    stones.put_object(&o, data.clone()).await.unwrap();
    let head = interrupted(&cluster, "COPIES", |c| c.head_object(&o).trust(TrustLevel::Complete));
    assert!(head.await.unwrap());
    interrupted(&cluster, "TINY", |c| c.truncate_object(&o, 1000)).await.unwrap();
    assert!(stones.get_object(&o).await.unwrap().bytes().await.unwrap() == data[..1000]);

    stones.put_object(&o, "packed").await.unwrap();
    cluster.pack().await;
    let read = |c: InContainer| async move { c.get_object(&o).await?.bytes().await };
    assert_eq!(interrupted(&cluster, "COPIES", read).await.unwrap(), "packed");
    cluster.stop().await;
}

#[tokio::test]
async fn a_link_never_takes_the_chunks_of_a_new_code_for_the_old_ones() {
    let cluster = start().await;
    let (stones, o, p) = (stones(&cluster.client), object("o"), object("p"));
    let open = UploadFixture::new(&cluster.client, "o", "COPIES").await;
    let data = open.complete_with_sizes(&[200_000]).await;

    let link = |c: InContainer| c.link_object(&o).to(&account("acme"), &container("stones"), &p);
    let outcome = interrupted(&cluster, "EC", link).await;
    assert!(matches!(outcome, Err(Error::Conflict(_))), "{outcome:?}");
    link(stones.clone()).await.unwrap();
    assert!(stones.get_object(&p).await.unwrap().bytes().await.unwrap() == data);

    cluster.stop().await;
}
