//! The choice of a code, and a goal's limit per host.

use super::{grid, volume};
use crate::{
    FailureDomains, MoveDecision, VolumeBalance, assess_code, choose_code, place, plan_move,
    replacements,
};
use model::{
    Administrative, BlobId, Extent, Failures, Liveness, Metachunk, Method, Spread, Volume,
    VolumeId, WriteId,
};
use proptest::prelude::*;

#[test]
fn typical_clusters_get_these_codes() {
    let table = [
        ((1, 1), (0, 0), Some((1, 0, true))),
        ((1, 2), (0, 1), Some((1, 1, false))),
        ((1, 6), (0, 2), Some((3, 2, true))),
        ((3, 1), (1, 1), Some((1, 2, false))),
        ((3, 2), (1, 0), Some((2, 1, true))),
        ((3, 2), (1, 1), Some((2, 3, true))),
        ((3, 4), (1, 1), Some((5, 4, true))),
        ((5, 4), (1, 1), Some((7, 3, true))),
        ((30, 12), (2, 1), Some((10, 3, true))),
        ((0, 0), (0, 0), None),
        ((1, 2), (0, 2), None),
        ((1, 12), (1, 0), None),
        ((3, 4), (255, 255), None),
    ];
    for (size, (hosts, disks), expected) in table {
        let volumes = grid(size.0, size.1);
        let code = choose_code(&Vec::from_iter(&volumes), Failures { hosts, disks });
        let code = code.map(|code| (code.method.data(), code.method.parity(), code.keeps_quorum));
        assert_eq!(code, expected, "{size:?}");
    }
}

#[test]
fn usable_bytes_decide_on_unequal_disks() {
    let disk = |(id, size): (u32, u64)| volume(id, &format!("h.d{id}"), size << 40, 100);
    let volumes: Vec<_> = (1..).zip([2, 2, 4, 4, 16, 16]).map(disk).collect();
    let (volumes, failures) = (Vec::from_iter(&volumes), Failures { hosts: 0, disks: 1 });
    let chosen = choose_code(&volumes, failures).unwrap();
    assert_eq!((chosen.method, chosen.usable), (Method::Erasure { data: 2, parity: 1 }, 24 << 40));
    let wider = assess_code(&volumes, failures, Method::Erasure { data: 4, parity: 1 });
    assert_eq!(wider.unwrap().usable, 16 << 40);
}

/// An extent of one metachunk.
fn extent(method: Method, volumes: &[VolumeId]) -> Extent {
    let volumes = volumes.iter().copied().map(Some).collect();
    Extent {
        blob: BlobId::NONE,
        origin: BlobId::NONE,
        policy: "P".parse().unwrap(),
        method,
        chunk_blocks: 1,
        metachunks: vec![Metachunk {
            length: 1000,
            write: WriteId(1),
            volumes,
            rewritten: Vec::new(),
            compression: None,
        }],
    }
}

/// Moves chunks until none needs to move, and returns their volumes.
fn settle(volumes: &[Volume], spread: Spread, mut placed: Vec<VolumeId>) -> Vec<VolumeId> {
    let load = |id: &VolumeId| (*id, model::Load { chunks: 100, bytes: 100_000 });
    let mut balance = VolumeBalance::new(volumes, &placed.iter().map(load).collect());
    let domains = FailureDomains::new(volumes);
    for seed in 0..100 {
        let metachunk = &extent(spread.method, &placed).metachunks[0];
        match plan_move((volumes, &domains), spread, metachunk, Some(&mut balance), seed) {
            MoveDecision::Move(position, to) => placed[usize::from(position)] = to,
            _ => return placed,
        }
    }
    panic!("the moves do not end");
}

#[test]
fn margins_leave_out_the_fullest_hosts_and_unusable_chunks() {
    let domains = FailureDomains::new(&grid(3, 4));
    let extent = extent(Method::Erasure { data: 2, parity: 4 }, &[1, 5, 9, 6, 10, 7].map(VolumeId));
    assert_eq!(domains.margins(&extent, |_, _, _| true), [4, 1, -1]);
    assert_eq!(domains.margins(&extent, |_, _, volume| volume.0 != 1), [3, 0, -2]);
    assert_eq!(domains.margins(&extent, |_, position, _| position != 1), [3, 1, -1]);
}

proptest! {
    #[test]
    fn writes_repairs_and_moves_keep_the_goal_whenever_it_fits(
        disks in prop::collection::vec((0..6u32, 1..20u64), 6..30),
        racks in 1..5u32,
        (hosts, more_disks) in (1..=2u8, 0..=2u8),
        seed: u64,
    ) {
        let disk = |(id, (host, size)): (u32, (u32, u64))| {
            volume(id, &format!("r{}.h{host}.d{id}", host % racks), size << 40, 100)
        };
        let volumes: Vec<_> = (1..).zip(disks).map(disk).collect();
        let failures = Failures { hosts, disks: more_disks };
        let Some(code) = choose_code(&Vec::from_iter(&volumes), failures) else { return Ok(()) };
        let (method, domains) = (code.method, FailureDomains::new(&volumes));
        let spread = Spread { method, per_host: failures.chunks_per_host(method).unwrap() };
        let survives = |placed: &[VolumeId]| {
            let margins = domains.margins(&extent(method, placed), |_, _, _| true);
            margins[usize::from(hosts)] >= more_disks.into()
        };
        let placed = place(&volumes, spread, &[], 0, seed).unwrap().volumes;
        prop_assert!(survives(&placed), "write");
        prop_assert!(survives(&settle(&volumes, spread, placed.clone())), "rebalance");

        let (gone, kept) = placed.split_at(1);
        let others: Vec<_> = volumes.iter().filter(|volume| volume.id != gone[0]).collect();
        if assess_code(&others, failures, method).is_some() {
            let target = replacements(&volumes, spread, kept, gone, 1, seed);
            prop_assert!(survives(&[kept, &target].concat()), "repair");
            let mut draining = volumes.clone();
            draining[gone[0].0 as usize - 1].administrative = Administrative::Draining;
            let drained = settle(&draining, spread, placed.clone());
            prop_assert!(!drained.contains(&gone[0]) && survives(&drained), "drain");
        }

        // While a host is down, writes exceed the limit. They are spread when the host is back.
        let mut degraded = volumes.clone();
        let is_lost = |volume: &&mut Volume| volume.location.host() == volumes[0].location.host();
        degraded.iter_mut().filter(is_lost).for_each(|volume| volume.liveness = Liveness::Down);
        if degraded.iter().filter(|volume| volume.takes_chunks()).count() >= method.width() {
            let placed = place(&degraded, spread, &[], 0, seed).unwrap().volumes;
            let locations: Vec<_> = placed.iter().copied().map(Some).collect();
            prop_assert!(survives(&placed) || domains.is_crowded(spread, &locations));
            prop_assert!(survives(&settle(&volumes, spread, placed)), "spreading");
        }
    }
}
