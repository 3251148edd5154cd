//! Follows the bucket at both sites across log entries, and runs the checkers of replication.

use super::{
    BUCKET, Site,
    bucket::{BucketState, Objects},
    data::DataMap,
};
use crate::{
    invariant::{
        Invariant, aliases, forward::Positions, mirrored, mirrored_renames, object_lock, queued,
    },
    observer::Observer,
    workload::ACCOUNT,
};
use kvstore::Read;
use model::ContainerId;
use state::{Failure, read};
use std::ops::{Index, IndexMut};

/// What is known of the bucket at each site.
#[derive(Default)]
pub struct SiteTracker {
    buckets: [TrackedBucket; 2],
    /// Whether the states also have the locations of the data.
    pub follows_data: bool,
    /// The sizes of the objects that both sites have, and that clients only rename.
    pub renamed: Vec<u64>,
}

/// What is known of the bucket at one site.
#[derive(Default)]
pub struct TrackedBucket {
    /// The state after the last log entry. It has no names before the first, and right after a restore.
    pub state: BucketState,
    /// The states that the other site may follow.
    pub timeline: Vec<(u64, Objects)>,
    /// Set while the site is a source that has lost its newest data. Its replica must not follow it then.
    pub is_outdated: bool,
    /// Set while the site is a replica that has changed without the other site.
    pub is_altered: bool,
    positions: Positions,
}

impl Index<Site> for SiteTracker {
    type Output = TrackedBucket;

    fn index(&self, site: Site) -> &TrackedBucket {
        &self.buckets[site as usize]
    }
}

impl IndexMut<Site> for SiteTracker {
    fn index_mut(&mut self, site: Site) -> &mut TrackedBucket {
        &mut self.buckets[site as usize]
    }
}

impl SiteTracker {
    /// Handles a site's log entry, and reports the violations.
    pub fn on_log_entry(
        &mut self,
        site: Site,
        view: &dyn Read,
        observer: &Observer,
    ) -> Result<(), Failure> {
        observer.report(Invariant::Queued, read::audit_replication(view)?.pop());
        let id = ContainerId::of(&ACCOUNT.parse()?, &BUCKET.parse()?);
        let Some(mut after) = BucketState::read(view, &id)? else { return Ok(()) };
        if self.follows_data {
            after.data = DataMap::read(view, &id, &after.entries)?;
        }
        let renamed = &self.renamed;
        observer
            .report(Invariant::MirroredRenames, mirrored_renames::check_present(renamed, &after));
        observer.report(Invariant::AtomicRenames, mirrored_renames::check_single(renamed, &after));
        let [a, b] = &mut self.buckets;
        let (here, there) = if site == Site::A { (a, b) } else { (b, a) };
        let before = std::mem::replace(&mut here.state, after);
        let after = &here.state;
        trace(observer, site, &before, after);
        if !here.is_outdated && here.timeline.last().is_none_or(|last| last.1 != after.objects) {
            here.timeline.push((after.time, after.objects.clone()));
        }
        observer.report(Invariant::Queued, queued::check(&before, after));
        observer.report(Invariant::Aliases, aliases::check(view, &id, &after.objects)?);
        observer.report(Invariant::Locked, object_lock::check_compliance(&before, after));
        if here.is_altered || there.is_altered {
            return Ok(());
        }
        observer.report(Invariant::Forward, here.positions.check(&before, after, &there.timeline));
        for (source, target) in [(&*here, &*there), (&*there, &*here)] {
            let status = (!source.is_outdated).then_some(&source.state);
            let fault = mirrored::check(status, &source.timeline, &target.state);
            observer.report(Invariant::Mirrored, fault);
        }
        Ok(())
    }
}

fn trace(observer: &Observer, site: Site, before: &BucketState, after: &BucketState) {
    for (name, object) in after.objects.iter().filter(|it| before.objects.get(it.0) != Some(it.1)) {
        let (versions, current) = (object.versions.keys(), object.current);
        observer.note(format_args!("site {site:?} has {name}: {versions:?}, current {current:?}"));
    }
    let job = |state: &BucketState| {
        let status = state.source.as_ref()?;
        let (paused, error) = (status.paused, status.error.as_ref().map(|error| &error.message));
        let comparison = status.comparison.as_ref().map(|comparison| comparison.number);
        Some(format!(
            "queued {:?}, failed {}, comparison {comparison:?}, paused {paused:?}, error {error:?}",
            state.queued, status.failed
        ))
    };
    if let Some(job) = job(after).filter(|now| job(before).as_ref() != Some(now)) {
        observer.note(format_args!("site {site:?} has {job}"));
    }
}
