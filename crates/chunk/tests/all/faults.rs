//! Failing disks: which writes are acknowledged, which files remain, and which volumes keep working.

use crate::support::{
    self, BufferedResponse, ServerFixture, chunk,
    disk::{DiskCall, EIO, EMFILE, EMLINK, ENOMEM, ENOSPC, HANG},
    index::PanickingIndexes,
    make_volume, name, request,
};
use ::chunk::{ChunkDependencies, ChunkServer, VolumeError, volume::Volume};
use bytes::Bytes;
use disk::OsDisk;
use http::StatusCode;
use http_body_util::Full;
use std::{
    sync::{Arc, atomic::Ordering},
    time::Duration,
};

async fn put(fixture: &ServerFixture, n: u32) -> BufferedResponse {
    fixture.put(&name(n), chunk(&name(n), name(n).blob, 600_000)).await
}

#[tokio::test]
async fn a_read_uses_the_disk_only_from_the_first_miss_of_the_page_cache() {
    let fixture = ServerFixture::new().await;
    let stored = chunk(&name(1), name(1).blob, 4 << 20);
    assert_eq!(fixture.put(&name(1), stored.clone()).await.status, StatusCode::CREATED);
    fixture.disk.fail(DiskCall::Open, EIO);
    for (cached_bytes, read_errno) in [(1, 0), (300_000, 0), (u64::MAX, EIO)] {
        fixture.disk.cached_bytes.store(cached_bytes, Ordering::SeqCst);
        fixture.disk.fail(DiskCall::Read, read_errno);
        assert!(fixture.get(&name(1)).await.body.unwrap() == stored, "{cached_bytes} cached bytes");
    }
}

#[tokio::test]
async fn a_failed_write_or_sync_takes_the_volume_out_of_service() {
    for (call, errno, status) in [
        (DiskCall::SyncData, ENOMEM, StatusCode::SERVICE_UNAVAILABLE),
        (DiskCall::Write, EIO, StatusCode::SERVICE_UNAVAILABLE),
        (DiskCall::SyncData, EIO, StatusCode::SERVICE_UNAVAILABLE),
        (DiskCall::Rename, EIO, StatusCode::SERVICE_UNAVAILABLE),
        (DiskCall::SyncDir, EIO, StatusCode::GATEWAY_TIMEOUT),
    ] {
        let fixture = ServerFixture::new().await;
        assert_eq!(put(&fixture, 1).await.status, StatusCode::CREATED);
        fixture.disk.fail(call, errno);
        let failed = put(&fixture, 2).await;
        assert_eq!(failed.status, status, "{call:?}");
        // The volume stays out of service, even if the disk works again.
        fixture.disk.fail(call, 0);
        for result in [put(&fixture, 3).await, fixture.get(&name(1)).await] {
            assert_eq!(result.status, StatusCode::SERVICE_UNAVAILABLE, "{call:?}");
            assert!(result.text().contains("failed"), "{}", result.text());
        }
        assert!(fixture.server.health().unwrap_err().contains("os error"));
        fixture.wait_for_cleanup().await;
        assert_eq!(fixture.chunks(), [name(1).to_string()], "{call:?}");
    }
}

#[tokio::test]
async fn a_full_disk_rejects_the_chunk_and_stays_in_service() {
    let fixture = ServerFixture::new().await;
    for call in
        [DiskCall::Open, DiskCall::Write, DiskCall::SyncData, DiskCall::Rename, DiskCall::SyncDir]
    {
        fixture.disk.fail(call, ENOSPC);
        let full = put(&fixture, 1).await;
        assert_eq!(full.status, StatusCode::INSUFFICIENT_STORAGE, "{call:?}");
        assert_eq!(full.header("x-cairn-kind"), "exhausted");
        fixture.wait_for_cleanup().await;
        assert!(fixture.chunks().is_empty(), "{call:?}");
        fixture.disk.fail(call, 0);
    }
    for (call, errno) in
        [(DiskCall::Open, EMFILE), (DiskCall::Open, ENOMEM), (DiskCall::SyncDir, EMFILE)]
    {
        fixture.disk.fail(call, errno);
        assert_eq!(put(&fixture, 1).await.status, StatusCode::SERVICE_UNAVAILABLE);
        assert!(fixture.chunks().is_empty());
        fixture.disk.fail(call, 0);
    }
    assert_eq!(put(&fixture, 1).await.status, StatusCode::CREATED);
    assert!(fixture.server.health().is_ok());
}

#[tokio::test]
async fn the_reserve_is_kept() {
    let fixture = ServerFixture::new().await;
    fixture.disk.free.store(1 << 20, Ordering::SeqCst);
    let full = put(&fixture, 1).await;
    assert_eq!(full.status, StatusCode::INSUFFICIENT_STORAGE);
    assert!(full.text().contains("reserve"), "{}", full.text());
    fixture.disk.free.store(0, Ordering::SeqCst);
    assert_eq!(put(&fixture, 1).await.status, StatusCode::CREATED);
}

#[tokio::test]
async fn an_unreadable_chunk_fails_the_response_and_not_the_volume() {
    let fixture = ServerFixture::new().await;
    put(&fixture, 1).await;
    fixture.disk.fail(DiskCall::Read, EIO);
    let broken = fixture.get(&name(1)).await;
    assert_eq!(broken.status, StatusCode::OK, "the headers were sent before the error");
    assert!(broken.body.is_err(), "a truncated body must not look complete");
    fixture.disk.fail(DiskCall::Read, 0);
    assert!(fixture.get(&name(1)).await.body.is_ok());

    // Another program truncates the file.
    let path = fixture.paths().chunk(&name(1));
    let file = std::fs::OpenOptions::new().write(true).open(&path).unwrap();
    let get = request("GET", &name(1)).body(Full::new(Bytes::new())).unwrap();
    let response = fixture.handler().respond(get).await;
    file.set_len(1000).unwrap();
    assert!(BufferedResponse::from(response).await.body.is_err());
}

#[tokio::test]
async fn a_clone_copies_the_data_at_the_hard_link_limit() {
    let fixture = ServerFixture::new().await;
    put(&fixture, 1).await;
    fixture.disk.fail(DiskCall::Link, EMLINK);
    let copy = request("COPY", &name(1)).header("destination", name(2).to_string());
    let copied = fixture.send(copy.body(Full::new(Bytes::new())).unwrap()).await;
    assert_eq!(copied.status, StatusCode::CREATED, "{}", copied.text());
    let (a, b) = (fixture.get(&name(1)).await, fixture.get(&name(2)).await);
    assert_eq!(a.body.unwrap(), b.body.unwrap());
    fixture.wait_for_cleanup().await;
    assert_eq!(fixture.server.volumes().all()[0].chunks(), 2);
}

async fn write_and_list(volume: &Volume) -> Result<(), VolumeError> {
    volume.engine()?.put(&name(1), None).await?.commit().await?;
    volume.engine()?.list("", 1).await.map(drop)
}

#[tokio::test]
async fn a_panic_at_any_step_affects_only_its_volume() {
    for step in ["open", "insert", "list", "close", "drop"] {
        let dir = tempfile::tempdir().unwrap();
        make_volume(&dir.path().join("v1"), 1);
        make_volume(&dir.path().join("v2"), 2);
        let config = support::config(dir.path(), &["v1", "v2"]);
        let dependencies = ChunkDependencies {
            indexes: Arc::new(PanickingIndexes(step)),
            ..ChunkDependencies::new(Arc::new(OsDisk))
        };
        let server = ChunkServer::open_with(config.clone(), dependencies).await.unwrap();
        match server.volumes().get(model::VolumeId(1)) {
            Ok(volume) => {
                let has_failed = write_and_list(&volume).await.is_err();
                assert_eq!(has_failed, ["insert", "list"].contains(&step), "{step}");
                assert_eq!(volume.health().failed().is_some(), has_failed, "{step}");
            }
            Err(_) => {
                assert!(server.volumes().unserved_reasons().concat().contains("panicked"), "{step}")
            }
        }
        server.reload(&config.volumes[1..], &Default::default()).await.unwrap();
        let [other] = &server.volumes().all()[..] else { panic!("one volume is left") };
        other.engine().unwrap().put(&name(1), None).await.unwrap().commit().await.unwrap();
        let lock = std::fs::File::open(dir.path().join("v1/lock")).unwrap();
        assert!(lock.try_lock().is_ok(), "{step}: the volume is closed");
    }
}

#[test]
fn a_hung_disk_does_not_exhaust_the_thread_pool() {
    let mut runtime = tokio::runtime::Builder::new_current_thread();
    runtime.enable_all().max_blocking_threads(64).build().unwrap().block_on(async {
        let fixture = ServerFixture::new().await;
        let engine = fixture.server.volumes().all()[0].engine().unwrap().clone();
        fixture.disk.fail(DiskCall::Open, HANG);
        let names: Vec<_> = (0..100).map(name).collect();
        let stuck = futures::future::join_all(names.iter().map(|name| engine.stat(name)));
        let other = async {
            // By then, every call has requested its thread.
            for _ in 0..10 {
                tokio::task::yield_now().await;
            }
            let work = tokio::task::spawn_blocking(|| ());
            let result = tokio::time::timeout(Duration::from_secs(30), work).await;
            fixture.disk.fail(DiskCall::Open, 0);
            result
        };
        assert!(tokio::join!(stuck, other).1.is_ok(), "not within 30 s: other work gets a thread");
    });
}
