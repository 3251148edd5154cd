use super::*;
use meta::upkeep::{CANDIDATES, TargetLoad};
use model::{
    Administrative, ClusterId, NodeId, Partition, PartitionId, PartitionTable, Volume, WriteId,
};
use proptest::prelude::*;
use std::collections::{BTreeMap, BTreeSet};

/// One volume for each pair of host and state. State 1 is down, 2 is out, 3 is full, and any other is healthy.
fn map(shape: &[(u8, u8)]) -> ClusterMap {
    let volumes = (1u32..).zip(shape).map(|(id, (host, state))| Volume {
        id: VolumeId(id),
        identity: format!("{id:032x}"),
        address: "h:1".into(),
        location: format!("h{host}.d{id}").parse().unwrap(),
        capacity: 1 << 40,
        free: 1 << 39,
        score: if *state == 3 { 0 } else { 100 },
        liveness: if *state == 1 { Liveness::Down } else { Liveness::Up },
        administrative: if *state == 2 { Administrative::Out } else { Administrative::In },
        trouble: None,
        standing: Default::default(),
        vitals: Default::default(),
    });
    ClusterMap {
        classes: Default::default(),
        epoch: 1,
        cluster: ClusterId([1; 16]),
        nodes: Vec::new(),
        volumes: volumes.collect(),
        policies: Vec::new(),
        default_policy: "P".parse().unwrap(),
        partitions: vec![Partition { id: PartitionId(1), members: vec![NodeId(1)] }],
        slots: PartitionTable::even(1),
    }
}

fn metachunk(volumes: Vec<Option<VolumeId>>) -> Metachunk {
    Metachunk { length: 1, write: WriteId(1), volumes, rewritten: Vec::new(), compression: None }
}

#[test]
fn a_damaged_chunk_is_rebuilt_in_place_if_there_is_no_other_volume() {
    let map = map(&[(1, 0), (2, 0), (3, 0)]);
    let method = Method::Copies { copies: 3 };
    let metachunk = metachunk(vec![Some(VolumeId(1)), Some(VolumeId(2)), Some(VolumeId(3))]);
    assert_eq!(choose_targets(&map, method, &metachunk, &[1], 7), [(1, VolumeId(2))]);
    let both = choose_targets(&map, method, &metachunk, &[1, 2], 7);
    assert_eq!(
        both,
        [(1, VolumeId(2)), (2, VolumeId(3))],
        "neither volume gets the other's position"
    );
}

#[test]
fn bytes_are_balanced_by_weight_despite_uneven_chunk_sizes() {
    let mut map = map(&[(1, 0), (2, 0), (3, 0), (4, 0), (5, 0)]);
    map.volumes[4].capacity *= 2;
    let (load, mut bytes_by_volume) = (TargetLoad::default(), BTreeMap::<_, u64>::new());
    for number in 0..1000 {
        let draw = |at| {
            choose_targets(
                &map,
                Method::Copies { copies: 1 },
                &metachunk(vec![None]),
                &[0],
                number * CANDIDATES + at,
            )[0]
        };
        let bytes = if number % 10 == 0 { 1000 } else { 1 };
        let (_, volume) =
            load.least_loaded(&map, &Vec::from_iter((0..CANDIDATES).map(draw))).unwrap();
        load.add(volume, bytes);
        *bytes_by_volume.entry(volume.0).or_default() += bytes;
    }
    *bytes_by_volume.get_mut(&5).unwrap() /= 2;
    assert!(
        bytes_by_volume.values().all(|bytes| bytes.abs_diff(100_900 / 6) < 2500),
        "{bytes_by_volume:?}"
    );
}

#[test]
fn sources_are_up_and_intact_and_the_best_come_first() {
    let mut map = map(&[(1, 0), (1, 1), (2, 2), (2, 0), (3, 0)]);
    map.volumes[0].score = 10;
    let volumes = [1, 2, 3, 4, 5].map(|v| Some(VolumeId(v))).to_vec();
    let sources = sources(&map, &metachunk(volumes), &[4]);
    assert_eq!(sources, [(2, VolumeId(3)), (3, VolumeId(4)), (0, VolumeId(1))]);
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(400))]

    #[test]
    fn replacements_follow_the_placement_rules(
        shape in prop::collection::vec((0..6u8, 0..8u8), 4..40),
        method in prop_oneof![
            (2..5u8).prop_map(|copies| Method::Copies { copies }),
            (2..7u8, 1..4u8).prop_map(|(data, parity)| Method::Erasure { data, parity }),
        ],
        places in prop::collection::vec(any::<prop::sample::Index>(), 12),
        lost: u16, dropped: u16, seed: u64,
    ) {
        let map = map(&shape);
        // A metachunk on distinct volumes, as many as exist.
        let mut left: Vec<_> = map.volumes.iter().map(|v| v.id).collect();
        let volumes: Vec<_> = (0..method.width()).map(|position| {
            let has_chunk = !left.is_empty() && dropped >> position & 1 == 0;
            has_chunk.then(|| left.swap_remove(places[position].index(left.len())))
        }).collect();
        let metachunk = metachunk(volumes);
        let positions: Vec<u8> = (0..method.width() as u8)
            .filter(|p| lost >> p & 1 == 1 || metachunk.volumes[usize::from(*p)].is_none())
            .collect();
        let chosen = choose_targets(&map, method, &metachunk, &positions, seed);
        prop_assert_eq!(&choose_targets(&map, method, &metachunk, &positions, seed), &chosen);

        // Every chosen volume is writable, is chosen once, and has no chunk of another position.
        let mut taken = BTreeSet::new();
        for (position, volume) in &chosen {
            prop_assert!(positions.contains(position));
            prop_assert!(map.volume(*volume).unwrap().takes_chunks());
            prop_assert!(taken.insert(*volume));
            for (other, holder) in (0u8..).zip(&metachunk.volumes) {
                prop_assert!(other == *position || *holder != Some(*volume));
            }
        }
        // No position is skipped while an unused volume is available.
        let holders: BTreeSet<_> = metachunk.volumes.iter().flatten().copied().collect();
        let free = map.volumes.iter()
            .filter(|v| v.takes_chunks() && !holders.contains(&v.id) && !taken.contains(&v.id));
        if free.count() > 0 {
            prop_assert_eq!(chosen.len(), positions.len());
        }
        // No host exceeds its limit if another host could have stored the chunk.
        let bound = method.parity().max(1);
        let host = |id: VolumeId| map.volume(id).map(|v| v.location.host().to_owned());
        let mut hosts = BTreeMap::<_, usize>::new();
        let kept = (0u8..).zip(&metachunk.volumes).filter(|(p, _)| !positions.contains(p));
        for volume in kept.filter_map(|(_, v)| *v) {
            *hosts.entry(host(volume)).or_default() += 1;
        }
        if let [(position, volume)] = chosen[..] && positions == [position] {
            let is_over_limit = hosts.get(&host(volume)).copied().unwrap_or(0) >= bound;
            let mut eligible: Vec<_> = map.volumes.iter().filter(|v| v.takes_chunks()).collect();
            eligible.retain(|v| !holds_other_position(&metachunk, position, v.id));
            let other = eligible.iter().any(|v| {
                hosts.get(&host(v.id)).copied().unwrap_or(0) < bound
            });
            let width_fits_limit = width_fits(&map, &metachunk, position, method, bound);
            prop_assert!(!is_over_limit || !other || !width_fits_limit);
        }
    }
}

fn holds_other_position(metachunk: &Metachunk, position: u8, volume: VolumeId) -> bool {
    (0u8..).zip(&metachunk.volumes).any(|(p, v)| p != position && *v == Some(volume))
}

/// Whether the eligible hosts can hold the whole width within the limit. Otherwise placement uses another limit.
fn width_fits(
    map: &ClusterMap,
    metachunk: &Metachunk,
    position: u8,
    method: Method,
    bound: usize,
) -> bool {
    let mut hosts = BTreeMap::<String, usize>::new();
    for volume in &map.volumes {
        if volume.takes_chunks() || holds_other_position(metachunk, position, volume.id) {
            *hosts.entry(volume.location.host().to_owned()).or_default() += 1;
        }
    }
    hosts.values().map(|disks| bound.min(*disks)).sum::<usize>() >= method.width()
}

#[test]
fn a_rebuild_verifies_only_the_chunks_that_it_reads() {
    let erasure = Method::Erasure { data: 3, parity: 3 };
    assert_eq!(verified_by_rebuild(erasure, &[5, 4, 3, 2, 1], 0), [2, 1, 5], "data comes first");
    assert_eq!(verified_by_rebuild(erasure, &[5, 4, 2, 1, 0], 3), [2, 1, 0]);
    assert_eq!(verified_by_rebuild(erasure, &[0, 1, 2, 3, 4, 5], 4), [4], "a copy reads no other");
    assert_eq!(verified_by_rebuild("plain/nb_copy=3".parse().unwrap(), &[2, 0], 1), [2]);
}
