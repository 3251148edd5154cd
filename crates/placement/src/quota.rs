//! Quotas: the expected number of a metachunk's chunks on each volume.

use crate::candidate::CandidateList;

/// One chunk, in the fixed-point unit of quotas.
pub(crate) const ONE_CHUNK: u64 = 1 << 32;

/// The lowest limit on chunks per host, at least `preferred`, with which the hosts can hold `width` chunks. There must
/// be at least `width` volumes.
pub(crate) fn host_bound(per_host: &[usize], width: usize, preferred: usize) -> usize {
    let capacity = |bound: usize| per_host.iter().map(|volumes| bound.min(*volumes)).sum::<usize>();
    (preferred..width).find(|bound| capacity(*bound) >= width).unwrap_or(width.max(preferred))
}

/// Divides `width` chunks among the volumes in proportion to their weights, with at most one per volume and `bound` per
/// host. The excess is divided among the others, again in proportion. The sum is exact. A volume without weight gets
/// nothing.
pub(crate) fn quotas(
    candidates: &CandidateList,
    weights: &[u64],
    width: usize,
    bound: usize,
) -> Vec<u64> {
    let list = &candidates.list;
    let host_limit = bound as u64 * ONE_CHUNK;
    let mut quota = vec![0; list.len()];
    let mut full = vec![false; candidates.volumes_per_host().len()];
    let mut remaining = width as u64 * ONE_CHUNK;
    // A host that has reached its limit stays there, because the other volumes' quotas only grow. So each round but
    // the last fills at least one more host.
    loop {
        let on_open_hosts: Vec<_> = (0..list.len())
            .filter(|index| weights[*index] > 0 && !full[list[*index].host()])
            .collect();
        divide(weights, &on_open_hosts, remaining, &mut quota);
        let mut changed = false;
        for volumes in on_open_hosts.chunk_by(|a, b| list[*a].host() == list[*b].host()) {
            if volumes.iter().map(|index| quota[*index]).sum::<u64>() > host_limit {
                divide(weights, volumes, host_limit, &mut quota);
                full[list[volumes[0]].host()] = true;
                remaining -= host_limit;
                changed = true;
            }
        }
        if !changed {
            return quota;
        }
    }
}

/// Divides `total` among the volumes at the indexes `among`, in proportion to their weights, with at most one chunk
/// each.
fn divide(weights: &[u64], among: &[usize], total: u64, quota: &mut [u64]) {
    let mut uncapped = among.to_vec();
    let mut remaining = total;
    loop {
        let sum = uncapped.iter().map(|index| weights[*index]).sum::<u64>().max(1);
        let (previous_len, share) = (uncapped.len(), remaining);
        uncapped.retain(|index| {
            let part = u128::from(share) * u128::from(weights[*index]) / u128::from(sum);
            quota[*index] = (part as u64).min(ONE_CHUNK);
            let keep = quota[*index] < ONE_CHUNK;
            if !keep {
                remaining -= ONE_CHUNK;
            }
            keep
        });
        if uncapped.len() == previous_len {
            break;
        }
    }
    // Rounding down lost less than one fixed-point unit per volume; distribute the remainder.
    let assigned: u64 = uncapped.iter().map(|index| quota[*index]).sum();
    uncapped.iter().take((remaining - assigned) as usize).for_each(|index| quota[*index] += 1);
}

/// The ends of intervals of these lengths, laid on a line one after another.
pub(crate) fn running_sums(lengths: impl IntoIterator<Item = u64>) -> Vec<u64> {
    let mut sum = 0;
    let add = |length| {
        sum += length;
        sum
    };
    lengths.into_iter().map(add).collect()
}

/// The index of the interval that contains a point of the line.
pub(crate) fn interval_at(ends: &[u64], point: u64) -> usize {
    ends.partition_point(|end| *end <= point)
}
