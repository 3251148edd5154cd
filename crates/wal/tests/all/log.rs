//! The individual calls, group commit, and the lifecycle of segments.

use crate::support::model::observe;
use crate::support::{AppendSynced, entries, new_disk, open, segments, slow_disk, small_config};
use bytes::Bytes;
use std::sync::Arc;
use std::time::Duration;
use wal::{Config, Error, LogEntry, Wal};

#[tokio::test]
async fn entries_are_visible_before_they_are_durable_and_bounded_in_bytes() {
    let wal = open(&new_disk(), small_config()).await.unwrap();
    let (send, done) = tokio::sync::oneshot::channel();
    let done_call = Box::new(move |result| drop(send.send(result)));
    wal.append(3, entries(5, 4, 100), done_call).await.unwrap();
    assert_eq!(wal.bounds(3), Some((5, 8)));
    let indexes = async |range, bytes| -> Vec<u64> {
        let read_back = wal.entries(3, range, bytes).await.unwrap();
        read_back.into_iter().map(|entry| entry.index).collect()
    };
    assert_eq!(indexes(0..100, 200).await, [5, 6]);
    assert_eq!(indexes(6..8, 1 << 20).await, [6, 7]);
    assert_eq!(indexes(7..9, 0).await, [7], "one entry is always returned");
    assert_eq!(indexes(9..12, 1 << 20).await, [0; 0]);
    assert_eq!(wal.bytes_after(3, 6), 200);
    assert_eq!((wal.bytes_after(3, 0), wal.bytes_after(3, 8), wal.bytes_after(4, 0)), (400, 0, 0));
    done.await.unwrap().unwrap();
}

#[tokio::test]
async fn gaps_and_oversized_calls_are_rejected_and_change_nothing() {
    let wal = open(&new_disk(), small_config()).await.unwrap();
    wal.append_synced(1, entries(10, 2, 1)).await.unwrap();
    let assert_gap = |result, expected_index, given_index| match result {
        Err(Error::Gap { group: 1, expected, found }) => {
            assert_eq!((expected, found), (expected_index, given_index))
        }
        other => panic!("{other:?}"),
    };
    assert_gap(wal.append_synced(1, entries(11, 1, 1)).await, 12, 11);
    assert_gap(wal.append_synced(1, entries(13, 1, 1)).await, 12, 13);
    let mut holed = entries(12, 3, 1);
    holed.remove(1);
    assert_gap(wal.append_synced(1, holed).await, 13, 14);
    assert_eq!(wal.bounds(1), Some((10, 11)));
    wal.purge(1, 20, Bytes::from_static(b"m")).await.unwrap();
    assert_eq!((wal.bounds(1), wal.purged(1)), (None, Some((20, Bytes::from_static(b"m")))));
    wal.purge(1, 15, Bytes::from_static(b"older")).await.unwrap();
    assert_gap(wal.append_synced(1, entries(12, 1, 1)).await, 21, 12);
    wal.append_synced(1, entries(21, 3, 1)).await.unwrap();
    wal.truncate(1, 22).await.unwrap();
    wal.append_synced(1, entries(22, 1, 9)).await.unwrap();
    assert_eq!(wal.bounds(1), Some((21, 22)));
    let large = Bytes::from(vec![0; wal::MAX_VALUE_BYTES + 1]);
    assert!(matches!(wal.put(1, 0, large).await, Err(Error::TooLarge { .. })));
    let payload = Bytes::from(vec![0; wal::MAX_ENTRY_BYTES + 1]);
    let result = wal.append_synced(1, vec![LogEntry { index: 23, payload }]).await;
    assert!(matches!(result, Err(Error::TooLarge { .. })));
}

#[tokio::test]
async fn a_close_is_final_and_releases_the_directory() {
    let disk = new_disk();
    let wal = open(&disk, small_config()).await.unwrap();
    assert!(matches!(open(&disk, small_config()).await, Err(Error::Locked { .. })));
    wal.append_synced(1, entries(0, 3, 4)).await.unwrap();
    wal.put_later(2, 1, Bytes::from_static(b"later")).await.unwrap();
    let other = wal.clone();
    wal.close().await.unwrap();
    assert!(matches!(other.flush().await, Err(Error::Closed)));
    assert!(matches!(other.close().await, Err(Error::Closed)));
    let wal = open(&disk, small_config()).await.unwrap();
    assert_eq!((wal.groups(), wal.bounds(1)), (vec![1, 2], Some((0, 2))));
    assert_eq!(wal.get(2, 1), Some(Bytes::from_static(b"later")));
    wal.drop_group(1).await.unwrap();
    assert_eq!((wal.groups(), wal.bounds(1)), (vec![2], None));
    drop(wal);
}

#[tokio::test(start_paused = true)]
async fn put_later_waits_for_the_next_sync_or_for_idleness() {
    let disk = new_disk();
    let wal = open(&disk, small_config()).await.unwrap();
    tokio::time::sleep(Duration::from_secs(5)).await;
    let before = disk.file_syncs();
    for value in 0..10u8 {
        wal.put_later(1, 0, Bytes::from(vec![value])).await.unwrap();
    }
    tokio::time::sleep(Duration::from_millis(10)).await;
    assert_eq!(disk.file_syncs(), before);
    assert_eq!(wal.get(1, 0), Some(Bytes::from(vec![9])));
    wal.append_synced(1, entries(1, 1, 1)).await.unwrap();
    assert_eq!(disk.file_syncs(), before + 1);
    wal.put_later(1, 0, Bytes::from_static(b"last")).await.unwrap();
    tokio::time::sleep(Duration::from_secs(5)).await;
    let syncs = disk.file_syncs();
    assert_eq!(syncs, before + 3, "one sync for the value, and one for a mark");
    tokio::time::sleep(Duration::from_secs(500)).await;
    assert_eq!(disk.file_syncs(), syncs, "an idle log does nothing");
}

/// On one thread, so that the number of waiting appends does not depend on the machine's speed.
#[tokio::test]
async fn many_appends_share_few_syncs() {
    let disk = slow_disk(Duration::from_millis(3));
    let wal = open(&disk, Config { segment_bytes: 1 << 20, ..small_config() }).await.unwrap();
    let before = disk.file_syncs();
    let mut tasks = tokio::task::JoinSet::new();
    for group in 0..100 {
        let wal = wal.clone();
        tasks.spawn(async move { wal.append_synced(group, entries(1, 1, 100)).await });
    }
    tasks.join_all().await.into_iter().for_each(|result| result.unwrap());
    let syncs = disk.file_syncs() - before;
    assert!(syncs < 20, "{syncs} syncs for 100 appends");
    wal.close().await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn the_queue_is_bounded_in_bytes() {
    let disk = slow_disk(Duration::from_millis(250));
    let wal = open(&disk, Config { queue_bytes: 4096, ..small_config() }).await.unwrap();
    let append = |index| wal.append(1, entries(index, 1, 3000), Box::new(|_| ()));
    let before = disk.file_syncs();
    append(1).await.unwrap();
    // The call is cancelled while it waits, unless this thread stalls for as long as the sync takes.
    match tokio::time::timeout(Duration::from_millis(20), append(2)).await {
        Ok(appended) => appended.unwrap(),
        Err(_) => append(2).await.unwrap(),
    }
    assert!(disk.file_syncs() > before, "the queue has no space before the first sync");
    // A call that is larger than the queue is accepted once the queue is empty.
    wal.append_synced(1, entries(3, 1, 100_000)).await.unwrap();
    assert_eq!(wal.bounds(1), Some((1, 3)));
}

#[tokio::test]
async fn space_below_the_reserve_is_reported_as_low() {
    let disk = new_disk();
    let config = Config { reserve_bytes: 1000, ..small_config() };
    let wal = open(&disk, config).await.unwrap();
    for (free, low) in [(999, true), (1000, false)] {
        disk.faults_mut().free = Some(free);
        let space = wal.space().await.unwrap();
        assert_eq!((space.free, space.low), (free, low));
    }
}

#[tokio::test(start_paused = true)]
async fn an_idle_group_does_not_pin_old_segments() {
    let disk = new_disk();
    let wal = open(&disk, small_config()).await.unwrap();
    wal.append_synced(9, entries(1, 3, 30)).await.unwrap();
    wal.put(9, 0, Bytes::from_static(b"vote")).await.unwrap();
    wal.purge(8, 77, Bytes::from_static(b"mark")).await.unwrap();
    for index in 1..500 {
        wal.append_synced(1, entries(index, 1, 100)).await.unwrap();
        if index % 10 == 0 {
            wal.purge(1, index - 5, Bytes::new()).await.unwrap();
        }
        assert!(wal.stats().segments <= 6, "{:?}", wal.stats());
    }
    tokio::time::sleep(Duration::from_secs(5)).await;
    let stats = wal.stats();
    assert_eq!(stats.segments, segments(&disk).len());
    assert_eq!(stats.bytes, segments(&disk).iter().map(|(_, b)| b.len() as u64).sum::<u64>());
    assert!(stats.segments <= 3, "{stats:?}");
    assert_eq!((stats.groups, stats.entries), (3, 3 + 499 - 485));
    let before = observe(&wal).await.unwrap();
    wal.close().await.unwrap();
    let wal = open(&disk, small_config()).await.unwrap();
    assert_eq!(observe(&wal).await.unwrap(), before);
    assert_eq!(wal.entries(9, 1..4, 1 << 20).await.unwrap(), entries(1, 3, 30));
    assert_eq!(wal.get(9, 0), Some(Bytes::from_static(b"vote")));
    assert_eq!(wal.purged(8), Some((77, Bytes::from_static(b"mark"))));
}

#[tokio::test(start_paused = true)]
async fn restarts_do_not_pile_up_segments() {
    let disk = new_disk();
    for index in 1..50 {
        let wal = open(&disk, small_config()).await.unwrap();
        wal.append_synced(1, entries(index, 1, 20)).await.unwrap();
        wal.close().await.unwrap();
    }
    let wal = open(&disk, small_config()).await.unwrap();
    tokio::time::sleep(Duration::from_secs(5)).await;
    assert!(wal.stats().segments <= 10, "{:?}", wal.stats());
    assert_eq!(wal.bounds(1), Some((1, 49)));
}

#[tokio::test(flavor = "multi_thread")]
async fn reads_are_correct_during_rotation_and_compaction() {
    let disk = slow_disk(Duration::from_micros(50));
    let wal = open(&disk, Config { cache_bytes: 0, ..small_config() }).await.unwrap();
    let mut tasks = tokio::task::JoinSet::new();
    for group in 0..4u64 {
        let (wal, reader) = (wal.clone(), wal.clone());
        tasks.spawn(async move {
            let group_id = group as u32;
            for index in 0..300 {
                wal.append_synced(group_id, entries(index, 1, 60)).await.unwrap();
                // The first group keeps its entries, so that old segments must be compacted.
                if group > 0 && index % 7 == 0 {
                    wal.purge(group_id, index.saturating_sub(10), Bytes::new()).await.unwrap();
                }
            }
        });
        tasks.spawn(async move {
            for _ in 0..200 {
                let read_back =
                    reader.entries(group as u32, 0..u64::MAX, usize::MAX).await.unwrap();
                let first = read_back.first().map_or(0, |entry| entry.index);
                assert_eq!(read_back, entries(first, read_back.len() as u64, 60));
                tokio::task::yield_now().await;
            }
        });
    }
    tasks.join_all().await;
    let before = observe(&wal).await.unwrap();
    wal.close().await.unwrap();
    let wal = open(&disk, small_config()).await.unwrap();
    assert_eq!(observe(&wal).await.unwrap(), before);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_log_works_on_a_real_file_system() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("deep/log");
    let config = Config { segment_bytes: 64 << 10, cache_bytes: 1000, ..Config::default() };
    let start = || Wal::open(Arc::new(disk::OsDisk), path.clone(), config.clone());
    let wal = start().await.unwrap();
    assert!(matches!(start().await, Err(Error::Locked { .. })));
    for index in 0..50 {
        let (a, b) = (wal.clone(), wal.clone());
        let one = a.append_synced(1, entries(index * 10, 10, 300));
        let two = b.append_synced(2, entries(index * 10, 10, 30));
        let (one, two) = tokio::join!(one, two);
        one.and(two).unwrap();
    }
    wal.purge(1, 400, Bytes::from_static(b"term")).await.unwrap();
    let before = observe(&wal).await.unwrap();
    assert!(wal.space().await.unwrap().free > 0);
    wal.close().await.unwrap();
    let wal = start().await.unwrap();
    assert_eq!(observe(&wal).await.unwrap(), before);
    wal.close().await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn segments_grow_with_the_log_and_shrink_after_a_purge() {
    const MIB: u64 = 1 << 20;
    let disk = new_disk();
    disk.faults_mut().free = Some(1 << 40);
    let config = || Config { segment_bytes: 16 * MIB, ..small_config() };
    let wal = open(&disk, config()).await.unwrap();
    assert!(wal.stats().bytes < 3 * MIB);
    for index in 0..9 {
        wal.append_synced(1, entries(index, 1, 3 << 19)).await.unwrap();
        // An idle group has an entry in every segment.
        wal.append_synced(2, entries(index, 1, 100)).await.unwrap();
    }
    assert!(wal.stats().segments <= 5, "{:?}", wal.stats());
    wal.purge(1, 8, Bytes::new()).await.unwrap();
    // Paused time passes only when the writer has nothing left to do.
    tokio::time::sleep(std::time::Duration::from_secs(5)).await;
    assert!(wal.stats().bytes < 4 * MIB, "{:?}", wal.stats());
    wal.close().await.unwrap();
    let wal = open(&disk, config()).await.unwrap();
    assert_eq!(wal.entries(2, 0..9, usize::MAX).await.unwrap(), entries(0, 9, 100));
}

#[tokio::test]
async fn a_small_batch_writes_the_blocks_of_the_next_ones() {
    const MIB: usize = 1 << 20;
    let disk = new_disk();
    disk.faults_mut().free = None;
    let wal = open(&disk, Config::default()).await.unwrap();
    // Marks the bytes behind the frames, appends an entry, and counts the marks that were overwritten.
    let written_ahead = async |index: u64, bytes: usize| {
        let (path, mut before) = segments(&disk).pop().unwrap();
        let frames_end = before.iter().rposition(|byte| ![0, 0xee].contains(byte)).unwrap() + 64;
        let marks_start = frames_end + bytes + 1024;
        before[marks_start..].fill(0xee);
        assert!(disk.overwrite_silently(&path, before));
        wal.append_synced(1, entries(index, 1, bytes)).await.unwrap();
        let (_, after) = segments(&disk).pop().unwrap();
        after[marks_start..].iter().filter(|byte| **byte == 0).count()
    };
    assert_eq!(written_ahead(1, MIB / 4).await, 0);
    assert!(written_ahead(2, 4096).await > MIB - 2048);
    assert_eq!(written_ahead(3, 4096).await, 0);
}

#[tokio::test(start_paused = true)]
async fn the_groups_in_the_oldest_segments_keep_the_log_over_its_budget() {
    const MIB: u64 = 1 << 20;
    let disk = new_disk();
    disk.faults_mut().free = Some(1 << 40);
    let wal = open(&disk, Config::default()).await.unwrap();
    wal.set_budget(16 * MIB);
    for (group, count, expected) in [(1, 24, vec![]), (2, 48, vec![1, 2]), (3, 16, vec![1, 2])] {
        for index in 1..=count {
            wal.append_synced(group, entries(index, 1, 256 << 10)).await.unwrap();
        }
        assert_eq!(wal.groups_over_budget(), expected);
    }
    assert!(segments(&disk).iter().all(|(_, bytes)| bytes.len() < 3 << 20));
    for (group, last) in [(1, 24), (2, 48)] {
        wal.purge(group, last, Bytes::new()).await.unwrap();
    }
    tokio::time::sleep(Duration::from_secs(5)).await;
    assert!(wal.file_bytes() < 8 * MIB && wal.groups_over_budget().is_empty());
}

#[tokio::test(start_paused = true)]
async fn a_rewrite_leaves_no_purged_entry_in_any_file() {
    let disk = new_disk();
    let wal = open(&disk, small_config()).await.unwrap();
    let secret = Bytes::from_static(b"a deleted object");
    for index in 1..=20 {
        wal.append_synced(1, entries(index, 1, 300)).await.unwrap();
        wal.append_synced(2, vec![LogEntry { index, payload: secret.clone() }]).await.unwrap();
    }
    wal.purge(2, 20, Bytes::new()).await.unwrap();
    tokio::time::sleep(Duration::from_secs(5)).await;
    let has_secret = || {
        let files = segments(&disk);
        files.iter().any(|(_, bytes)| bytes.windows(secret.len()).any(|part| part == &secret[..]))
    };
    assert!(has_secret());
    wal.rewrite().await.unwrap();
    assert!(!has_secret());
    disk.lose_power();
    let wal = open(&disk, small_config()).await.unwrap();
    assert_eq!(wal.entries(1, 0..99, 1 << 20).await.unwrap(), entries(1, 20, 300));
}
