use super::cluster::{BLOB, ChunkFixture, FakeMetadata, VolumeFault, policy, test_data, wait_for};
use crate::{
    Error,
    read::damage::{DamageKind, Damages},
    rpc::chunk_servers::ChunkState,
    write::writer::WrittenData,
};
use bytes::Bytes;
use futures::StreamExt;
use model::{ChunkName, Object, Policy, VolumeId, WriteId};
use std::{sync::Arc, time::Duration};

const BLOCK: usize = 65_536;

/// A stored object, with position n on volume n + 1.
struct StoredFixture {
    cluster: ChunkFixture,
    policy: Policy,
    written: WrittenData,
    object: Object,
    data: Bytes,
}

impl StoredFixture {
    async fn new(method: &str, chunk_blocks: u32, length: usize) -> Self {
        let policy = policy(method, chunk_blocks);
        let cluster = ChunkFixture::new(policy.method.width() as u32 + 1).await;
        let data = test_data(length);
        let written = cluster.write(&policy, data.clone()).await.unwrap();
        let object = cluster.object(&policy, &written);
        Self { cluster, policy, written, object, data }
    }

    fn chunk(&self, metachunk: u32, position: u8) -> (VolumeId, ChunkName) {
        let name = self.object.extents()[0].chunk_name(metachunk, position).unwrap();
        (VolumeId(u32::from(position) + 1), name)
    }

    fn remove_chunk(&self, metachunk: u32, position: u8) {
        let (volume, name) = self.chunk(metachunk, position);
        std::fs::remove_file(self.cluster.chunk_path(volume, &name)).unwrap();
    }

    /// Changes the bytes of a chunk.
    fn damage_chunk(&self, metachunk: u32, position: u8, change: impl FnOnce(&mut Vec<u8>)) {
        let (volume, name) = self.chunk(metachunk, position);
        let path = self.cluster.chunk_path(volume, &name);
        let mut bytes = std::fs::read(&path).unwrap();
        change(&mut bytes);
        std::fs::write(&path, bytes).unwrap();
    }

    async fn read_all(&self) -> (Result<Bytes, Error>, Vec<crate::read::damage::Damage>) {
        self.cluster.read(&self.object, 0..self.data.len() as u64).await
    }

    async fn assert_reads(&self, case: &str) -> Vec<crate::read::damage::Damage> {
        let (read, damages) = self.read_all().await;
        assert!(read.unwrap() == self.data, "{case}");
        damages
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn range_reads_fetch_only_their_fragments() {
    let fixture = StoredFixture::new("ec/algo=rs_vand,k=4,m=2", 3, 30 * BLOCK + 501).await;
    let size = fixture.data.len() as u64;
    let k = BLOCK as u64;
    let stripe = 4 * k;
    let edges = [0, 1, k - 1, k, k + 1, stripe - 1, stripe, 3 * stripe, 7 * stripe, size - 1, size];
    for start in edges {
        for end in edges.into_iter().filter(|end| *end > start) {
            let (read, _) = fixture.cluster.read(&fixture.object, start..end).await;
            let expected = &fixture.data[start as usize..end as usize];
            assert!(read.unwrap() == expected, "{start}..{end}");
        }
    }
    fixture.cluster.take_requests();
    let (read, _) = fixture.cluster.read(&fixture.object, k + 5..2 * k).await;
    assert!(read.unwrap() == fixture.data[BLOCK + 5..2 * BLOCK]);
    assert_eq!(fixture.cluster.take_requests(), ["GET 2"]);
    assert_eq!(fixture.cluster.counters.stripes_decoded(), 0);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn healthy_read_requests_each_data_chunk_once() {
    let fixture = StoredFixture::new("ec/algo=rs_vand,k=4,m=2", 16, 40 * BLOCK).await;
    fixture.cluster.take_requests();
    fixture.assert_reads("healthy").await;
    let mut requests = fixture.cluster.take_requests();
    requests.sort();
    assert_eq!(requests, ["GET 1", "GET 2", "GET 3", "GET 4"]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn multiple_ranges_are_concatenated() {
    let fixture = StoredFixture::new("plain/nb_copy=2", 2, 5 * BLOCK).await;
    let size = fixture.data.len() as u64;
    let ranges = [10..20, 5..200_000, size - 7..size, 0..1];
    let download = fixture.cluster.open(&fixture.object, &ranges);
    assert_eq!(download.length(), 10 + 199_995 + 7 + 1);
    let expected: Vec<u8> = ranges
        .iter()
        .flat_map(|r| &fixture.data[r.start as usize..r.end as usize])
        .copied()
        .collect();
    assert!(download.bytes().await.unwrap() == expected);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn read_survives_the_loss_of_any_m_chunks() {
    let fixture = StoredFixture::new("ec/algo=rs_vand,k=3,m=2", 2, 13 * BLOCK + 17).await;
    let original_files: Vec<_> = (0..5u8)
        .map(|p| {
            (0..3)
                .map(|m| {
                    let (volume, name) = fixture.chunk(m, p);
                    let path = fixture.cluster.chunk_path(volume, &name);
                    (path.clone(), std::fs::read(path).unwrap())
                })
                .collect::<Vec<_>>()
        })
        .collect();
    for a in 0..5u8 {
        for b in a + 1..5 {
            (0..3).for_each(|m| [a, b].iter().for_each(|p| fixture.remove_chunk(m, *p)));
            let damages = fixture.assert_reads(&format!("without {a} and {b}")).await;
            assert!(damages.iter().all(|d| d.kind == DamageKind::Missing), "{damages:?}");
            assert!(damages.iter().all(|d| [a, b].contains(&d.chunk.position)), "{damages:?}");
            let range = (BLOCK + 9) as u64..(5 * BLOCK) as u64;
            let (part, _) = fixture.cluster.read(&fixture.object, range).await;
            assert!(part.unwrap() == fixture.data[BLOCK + 9..5 * BLOCK], "without {a} and {b}");
            for (path, bytes) in [a, b].iter().flat_map(|p| &original_files[usize::from(*p)]) {
                std::fs::write(path, bytes).unwrap();
            }
        }
    }
    (0..3u8).for_each(|p| fixture.remove_chunk(1, p));
    let (read, _) = fixture.read_all().await;
    assert!(matches!(read, Err(Error::Corrupt(_))), "{read:?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn read_falls_back_to_another_copy() {
    let fixture = StoredFixture::new("plain/nb_copy=3", 2, 3 * BLOCK + 9).await;
    fixture.remove_chunk(0, 0);
    fixture.damage_chunk(0, 1, |bytes| bytes[BLOCK + 8 + 100] ^= 1);
    fixture.assert_reads("two of three are bad").await;
    fixture.remove_chunk(0, 2);
    let (read, damages) = fixture.read_all().await;
    assert!(matches!(read, Err(Error::Corrupt(_))), "{read:?}");
    assert_eq!(damages.len(), 3, "{damages:?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn flipped_bit_never_reaches_the_caller() {
    // Each case has a description, a position, an offset in the chunk, and the expected number of damaged chunks.
    let block = BLOCK + 8;
    let cases = [
        ("data", 0, block + 5, 1),
        ("data, last block", 1, 3 * block + 2, 1),
        ("a fragment's checksum", 2, block - 8, 1),
        ("a stripe's checksum", 2, block - 1, 1),
        ("parity", 3, 77, 0),
        ("the footer", 0, usize::MAX, 0),
    ];
    for (case, position, at, expected) in cases {
        let fixture = StoredFixture::new("ec/algo=rs_vand,k=3,m=2", 4, 10 * BLOCK).await;
        fixture.damage_chunk(0, position, |bytes| {
            let at = at.min(bytes.len() - 3);
            bytes[at] ^= 0x10;
        });
        let damages = fixture.assert_reads(case).await;
        assert_eq!(damages.len(), expected, "{case}: {damages:?}");
        assert!(damages.iter().all(|d| d.kind == DamageKind::Corrupt), "{case}: {damages:?}");
        assert!(damages.iter().all(|d| d.chunk.position == position), "{case}: {damages:?}");
        // Repeat with a data chunk missing, so that parity and checksums matter.
        fixture.remove_chunk(0, if position == 1 { 2 } else { 1 });
        fixture.assert_reads(case).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn wrong_parity_with_valid_checksums_is_detected() {
    let fixture = StoredFixture::new("ec/algo=rs_vand,k=3,m=3", 2, 6 * BLOCK).await;
    // The block has a valid checksum, but is not the stripe's parity.
    fixture.damage_chunk(0, 3, |bytes| {
        let seed = stripe::BlockSeed::new(BLOB, 0, 3);
        let stripe_crc = stripe::ParsedBlock::parse(&bytes[..BLOCK + 8]).unwrap().stripe_crc;
        bytes[..BLOCK].fill(0x5a);
        let tail = seed.tail(0, &bytes[..BLOCK], stripe_crc);
        bytes[BLOCK..BLOCK + 8].copy_from_slice(&tail);
    });
    fixture.remove_chunk(0, 0);
    let damages = fixture.assert_reads("one corrupt").await;
    let reported: Vec<_> = damages.iter().map(|d| (d.chunk.position, d.kind)).collect();
    assert_eq!(reported, [(0, DamageKind::Missing), (3, DamageKind::Corrupt)]);
    fixture.remove_chunk(0, 1);
    fixture.assert_reads("one corrupt, two missing").await;
    fixture.remove_chunk(0, 2);
    let (read, _) = fixture.read_all().await;
    assert!(matches!(read, Err(Error::Corrupt(_))), "{read:?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn read_bypasses_a_hung_or_failing_server() {
    for fault in [VolumeFault::HangGet, VolumeFault::RejectGet, VolumeFault::BreakGet(3 * BLOCK)] {
        let fixture = StoredFixture::new("ec/algo=rs_vand,k=3,m=2", 16, 40 * BLOCK).await;
        fixture.cluster.inject_fault(2, fault);
        let damages = fixture.assert_reads(&format!("{fault:?}")).await;
        assert!(damages.iter().all(|damage| damage.kind == DamageKind::Slow), "{damages:?}");
        let has_hedged = fixture.cluster.counters.fetches_hedged() > 0;
        assert!(has_hedged || fault != VolumeFault::HangGet, "the read waited for its timeout");
        [1, 3, 4, 5]
            .into_iter()
            .for_each(|v| fixture.cluster.inject_fault(v, VolumeFault::RejectGet));
        let (read, _) = fixture.read_all().await;
        assert!(matches!(read, Err(Error::Unavailable(_))), "{fault:?}: {read:?}");
        let mut reports = fixture.cluster.reports.lock().clone();
        if matches!(fault, VolumeFault::BreakGet(_)) {
            reports.retain(|damage| damage.volume != VolumeId(2));
        }
        assert_eq!(reports, [], "{fault:?}: an unreachable chunk may be intact");
        fixture.cluster.clear_faults();
        fixture.assert_reads("healed").await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_read_from_a_silent_host_is_hedged_when_no_token_is_left() {
    let mut fixture = StoredFixture::new("ec/algo=rs_vand,k=3,m=2", 16, 3 * BLOCK).await;
    let silent_host = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    fixture.cluster.other_addresses.insert(2, silent_host.local_addr().unwrap().to_string());
    while fixture.cluster.servers.health.take_hedge() {}
    let (read, damages) = fixture.read_all().await;
    assert_eq!(read.unwrap().len(), 3 * BLOCK);
    assert_eq!(damages, [], "no fetch has timed out");
    assert!(fixture.cluster.counters.fetches_hedged() > 0);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn chunks_that_moved_are_found_and_not_reported() {
    let fixture = StoredFixture::new("plain/nb_copy=1", 4, 3 * BLOCK).await;
    let (volume, name) = fixture.chunk(0, 0);
    let moved = ChunkName { write: WriteId(0x0999_0000_0001), ..name };
    let (from, to) = (
        fixture.cluster.chunk_path(volume, &name),
        fixture.cluster.chunk_path(VolumeId(2), &moved),
    );
    std::fs::copy(&from, &to).unwrap();
    std::fs::remove_file(&from).unwrap();
    let mut relocated = cluster_object(&fixture);
    if let model::Body::Extents(extents) = &mut relocated.body {
        extents[0].metachunks[0].volumes = vec![Some(VolumeId(2))];
        extents[0].metachunks[0].rewritten = vec![(0, moved.write)];
    }
    let metadata = FakeMetadata {
        object: Arc::new(parking_lot::Mutex::new(relocated)),
        volumes: fixture.cluster.volumes(),
        reports: fixture.cluster.reports.clone(),
        locate_calls: fixture.cluster.locate_calls.clone(),
    };
    let whole = std::iter::once(0..fixture.data.len() as u64).collect::<Vec<_>>();
    let download = fixture.cluster.open_with(&fixture.object, &whole, metadata, Damages::default());
    // A read waits for its damage report, so no report can arrive later.
    assert!(download.bytes().await.unwrap() == fixture.data);
    assert_eq!(*fixture.cluster.reports.lock(), []);
}

fn cluster_object(fixture: &StoredFixture) -> Object {
    fixture.cluster.object(&fixture.policy, &fixture.written)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn damage_is_reported_once_it_is_confirmed() {
    let fixture = StoredFixture::new("ec/algo=rs_vand,k=3,m=2", 4, 7 * BLOCK).await;
    fixture.remove_chunk(0, 1);
    fixture.assert_reads("a chunk is missing").await;
    wait_for("the damage is reported", || !fixture.cluster.reports.lock().is_empty()).await;
    let reports = fixture.cluster.reports.lock().clone();
    assert_eq!(reports.len(), 1, "{reports:?}");
    assert_eq!((reports[0].volume, reports[0].chunk.position), (VolumeId(2), 1));
    assert!(*fixture.cluster.locate_calls.lock() >= 1);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_cancelled_read_reports_its_damage() {
    let fixture = StoredFixture::new("ec/algo=rs_vand,k=2,m=1", 512, 64 * BLOCK).await;
    fixture.damage_chunk(0, 0, |bytes| bytes[5] ^= 1);
    let whole: Vec<_> = std::iter::once(0..fixture.data.len() as u64).collect();
    let mut download = fixture.cluster.open(&fixture.object, &whole);
    assert!(fixture.data.starts_with(&download.next().await.unwrap().unwrap()));
    drop(download);
    wait_for("the damage is reported", || !fixture.cluster.reports.lock().is_empty()).await;
    assert_eq!(fixture.cluster.reports.lock()[0].chunk, fixture.chunk(0, 0).1);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn hash_mismatch_fails_the_stream_before_its_last_bytes() {
    for length in [BLOCK, 8 * BLOCK] {
        let fixture = StoredFixture::new("plain/nb_copy=2", 2, length).await;
        let mut object = fixture.object.clone();
        object.entry.hash = Some(model::Hash([1; 32]));
        let whole: Vec<_> = std::iter::once(0..length as u64).collect();
        let items: Vec<_> = fixture.cluster.open(&object, &whole).collect().await;
        assert!(matches!(items.last(), Some(Err(Error::Corrupt(_)))));
        assert!(items.iter().flatten().map(|bytes| bytes.len()).sum::<usize>() < length);
        let (read, _) = fixture.cluster.read(&object, 0..length as u64).await;
        assert!(matches!(read, Err(Error::Corrupt(_))));
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn inspect_reports_chunk_states() {
    let fixture = StoredFixture::new("plain/nb_copy=3", 2, 100).await;
    let volumes = fixture.cluster.volumes();
    fixture.remove_chunk(0, 1);
    fixture.damage_chunk(0, 2, |bytes| bytes.truncate(50));
    let mut states = Vec::new();
    for position in 0..3u8 {
        let volume = &volumes[usize::from(position)];
        states.push(fixture.cluster.servers.inspect(volume, &fixture.chunk(0, position).1).await);
    }
    assert!(
        matches!(states[0], ChunkState::Present { bytes, footer: Some(_) } if bytes > 108),
        "{states:?}"
    );
    assert_eq!(states[1], ChunkState::Missing);
    assert!(matches!(states[2], ChunkState::Damaged { .. }), "{states:?}");
    let nowhere = crate::rpc::chunk_servers::VolumeRef {
        address: "127.0.0.1:1".into(),
        ..volumes[0].clone()
    };
    let state = fixture.cluster.servers.inspect(&nowhere, &fixture.chunk(0, 0).1).await;
    assert!(matches!(state, ChunkState::Unknown { .. }), "{state:?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn dropping_a_download_cancels_its_requests() {
    let fixture = StoredFixture::new("ec/algo=rs_vand,k=2,m=1", 512, 400 * BLOCK).await;
    let whole: Vec<_> = std::iter::once(0..fixture.data.len() as u64).collect();
    let mut download = fixture.cluster.open(&fixture.object, &whole);
    let first = download.next().await.unwrap().unwrap();
    assert!(fixture.data.starts_with(&first));
    let mut bytes_read = 0;
    while std::mem::replace(&mut bytes_read, fixture.cluster.counters.bytes_read()) != bytes_read {
        tokio::time::sleep(Duration::from_millis(300)).await;
    }
    assert!(bytes_read <= 8 * 256 * 1024, "read {bytes_read} bytes ahead of a paused caller");
    drop(download);
    tokio::time::sleep(Duration::from_millis(300)).await;
    // On a busy machine, the read-ahead may have paused before it was complete.
    let bytes_read = fixture.cluster.counters.bytes_read();
    assert!(bytes_read <= 8 * 256 * 1024, "read {bytes_read} bytes for a dropped download");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn chunk_that_the_disk_cannot_open_is_reported() {
    let fixture = StoredFixture::new("plain/nb_copy=1", 4, BLOCK).await;
    let (volume, name) = fixture.chunk(0, 0);
    let path = fixture.cluster.chunk_path(volume, &name);
    fixture.remove_chunk(0, 0);
    std::os::unix::fs::symlink(&path, &path).unwrap();
    let (read, damages) = fixture.read_all().await;
    assert!(matches!(read, Err(Error::Corrupt(_))), "{read:?}");
    assert_eq!(damages[0].kind, DamageKind::Corrupt);
    assert_eq!(*fixture.cluster.reports.lock(), damages);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn chunk_whose_transfer_breaks_off_is_reported_for_verification() {
    let fixture = StoredFixture::new("plain/nb_copy=1", 4, 4 * BLOCK).await;
    fixture.cluster.inject_fault(1, VolumeFault::BreakGet(0));
    let (read, damages) = fixture.read_all().await;
    assert!(matches!(read, Err(Error::Unavailable(_))), "{read:?}");
    assert_eq!(damages, [], "the chunk may be intact");
    assert_eq!(fixture.cluster.reports.lock().len(), 1);
}
