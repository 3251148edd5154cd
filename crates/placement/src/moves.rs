//! Better places for the chunks of a stored metachunk.

use crate::{Balance, Domains, candidate::LEVELS, replacements, seed::Sequence};
use model::{Administrative, Liveness, Metachunk, Method, Volume, VolumeId};

/// The next change of a metachunk.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Better {
    /// All its chunks may stay.
    Stay,
    /// The chunk of a position goes to a volume.
    Move(u8, VolumeId),
    /// A chunk has to leave a draining volume, and no volume can take it.
    Stuck,
}

/// Finds one chunk that should move. A chunk on a draining volume goes where repair would put it.
///
/// With a `balance`, a chunk also leaves a domain whose loss would break the metachunk, or a volume that
/// has more than its share. Such a move never raises the most chunks that the metachunk has in one
/// site, rack or host, unless the metachunk cannot survive the loss of that domain anyway. No chunk leaves the
/// class of its row. `volumes` are in the order of their numbers.
pub fn better(
    (volumes, domains): (&[Volume], &Domains),
    method: Method,
    row: &Metachunk,
    balance: Option<&mut Balance>,
    seed: u64,
) -> Better {
    let known =
        |id: VolumeId| volumes.binary_search_by_key(&id, |v| v.id).ok().map(|at| &volumes[at]);
    let readable = (0u8..).zip(&row.volumes).filter_map(|(position, id)| {
        Some((position, known((*id)?).filter(|it| it.liveness == Liveness::Up)?))
    });
    let (bytes, class) = (method.chunk_bytes(row.length) as f64, domains.class_of(&row.volumes));
    let draining = readable.clone().find(|(_, it)| it.administrative == Administrative::Draining);
    if let Some((position, from)) = draining {
        let keep: Vec<_> =
            row.volumes.iter().flatten().copied().filter(|id| *id != from.id).collect();
        let found = replacements(
            volumes.iter().filter(|it| it.class() == class || keep.contains(&it.id)),
            method,
            &keep,
            &[from.id],
            1,
            seed,
        );
        let Some(&to) = found.first() else { return Better::Stuck };
        balance.into_iter().for_each(|balance| balance.moved(from.id, to, bytes));
        return Better::Move(position, to);
    }
    let Some(balance) = balance else { return Better::Stay };

    let most: [usize; LEVELS] = std::array::from_fn(|level| domains.most(level, &row.volumes));
    let mut random = Sequence::new(seed);
    for (position, from) in readable {
        let crowded = (0..LEVELS).find_map(|level| {
            let bound = domains.bound(class, level, method).filter(|bound| most[level] > *bound)?;
            (domains.beside(level, from.id, &row.volumes) > bound).then_some((level, bound))
        });
        let lot = random.below(1 << 32) as f64 / (1u64 << 32) as f64;
        if crowded.is_none() && !balance.offers(from.id, lot) {
            continue;
        }
        let mut others = row.volumes.clone();
        others[usize::from(position)] = None;
        let mut limits = most;
        if let Some((level, bound)) = crowded {
            limits[level] = bound;
            // Where too few racks exist to survive the loss of one, that must not prevent surviving the loss of a host.
            let is_hopeless = |wider: &usize| {
                most[*wider] > method.parity() && domains.bound(class, *wider, method).is_none()
            };
            (0..level).filter(is_hopeless).for_each(|wider| limits[wider] = usize::MAX);
        }
        let fits = |to: &&Volume| {
            to.takes_chunks()
                && to.class() == class
                && !row.volumes.contains(&Some(to.id))
                && (0..LEVELS).all(|level| domains.beside(level, to.id, &others) < limits[level])
        };
        let filled =
            volumes.iter().filter(fits).filter_map(|to| Some((balance.fill(to.id, bytes)?, to.id)));
        let Some((fill, to)) = filled.min_by(|a, b| a.0.total_cmp(&b.0)) else { continue };
        if crowded.is_some() || balance.evens(from.id, fill, bytes) {
            balance.moved(from.id, to, bytes);
            return Better::Move(position, to);
        }
    }
    Better::Stay
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::{Load, WriteId};
    use std::collections::BTreeMap;

    const METHOD: Method = Method::Copies { copies: 3 };

    /// Two on each host, with room for 1000 chunks of 1 MB.
    fn volumes(rows: &[Metachunk]) -> (Vec<Volume>, BTreeMap<VolumeId, Load>) {
        let mut loads = BTreeMap::<_, Load>::new();
        for id in rows.iter().flat_map(|row| row.volumes.iter().flatten()) {
            *loads.entry(*id).or_default() += Load { chunks: 1, bytes: 1_000_000 };
        }
        let volume = |id: u32| Volume {
            id: VolumeId(id),
            identity: String::new(),
            address: String::new(),
            location: format!("host{}.v{id}", id.div_ceil(2)).parse().unwrap(),
            capacity: 1_000_000_000,
            free: 1_000_000_000 - loads.get(&VolumeId(id)).map_or(0, |it| it.bytes),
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
        let volumes_of_row = [1, 3, 5].map(|id| Some(VolumeId(id))).to_vec();
        let row = Metachunk {
            length: 1_000_000,
            write: WriteId(1),
            volumes: volumes_of_row,
            rewritten: Vec::new(),
        };
        let (mut all, loads) = volumes(&vec![row.clone(); 900]);
        all.iter_mut()
            .filter(|it| ![1, 3, 5, 6].contains(&it.id.0))
            .for_each(|it| it.standing.kind.class = "fast".parse().ok());
        let mut balance = Balance::new(&all, &loads);
        for (seed, state) in
            (0..200).zip([Administrative::In, Administrative::Draining].into_iter().cycle())
        {
            all[0].administrative = state;
            match better((&all, &Domains::new(&all)), METHOD, &row, Some(&mut balance), seed) {
                Better::Move(_, to) => assert_eq!(to, VolumeId(6)),
                other => assert_eq!((other, state), (Better::Stay, Administrative::In)),
            }
        }
    }

    #[test]
    fn a_chunk_that_is_larger_than_its_volumes_share_moves_to_a_larger_volume_and_stays() {
        let mut row = row_on(&[1, 2, 3]);
        let next_move = |row: &Metachunk, seed| {
            let (mut all, loads) = volumes(std::slice::from_ref(row));
            all.truncate(5);
            all[4].capacity *= 2;
            all[2].capacity *= 2;
            let mut balance = Balance::new(&all, &loads).offering_all();
            better((&all, &Domains::new(&all)), METHOD, row, Some(&mut balance), seed)
        };
        assert_eq!(next_move(&row, 0), Better::Move(0, VolumeId(5)));
        row.volumes[0] = Some(VolumeId(5));
        assert!((0..50).all(|seed| next_move(&row, seed) == Better::Stay));
    }

    fn row_on(volumes: &[u32]) -> Metachunk {
        let volumes = volumes.iter().map(|id| Some(VolumeId(*id))).collect();
        Metachunk { length: 1_000_000, write: WriteId(1), volumes, rewritten: Vec::new() }
    }

    #[test]
    fn a_volumes_only_chunk_does_not_move_to_one_that_is_hardly_larger() {
        let row = row_on(&[1, 3, 5]);
        let (mut all, loads) = volumes(std::slice::from_ref(&row));
        all[7].capacity += 1_000_000;
        let mut balance = Balance::new(&all, &loads).offering_all();
        let next = better((&all, &Domains::new(&all)), METHOD, &row, Some(&mut balance), 0);
        assert_eq!(next, Better::Stay);
    }

    #[test]
    fn with_two_racks_a_chunk_leaves_its_crowded_host_for_the_other_rack() {
        let method: Method = "ec/algo=rs_vand,k=4,m=2".parse().unwrap();
        let row = row_on(&[1, 2, 3, 4, 5, 6]);
        let (mut all, loads) = volumes(std::slice::from_ref(&row));
        for (volume, host) in
            all.iter_mut().zip("a.h1 a.h1 a.h1 b.h2 b.h2 b.h3 b.h3 b.h4".split(' '))
        {
            volume.location = format!("{host}.v{}", volume.id).parse().unwrap();
        }
        let (domains, mut balance) = (Domains::new(&all), Balance::new(&all, &loads));
        assert!(domains.is_crowded(method, &row.volumes));
        let next = better((&all, &domains), method, &row, Some(&mut balance), 0);
        assert!(matches!(next, Better::Move(0, VolumeId(7 | 8))), "{next:?}");
    }

    #[test]
    fn a_rebalance_fills_a_new_host_and_puts_no_two_copies_on_one() {
        let row = |n: u32| {
            let volumes =
                (0..3).map(|host| Some(VolumeId(1 + 2 * host + (n >> host & 1)))).collect();
            Metachunk { length: 1_000_000, write: WriteId(1), volumes, rewritten: Vec::new() }
        };
        let mut rows: Vec<_> = (0..1600).map(row).collect();
        let (before, loads) = volumes(&rows);
        let (domains, mut balance) = (Domains::new(&before), Balance::new(&before, &loads));
        for (seed, row) in (0..).zip(&mut rows) {
            assert_eq!(better((&before, &domains), METHOD, row, None, seed), Better::Stay);
            if let Better::Move(position, to) =
                better((&before, &domains), METHOD, row, Some(&mut balance), seed)
            {
                row.volumes[usize::from(position)] = Some(to);
            }
            let mut hosts: Vec<_> =
                row.volumes.iter().flatten().map(|id| id.0.div_ceil(2)).collect();
            hosts.sort_unstable();
            assert!(hosts.windows(2).all(|pair| pair[0] != pair[1]), "{row:?}");
        }
        // From 80 % full on six volumes to about 60 % on eight.
        let chunks: Vec<_> = volumes(&rows).1.values().map(|load| load.chunks).collect();
        assert!(
            chunks.len() == 8 && chunks.iter().all(|it| (450..=680).contains(it)),
            "{chunks:?}"
        );
    }
}
