//! Writes salvaged objects into their own buckets, where that overwrites nothing newer and opens nothing to further
//! readers.
//!
//! Each version gets a content id that depends on its upload, so a repeated run finds what is done. Each write has
//! the condition that the object is as the plan saw it. What cannot return is copied into a new bucket, so that the
//! end of the recovery deletes nothing that a client may still want.

mod bucket;
mod heal;
mod report;
mod select;

pub use report::{Plan, Replacement, Report};

use crate::{
    Notes,
    salvage::{
        self, Listed, Need, ObjectPath, Reason,
        copy::{Copied, Copier, Target},
        encrypted::EncryptedSalvage,
        found::Found,
        survey::{self, CONCURRENT_NAMES, History, NAMES_PER_NOTE, Survey},
    },
    steps,
};
use boxed::boxed;
use bucket::{BucketState, Buckets};
use client::{Client, Error, admin::SealingKey};
use futures::future::{join_all, try_join_all};
use heal::Healing;
use model::{Condition, ContainerId, ErrorKind, Precondition, Subject, Versioning};
use operator::ClientExt;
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
    /// One for each history.
    names: Vec<NamePlan>,
    healings: Vec<Healing>,
}

struct NamePlan {
    /// The indexes of the uploads to write.
    writes: Vec<usize>,
    /// For each upload, what it needs once those are written.
    needs: Vec<Need>,
    keeps_versions: bool,
}

/// Finds what would be put back, and changes nothing. The client must have a daemon's rights.
///
/// # Errors
/// A conflict until every disk is searched or marked out, and once the recovery is finished.
#[boxed]
pub async fn plan(client: &Client, options: Options, note: Notes<'_>) -> Result<Plan, Error> {
    let progress = steps::progress(client).await?;
    check_stage(&progress)?;
    let mut survey = Box::pin(survey::survey(client, &progress, note)).await?;
    survey.histories.iter_mut().for_each(select::add_renamed);
    let healings = Box::pin(heal::plan(client, &mut survey)).await?;
    let healed = healings.len() as u64;
    let mut plan = Plan { healed, left: survey.unread.clone(), ..Plan::default() };
    let mut buckets = Buckets::new(client);
    let mut names = Vec::new();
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
                let keeps_versions = bucket.versioning.is_some_and(Versioning::keeps_versions);
                let needs = Vec::from_iter(verdicts.iter().map(|it| it.need(keeps_versions)));
                if !progress.salvaged {
                    plan.set_aside +=
                        needs.iter().filter(|need| **need == Need::Copy).count() as u64;
                }
                names.push(NamePlan { writes: indexes.collect(), needs, keeps_versions });
                if names.len().is_multiple_of(NAMES_PER_NOTE) {
                    note(&format!("planned {} of {} names", names.len(), survey.histories.len()));
                }
            }
        }
        if is_missing && plan.objects > before {
            plan.new_buckets.push(format!("{}/{}", path.account, path.container));
        }
    }
    plan.work = Some(Work { progress, survey, names, healings });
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
    let Some(Work { progress, survey, names, healings }) = &plan.work else { return Ok(report) };
    check_stage(&steps::progress(client).await?)?;
    let encrypted = EncryptedSalvage::new(client, secret, progress.report.restored);
    let copier = Copier { client, addresses: &survey.addresses, encrypted };
    for batch in healings.chunks(CONCURRENT_NAMES) {
        let mut tasks = Vec::new();
        for healing in batch {
            tasks.push(Box::pin(healing.run(client, &survey.addresses)));
        }
        for outcome in join_all(tasks).await {
            match outcome {
                Ok(()) => report.healed += 1,
                Err(entry) => report.left.push(entry),
            }
        }
        if report.healed > 0 && report.healed.is_multiple_of(NAMES_PER_NOTE as u64) {
            note(&format!("healed {} of {} versions", report.healed, plan.healed));
        }
    }
    let mut buckets = Buckets::new(client);
    let mut plans = names.iter();
    let mut left = Vec::new();
    for histories in by_bucket(&survey.histories) {
        let (unwritten, written): (Vec<_>, Vec<_>) =
            histories.iter().zip(&mut plans).partition(|(_, name)| name.writes.is_empty());
        left.extend(unwritten.into_iter().map(|(history, name)| (history, name.needs.clone())));
        if written.is_empty() {
            continue;
        }
        let has_versions = written.iter().any(|(_, name)| name.writes.len() > 1);
        // The bucket may have changed while the operator read the plan.
        let bucket = Box::pin(buckets.prepare(&histories[0].path, has_versions)).await;
        for batch in written.chunks(CONCURRENT_NAMES) {
            let mut tasks = Vec::new();
            for (history, name) in batch {
                tasks.push(Box::pin(write_name(&copier, &bucket, history, &name.writes)));
            }
            for ((history, name), outcomes) in batch.iter().zip(join_all(tasks).await) {
                left.push((*history, name.needs_after(&outcomes)));
                for outcome in outcomes {
                    let is_written = outcome.is_ok();
                    report.add(outcome);
                    if is_written && report.objects.is_multiple_of(NAMES_PER_NOTE as u64) {
                        note(&format!("put back {} of {} objects", report.objects, plan.objects));
                    }
                }
            }
        }
    }
    left.retain(|(_, needs)| needs.contains(&Need::Copy));
    // After a failure the command is repeated, and after a complete run the copies exist.
    if report.failed() == 0 && !progress.salvaged && !left.is_empty() {
        report.set_aside = Some(Box::pin(salvage::copy_aside(&copier, &left, note)).await?);
    }
    report.stand_in_keys = copier.encrypted.into_stand_in_keys();
    if report.failed() == 0 {
        steps::record_salvage(client, progress).await?;
    }
    Ok(report)
}

impl NamePlan {
    fn needs_after(&self, outcomes: &[Result<u64, Listed>]) -> Vec<Need> {
        let mut needs = self.needs.clone();
        for (index, outcome) in self.writes.iter().zip(outcomes) {
            if let Err(entry) = outcome {
                needs[*index] = Verdict::Left(entry.reason).need(self.keeps_versions);
            }
        }
        needs
    }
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
