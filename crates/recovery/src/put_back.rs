//! Writes salvaged objects into their own buckets, where that overwrites nothing newer and opens nothing to further
//! readers.
//!
//! Each version gets a content id that depends on its upload, so a repeated run finds what is done. Each write has
//! the condition that the object is as the plan saw it.

mod bucket;
mod report;
mod select;

pub use report::{Plan, Replacement, Report};

use crate::{
    Notes,
    salvage::{
        Listed, ObjectPath, Reason,
        copy::{Copied, Copier, Target},
        encrypted::EncryptedSalvage,
        found::Found,
        survey::{self, CONCURRENT_NAMES, History, NAMES_PER_NOTE, Survey},
    },
    steps,
};
use boxed::boxed;
use bucket::{BucketState, Buckets};
use client::{Client, Error, SealingKey};
use futures::future::{join_all, try_join_all};
use model::{Condition, ContainerId, ErrorKind, Precondition, Subject, Versioning};
use select::{Situation, Verdict};

/// What the operator has asked for.
#[derive(Debug, Clone, Copy, Default)]
pub struct Options {
    /// Also put back the uploads of unknown completion.
    pub unknown_completion: bool,
}

/// What [`apply`] needs of a plan.
struct Work {
    progress: steps::Progress,
    survey: Survey,
    /// For each history, the indexes of the uploads to write.
    writes: Vec<Vec<usize>>,
}

/// Finds what would be put back, and changes nothing. The client must have a daemon's rights.
///
/// # Errors
/// A conflict until every disk is searched or marked out, and once the recovery is finished.
#[boxed]
pub async fn plan(client: &Client, options: Options, note: Notes<'_>) -> Result<Plan, Error> {
    let progress = steps::progress(client).await?;
    check_stage(&progress)?;
    let survey = Box::pin(survey::survey(client, note)).await?;
    let mut plan = Plan { left: survey.unread.clone(), ..Plan::default() };
    let mut buckets = Buckets::new(client);
    let mut writes = Vec::new();
    for histories in by_bucket(&survey.histories) {
        let path = &histories[0].path;
        let mut bucket = Box::pin(buckets.look_up(path)).await?;
        // The settings of a lost bucket are unknown, so it keeps versions if it gets several.
        let is_missing = bucket.versioning.is_none();
        bucket.versioning.get_or_insert(Versioning::Unlimited);
        let before = plan.objects;
        for batch in histories.chunks(CONCURRENT_NAMES) {
            let deletions = deletions_in(client, batch).await?;
            for (history, is_deleted) in batch.iter().zip(deletions) {
                let restored = progress.report.restored;
                let situation = Situation { bucket: &bucket, is_deleted, restored, options };
                let verdicts = situation.select(history);
                plan.add(history, &verdicts, &bucket);
                let indexes = (0..verdicts.len()).filter(|at| verdicts[*at] == Verdict::Write);
                writes.push(indexes.collect());
                if writes.len().is_multiple_of(NAMES_PER_NOTE) {
                    note(&format!("planned {} of {} names", writes.len(), survey.histories.len()));
                }
            }
        }
        if is_missing && plan.objects > before {
            plan.new_buckets.push(format!("{}/{}", path.account, path.container));
        }
    }
    plan.work = Some(Work { progress, survey, writes });
    Ok(plan)
}

/// Carries a plan out. Unless an object fails, the recovery then no longer advises a salvage.
#[boxed]
pub async fn apply(
    client: &Client,
    secret: SealingKey,
    plan: &Plan,
    note: Notes<'_>,
) -> Result<Report, Error> {
    let mut report = Report::new(plan);
    let Some(Work { progress, survey, writes }) = &plan.work else { return Ok(report) };
    check_stage(&steps::progress(client).await?)?;
    let encrypted = EncryptedSalvage::new(client, secret, progress.report.restored);
    let copier = Copier { client, addresses: &survey.addresses, encrypted };
    let mut buckets = Buckets::new(client);
    let mut writes = writes.iter();
    let mut done = 0_usize;
    for histories in by_bucket(&survey.histories) {
        let mut names: Vec<(&History, &Vec<usize>)> = histories.iter().zip(&mut writes).collect();
        names.retain(|(_, indexes)| !indexes.is_empty());
        if names.is_empty() {
            continue;
        }
        let has_versions = names.iter().any(|(_, indexes)| indexes.len() > 1);
        // The bucket may have changed while the operator read the plan.
        let bucket = Box::pin(buckets.prepare(&histories[0].path, has_versions)).await;
        for batch in names.chunks(CONCURRENT_NAMES) {
            let mut tasks = Vec::new();
            for (history, indexes) in batch {
                tasks.push(Box::pin(write_name(&copier, &bucket, history, indexes)));
            }
            for outcome in join_all(tasks).await.into_iter().flatten() {
                report.add(outcome);
                done += 1;
                if done.is_multiple_of(NAMES_PER_NOTE) {
                    note(&format!("put back {} of {} objects", report.objects, plan.objects));
                }
            }
        }
    }
    report.stand_in_keys = copier.encrypted.into_stand_in_keys();
    if report.failed() == 0 {
        steps::record_salvage(client, progress).await?;
    }
    Ok(report)
}

/// Gaps and the order of versions are only known once all disks are searched.
fn check_stage(progress: &steps::Progress) -> Result<(), Error> {
    let message = match progress.next_step() {
        Some(step) if step.awaits_search() => {
            format!("not every disk is searched or marked out yet: {}", step.text())
        }
        Some(_) => return Ok(()),
        None => {
            "the recovery is finished, so deletions are no longer recorded: `cairn recovery claim \
                 BUCKET` copies what remains into a new bucket"
                .to_owned()
        }
    };
    Err(model::Error::new(ErrorKind::Conflict, Subject::Request, message).into())
}

fn by_bucket(histories: &[History]) -> Vec<&[History]> {
    let is_same =
        |a: &ObjectPath, b: &ObjectPath| a.account == b.account && a.container == b.container;
    histories.chunk_by(|a, b| is_same(&a.path, &b.path)).collect()
}

/// For each name, whether a client has deleted it since the restore.
async fn deletions_in(client: &Client, histories: &[History]) -> Result<Vec<bool>, Error> {
    let mut lookups = Vec::new();
    for History { path, .. } in histories {
        lookups.push(async move {
            let container = ContainerId::of(&path.account, &path.container);
            client.cluster().is_deleted_since_restore(&container, Some(&path.object)).await
        });
    }
    try_join_all(lookups).await
}

/// Writes the uploads of one name in order. Returns for each the stored bytes, or why it was not written.
async fn write_name(
    copier: &Copier<'_>,
    bucket: &Result<BucketState, Error>,
    history: &History,
    indexes: &[usize],
) -> Vec<Result<u64, Listed>> {
    let mut conditions = select::conditions_for(&history.revisions);
    let mut obstacle = match bucket {
        Ok(bucket) => bucket.obstacle.map(|reason| (reason, None)),
        Err(error) => Some((Reason::Failed, Some(error.to_string()))),
    };
    let encrypts = bucket.as_ref().is_ok_and(|bucket| bucket.encrypts);
    let mut outcomes = Vec::new();
    for index in indexes {
        let found: &Found = &history.found[*index];
        // After a failure the later versions wait too, so that a repeated run can keep the order.
        if let Some((reason, detail)) = &obstacle {
            outcomes.push(Err(found.listed(*reason, detail.clone())));
            continue;
        }
        let target = Target {
            path: found.path.clone(),
            content: Some(found.content_id()),
            conditions: conditions.clone(),
            encrypts,
        };
        let (reason, detail) = match copier.copy(found, &target).await {
            Ok(Copied::Readable { version, .. } | Copied::Sealed { version }) => {
                conditions = vec![Condition::Latest(Precondition::Version(version))];
                outcomes.push(Ok(found.size()));
                continue;
            }
            Ok(Copied::Damaged) => (Reason::Unreadable, None),
            Ok(Copied::KeyLost) => (Reason::KeyLost, None),
            Err(Error::Precondition(_) | Error::NoSuchObject(_)) => {
                obstacle.insert((Reason::Newer, None)).clone()
            }
            Err(error) => obstacle.insert((Reason::Failed, Some(error.to_string()))).clone(),
        };
        outcomes.push(Err(found.listed(reason, detail)));
    }
    outcomes
}
