//! Cuts the power before each change that a run makes to its disk, with and without losing unsynced data. Every
//! acknowledged chunk survives, and no chunk is partial.

use crate::support::{self, CLUSTER, chunk, name, put_with_origin, request};
use bytes::Bytes;
use chunk::{
    ChunkDependencies, ChunkServer, Config, VolumeConfig,
    files::{VolumePaths, journaled_chunks},
    http::ChunkHandler,
    identity::{VOLUME_FORMAT, VolumeIdentity},
    index::MemoryIndexes,
};
use disk::{
    Disk,
    testing::{DiskDevice, Rng, SurvivingChanges},
};
use http_body_util::Full;
use model::{ChunkName, VolumeId};
use std::{collections::BTreeMap, path::Path, sync::Arc, time::Duration};

const ROOT: &str = "/v1";
const JOURNAL_BYTES: u64 = 64 << 10;

fn empty_disk() -> DiskDevice {
    let device = DiskDevice::new(Rng(0));
    device.faults_mut().splits_renames = true;
    device.boot().create_dir_all(Path::new("/")).unwrap();
    device
}

fn formatted_disk() -> DiskDevice {
    let device = empty_disk();
    let disk = device.boot();
    let paths = VolumePaths::new(Path::new(ROOT), 1);
    for n in 0..paths.chunk_dir_count() {
        disk.create_dir_all(&paths.nth_chunk_dir(n)).unwrap();
    }
    disk.create_dir_all(&paths.temporaries()).unwrap();
    let identity = VolumeIdentity {
        format: VOLUME_FORMAT,
        identity: "1".repeat(32),
        fan_out_digits: 1,
        cluster: Some(CLUSTER),
        id: Some(VolumeId(1)),
    };
    identity.write(&disk, &paths.identity()).unwrap();
    device
}

async fn open(disk: &DiskDevice) -> Result<ChunkServer, chunk::VolumeOpenError> {
    open_or_format(disk, false).await
}

async fn open_or_format(
    disk: &DiskDevice,
    format: bool,
) -> Result<ChunkServer, chunk::VolumeOpenError> {
    let config = Config {
        data_dir: "/data".into(),
        volumes: vec![VolumeConfig::disk(ROOT.into(), "disk".parse().unwrap())],
        address: "127.0.0.1:7000".into(),
        cluster: None,
        format,
        needs_volume: true,
        disk_sleep_after: None,
        reserve_bytes: None,
    };
    let indexes = Arc::new(MemoryIndexes);
    ChunkServer::open_with(
        config,
        ChunkDependencies {
            indexes,
            journal_bytes: JOURNAL_BYTES,
            ..ChunkDependencies::new(Arc::new(disk.boot()))
        },
    )
    .await
}

/// The state of a chunk, as far as the responses promise it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum PromisedState {
    Present,
    Deleted,
    Unknown,
}

async fn send(
    handler: &ChunkHandler,
    method: &str,
    name: ChunkName,
    extra_header: (&str, String),
    body: Bytes,
) -> u16 {
    let request = request(method, &name)
        .header(extra_header.0, extra_header.1)
        .body(Full::new(body))
        .unwrap();
    handler.respond(request).await.status().as_u16()
}

/// Runs puts, a copy and deletes, and returns what their responses promised.
async fn run(disk: &DiskDevice) -> BTreeMap<ChunkName, PromisedState> {
    let mut promised = BTreeMap::new();
    let Ok(server) = open(disk).await else { return promised };
    let handler = server.http_handler(support::capabilities());
    let no_header = || ("x-nothing", String::new());
    let origin = name(0).blob;
    for n in 0..4 {
        let body = chunk(&name(n), origin, 1 + n as usize * 250_000);
        let put = put_with_origin(&name(n), origin).body(Full::new(body)).unwrap();
        let stored = handler.respond(put).await.status().as_u16() == 201;
        promised
            .insert(name(n), if stored { PromisedState::Present } else { PromisedState::Unknown });
    }
    let to = ("destination", name(10).to_string());
    let copied = send(&handler, "COPY", name(1), to, Bytes::new()).await == 201;
    promised.insert(name(10), if copied { PromisedState::Present } else { PromisedState::Unknown });
    for n in [1, 2] {
        let deleted = send(&handler, "DELETE", name(n), no_header(), Bytes::new()).await == 204;
        promised
            .insert(name(n), if deleted { PromisedState::Deleted } else { PromisedState::Unknown });
    }
    promised
}

#[tokio::test]
async fn acknowledged_changes_survive_a_power_loss_at_any_moment() {
    let mut cuts = 0;
    for survives in [(false, false), (true, false), (false, true), (true, true)] {
        let survives = SurvivingChanges { names: survives.0, data: survives.1 };
        for cut_at in 0.. {
            let disk = formatted_disk();
            disk.lose_power_keeping(SurvivingChanges { names: true, data: true });
            disk.faults_mut().changes_left = Some(cut_at);
            let promised = run(&disk).await;
            let was_cut = disk.is_power_cut();
            disk.lose_power_keeping(survives);
            check(&disk, &promised, &format!("cut at {cut_at}, {survives:?}")).await;
            cuts += 1;
            if !was_cut {
                assert!(promised.values().all(|k| *k != PromisedState::Unknown), "{promised:?}");
                break;
            }
        }
    }
    assert!(cuts > 100, "{cuts} cuts");
}

/// Runs a random mix of changes to few names, with pauses in which the journal is created and emptied.
async fn run_on_hard_disk(
    disk: &DiskDevice,
    rng: &mut Rng,
    promised: &mut BTreeMap<ChunkName, PromisedState>,
) {
    let Ok(server) = open(disk).await else { return };
    server.volumes().all()[0].engine().unwrap().allow_journal();
    let handler = server.http_handler(support::capabilities());
    let origin = name(0).blob;
    while !disk.is_power_cut() {
        let (target, no_header) = (name(rng.below(12) as _), ("x-nothing", String::new()));
        let status = match rng.below(12) {
            0 => send(&handler, "DELETE", target, no_header, Bytes::new()).await,
            1 => {
                let to = ("destination", target.to_string());
                send(&handler, "COPY", name(rng.below(12) as _), to, Bytes::new()).await
            }
            2 | 3 => {
                let millis = if rng.one_in(4) { 3000 } else { 1 };
                tokio::time::sleep(Duration::from_millis(millis)).await;
                continue;
            }
            _ => {
                let body = Full::new(chunk(&target, origin, 1 + rng.below(40_000) as usize));
                let put = put_with_origin(&target, origin).body(body).unwrap();
                handler.respond(put).await.status().as_u16()
            }
        };
        match status {
            201 => promised.insert(target, PromisedState::Present),
            204 => promised.insert(target, PromisedState::Deleted),
            404 | 409 => None,
            _ => promised.insert(target, PromisedState::Unknown),
        };
    }
}

#[tokio::test(start_paused = true)]
async fn a_journal_loses_no_acknowledged_chunk_and_revives_no_deleted_one() {
    let journal = VolumePaths::new(Path::new(ROOT), 1).journal();
    let mut replays = 0;
    for seed in 0..200 {
        let (disk, mut rng, mut promised) = (formatted_disk(), Rng(seed), BTreeMap::new());
        disk.set_spins(true);
        for round in 0..8 {
            // A low count cuts the replay of the previous round.
            let limit = if rng.one_in(3) { 8 } else { 100 };
            disk.faults_mut().changes_left = Some(rng.below(limit));
            run_on_hard_disk(&disk, &mut rng, &mut promised).await;
            match rng.below(4) {
                0 => disk.kill(),
                1 => disk.lose_power_keeping(SurvivingChanges { names: true, data: false }),
                _ => disk.lose_power(),
            }
            let synced = disk.synced_bytes(&journal).unwrap_or_default();
            replays += u32::from(!journaled_chunks(&synced).is_empty());
            if rng.one_in(2) {
                check(&disk, &promised, &format!("seed {seed}, round {round}")).await;
                disk.kill();
            }
        }
    }
    assert!(replays > 300, "{replays} crashes left records");
}

#[tokio::test(start_paused = true)]
async fn a_small_chunk_takes_one_sync_and_leaves_the_journal_after_a_pause() {
    let disk = formatted_disk();
    disk.set_spins(true);
    let server = open(&disk).await.unwrap();
    let handler = server.http_handler(support::capabilities());
    let paths = VolumePaths::new(Path::new(ROOT), 1);
    let put = async |n| {
        let body = Full::new(chunk(&name(n), name(0).blob, 5000));
        let put = put_with_origin(&name(n), name(0).blob).body(body).unwrap();
        assert_eq!(handler.respond(put).await.status(), 201);
    };
    let pause = || tokio::time::sleep(Duration::from_secs(3));
    put(0).await;
    pause().await;
    assert_eq!(disk.synced_bytes(&paths.journal()), None, "the previous release may return");
    server.volumes().all()[0].engine().unwrap().allow_journal();
    put(1).await;
    pause().await;
    let syncs = disk.file_syncs();
    put(2).await;
    assert_eq!(disk.file_syncs(), syncs + 1);
    assert!(!disk.is_durable(&paths.chunk(&name(2))));
    pause().await;
    assert!(disk.is_durable(&paths.chunk(&name(2))));
    assert_eq!(disk.synced_bytes(&paths.journal()), Some(vec![0; JOURNAL_BYTES as usize]));
}

async fn check(disk: &DiskDevice, promised: &BTreeMap<ChunkName, PromisedState>, case: &str) {
    let server = open(disk).await.unwrap();
    let handler = server.http_handler(support::capabilities());
    for (name, promised) in promised {
        let response = handler.respond(request("GET", name).body(Full::new(Bytes::new())).unwrap());
        let response = support::BufferedResponse::from(response.await).await;
        let exists = response.status.as_u16() == 200;
        let context = format!("{name} is {promised:?}, {case}");
        assert!(*promised != PromisedState::Present || exists, "{context}");
        assert!(*promised != PromisedState::Deleted || !exists, "{context}");
        if exists {
            let mut verifier = stripe::ChunkVerifier::new(name, support::name(0).blob);
            verifier.push(response.body.unwrap()).unwrap();
            verifier.finish().expect(&context);
        }
    }
    let paths = VolumePaths::new(Path::new(ROOT), 1);
    assert!(disk.inspect().read_dir(&paths.temporaries()).unwrap().is_empty(), "{case}");
}

/// Starts a server, cuts the power, and expects the same volume with all its directories.
async fn assert_start_leaves_a_durable_volume(disk: &DiskDevice, context: &str) {
    let server = open_or_format(disk, true).await.expect(context);
    disk.lose_power_keeping(SurvivingChanges { names: false, data: false });
    let disk = &disk.inspect();
    let paths = VolumePaths::new(Path::new(ROOT), VolumePaths::DIGITS);
    let stored = VolumeIdentity::read(disk, &paths.identity()).expect(context);
    assert_eq!(stored, Some(server.volumes().all()[0].identity()), "{context}");
    assert_eq!(disk.read_dir(&paths.chunks()).expect(context).len(), 256, "{context}");
    assert!(disk.exists(&paths.temporaries()).unwrap(), "{context}");
    assert!(!disk::read_file(disk, &paths.state_file(), 4096).expect(context).is_empty());
}

#[tokio::test]
async fn formatting_resumes_after_a_kill_or_a_power_loss_at_any_moment() {
    let power_loss = |names| Some(SurvivingChanges { names, data: false });
    for survives in [None, power_loss(false), power_loss(true)] {
        // The changes in between only create further chunk directories.
        for cut_at in (0..16).chain(256..) {
            let disk = empty_disk();
            disk.faults_mut().changes_left = Some(cut_at);
            drop(open_or_format(&disk, true).await);
            let was_cut = disk.is_power_cut();
            match survives {
                Some(survives) => disk.lose_power_keeping(survives),
                // After a kill, the unsynced changes are visible and still not durable.
                None => disk.kill(),
            }
            let context = format!("cut at {cut_at}, {survives:?}");
            assert_start_leaves_a_durable_volume(&disk, &context).await;
            if !was_cut {
                break;
            }
        }
    }
}

#[tokio::test]
async fn formatting_resumes_with_any_subset_of_the_names_that_share_a_sync() {
    let names = ["volume.json", "standing.json", "chunks", "tmp"];
    let root = Path::new(ROOT);
    for subset in 0..16_u32 {
        let disk = empty_disk();
        drop(open_or_format(&disk, true).await.unwrap());
        disk.lose_power_keeping(SurvivingChanges { names: false, data: false });
        disk.boot().remove_file(Path::new("/data/volumes.json")).unwrap();
        for (bit, name) in names.iter().enumerate() {
            if subset & (1 << bit) == 0 {
                assert!(disk.inspect().exists(&root.join(name)).unwrap(), "{name}");
                disk.lose(&root.join(name));
            }
        }
        assert_start_leaves_a_durable_volume(&disk, &format!("subset {subset:04b}")).await;
    }
}
