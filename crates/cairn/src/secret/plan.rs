//! Decides which shares each volume is to have. No I/O.
//!
//! A plan is one step, whose files may be written in any order or in part. The keeper plans again until nothing changes.
//! An older sharing is removed only in a step that finds the newest on every disk, so a crash never leaves less.

use super::sharing::{Label, Share, Sharing, Threshold};
use anyhow::Result;
use std::collections::{BTreeMap, BTreeSet};
use transport::Secret;

/// A working volume of the store.
#[derive(Clone)]
pub struct PresentVolume {
    pub identity: String,
    /// A number for its disk. `None` if it is to hold no share: it is given up, or beside the secret's file.
    pub disk: Option<usize>,
    pub shares: Vec<Share>,
}

/// The inputs of a plan, besides the volumes.
#[derive(Clone)]
pub struct Situation {
    /// The secret with which the server runs.
    pub secret: Secret,
    /// Whether that is known to be the store's secret. Until then, no other secret is removed.
    pub is_confirmed: bool,
    /// Whether a setting names the secret.
    pub is_declined: bool,
    /// Whether the data directory has no file with the secret.
    pub is_only_in_shares: bool,
    pub has_peers: bool,
    /// The disks among the volumes, without that of the data directory.
    pub other_disks: usize,
    /// Whether a volume is missing that is not given up, and so may return.
    pub is_any_away: bool,
    /// Whether the copy of the metadata on one disk is enough for a takeover.
    pub has_lone_copy: bool,
}

enum Goal {
    Shares(Threshold),
    NoShares,
    NoChange,
}

impl Situation {
    fn goal(&self, current: Option<&Sharing>) -> Goal {
        if self.is_declined {
            Goal::NoShares
        } else if self.other_disks >= 2 {
            Goal::Shares(Threshold::Two)
        } else if self.is_any_away && !self.has_lone_copy {
            // Disks that only are not mounted must not put the whole secret on the last one.
            current.map_or(Goal::NoChange, |sharing| Goal::Shares(sharing.label.threshold))
        } else if self.is_only_in_shares || (self.other_disks == 1 && !self.has_peers) {
            Goal::Shares(Threshold::One)
        } else {
            Goal::NoShares
        }
    }
}

/// The next shares of each volume.
pub fn plan(volumes: &[PresentVolume], situation: &Situation) -> Result<Vec<Vec<Share>>> {
    let opened = Sharing::open_all(volumes.iter().flat_map(|volume| &volume.shares));
    let holders = || volumes.iter().filter(|volume| volume.disk.is_some());
    let threshold = match situation.goal(opened.first()) {
        Goal::Shares(threshold) if holders().next().is_some() => threshold,
        Goal::NoShares if situation.is_confirmed => return Ok(vec![Vec::new(); volumes.len()]),
        _ => return Ok(volumes.iter().map(|volume| volume.shares.clone()).collect()),
    };
    let newest = next_sharing(volumes, opened.first(), threshold, situation)?;
    let mut is_on_all_disks = true;
    for volume in holders() {
        is_on_all_disks &= volume.shares.contains(&newest.share_of(&volume.identity)?);
    }
    let is_obsolete = |label: &Label| {
        let can_be_opened = opened.iter().any(|sharing| sharing.label.id == label.id);
        let is_superseded = is_on_all_disks && situation.is_confirmed;
        if label.id == newest.label.id {
            false
        } else if !can_be_opened {
            let is_known = label.fingerprints == situation.secret.fingerprints();
            !situation.is_any_away && (situation.is_confirmed || is_known)
        } else if label.threshold == Threshold::One {
            is_superseded && (threshold == Threshold::One || !situation.has_lone_copy)
        } else {
            // A disk that is away has only the older sharing.
            is_superseded && !situation.is_any_away
        }
    };
    let shares_of = |volume: &PresentVolume| {
        let mut shares = volume.shares.clone();
        shares.retain(|share| !is_obsolete(&share.label));
        if volume.disk.is_some() {
            shares.retain(|share| share.label.id != newest.label.id);
            shares.insert(0, newest.share_of(&volume.identity)?);
        }
        Ok(shares)
    };
    volumes.iter().map(shares_of).collect()
}

/// The current sharing, a revision of it, or one with a new key.
fn next_sharing(
    volumes: &[PresentVolume],
    current: Option<&Sharing>,
    threshold: Threshold,
    situation: &Situation,
) -> Result<Sharing> {
    let mut secrets = vec![situation.secret.clone()];
    if let Some(earlier) = current.and_then(|sharing| sharing.secrets.first())
        && !situation.is_confirmed
        && *earlier != situation.secret
    {
        secrets.insert(0, earlier.clone());
    }
    let revisions = volumes.iter().flat_map(|it| &it.shares).map(|share| share.label.revision);
    let revision = revisions.max().unwrap_or(0).saturating_add(1);
    let fingerprints = situation.secret.fingerprints();
    // A new key makes the shares worthless that have left with a disk, or that a thief took with the old secret.
    let may_renew = situation.is_confirmed && !situation.is_any_away;
    let is_outdated = |label: &Label| label.fingerprints != fingerprints || !fits(label, volumes);
    let needs_key =
        |label: &Label| label.threshold != threshold || (may_renew && is_outdated(label));
    let Some(current) = current.filter(|sharing| !needs_key(&sharing.label)) else {
        let id = hex::encode(rand::random::<[u8; 16]>());
        let holders = with_all_holders(BTreeMap::new(), volumes);
        return Sharing::new(Label { id, revision, threshold, holders, fingerprints }, secrets);
    };
    let holders = with_all_holders(current.label.holders.clone(), volumes);
    if holders == current.label.holders && secrets == current.secrets {
        return Ok(current.clone());
    }
    current.revise(Label { revision, holders, ..current.label.clone() }, secrets)
}

/// Whether each holder is still one, and exactly those on the same disk have the same share.
fn fits(label: &Label, volumes: &[PresentVolume]) -> bool {
    let mut pairs = BTreeSet::new();
    for (identity, x) in &label.holders {
        let volume = volumes.iter().find(|volume| volume.identity == *identity);
        let Some(disk) = volume.and_then(|volume| volume.disk) else { return false };
        pairs.insert((disk, *x));
    }
    let disks = BTreeSet::from_iter(pairs.iter().map(|(disk, _)| disk));
    let shares = BTreeSet::from_iter(pairs.iter().map(|(_, x)| x));
    disks.len() == pairs.len() && shares.len() == pairs.len().min(u8::MAX.into())
}

/// Gives each new volume the share of its disk, or else an unused one. Disks beyond the 255th have the same.
fn with_all_holders(
    mut holders: BTreeMap<String, u8>,
    volumes: &[PresentVolume],
) -> BTreeMap<String, u8> {
    for volume in volumes.iter().filter(|volume| volume.disk.is_some()) {
        let mut neighbours = volumes.iter().filter(|other| other.disk == volume.disk);
        let of_disk = neighbours.find_map(|other| holders.get(&other.identity).copied());
        let unused = || (1..=u8::MAX).find(|x| !holders.values().any(|used| used == x));
        let x = of_disk.or_else(unused).unwrap_or(u8::MAX);
        holders.entry(volume.identity.clone()).or_insert(x);
    }
    holders
}

#[cfg(test)]
mod tests;
