//! The choice of a code for a redundancy goal.

use model::{Failures, Method, Volume};
use std::{cmp::Reverse, collections::BTreeMap};

/// The most chunks, and the most data chunks, of a chosen code. Wider codes save little space, and a repair reads k
/// chunks.
const MAX_WIDTH: u8 = 16;
const MAX_DATA: u8 = 12;

/// The most data chunks for each parity chunk.
const MAX_DATA_PER_PARITY: u8 = 4;

/// A narrower code wins if it has this fraction of the best code's usable bytes.
const GOOD_ENOUGH: f64 = 0.95;

/// A code that meets a goal on some volumes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct CodeChoice {
    /// The erasure code or number of copies.
    pub method: Method,
    /// Bytes of objects that the empty volumes can hold within the goal.
    pub usable: u64,
    /// Whether enough volumes remain for writes after the goal's failures.
    pub keeps_quorum: bool,
}

/// Chooses the narrowest code with nearly the most usable bytes, among those that keep a write quorum if any does.
/// `None` if no code survives the failures on these volumes.
pub fn choose_code(volumes: &[&Volume], failures: Failures) -> Option<CodeChoice> {
    let hosts = capacities_by_host(volumes);
    let methods = (1..=MAX_WIDTH).flat_map(|width| {
        (1..=width.min(MAX_DATA)).rev().filter_map(move |data| match (data, width - data) {
            (1, _) => Some(Method::Copies { copies: width }),
            (data, parity) => {
                (data <= MAX_DATA_PER_PARITY * parity).then_some(Method::Erasure { data, parity })
            }
        })
    });
    let codes: Vec<_> = methods.filter_map(|method| assess(&hosts, failures, method)).collect();
    let (keeps_quorum, most) = codes.iter().map(|code| (code.keeps_quorum, code.usable)).max()?;
    codes.into_iter().find(|code| {
        code.keeps_quorum == keeps_quorum && code.usable as f64 >= GOOD_ENOUGH * most as f64
    })
}

/// Assesses one code. `None` if it does not survive the failures on these volumes.
pub fn assess_code(volumes: &[&Volume], failures: Failures, method: Method) -> Option<CodeChoice> {
    assess(&capacities_by_host(volumes), failures, method)
}

/// The capacities of each host's volumes. Hosts with more volumes come first.
fn capacities_by_host(volumes: &[&Volume]) -> Vec<Vec<u64>> {
    let mut hosts = BTreeMap::<_, Vec<_>>::new();
    for volume in volumes {
        hosts.entry(volume.location.host()).or_default().push(volume.capacity);
    }
    let mut hosts = Vec::from_iter(hosts.into_values());
    hosts.sort_by_key(|disks| Reverse(disks.len()));
    hosts
}

fn assess(hosts: &[Vec<u64>], failures: Failures, method: Method) -> Option<CodeChoice> {
    let per_host = failures.chunks_per_host(method)?;
    if hosts.iter().map(|disks| disks.len().min(per_host)).sum::<usize>() < method.width() {
        return None;
    }
    // If each position holds `bytes` in all, a disk can take at most that much, and a host `per_host` times as much.
    let fits = |bytes: u64| {
        let room = hosts.iter().map(|disks| {
            let on_disks: u128 = disks.iter().map(|disk| u128::from(bytes.min(*disk))).sum();
            on_disks.min(per_host as u128 * u128::from(bytes))
        });
        room.sum::<u128>() >= method.width() as u128 * u128::from(bytes)
    };
    let bits = (0..u64::BITS).rev().map(|bit| 1 << bit);
    let position_bytes =
        bits.fold(0u64, |bytes, bit| if fits(bytes | bit) { bytes | bit } else { bytes });
    let remaining: usize = hosts.iter().skip(failures.hosts.into()).map(Vec::len).sum();
    Some(CodeChoice {
        method,
        usable: position_bytes.saturating_mul(method.data() as u64),
        keeps_quorum: remaining >= method.quorum() + usize::from(failures.disks),
    })
}
