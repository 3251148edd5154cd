//! What a client would find at the replica's site: that site's report, and what the source makes of it.

use super::job::{AccountJob, Result};
use crate::{replica::roles::for_buckets, stored_data::StoredData};
use client::{ContainerName, Error};
use diagnosis::Verdict;
use gateway::{
    Gateway,
    objects::{cluster_access::ClusterAccess, error::Error as GatewayError},
};
use model::{
    DetailsQuery, VersionPosition,
    sites::{AccountMirror, MAX_MESSAGES, is_site_user},
};
use operator::ClientExt;
use replication::{
    Notice,
    account::{MAX_BUCKETS, SiteReport},
};
use s3::settings::mirror;
use std::collections::BTreeSet;

/// A report opens the keys of so many versions of each bucket, which shows a Vault that does not answer. A lost master key
/// starts a comparison of all versions.
const SAMPLED_VERSIONS: u32 = 20;

/// A source asks whether it has lost a version too, among so many of its own losses.
const KNOWN_LOSSES: usize = 1000;

/// What a source has concluded from the last report.
#[derive(Default)]
pub struct Findings {
    /// Why the replica could not take over.
    pub problems: Vec<String>,
    pub notes: Vec<String>,
    /// Whether the replica's site has suspended the account by itself.
    pub is_suspended: bool,
    /// The buckets whose comparison was started to repair the replica.
    compared: BTreeSet<ContainerName>,
}

/// The report of a replica's site.
pub async fn of_this_site(
    gateway: &Gateway,
    mirror: &AccountMirror,
) -> std::result::Result<SiteReport, GatewayError> {
    let account = &mirror.account;
    let access = ClusterAccess::of_gateway(gateway);
    let client = access.client();
    let mut report = SiteReport::default();
    let cluster = client.cluster();
    let faults = diagnosis::write_problems(&*cluster.map().await?).into_iter();
    report.problems.extend(faults.map(|problem| problem.text()));
    if let Verdict::Reduced { .. } | Verdict::Lost { .. } = cluster.survey().await?.health().verdict
    {
        report.notes.push("some data lacks chunks: run `cairn cluster health` there".to_owned());
    }
    report.notes.extend(client.sites().local_changes(account, None).await?);
    if Notice::Unsent.is_in(&mirror.notes) {
        report.notes.push(format!(
            "`cairn replication status --all -a {account}` names changes that were never sent"
        ));
    }
    for key in client.iam().kms_keys(Some(account)).await? {
        report.unusable_keys.extend(gateway.unusable_kms_key(&key).map(|why| (key.name, why)));
    }
    let mut replicas = match client.list_replications(Some(account)).await {
        Err(error) if error.kind() == client::ErrorKind::NotFound => Vec::new(),
        all => all?.replicas,
    };
    replicas.retain(|replica| is_site_user(&replica.user));
    let inspect = |name: ContainerName| async move {
        let changes = client.sites().local_changes(account, Some(&name)).await?;
        let stored = StoredData { gateway, client, account, container: &name };
        let lost = unreadable_version(stored).await?;
        Ok((name, changes, lost))
    };
    let names = replicas.into_iter().map(|replica| replica.container).collect();
    for (name, changes, lost) in for_buckets(names, inspect).await? {
        if gateway.bucket_by_name(&name).await?.is_some_and(|found| found.account != *account) {
            report.taken_names.push(name.clone());
        }
        report.notes.extend(changes);
        report.lost.extend(lost.into_iter().map(|at| (name.clone(), at)));
    }
    report.problems = AccountMirror::bounded(report.problems);
    report.notes = AccountMirror::bounded(report.notes);
    report.lost.truncate(KNOWN_LOSSES);
    Ok(report)
}

/// Some of the versions that health knows as lost, and the first one in a sample that cannot be decrypted.
async fn unreadable_version(
    stored: StoredData<'_>,
) -> std::result::Result<Vec<VersionPosition>, Error> {
    let replication = stored.client.replication(stored.account, stored.container);
    let mut lost = replication.lost(MAX_MESSAGES).await?;
    let query = DetailsQuery { limit: SAMPLED_VERSIONS, ..DetailsQuery::default() };
    for details in replication.details(&query).await?.versions {
        if stored
            .check_key(&details.entry.name, details.protection.encryption.as_ref())
            .await
            .is_err()
        {
            lost.push(details.position());
            break;
        }
    }
    Ok(lost)
}

impl Findings {
    /// Asks the other site about the `mirrored` buckets. Only what works at the source is a problem at the replica.
    pub async fn renew(&mut self, job: &mut AccountJob, mirrored: &[ContainerName]) -> Result<()> {
        let mut report = job.peer().await?.inspect().await?;
        let account = &job.mirror.account;
        let there = |text: &String| {
            format!("at the replica's site, {}", text.replace(char::is_control, " "))
        };
        let mut problems = Vec::from_iter(report.problems.iter().map(there));
        let mut notes = Vec::from_iter(report.notes.iter().map(there));
        let keys = job.client.iam().kms_keys(Some(account)).await?;
        for (name, why) in &report.unusable_keys {
            if keys.iter().any(|key| key.enabled && key.name == *name) {
                problems.push(there(why));
            }
        }
        let mirrored = BTreeSet::from_iter(mirrored);
        for name in
            report.taken_names.iter().take(MAX_BUCKETS).filter(|name| mirrored.contains(name))
        {
            let Some(is_open) = is_open_by_name(job, name).await? else { continue };
            let text = format!(
                "another account has the bucket name {name} at the replica's site, so that requests from outside \
                 account {account} would reach its bucket"
            );
            if is_open {
                problems
                    .push(format!("{text}: have that bucket deleted, or make this one private"));
            } else {
                notes.push(text);
            }
        }
        report.lost.truncate(KNOWN_LOSSES);
        let mut damaged = BTreeSet::new();
        for (name, at) in report.lost.iter().filter(|(name, _)| mirrored.contains(name)) {
            if damaged.contains(name) || !is_readable(job, name, at).await? {
                continue;
            }
            damaged.insert(name.clone());
            problems.push(there(&format!(
                "object {} of bucket {name} cannot be read: `cairn replication verify --all -a {account}` repairs \
                 what it can",
                at.name
            )));
            let replication = job.client.replication(account, name);
            let status = replication.status().await?;
            if !self.compared.contains(name)
                && status.is_some_and(|it| it.comparison.is_none() && it.paused.is_none())
            {
                replication.verify().await?;
            }
        }
        let is_suspended = Notice::Suspended.is_in(&report.notes);
        *self = Self { problems, notes, is_suspended, compared: damaged };
        Ok(())
    }
}

/// Whether callers outside the account can use a bucket; `None` if its name does not lead to it at this site either.
async fn is_open_by_name(job: &AccountJob, name: &ContainerName) -> Result<Option<bool>> {
    let account = &job.mirror.account;
    let Some(container) =
        job.gateway.bucket_by_name(name).await?.filter(|it| it.account == *account)
    else {
        return Ok(None);
    };
    let container = job.client.show_container(account, &container.name).await?;
    let stored =
        ClusterAccess::of_gateway(&job.gateway).stored_configs(&container, |_| true).await?;
    let Ok(settings) = mirror::load(&stored) else { return Ok(Some(true)) };
    let has_outsiders =
        settings.policy.as_ref().is_some_and(|policy| policy.allows_outsiders(account));
    Ok(Some(
        has_outsiders
            || settings.acl.is_some()
            || stored.contains_key(&client::types::DocumentKind::Website),
    ))
}

async fn is_readable(
    job: &AccountJob,
    container: &ContainerName,
    at: &VersionPosition,
) -> Result<bool> {
    let AccountJob { gateway, client, mirror, .. } = job;
    let stored = StoredData { gateway, client, account: &mirror.account, container };
    let Ok(object) = stored.open(at).await else { return Ok(false) };
    let lost = client.replication(&mirror.account, container).lost(KNOWN_LOSSES).await?;
    Ok(!lost.contains(at) && stored.check_key_of(&object).await.is_ok())
}
