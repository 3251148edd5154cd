//! Damage to durable frames prevents opening the log. Damage to other frames is a torn tail.

use crate::support::model::observe;
use crate::support::{
    self, AppendSynced, entries, new_disk, open, run_then_drop_runtime, segments, small_config,
};
use disk::testing::DiskDevice;
use std::path::PathBuf;
use std::time::Duration;
use wal::{Config, Error};

fn one_segment_config() -> Config {
    Config { segment_bytes: 64 << 10, ..small_config() }
}

/// A disk with ten batches in one segment, and that segment's written bytes. No frame proves that the last batch was
/// synced.
fn ten_batches() -> (DiskDevice, PathBuf, Vec<u8>) {
    let disk = new_disk();
    let task_disk = disk.clone();
    let work = async move {
        let wal = open(&task_disk, one_segment_config()).await.unwrap();
        for index in 1..=10 {
            wal.append_synced(7, entries(index, 1, 100)).await.unwrap();
        }
        wal
    };
    run_then_drop_runtime(work);
    let (path, bytes) = segments(&disk).pop().unwrap();
    let written = bytes.iter().rposition(|byte| *byte != 0).unwrap() + 1;
    (disk, path, bytes[..written].to_vec())
}

async fn expect_damage(disk: &DiskDevice) -> (PathBuf, u64) {
    let before = segments(disk);
    let error = open(disk, one_segment_config()).await.err().unwrap();
    assert_eq!(segments(disk), before, "a log that is not opened is not changed");
    match error {
        Error::Damaged { file, offset, .. } => (file, offset),
        other => panic!("{other}"),
    }
}

/// The length of a frame with 100 bytes of payload, which are padded to 104.
const FRAME_BYTES: usize = support::HEADER_BYTES + 104;

#[tokio::test]
async fn a_flipped_bit_before_the_last_batch_is_reported_with_its_offset() {
    let (disk, path, bytes) = ten_batches();
    let last = bytes.len().next_multiple_of(8) - FRAME_BYTES;
    for at in (0..last).filter(|at| !is_padding(&bytes, *at)) {
        let mut bad = bytes.clone();
        bad[at] ^= 0x10;
        disk.overwrite_silently(&path, bad);
        let (file, offset) = expect_damage(&disk).await;
        assert_eq!(file, path);
        assert!(offset as usize <= at && at < offset as usize + FRAME_BYTES, "byte {at}: {offset}");
    }
}

/// Padding is the only thing that no checksum covers.
fn is_padding(bytes: &[u8], at: usize) -> bool {
    let mut offset = 0;
    while offset + support::HEADER_BYTES <= bytes.len() {
        let length = u32::from_le_bytes(bytes[offset + 4..offset + 8].try_into().unwrap());
        let end = offset + support::HEADER_BYTES + length as usize;
        let next = end.next_multiple_of(8);
        if (end..next).contains(&at) {
            return true;
        }
        offset = next;
    }
    false
}

#[tokio::test]
async fn a_flipped_bit_in_the_last_unproven_frame_counts_as_a_torn_write() {
    let (disk, path, mut bytes) = ten_batches();
    let last = bytes.len() - 60;
    bytes[last] ^= 1;
    disk.overwrite_silently(&path, bytes);
    let wal = open(&disk, one_segment_config()).await.unwrap();
    assert_eq!(wal.bounds(7), Some((1, 9)));
    let cut = segments(&disk).swap_remove(0).1.len();
    assert!(cut <= last && cut.is_multiple_of(8), "the tail is cut off, at {cut}");
    // New entries are not mixed with the torn tail, after this start or the next.
    wal.append_synced(7, entries(10, 2, 50)).await.unwrap();
    let before = observe(&wal).await.unwrap();
    wal.close().await.unwrap();
    let wal = open(&disk, one_segment_config()).await.unwrap();
    assert_eq!(observe(&wal).await.unwrap(), before);
}

#[tokio::test(start_paused = true)]
async fn after_a_second_of_idleness_or_a_close_the_last_frame_is_proven() {
    for close in [false, true] {
        let disk = new_disk();
        let wal = open(&disk, one_segment_config()).await.unwrap();
        wal.append_synced(7, entries(1, 1, 100)).await.unwrap();
        match close {
            true => wal.close().await.unwrap(),
            false => tokio::time::sleep(Duration::from_secs(2)).await,
        }
        let (path, mut bytes) = segments(&disk).pop().unwrap();
        let at = bytes.iter().rposition(|byte| *byte == 1).unwrap();
        bytes[at] ^= 1;
        disk.overwrite_silently(&path, bytes);
        disk.lose_power();
        expect_damage(&disk).await;
    }
}

#[tokio::test]
async fn a_hole_of_zeros_is_damage_and_not_the_end() {
    let (disk, path, bytes) = ten_batches();
    let mut bad = bytes.clone();
    let end = bad.len() - FRAME_BYTES - 40;
    bad[end - 3 * FRAME_BYTES..end].fill(0);
    disk.overwrite_silently(&path, bad);
    expect_damage(&disk).await;
}

#[tokio::test]
async fn a_missing_or_shortened_segment_is_reported() {
    let build = async || {
        let disk = new_disk();
        let wal = open(&disk, small_config()).await.unwrap();
        for index in 1..=60 {
            wal.append_synced(7, entries(index, 1, 100)).await.unwrap();
        }
        wal.close().await.unwrap();
        disk
    };
    let count = segments(&build().await).len();
    assert!(count > 4);
    for which in 0..count - 1 {
        let disk = build().await;
        let (path, bytes) = segments(&disk).swap_remove(which);
        disk.overwrite_silently(&path, bytes[..bytes.len() / 2].to_vec());
        assert_eq!(expect_damage(&disk).await.0, path);
        // Even if the segment's own frames are gone, later segments prove that they existed.
        disk.overwrite_silently(&path, Vec::new());
        assert_eq!(expect_damage(&disk).await.0, path);
        disk.remove_silently(&path);
        expect_damage(&disk).await;
    }
}

#[tokio::test]
async fn a_segment_of_a_newer_format_is_rejected() {
    let (disk, path, mut bytes) = ten_batches();
    // The index field of the first frame holds the format version.
    bytes[32] = 2;
    let length = u32::from_le_bytes(bytes[4..8].try_into().unwrap()) as usize;
    let crc = crc32fast::hash(&bytes[4..support::HEADER_BYTES + length]);
    bytes[..4].copy_from_slice(&crc.to_le_bytes());
    disk.overwrite_silently(&path, bytes);
    let error = open(&disk, one_segment_config()).await.err().unwrap();
    assert!(matches!(error, Error::Version { version: 2, .. }), "{error}");
}

#[tokio::test]
async fn a_stored_entry_that_rots_is_an_error_for_its_reader_only() {
    let disk = new_disk();
    let config = Config { cache_bytes: 0, ..one_segment_config() };
    let wal = open(&disk, config).await.unwrap();
    wal.append_synced(7, entries(1, 3, 100)).await.unwrap();
    let (path, mut bytes) = segments(&disk).pop().unwrap();
    let at = bytes.iter().rposition(|byte| *byte == 3).unwrap();
    bytes[at] ^= 1;
    disk.overwrite_silently(&path, bytes);
    assert_eq!(wal.entries(7, 1..3, usize::MAX).await.unwrap().len(), 2);
    let error = wal.entries(7, 1..4, usize::MAX).await.unwrap_err();
    assert!(matches!(error, Error::Corrupt { .. }), "{error}");
    wal.append_synced(7, entries(4, 1, 1)).await.unwrap();
}
