use super::*;
use meta::packs::PackUse;
use model::{Extent, Method};

fn at(hour: u64) -> LogTime {
    LogTime::MIN + std::time::Duration::from_hours(hour)
}

fn id(n: u64) -> BlobId {
    BlobId(u128::from(n).to_be_bytes())
}

/// A pack that was stored in hour 100.
fn pack(n: u64, policy: &str, kib: u64) -> StoredPack {
    let extent = Extent {
        blob: id(n),
        origin: id(n),
        policy: policy.parse().unwrap(),
        method: Method::Copies { copies: 1 },
        chunk_blocks: 1,
        metachunks: Vec::new(),
    };
    let used =
        PackUse { objects: 1, bytes: kib << 10, content_bytes: kib << 10, ..PackUse::default() };
    StoredPack { extent, created: at(100), usage: used }
}

/// Packs of the policy A with these amounts of KiB in use, numbered from 0.
fn queue_of(kibs: impl IntoIterator<Item = u64>) -> CompactionQueue {
    let mut queue = CompactionQueue::default();
    (0..)
        .zip(kibs)
        .for_each(|(n, kib)| queue.track(&Config::default(), &pack(n, "A", kib), at(0), false));
    queue
}

#[test]
fn unused_bytes_make_a_pack_due() {
    // Each case: the hour of the first deletion, the hour of falling below half, and the expected hour of compaction.
    let cases = [
        (None, None, None),
        (Some(101), None, Some(821)),
        (Some(100), Some(100), Some(100)),
        (Some(101), Some(103), Some(106)),
        (Some(101), Some(200), Some(224)),
        (Some(101), Some(810), Some(821)),
    ];
    let time = |hour: Option<u64>| hour.map(at);
    for (removed, sparse, expected) in cases {
        let mut pack = pack(0, "A", 1);
        (pack.usage.first_removed, pack.usage.below_half) = (time(removed), time(sparse));
        assert_eq!(due(&Config::default(), &pack), time(expected), "{removed:?}, {sparse:?}");
    }
}

#[test]
fn a_thin_pack_joins_a_new_one_that_is_not_smaller() {
    let cases: [(&[u64], &str, u64, &[u64]); 6] = [
        (&[5], "A", 4, &[]),
        (&[4], "A", 4, &[0]),
        (&[4], "B", 4, &[]),
        (&[16, 33, 4, 8], "A", 4, &[2, 3, 0]),
        (&[4096], "A", 4096, &[]),
        (&[3000, 3000], "A", 3000, &[0]),
    ];
    for (thin, policy, kib, expected) in cases {
        let policy = policy_of(&pack(0, policy, 1).extent);
        let taken = queue_of(thin.to_vec()).take_thin(&Config::default(), &policy, kib << 10);
        assert_eq!(taken, Vec::from_iter(expected.iter().copied().map(id)), "{thin:?} into {kib}");
    }
}

#[test]
fn due_packs_of_one_policy_share_a_new_pack() {
    let (config, mut queue) = (Config::default(), CompactionQueue::default());
    for (n, (policy, kib)) in (0..).zip([("A", 5000), ("B", 1), ("A", 9000), ("A", 3000)]) {
        let mut pack = pack(n, policy, kib);
        pack.usage.first_removed = Some(at(0));
        queue.track(&config, &pack, at(720), false);
    }
    let taken: Vec<_> =
        std::iter::from_fn(|| queue.take_due(&config)).map(|batch| batch.packs).collect();
    assert_eq!(taken, [vec![id(0), id(3)], vec![id(1)], vec![id(2)]]);
}

#[test]
fn tracked_thin_packs_are_bounded_and_refreshed_by_reviews() {
    let mut queue = queue_of(1..1030);
    assert_eq!(queue.thin.len(), MAX_THIN_PACKS);
    queue.forget_thin(Some(id(3)), None);
    queue.forget_thin(None, Some(id(1)));
    assert_eq!(Vec::from_iter(queue.thin.into_keys()), [id(2), id(3)]);
}

#[test]
fn a_full_cluster_compacts_the_sparsest_packs_first_into_small_ones() {
    let (config, mut queue) = (Config::default(), CompactionQueue::default());
    for (n, kib) in (0..).zip([7100, 7000, 1500, 900, 800]) {
        let mut pack = pack(n, "A", kib);
        pack.usage.content_bytes = 8000 << 10;
        queue.track(&config, &pack, at(0), true);
    }
    let taken: Vec<_> =
        std::iter::from_fn(|| queue.take_due(&config)).map(|batch| batch.packs).collect();
    assert_eq!(taken, [vec![id(4), id(3)], vec![id(2)], vec![id(1)]]);
}
