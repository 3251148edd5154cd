//! An operator who does only what Cairn advises, with the procedures that the command line runs. The operator knows
//! what is physically there: the directories, the backup files, the servers that run, and the disks that are dead.

mod mistakes;
mod restore;

use super::{
    DisasterPlan, Mistake,
    inventory::{Found, Inventory},
    record::{BucketPath, ObjectPath, Record, Recorder, Resource, StateTimes, Way, Write},
    remains::Remains,
    writer::unique_data,
};
use crate::{machine::ClusterContext, random::Rng};
use client::{
    AccountName, Client, ContainerName, Error, ObjectName, UploadId, Version, admin::VolumeId,
};
use operator::ClientExt;
use recovery::{
    drop_lost, put_back,
    salvage::{self, Reason},
    steps::{self, Step},
};
use std::{collections::BTreeSet, time::Duration};
use tokio::time::{Instant, sleep};

/// The pause between two looks at the next step.
const PAUSE: Duration = Duration::from_millis(300);

/// How long the operator waits for all disks to be searched.
const SEARCH_TIMEOUT: Duration = Duration::from_secs(90);

/// The most orders that Cairn may advise after the search: put-back, drop-lost without and with force, and finish.
const MAX_ORDERS: u32 = 4;

/// What the procedures have told the operator.
#[derive(Default)]
pub struct Printed {
    /// The times after which changes may be lost.
    pub state_times: StateTimes,
    /// The times of the restored states.
    pub source_times: StateTimes,
    /// Whether the restore has said that objects are unreadable for lack of the master key.
    pub lacks_master_key: bool,
    /// Whether put-back was advised.
    pub has_put_back: bool,
    /// An entry for each version of unknown completion that was put back.
    pub unknown_completion: Vec<ObjectPath>,
    /// The objects that got an upload on request, although it is older than their partition's state and may have been
    /// deleted.
    pub earlier: BTreeSet<ObjectPath>,
    /// The versions that putting back removes.
    pub replaced: BTreeSet<(ObjectPath, Version)>,
    /// An entry for each upload that was not put back. A copy is listed under the name of its source.
    pub left: Vec<(ObjectPath, Reason)>,
    /// The objects with an upload whose key is lost.
    pub keys_lost: BTreeSet<ObjectPath>,
    /// The new buckets with copies of what was not put back.
    pub aside_buckets: BTreeSet<BucketPath>,
    /// An entry for each of those copies whose completion is unknown.
    pub unknown_aside: Vec<ObjectPath>,
    /// The versions that were dropped.
    pub dropped: BTreeSet<(ObjectPath, Version)>,
    /// The open uploads that were dropped.
    pub dropped_uploads: BTreeSet<UploadId>,
    /// The unreadable versions that stay.
    pub kept: BTreeSet<(ObjectPath, Version)>,
    /// The versions that `cairn cluster lost` lists, if it was advised.
    pub still_lost: BTreeSet<(ObjectPath, Version)>,
}

/// The end of a recovery.
pub struct Outcome {
    /// What the operator was told.
    pub printed: Printed,
    /// The cluster after the search, before the first order.
    pub searched: Inventory,
    /// The cluster after the last order.
    pub finished: Inventory,
    /// The buckets with copies of what was not put back.
    pub aside: Inventory,
    /// The objects that a client has deleted since the restore, in buckets without versioning.
    pub deleted: BTreeSet<ObjectPath>,
}

impl Outcome {
    /// Whether only the completion of a multipart upload is lost, and no put-back was advised because all chunks have
    /// an owner. The upload is open again, and keeps its parts.
    pub fn leaves_open(&self, record: &Record, write: &Write) -> bool {
        let Some(bytes) = write.bytes.as_ref().filter(|_| !self.printed.has_put_back) else {
            return false;
        };
        record.parts.iter().any(|((path, id), parts)| {
            *path == write.path
                && parts.last().is_some_and(|(_, last)| bytes.ends_with(last))
                && self.finished.resources.contains(&Resource::OpenUpload(path.clone(), *id))
        })
    }

    /// The copies of an object's uploads that were set aside as whole objects.
    pub fn set_aside(&self, path: &ObjectPath) -> impl Iterator<Item = &Found> {
        let name = path.full_name();
        let copies = self.aside.all().filter(move |(copy, _)| copy.name.as_str() == name);
        copies.map(|(_, found)| found)
    }
}

/// The operator.
#[derive(Clone)]
pub struct Operator {
    /// A client of the restored node, with the daemons' key.
    pub client: Client,
    /// The cluster.
    pub context: ClusterContext,
    /// Records what clients write during the recovery.
    pub recorder: Recorder,
    /// What has survived.
    pub remains: Remains,
    /// The choices of the seed.
    pub plan: DisasterPlan,
    /// The operator's own choices.
    pub rng: Rng,
}

impl Operator {
    /// Follows the advice from the start of the restored node until the recovery is finished.
    pub async fn recover(mut self, mut printed: Printed) -> Result<Outcome, String> {
        self.await_search().await?;
        let deleted = self.serve_clients().await.map_err(failed("a client"))?;
        let buckets = self.recorder.record().buckets();
        let searched = self.take_inventory(&buckets).await?;
        for orders in 0.. {
            let step = self.await_search().await?;
            let command = step.command().unwrap_or_else(|| step.sentence());
            self.count(&format!("advice: {command}"));
            let result = match step {
                Step::PutBack | Step::DropLost { .. } | Step::Finish { .. }
                    if orders == MAX_ORDERS =>
                {
                    return Err(format!("after {orders} orders, the advice is: {}", step.text()));
                }
                Step::PutBack => self.put_back(&mut printed).await,
                Step::DropLost { force } => self.drop_lost(force, &mut printed).await,
                Step::Finish { unread, locked } => {
                    if unread > 0 {
                        self.count("finished with unread blobs");
                    }
                    steps::finish(&self.client, unread + locked > 0).await
                }
                Step::ListLost => {
                    self.list_lost(&mut printed).await.map_err(failed("`cairn cluster lost`"))?;
                    break;
                }
                // The other steps follow the recovery.
                _ => break,
            };
            result.map_err(failed(&format!("the advised `{command}`")))?;
        }
        self.make_mistake(&searched, &mut printed).await.map_err(failed("a planted mistake"))?;
        let finished = self.take_inventory(&buckets).await?;
        let aside = self.take_inventory(&printed.aside_buckets).await?;
        Ok(Outcome { printed, searched, finished, aside, deleted })
    }

    /// Returns the first step that is not a wait.
    async fn await_search(&self) -> Result<Step, String> {
        let end = Instant::now() + SEARCH_TIMEOUT;
        loop {
            let advice = match steps::next(&self.client).await {
                Ok(step) if !step.awaits_search() => return Ok(step),
                Ok(step) => {
                    if let Step::StartVolumes { volumes } | Step::MarkOut { volumes } = &step {
                        self.mark_out_dead(volumes)
                            .await
                            .map_err(failed("marking a volume out"))?;
                    }
                    step.text().to_string()
                }
                Err(error) => error.to_string(),
            };
            self.note(&advice);
            if Instant::now() > end {
                return Err(format!("after {SEARCH_TIMEOUT:?}, the advice is still: {advice}"));
            }
            sleep(PAUSE).await;
        }
    }

    async fn mark_out_dead(&self, silent: &[VolumeId]) -> Result<(), Error> {
        let dead = self.context.observer.lost_volumes();
        for volume in silent.iter().filter(|volume| dead.contains(volume)) {
            self.count("volumes marked out");
            self.client.cluster().rebuild_volume(*volume, false).await?;
        }
        Ok(())
    }

    /// Lets a client overwrite one object and delete another, before anything is put back.
    async fn serve_clients(&mut self) -> Result<BTreeSet<ObjectPath>, Error> {
        let mut deleted = BTreeSet::new();
        for is_deletion in [false, true] {
            let path = self.rng.pick(&self.recorder.record().writes).map(|it| it.path.clone());
            let Some(path) = path else { break };
            let BucketPath { account, name: bucket } = &path.bucket;
            let Ok(container) = self.client.show_container(account, bucket).await else { continue };
            let keeps_versions = container.versioning.keeps_versions();
            let replaced = self.recorder.record().live(|it| it.path == path && !keeps_versions);
            if !is_deletion {
                let bytes = unique_data(100, &mut self.rng);
                let write = self.recorder.draft(&path, Some(bytes.clone()), Way::Small);
                let put = self.client.put_object(account, bucket, &path.name, bytes);
                self.recorder.commit(write, &replaced, async { Ok(put.await?.version) }).await?;
                self.count("writes during a recovery");
            } else if self.client.show_object(account, bucket, &path.name).await.is_ok() {
                let delete = self.client.delete_object(account, bucket, &path.name);
                let call = async { Ok(delete.await?.version) };
                if keeps_versions {
                    let marker = self.recorder.draft(&path, None, Way::DeleteMarker);
                    self.recorder.commit(marker, &[], call).await?;
                } else {
                    self.recorder.remove(&replaced, call).await?;
                    deleted.insert(path);
                }
                self.count("deletions during a recovery");
            }
        }
        Ok(deleted)
    }

    async fn put_back(&self, printed: &mut Printed) -> Result<(), Error> {
        let observer = self.context.observer.clone();
        let note = move |line: &str| observer.note(format_args!("{line}"));
        if self.makes(Mistake::DropFirst) {
            self.drop_lost(false, printed).await?;
        }
        let options = put_back::Options { unknown_completion: self.plan.wants_unknown_completion };
        let plan = put_back::plan(&self.client, options, &note).await?;
        note(&plan.text());
        let secret = self.context.keys().gateway.sealing_key();
        let report = put_back::apply(&self.client, secret, &plan, &note).await?;
        note(&report.text(&str::to_owned));

        let path = |it: &salvage::ObjectPath| object_path(&it.account, &it.container, &it.object);
        printed.has_put_back = true;
        (0..report.healed).for_each(|_| self.count("versions healed"));
        printed.replaced.extend(report.replaced.iter().map(|it| (path(&it.path), it.version)));
        printed
            .unknown_completion
            .extend(report.unknown_completion.iter().map(|it| path(&it.path)));
        let earlier = report.unknown_completion.iter().filter(|it| it.reason == Reason::Earlier);
        printed.earlier.extend(earlier.map(|it| path(&it.path)));
        for entry in &report.left {
            self.count(&format!("not put back: {:?}", entry.reason));
            printed.left.push((path(&entry.path), entry.reason));
            printed.keys_lost.extend((entry.reason == Reason::KeyLost).then(|| path(&entry.path)));
        }
        let Some(aside) = report.set_aside else { return Ok(()) };
        for account in aside.accounts {
            printed.aside_buckets.insert(BucketPath { account, name: aside.container.parse()? });
        }
        let unknown = aside.listed.iter().filter(|entry| {
            let detail = entry.detail.as_deref().unwrap_or_default();
            entry.reason.is_unknown_completion() || detail.contains("of unknown completion")
        });
        printed.unknown_aside.extend(unknown.map(|entry| path(&entry.path)));
        let is_keyless =
            |path: &ObjectPath| aside.encrypted.iter().any(|it| it.as_str() == path.full_name());
        let left = printed.left.iter().map(|(path, _)| path);
        printed.keys_lost.extend(left.filter(|path| is_keyless(path)).cloned());
        Ok(())
    }

    async fn drop_lost(&self, force: bool, printed: &mut Printed) -> Result<(), Error> {
        let observer = self.context.observer.clone();
        let note = move |line: &str| observer.note(format_args!("{line}"));
        let report = drop_lost::run(&self.client, force, &note).await?;
        note(&report.text());

        let version = |it: &drop_lost::Lost| {
            Some((object_path(&it.account, &it.container, &it.object), it.version?))
        };
        printed.dropped.extend(report.dropped.iter().filter_map(version));
        printed.dropped_uploads.extend(report.dropped.iter().filter_map(|lost| lost.upload));
        printed.kept = report.kept.iter().filter_map(|kept| version(&kept.lost)).collect();
        for kept in &report.kept {
            self.count(&format!("not dropped: {:?}", kept.reason));
        }
        Ok(())
    }

    async fn list_lost(&self, printed: &mut Printed) -> Result<(), Error> {
        let cluster = self.client.cluster();
        let mut objects = cluster.lost_objects().await?;
        objects.extend(cluster.unreadable_objects().await?);
        for lost in objects {
            let path = object_path(&lost.account, &lost.container, &lost.object);
            printed.still_lost.insert((path, lost.version));
        }
        Ok(())
    }

    async fn take_inventory(&self, buckets: &BTreeSet<BucketPath>) -> Result<Inventory, String> {
        let inventory = Inventory::take(&self.client, buckets).await;
        let inventory = inventory.map_err(failed("listing the cluster"))?;
        for (path, found) in inventory.all() {
            self.note(&format!("found {path}: {found}"));
        }
        Ok(inventory)
    }

    fn makes(&self, mistake: Mistake) -> bool {
        self.plan.mistake == Some(mistake)
    }

    fn note(&self, text: &str) {
        self.context.observer.note(format_args!("{text}"));
    }

    fn count(&self, event: &str) {
        self.context.observer.count(event);
    }
}

fn failed(subject: &str) -> impl Fn(Error) -> String {
    move |error| format!("{subject} failed: {error}")
}

fn object_path(account: &AccountName, bucket: &ContainerName, name: &ObjectName) -> ObjectPath {
    let bucket = BucketPath { account: account.clone(), name: bucket.clone() };
    ObjectPath { bucket, name: name.clone() }
}
