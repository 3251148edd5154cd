//! Registration and heartbeats, against a directory that misbehaves.

use crate::support::{
    self, CLUSTER, ServerFixture,
    disk::{DiskCall, EDQUOT, EIO, ENOMEM, ENOSPC, HANG},
};
use async_trait::async_trait;
use bytes::Bytes;
use chunk::{
    DirectoryApi, HeartbeatReply, RegistrationReply, VolumeHeartbeat, VolumeRegistration,
    identity::VolumeIdentity,
};
use disk::OsDisk;
use http_body_util::Full;
use model::{ClusterId, Error, ErrorKind, RequestId, Subject, VolumeId, VolumeReport};
use parking_lot::Mutex;
use std::{
    collections::VecDeque,
    sync::{Arc, atomic::Ordering},
    time::Duration,
};
use tokio::time::Instant;
use transport::{CAPABILITY, Verbs};

/// A directory that returns the errors that a test sets, and otherwise behaves correctly.
#[derive(Default)]
struct FakeDirectory {
    registrations: Mutex<Vec<VolumeRegistration>>,
    heartbeats: Mutex<Vec<(Instant, VolumeHeartbeat)>>,
    rejections: Mutex<VecDeque<Error>>,
    unknown: Mutex<Vec<VolumeId>>,
    down: Mutex<bool>,
    /// The cluster's time.
    time: Mutex<u64>,
}

#[async_trait]
impl DirectoryApi for FakeDirectory {
    async fn register(&self, registration: VolumeRegistration) -> Result<RegistrationReply, Error> {
        self.registrations.lock().push(registration);
        match self.rejections.lock().pop_front() {
            Some(error) => Err(error),
            None => {
                Ok(RegistrationReply { id: VolumeId(41), cluster: CLUSTER, is_provisional: false })
            }
        }
    }

    async fn release_chunk(&self, _: VolumeId, chunk: model::ChunkName) -> Result<(), Error> {
        if chunk == support::name(1) {
            return Ok(());
        }
        Err(Error::new(model::ErrorKind::Denied, model::Subject::Chunk, "it is committed"))
    }

    async fn heartbeat(
        &self,
        address: &str,
        heartbeats: Vec<VolumeHeartbeat>,
    ) -> Result<HeartbeatReply, Error> {
        assert_eq!(address, "127.0.0.1:7000");
        let now = Instant::now();
        self.heartbeats.lock().extend(heartbeats.into_iter().map(|b| (now, b)));
        if *self.down.lock() {
            return Err(Error::unavailable("no leader"));
        }
        let unknown = std::mem::take(&mut *self.unknown.lock());
        Ok(HeartbeatReply { unknown, time: *self.time.lock(), ..HeartbeatReply::default() })
    }
}

impl FakeDirectory {
    fn last_heartbeat(&self) -> VolumeHeartbeat {
        self.heartbeats.lock().last().unwrap().1.clone()
    }
}

/// Lets some seconds of heartbeats pass.
async fn wait_seconds(n: u64) {
    tokio::time::sleep(Duration::from_millis(n * 1000 + 500)).await;
}

fn start_heartbeats(
    fixture: &ServerFixture,
    directory: &Arc<FakeDirectory>,
) -> tokio::task::JoinHandle<Result<(), Error>> {
    tokio::spawn(fixture.server.run_heartbeats(directory.clone(), std::future::pending()))
}

#[tokio::test(start_paused = true)]
async fn a_new_volume_saves_its_id_and_its_cluster() {
    let fixture = ServerFixture::new().await;
    let before = fixture.server.volumes().all()[0].identity();
    let directory = Arc::new(FakeDirectory::default());
    let (stop, stopped) = tokio::sync::oneshot::channel::<()>();
    let shutdown = async move { drop(stopped.await) };
    let sender = tokio::spawn(fixture.server.run_heartbeats(directory.clone(), shutdown));
    wait_seconds(3).await;
    let registration = directory.registrations.lock()[0].clone();
    assert_eq!(registration.identity, before.identity);
    assert_eq!(registration.location.as_str(), "host.v1");
    assert!(registration.capacity > 0);
    let written = VolumeIdentity::read(&OsDisk, &fixture.paths().identity()).unwrap().unwrap();
    assert_eq!((written.id, written.cluster), (Some(VolumeId(41)), Some(CLUSTER)));
    assert!(fixture.server.volumes().get(VolumeId(41)).is_ok());
    assert!(fixture.server.volumes().get(VolumeId(1)).is_err());
    let heartbeat = directory.last_heartbeat();
    assert_eq!((heartbeat.report.id, heartbeat.report.failed), (VolumeId(41), None));
    assert!(heartbeat.report.score > 0);
    assert!((3..=5).contains(&directory.heartbeats.lock().len()));
    stop.send(()).unwrap();
    assert_eq!(sender.await.unwrap(), Ok(()));
    let VolumeHeartbeat { report, .. } = directory.last_heartbeat();
    assert_eq!(report.failed.as_deref(), Some("its server was stopped"));
}

#[tokio::test(start_paused = true)]
async fn a_full_disk_saves_its_id_once_it_has_free_space() {
    let fixture = ServerFixture::new().await;
    let directory = Arc::new(FakeDirectory::default());
    fixture.disk.fail(DiskCall::Write, ENOSPC);
    let _sender = start_heartbeats(&fixture, &directory);
    wait_seconds(60).await;
    let attempts = directory.registrations.lock().len();
    assert!((4..=12).contains(&attempts), "{attempts} attempts in a minute");
    assert!(fixture.server.volumes().get(VolumeId(41)).is_err());
    assert!(fixture.server.health().is_ok(), "the volume is full, not failed");
    fixture.disk.fail(DiskCall::Write, 0);
    wait_seconds(20).await;
    assert!(fixture.server.volumes().get(VolumeId(41)).is_ok());
    assert_eq!(directory.last_heartbeat().report.failed, None);
}

#[tokio::test(start_paused = true)]
async fn registrations_and_heartbeats_are_retried() {
    let fixture = ServerFixture::new().await;
    let directory = Arc::new(FakeDirectory::default());
    // The outcome is unknown, so the same request is sent again.
    let lost = Error::indeterminate("connection reset");
    directory.rejections.lock().extend([lost.clone(), lost]);
    let _sender = start_heartbeats(&fixture, &directory);
    wait_seconds(20).await;
    let requests: Vec<RequestId> =
        directory.registrations.lock().iter().map(|registration| registration.request).collect();
    assert_eq!((requests.len(), requests[0]), (3, requests[2]));

    *directory.unknown.lock() = vec![VolumeId(41)];
    wait_seconds(3).await;
    assert_eq!(directory.registrations.lock().len(), 4);
    assert_ne!(directory.registrations.lock()[3].request, requests[0]);

    *directory.down.lock() = true;
    directory.heartbeats.lock().clear();
    wait_seconds(60).await;
    let attempts = directory.heartbeats.lock().len();
    assert!((25..=35).contains(&attempts), "{attempts} attempts in a minute");
    *directory.down.lock() = false;
    wait_seconds(3).await;
    directory.heartbeats.lock().clear();
    wait_seconds(5).await;
    assert!(directory.heartbeats.lock().len() >= 5, "back to one a second");
}

#[tokio::test(start_paused = true)]
async fn the_server_exits_with_the_reason_if_every_volume_is_rejected() {
    let fixture = ServerFixture::new().await;
    let directory = Arc::new(FakeDirectory::default());
    let conflict = Error::new(ErrorKind::Conflict, Subject::Volume, "it is alive at 10.0.0.7:7000");
    directory.rejections.lock().push_back(conflict.clone());
    let sender = start_heartbeats(&fixture, &directory);
    assert_eq!(sender.await.unwrap(), Err(conflict));
    assert!(directory.heartbeats.lock().is_empty());

    // A directory of another cluster, which accepts the volume without checking.
    let mut identity = fixture.server.volumes().all()[0].identity();
    identity.cluster = Some(ClusterId([7; 16]));
    identity.write(&OsDisk, &fixture.paths().identity()).unwrap();
    std::fs::remove_file(fixture.dir.path().join("data/volumes.json")).unwrap();
    let fixture = fixture.restart().await;
    let error =
        start_heartbeats(&fixture, &Arc::new(FakeDirectory::default())).await.unwrap().unwrap_err();
    assert!(error.message.contains("belongs to cluster"), "{error}");
}

#[tokio::test(start_paused = true)]
async fn heartbeats_report_full_and_failed_volumes() {
    let fixture = ServerFixture::new().await;
    let directory = Arc::new(FakeDirectory::default());
    let _sender = start_heartbeats(&fixture, &directory);
    wait_seconds(2).await;
    let initial_score = directory.last_heartbeat().report.score;
    fixture.disk.free.store(1 << 20, Ordering::SeqCst);
    wait_seconds(2).await;
    assert_eq!(
        (directory.last_heartbeat().report.score, directory.last_heartbeat().report.free),
        (0, 1 << 20)
    );
    assert!(fixture.server.warnings()[0].contains("is full"));
    fixture.disk.free.store(0, Ordering::SeqCst);
    wait_seconds(1).await;
    let rising = directory.last_heartbeat().report.score;
    assert!(rising > 0 && rising <= 10.min(initial_score), "{rising}");

    fixture.disk.fail(DiskCall::SyncData, EIO);
    let engine = fixture.server.volumes().all()[0].engine().unwrap().clone();
    let writer = engine.put(&support::name(1), None).await.unwrap();
    assert!(writer.commit().await.is_err());
    wait_seconds(2).await;
    let VolumeHeartbeat { report, .. } = directory.last_heartbeat();
    assert_eq!(report.score, 0);
    assert!(report.failed.unwrap().contains("sync a chunk"));
}

#[tokio::test(start_paused = true)]
async fn a_volume_whose_space_is_unknown_is_not_full() {
    let fixture = ServerFixture::new().await;
    fixture.disk.fail(DiskCall::Space, ENOMEM);
    let directory = Arc::new(FakeDirectory::default());
    let _sender = start_heartbeats(&fixture, &directory);
    wait_seconds(2).await;
    let VolumeReport { score, failed, vitals, .. } = directory.last_heartbeat().report;
    assert_eq!((score, failed, vitals.shortage), (1, None, None));
}

#[tokio::test(start_paused = true)]
async fn capabilities_expire_by_the_clusters_time() {
    const HOUR: u64 = 3600;
    let fixture = ServerFixture::new().await;
    let directory = Arc::new(FakeDirectory::default());
    let clock = std::time::UNIX_EPOCH.elapsed().unwrap().as_secs();
    let status_with = async |expires| {
        let chunk = support::name(1);
        let capability =
            support::capabilities().mint(&chunk.blob, VolumeId(41), Verbs::GET, expires);
        let request = support::anonymous_request("GET", &chunk)
            .uri(format!("/v1/volumes/41/chunks/{chunk}"))
            .header(CAPABILITY, capability.to_text());
        fixture.send(request.body(Full::new(Bytes::new())).unwrap()).await.status.as_u16()
    };
    assert_eq!(status_with(clock - HOUR).await, 403, "the cluster's time is not known yet");
    let _sender = start_heartbeats(&fixture, &directory);
    for time in [clock - 2 * HOUR, clock + 2 * HOUR] {
        *directory.time.lock() = time * 1_000_000;
        wait_seconds(2).await;
        assert_eq!(status_with(time + HOUR).await, 404, "allowed, and there is no such chunk");
        assert_eq!(status_with(time - HOUR).await, 403);
    }
}

/// Sends a request for a chunk, with the volume ID that the directory assigned. Returns the status.
async fn send(fixture: &ServerFixture, method: &str, n: u32) -> u16 {
    let chunk = support::name(n);
    let body = match method {
        "PUT" => support::chunk(&chunk, chunk.blob, 1000),
        _ => Bytes::new(),
    };
    let request = support::request(method, &chunk).uri(format!("/v1/volumes/41/chunks/{chunk}"));
    fixture.send(request.body(Full::new(body)).unwrap()).await.status.as_u16()
}

/// Waits until the last heartbeat satisfies a condition.
async fn wait_for_report(directory: &FakeDirectory, condition: impl Fn(&VolumeReport) -> bool) {
    let since = Instant::now();
    loop {
        let last =
            directory.heartbeats.lock().last().map(|(_, heartbeat)| heartbeat.report.clone());
        if last.as_ref().is_some_and(&condition) {
            return;
        }
        assert!(since.elapsed() < Duration::from_secs(60), "not within 60 s: {last:?}");
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
}

#[tokio::test]
async fn a_hung_disk_gets_no_chunks_until_it_responds() {
    let fixture = ServerFixture::new().await;
    let directory = Arc::new(FakeDirectory::default());
    let _sender = start_heartbeats(&fixture, &directory);
    wait_for_report(&directory, |report| report.failed.is_none()).await;
    assert_eq!(send(&fixture, "PUT", 1).await, 201);

    fixture.disk.fail(DiskCall::SyncData, HANG);
    let observe = async {
        let hangs = |why: &String| why.contains("hangs");
        wait_for_report(&directory, |r| r.failed.as_ref().is_some_and(hangs) && r.score == 0).await;
        assert!(fixture.server.health().is_err(), "the server's only volume hangs");
        assert_eq!(send(&fixture, "PUT", 3).await, 503, "rejected without waiting");
        assert_eq!(send(&fixture, "GET", 1).await, 200, "reads still work");
        fixture.disk.fail(DiskCall::SyncData, 0);
    };
    let (stuck, ()) = tokio::join!(send(&fixture, "PUT", 2), observe);
    assert_eq!(stuck, 201, "the write was slow, but is durable");
    wait_for_report(&directory, |report| report.failed.is_none() && report.score > 0).await;
    assert_eq!(send(&fixture, "PUT", 3).await, 201);
}

#[tokio::test]
async fn hung_reads_are_detected_although_space_queries_succeed() {
    let fixture = ServerFixture::new().await;
    let directory = Arc::new(FakeDirectory::default());
    let _sender = start_heartbeats(&fixture, &directory);
    wait_for_report(&directory, |report| report.failed.is_none()).await;
    assert_eq!(send(&fixture, "PUT", 1).await, 201);

    fixture.disk.fail(DiskCall::Read, HANG);
    let observe = async {
        wait_for_report(&directory, |r| r.failed.as_ref().is_some_and(|why| why.contains("hangs")))
            .await;
        fixture.disk.fail(DiskCall::Read, 0);
    };
    let (stuck, ()) = tokio::join!(send(&fixture, "GET", 1), observe);
    assert_eq!(stuck, 200);
    wait_for_report(&directory, |report| report.failed.is_none()).await;
}

#[tokio::test]
async fn a_disk_that_turned_read_only_is_noticed_before_anybody_writes() {
    let fixture = ServerFixture::new().await;
    let directory = Arc::new(FakeDirectory::default());
    let _sender = start_heartbeats(&fixture, &directory);
    wait_for_report(&directory, |report| report.failed.is_none()).await;
    assert_eq!(send(&fixture, "PUT", 1).await, 201);
    assert!(fixture.server.warnings().is_empty());

    fixture.disk.read_only.store(true, Ordering::SeqCst);
    let is_read_only = |why: &String| why.contains("is read-only");
    wait_for_report(&directory, |r| r.failed.as_ref().is_some_and(is_read_only) && r.score == 0)
        .await;
    assert!(is_read_only(&fixture.server.warnings()[0]));
    assert_eq!(send(&fixture, "PUT", 2).await, 503);
    assert_eq!(send(&fixture, "GET", 1).await, 200);

    fixture.disk.read_only.store(false, Ordering::SeqCst);
    wait_for_report(&directory, |report| report.failed.is_none() && report.score > 0).await;
    assert_eq!(send(&fixture, "PUT", 2).await, 201);
}

#[tokio::test(start_paused = true)]
async fn every_kind_of_shortage_is_reported_and_allows_reads_and_deletes() {
    let fixture = ServerFixture::new().await;
    let directory = Arc::new(FakeDirectory::default());
    let _sender = start_heartbeats(&fixture, &directory);
    wait_seconds(1).await;
    let disk = &fixture.disk;
    let causes: [(&str, &dyn Fn(bool)); 3] = [
        ("its reserve is", &|full| disk.free.store(u64::from(full), Ordering::SeqCst)),
        ("200 inodes are free", &|full| *disk.inodes.lock() = full.then_some(200)),
        ("quota", &|full| disk.fail(DiskCall::Write, if full { EDQUOT } else { 0 })),
    ];
    for (message, set_full) in causes {
        assert_eq!(send(&fixture, "PUT", 1).await, 201, "{message}");
        set_full(true);
        assert_eq!(send(&fixture, "PUT", 2).await, 507, "{message}");
        wait_seconds(10).await;
        let VolumeReport { score, failed, vitals, .. } = directory.last_heartbeat().report;
        assert_eq!((score, failed), (0, None), "{message}");
        assert!(vitals.shortage.as_ref().unwrap().contains(message), "{vitals:?}");
        assert_eq!(send(&fixture, "GET", 1).await, 200, "{message}");
        assert_eq!(send(&fixture, "DELETE", 1).await, 204, "{message}");
        set_full(false);
        wait_for_report(&directory, |report| report.score > 0 && report.vitals.shortage.is_none())
            .await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_read_only_volume_stays_open_for_repairs_after_it_is_abandoned() {
    let fixture = ServerFixture::new().await;
    let directory = Arc::new(FakeDirectory::default());
    let _sender = start_heartbeats(&fixture, &directory);
    let abandoned = [fixture.server.volumes().all()[0].identity().identity].into();
    let is_locked = || std::fs::File::open(fixture.paths().lock()).unwrap().try_lock().is_err();
    fixture.server.open_mounted_disks(&abandoned).await.unwrap();
    wait_seconds(3).await;
    assert!(is_locked(), "a volume that works stays open");
    fixture.disk.read_only.store(true, Ordering::SeqCst);
    wait_seconds(3).await;
    assert!(
        is_locked() && fixture.server.has_missing_disks(),
        "the volume stays open, so that its chunks can be read"
    );
    fixture.server.open_mounted_disks(&abandoned).await.unwrap();
    wait_seconds(3).await;
    assert!(is_locked());
}

#[tokio::test]
async fn chunks_that_a_read_misses_or_cannot_read_are_reported() {
    let fixture = ServerFixture::new().await;
    let [intact, bad_sector, bad_inode, missing] = [1, 2, 3, 4].map(support::name);
    for name in [intact, bad_sector, bad_inode] {
        let put = fixture.put(&name, support::chunk(&name, name.blob, 1000)).await;
        assert!(put.status.is_success(), "{}", put.text());
    }
    assert!(fixture.get(&intact).await.body.is_ok());
    for (call, name) in [(DiskCall::Read, bad_sector), (DiskCall::Open, bad_inode)] {
        fixture.disk.fail(call, EIO);
        let response = fixture.get(&name).await;
        assert!(response.body.is_err() || !response.status.is_success(), "{call:?}");
        fixture.disk.fail(call, 0);
    }
    assert!(!fixture.get(&missing).await.status.is_success());

    let directory = Arc::new(FakeDirectory::default());
    let _sender = start_heartbeats(&fixture, &directory);
    wait_for_report(&directory, |_| true).await;
    assert_eq!(directory.last_heartbeat().damaged, [bad_sector, bad_inode, missing]);
}

#[tokio::test(start_paused = true)]
async fn a_capability_deletes_only_what_the_metadata_releases() {
    let fixture = ServerFixture::new().await;
    for chunk in [support::name(1), support::name(2)] {
        fixture.put(&chunk, support::chunk(&chunk, chunk.blob, 100)).await;
    }
    // The volume keeps its ID while the heartbeats are not polled.
    let directory = Arc::new(FakeDirectory::default());
    let _heartbeats = fixture.server.run_heartbeats(directory, std::future::pending());
    for (chunk, status) in [(support::name(1), 204), (support::name(2), 403)] {
        let capability =
            support::capabilities().mint(&chunk.blob, VolumeId(1), Verbs::DELETE, u64::MAX);
        let request =
            support::anonymous_request("DELETE", &chunk).header(CAPABILITY, capability.to_text());
        let response = fixture.send(request.body(Full::new(Bytes::new())).unwrap()).await;
        assert_eq!(response.status.as_u16(), status);
    }
    assert_eq!(fixture.chunks().len(), 1);
}
