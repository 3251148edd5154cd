//! Moves that improve the placement of a stored metachunk.

use crate::{FailureDomains, VolumeBalance, candidate::LEVELS, replacements, seed::SeededRng};
use model::{Administrative, Liveness, Metachunk, Spread, Volume, VolumeId};

/// The next move for a metachunk.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum MoveDecision {
    /// No chunk needs to move.
    Stay,
    /// Move the chunk at this position to this volume.
    Move(u8, VolumeId),
    /// A chunk must leave a draining volume, but no volume can accept it.
    Stuck,
}

/// Finds one chunk that should move. A chunk on a draining volume moves to where repair would put it.
///
/// With a `balance`, a chunk also leaves a failure domain whose loss would make the metachunk unreadable, a disk that
/// holds more of its chunks than it must, or a volume above its share. Such a move never raises the metachunk's maximum number of chunks per site, rack or host, unless
/// the metachunk cannot survive the loss of that domain anyway, or a goal's limit per host requires it. Chunks stay in
/// the metachunk's volume class. `volumes` must be sorted by ID.
pub fn plan_move(
    (volumes, domains): (&[Volume], &FailureDomains),
    spread: impl Into<Spread>,
    metachunk: &Metachunk,
    balance: Option<&mut VolumeBalance>,
    seed: u64,
) -> MoveDecision {
    let spread @ Spread { method, per_host } = spread.into();
    let find_volume = |id: VolumeId| {
        volumes.binary_search_by_key(&id, |v| v.id).ok().map(|index| &volumes[index])
    };
    let readable = (0u8..).zip(&metachunk.volumes).filter_map(|(position, id)| {
        Some((position, find_volume((*id)?).filter(|volume| volume.liveness == Liveness::Up)?))
    });
    let (bytes, class) = (
        method.chunk_bytes(metachunk.stored_length()) as f64,
        domains.class_of(&metachunk.volumes),
    );
    let draining =
        readable.clone().find(|(_, volume)| volume.administrative == Administrative::Draining);
    if let Some((position, from)) = draining {
        let keep: Vec<_> =
            metachunk.volumes.iter().flatten().copied().filter(|id| *id != from.id).collect();
        let targets = replacements(
            volumes.iter().filter(|volume| volume.class() == class || keep.contains(&volume.id)),
            spread,
            &keep,
            &[from.id],
            1,
            seed,
        );
        let Some(&to) = targets.first() else { return MoveDecision::Stuck };
        balance.into_iter().for_each(|balance| balance.record_move(from.id, to, bytes));
        return MoveDecision::Move(position, to);
    }
    let Some(balance) = balance else { return MoveDecision::Stay };

    let max_per_domain: [usize; LEVELS] =
        std::array::from_fn(|level| domains.max_chunks_per_domain(level, &metachunk.volumes));
    let mut random = SeededRng::new(seed);
    let accepts = |to: &&Volume| {
        to.takes_chunks() && to.class() == class && !metachunk.volumes.contains(&Some(to.id))
    };
    let goal_limit =
        domains.chunk_limit(class, LEVELS - 1, spread).filter(|_| per_host < method.parity());
    let on_host =
        |volume: &Volume| domains.chunks_in_same_domain(LEVELS - 1, volume.id, &metachunk.volumes);
    if let Some(limit) = goal_limit.filter(|limit| max_per_domain[LEVELS - 1] > *limit)
        && let Some((position, from)) = readable.clone().find(|(_, from)| on_host(from) > limit)
    {
        let mut others = metachunk.volumes.clone();
        others[usize::from(position)] = None;
        // The goal comes before the limits of racks and sites, which only order the targets.
        let crowds = |to| {
            (0..LEVELS)
                .any(|level| domains.chunks_in_same_domain(level, to, &others) >= method.parity())
        };
        let targets = volumes.iter().filter(accepts).filter(|to| on_host(to) < limit);
        let ranked = targets
            .map(|to| (crowds(to.id), balance.fill(to.id, bytes).unwrap_or(f64::MAX), to.id));
        if let Some((.., to)) = ranked.min_by(|a, b| a.0.cmp(&b.0).then(a.1.total_cmp(&b.1))) {
            balance.record_move(from.id, to, bytes);
            return MoveDecision::Move(position, to);
        }
    }
    let on_crowded_disk = domains.on_crowded_disk(spread, &metachunk.volumes);
    let disk_limit = domains.disk_limit(class, spread);
    for (position, from) in readable {
        let must_leave_disk = on_crowded_disk == Some(position.into());
        let crowded = (0..LEVELS).find_map(|level| {
            let bound = domains
                .chunk_limit(class, level, spread)
                .filter(|bound| max_per_domain[level] > *bound)?;
            (domains.chunks_in_same_domain(level, from.id, &metachunk.volumes) > bound)
                .then_some((level, bound))
        });
        let sample = random.below(1 << 32) as f64 / (1u64 << 32) as f64;
        if crowded.is_none() && !must_leave_disk && !balance.offers(from.id, sample) {
            continue;
        }
        let mut others = metachunk.volumes.clone();
        others[usize::from(position)] = None;
        let mut limits = max_per_domain;
        if let Some((level, bound)) = crowded {
            limits[level] = bound;
            // If there are too few racks to survive the loss of a rack, lift the rack limit, so that the chunk can
            // still leave its crowded host.
            let is_hopeless = |wider: &usize| {
                max_per_domain[*wider] > method.parity()
                    && domains.chunk_limit(class, *wider, spread).is_none()
            };
            (0..level).filter(is_hopeless).for_each(|wider| limits[wider] = usize::MAX);
        } else if must_leave_disk {
            for (level, limit) in limits.iter_mut().enumerate() {
                *limit =
                    domains.chunk_limit(class, level, spread).unwrap_or(usize::MAX).max(*limit);
            }
        } else {
            // If one domain is crowded, a rebalance must not crowd a second one: the chunk would move back.
            for (level, limit) in limits.iter_mut().enumerate() {
                *limit = domains.chunk_limit(class, level, spread).unwrap_or(*limit).min(*limit);
            }
        }
        let fits = |to: &&Volume| {
            accepts(to)
                && (crowded.is_some() || domains.chunks_on_same_disk(to.id, &others) < disk_limit)
                && (0..LEVELS).all(|level| {
                    domains.chunks_in_same_domain(level, to.id, &others) < limits[level]
                })
        };
        let targets_with_fill =
            volumes.iter().filter(fits).filter_map(|to| Some((balance.fill(to.id, bytes)?, to.id)));
        let Some((fill, to)) = targets_with_fill.min_by(|a, b| a.0.total_cmp(&b.0)) else {
            continue;
        };
        if crowded.is_some() || must_leave_disk || balance.improves_balance(from.id, fill, bytes) {
            balance.record_move(from.id, to, bytes);
            return MoveDecision::Move(position, to);
        }
    }
    MoveDecision::Stay
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::{Load, Method, WriteId};
    use std::collections::BTreeMap;

    const METHOD: Method = Method::Copies { copies: 3 };

    /// Eight volumes, two per host, each with space for 1000 chunks of 1 MB.
    fn volumes(metachunks: &[Metachunk]) -> (Vec<Volume>, BTreeMap<VolumeId, Load>) {
        let mut loads = BTreeMap::<_, Load>::new();
        for id in metachunks.iter().flat_map(|metachunk| metachunk.volumes.iter().flatten()) {
            *loads.entry(*id).or_default() += Load { chunks: 1, bytes: 1_000_000 };
        }
        let volume = |id: u32| Volume {
            id: VolumeId(id),
            identity: String::new(),
            address: String::new(),
            location: format!("host{}.v{id}", id.div_ceil(2)).parse().unwrap(),
            capacity: 1_000_000_000,
            free: 1_000_000_000 - loads.get(&VolumeId(id)).map_or(0, |volume| volume.bytes),
            score: 50,
            liveness: Liveness::Up,
            administrative: Administrative::In,
            trouble: None,
            standing: Default::default(),
            vitals: Default::default(),
        };
        ((1..=8).map(volume).collect(), loads)
    }

    #[test]
    fn neither_a_rebalance_nor_a_drain_leaves_the_class() {
        let locations = [1, 3, 5].map(|id| Some(VolumeId(id))).to_vec();
        let metachunk = Metachunk {
            length: 1_000_000,
            write: WriteId(1),
            volumes: locations,
            rewritten: Vec::new(),
            compression: None,
        };
        let (mut all_volumes, loads) = volumes(&vec![metachunk.clone(); 900]);
        all_volumes
            .iter_mut()
            .filter(|volume| ![1, 3, 5, 6].contains(&volume.id.0))
            .for_each(|volume| volume.standing.kind.class = "fast".parse().ok());
        let mut balance = VolumeBalance::new(&all_volumes, &loads);
        for (seed, state) in
            (0..200).zip([Administrative::In, Administrative::Draining].into_iter().cycle())
        {
            all_volumes[0].administrative = state;
            match plan_move(
                (&all_volumes, &FailureDomains::new(&all_volumes)),
                METHOD,
                &metachunk,
                Some(&mut balance),
                seed,
            ) {
                MoveDecision::Move(_, to) => assert_eq!(to, VolumeId(6)),
                other => assert_eq!((other, state), (MoveDecision::Stay, Administrative::In)),
            }
        }
    }

    #[test]
    fn a_chunk_that_is_larger_than_its_volumes_share_moves_to_a_larger_volume_and_stays() {
        let mut metachunk = metachunk_on(&[1, 2, 3]);
        let next_move = |metachunk: &Metachunk, seed| {
            let (mut all_volumes, loads) = volumes(std::slice::from_ref(metachunk));
            all_volumes.truncate(5);
            all_volumes[4].capacity *= 2;
            all_volumes[2].capacity *= 2;
            let mut balance = VolumeBalance::new(&all_volumes, &loads).offering_all();
            plan_move(
                (&all_volumes, &FailureDomains::new(&all_volumes)),
                METHOD,
                metachunk,
                Some(&mut balance),
                seed,
            )
        };
        assert_eq!(next_move(&metachunk, 0), MoveDecision::Move(0, VolumeId(5)));
        metachunk.volumes[0] = Some(VolumeId(5));
        assert!((0..50).all(|seed| next_move(&metachunk, seed) == MoveDecision::Stay));
    }

    fn metachunk_on(volumes: &[u32]) -> Metachunk {
        let volumes = volumes.iter().map(|id| Some(VolumeId(*id))).collect();
        Metachunk {
            length: 1_000_000,
            write: WriteId(1),
            volumes,
            rewritten: Vec::new(),
            compression: None,
        }
    }

    #[test]
    fn a_volumes_only_chunk_does_not_move_to_one_that_is_hardly_larger() {
        let metachunk = metachunk_on(&[1, 3, 5]);
        let (mut all_volumes, loads) = volumes(std::slice::from_ref(&metachunk));
        all_volumes[7].capacity += 1_000_000;
        let mut balance = VolumeBalance::new(&all_volumes, &loads).offering_all();
        let next = plan_move(
            (&all_volumes, &FailureDomains::new(&all_volumes)),
            METHOD,
            &metachunk,
            Some(&mut balance),
            0,
        );
        assert_eq!(next, MoveDecision::Stay);
    }

    #[test]
    fn with_two_racks_a_chunk_leaves_its_crowded_host_for_the_other_rack() {
        let method: Method = "ec/algo=rs_vand,k=4,m=2".parse().unwrap();
        let metachunk = metachunk_on(&[1, 2, 3, 4, 5, 6]);
        let (mut all_volumes, loads) = volumes(std::slice::from_ref(&metachunk));
        for (volume, host) in
            all_volumes.iter_mut().zip("a.h1 a.h1 a.h1 b.h2 b.h2 b.h3 b.h3 b.h4".split(' '))
        {
            volume.location = format!("{host}.v{}", volume.id).parse().unwrap();
        }
        let (domains, mut balance) =
            (FailureDomains::new(&all_volumes), VolumeBalance::new(&all_volumes, &loads));
        assert!(domains.is_crowded(method, &metachunk.volumes));
        let next = plan_move((&all_volumes, &domains), method, &metachunk, Some(&mut balance), 0);
        assert!(matches!(next, MoveDecision::Move(0, VolumeId(7 | 8))), "{next:?}");
    }

    #[test]
    fn a_remote_chunk_moves_only_to_leave_an_overloaded_provider() {
        let (crowded, spread) = (metachunk_on(&[1, 2]), metachunk_on(&[1, 3]));
        let (mut all_volumes, loads) = volumes(&vec![spread.clone(); 900]);
        all_volumes.truncate(4);
        all_volumes.iter_mut().for_each(|volume| volume.standing.kind.remote = true);
        let next = |metachunk| {
            let mut balance = VolumeBalance::new(&all_volumes, &loads).offering_all();
            let method = Method::Copies { copies: 2 };
            plan_move(
                (&all_volumes, &FailureDomains::new(&all_volumes)),
                method,
                metachunk,
                Some(&mut balance),
                0,
            )
        };
        assert_eq!(
            (next(&crowded), next(&spread)),
            (MoveDecision::Move(0, VolumeId(4)), MoveDecision::Stay)
        );
    }

    #[test]
    fn a_rebalance_fills_a_new_host_and_puts_no_two_copies_on_one() {
        let metachunk = |n: u32| {
            let volumes =
                (0..3).map(|host| Some(VolumeId(1 + 2 * host + (n >> host & 1)))).collect();
            Metachunk {
                length: 1_000_000,
                write: WriteId(1),
                volumes,
                rewritten: Vec::new(),
                compression: None,
            }
        };
        let mut metachunks: Vec<_> = (0..1600).map(metachunk).collect();
        let (initial_volumes, loads) = volumes(&metachunks);
        let (domains, mut balance) =
            (FailureDomains::new(&initial_volumes), VolumeBalance::new(&initial_volumes, &loads));
        for (seed, metachunk) in (0..).zip(&mut metachunks) {
            assert_eq!(
                plan_move((&initial_volumes, &domains), METHOD, metachunk, None, seed),
                MoveDecision::Stay
            );
            if let MoveDecision::Move(position, to) =
                plan_move((&initial_volumes, &domains), METHOD, metachunk, Some(&mut balance), seed)
            {
                metachunk.volumes[usize::from(position)] = Some(to);
            }
            let mut hosts: Vec<_> =
                metachunk.volumes.iter().flatten().map(|id| id.0.div_ceil(2)).collect();
            hosts.sort_unstable();
            assert!(hosts.windows(2).all(|pair| pair[0] != pair[1]), "{metachunk:?}");
        }
        // From 80 % full on six volumes to about 60 % on eight.
        let chunks: Vec<_> = volumes(&metachunks).1.values().map(|load| load.chunks).collect();
        assert!(
            chunks.len() == 8 && chunks.iter().all(|count| (450..=680).contains(count)),
            "{chunks:?}"
        );
    }
}
