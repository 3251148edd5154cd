//! A failed write or sync stops the log, and nothing is acknowledged afterwards.

use crate::support::{
    self, AppendSynced, entries, new_disk, open, run_then_drop_runtime, segments, small_config,
};
use bytes::Bytes;
use disk::testing::DiskDevice;
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use wal::{Config, Error};

async fn assert_log_stops(break_disk: impl FnOnce(&DiskDevice), action: &str) {
    let disk = new_disk();
    let wal = open(&disk, small_config()).await.unwrap();
    wal.append_synced(1, entries(1, 3, 10)).await.unwrap();
    break_disk(&disk);
    let calls = Arc::new(AtomicU32::new(0));
    for index in 4..8 {
        let calls = calls.clone();
        let done = Box::new(move |result: Result<(), Error>| {
            assert!(matches!(result, Err(Error::Failed(_))));
            calls.fetch_add(1, Ordering::SeqCst);
        });
        wal.append(1, entries(index, 1, 10), done).await.unwrap();
    }
    let cause = wal.failed().await;
    assert!(matches!(&*cause, Error::Io { action: a, .. } if *a == action), "{cause}");
    assert_eq!(calls.load(Ordering::SeqCst), 4);
    // The disk is fine again, but its contents are not known.
    disk.faults_mut().syncs_fail = false;
    disk.faults_mut().writes_land_and_fail = false;
    let assert_failed =
        |result: Result<(), Error>| assert!(matches!(result, Err(Error::Failed(_))));
    assert_failed(wal.append_synced(1, entries(8, 1, 1)).await);
    assert_failed(wal.append_synced(1, entries(4, 1, 1)).await);
    assert_failed(wal.put(1, 0, Bytes::new()).await);
    assert_failed(wal.put_later(1, 0, Bytes::new()).await);
    assert_failed(wal.truncate(1, 1).await);
    assert_failed(wal.purge(1, 1, Bytes::new()).await);
    assert_failed(wal.drop_group(1).await);
    assert_failed(wal.flush().await);
    assert_failed(wal.close().await);
    assert_failed(wal.entries(1, 1..2, 10).await.map(drop));
    wal.failed().await;
    disk.lose_power();
    let wal = open(&disk, small_config()).await.unwrap();
    assert!(wal.bounds(1).is_some_and(|(first, last)| first == 1 && last >= 3));
}

#[tokio::test]
async fn a_failed_write_stops_the_log() {
    assert_log_stops(|disk| disk.faults_mut().writes_land_and_fail = true, "write").await;
}

#[tokio::test]
async fn a_failed_sync_stops_the_log() {
    assert_log_stops(|disk| disk.faults_mut().syncs_fail = true, "sync").await;
}

#[tokio::test]
async fn entries_read_back_after_a_failed_sync_are_written_again() {
    let disk = new_disk();
    let wal = open(&disk, small_config()).await.unwrap();
    wal.append_synced(1, entries(1, 3, 10)).await.unwrap();
    disk.faults_mut().syncs_fail = true;
    assert!(wal.append_synced(1, entries(4, 2, 10)).await.is_err());
    drop(wal);
    disk.faults_mut().syncs_fail = false;
    // The process starts again and reads its writes from the page cache. Their pages count as clean, so another sync
    // of that file would succeed and write nothing. Recovery must copy these entries to a new segment.
    let old = segments(&disk).pop().unwrap().0;
    let wal = open(&disk, small_config()).await.unwrap();
    assert_eq!(wal.bounds(1), Some((1, 5)));
    wal.close().await.unwrap();
    let mut bytes = segments(&disk).into_iter().find(|(path, _)| *path == old).unwrap().1;
    let payload_offset = bytes.windows(10).position(|bytes| *bytes == [4; 10]).unwrap();
    bytes.truncate(payload_offset - support::HEADER_BYTES);
    disk.overwrite_silently(&old, bytes);
    let wal = open(&disk, small_config()).await.unwrap();
    let read_back = wal.entries(1, 0..9, 1 << 20).await.unwrap();
    assert_eq!(read_back, entries(1, 5, 10));
}

#[tokio::test]
async fn pending_callbacks_get_an_error_when_the_runtime_stops() {
    let disk = new_disk();
    let callbacks = Arc::new(AtomicU32::new(0));
    let (task_disk, task_callbacks) = (disk.clone(), callbacks.clone());
    let wal = run_then_drop_runtime(async move {
        let wal = open(&task_disk, small_config()).await.unwrap();
        let done = Box::new(move |result: Result<(), Error>| {
            assert!(result.is_err());
            task_callbacks.fetch_add(1, Ordering::SeqCst);
        });
        wal.append(1, entries(1, 1, 1), done).await.unwrap();
        wal
    });
    assert_eq!(callbacks.load(Ordering::SeqCst), 1);
    assert!(matches!(*wal.failed().await, Error::Stopped));
    assert!(matches!(wal.flush().await, Err(Error::Failed(_))));
    // The lock was released with the writer.
    open(&disk, small_config()).await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn a_quota_causes_small_segments_and_reports_low_space() {
    let disk = new_disk();
    disk.faults_mut().free = Some(1 << 40);
    let config = || Config { segment_bytes: 16 << 20, ..small_config() };
    disk.faults_mut().quota = Some(4 << 20);
    let wal = open(&disk, config()).await.unwrap();
    assert!(wal.space().await.unwrap().low, "the quota leaves little space");
    wal.append_synced(1, entries(1, 3, 10)).await.unwrap();
    wal.close().await.unwrap();
    disk.faults_mut().quota = None;
    let wal = open(&disk, config()).await.unwrap();
    assert!(!wal.space().await.unwrap().low);
    assert_eq!(wal.bounds(1), Some((1, 3)));
}

#[tokio::test]
async fn segments_leave_the_reserve_free() {
    let disk = new_disk();
    let config = || Config { segment_bytes: 16 << 20, reserve_bytes: 100 << 20, ..small_config() };
    for (free, is_full_size) in [(110 << 20, false), (120 << 20, true)] {
        disk.faults_mut().free = Some(free);
        let wal = open(&disk, config()).await.unwrap();
        let longest = segments(&disk).into_iter().map(|(_, bytes)| bytes.len()).max();
        assert_eq!(longest.unwrap() >= 2 << 20, is_full_size, "{free} bytes are free");
        wal.close().await.unwrap();
    }
}

/// A log on a file system that copies on write. Returns how often it has asked for space, which `frees` grants.
async fn open_with_ballast(disk: &DiskDevice, frees: bool) -> (wal::Wal, Arc<AtomicU32>) {
    disk.faults_mut().copies_on_write = true;
    let wal = open(disk, small_config()).await.unwrap();
    let releases = Arc::new(AtomicU32::new(0));
    let (disk, count) = (disk.clone(), releases.clone());
    wal.set_space_release(Box::new(move |failures| {
        count.fetch_add(1, Ordering::SeqCst);
        disk.faults_mut().full = !frees;
        failures < 3
    }));
    (wal, releases)
}

#[tokio::test]
async fn a_write_to_a_full_disk_is_repeated_after_space_was_freed() {
    let disk = new_disk();
    let (wal, releases) = open_with_ballast(&disk, true).await;
    // Some of these batches begin a new segment.
    for index in 1..=20 {
        disk.faults_mut().full = true;
        wal.append_synced(1, entries(index, 1, 300)).await.unwrap();
    }
    assert_eq!(releases.load(Ordering::SeqCst), 20);
    disk.lose_power();
    let wal = open(&disk, small_config()).await.unwrap();
    assert_eq!(wal.entries(1, 0..99, 1 << 20).await.unwrap(), entries(1, 20, 300));
}

#[tokio::test]
async fn a_disk_that_stays_full_stops_the_log_and_a_sync_is_never_repeated() {
    for (is_full, expected_releases) in [(true, 3), (false, 0)] {
        let disk = new_disk();
        let (wal, releases) = open_with_ballast(&disk, false).await;
        disk.faults_mut().full = is_full;
        disk.faults_mut().syncs_fail = !is_full;
        wal.append_synced(1, entries(1, 1, 10)).await.unwrap_err();
        assert_eq!(releases.load(Ordering::SeqCst), expected_releases);
    }
}
