//! The changes of identities and of buckets' settings that a former source has not sent. The new source overwrites them.

use super::job::{AccountJob, Result};
use crate::{
    replica::{
        roles::{bucket_names, for_buckets},
        unsent::{FormerSource, save_text},
    },
    source_settings::CurrentSettings,
};
use client::{Client, Container, ContainerName, Error};
use gateway::objects::cluster_access::ClusterAccess;
use model::sites::{AccountMirror, MirrorRole, SharedItem, SharedMark, account_remote, site_user};
use operator::ClientExt;
use replication::Notice;
use serde_json::json;

/// Saves the identities of a site that was just fenced, or whose mirror was stopped. Returns a note on each unsent change.
pub async fn save_identities(job: &AccountJob) -> Result<Vec<String>> {
    let AccountJob { client, mirror, .. } = job;
    let mut changed = Vec::new();
    for state in client.sites().shared(&mirror.account).await? {
        let is_sent = |mark: SharedMark| {
            Some(mark.local) == state.digest && mark.source != SharedMark::UNKNOWN
        };
        // Only a former source was to send the items without a mark.
        if state.mark.map_or(mirror.role != MirrorRole::Fenced, is_sent) {
            continue;
        }
        changed.push(state.name.to_string());
        // An item without a mark stays as this site's own.
        if state.mark.is_some()
            && let Some((item, _)) = client.sites().export(mirror, &state.name).await?.item
        {
            let text = match *item {
                SharedItem::User { identity, role, suspension, .. } => {
                    json!({ "identity": identity, "role": role, "suspension": suspension })
                }
                SharedItem::Identity(identity) => json!({ "identity": identity }),
                SharedItem::Key(key) => json!({ "key": key }),
            };
            let name = format!("identities/{}", state.name.to_string().replace(' ', "-"));
            save_text(client, &mirror.account, &name, format!("{text:#}\n")).await?;
        }
    }
    for (name, _) in changed_buckets(job).await? {
        changed.push(format!("the settings of bucket {name}"));
    }
    let note = |what| {
        Notice::Unsent.about(what) + ": repeat it there; a revocation holds only here until then"
    };
    Ok(AccountMirror::bounded(changed.into_iter().map(note).collect()))
}

/// Saves the buckets whose settings the other site may lack, with all their versions: a lifecycle rule that was withdrawn
/// here may have deleted any of them there.
pub async fn save_buckets(job: &AccountJob) -> Result<()> {
    let AccountJob { client, mirror, .. } = job;
    let AccountMirror { account, order, .. } = mirror;
    let user = &site_user(account).map_err(Error::from)?;
    for (name, settings) in changed_buckets(job).await? {
        let container = client.show_container(account, &name).await?;
        save_settings(client, &container, &settings).await?;
        if container.objects > 0 {
            let bucket = FormerSource { client, account, name: &name, user, order: Some(*order) };
            Box::pin(bucket.save_all()).await?;
        }
    }
    Ok(())
}

/// Saves the text of a bucket's settings.
pub async fn save_settings(
    client: &Client,
    container: &Container,
    settings: &CurrentSettings,
) -> std::result::Result<(), Error> {
    let Container { account, name, .. } = container;
    for kind in settings.message.documents.keys() {
        if let Ok(text) = settings.parsed.render(*kind, account) {
            save_text(client, account, &format!("buckets/{name}/{kind}"), text).await?;
        }
    }
    let record = json!({
        "settings": settings.message.container, "versioning": container.versioning, "lock": container.lock,
    });
    save_text(client, account, &format!("buckets/{name}/bucket"), format!("{record:#}\n")).await
}

/// The mirrored buckets whose settings have changed since their last transfer, or that have had none since a promotion.
async fn changed_buckets(job: &AccountJob) -> Result<Vec<(ContainerName, CurrentSettings)>> {
    let account = &job.mirror.account;
    let access = &ClusterAccess::of_gateway(&job.gateway);
    let read = |name: ContainerName| async move {
        let replication = job.client.replication(account, &name);
        let site = replication.site().await?;
        let may_differ = match replication.status().await? {
            Some(status) if account_remote(&status.rule.remote).is_none() => false,
            Some(status) if status.peer.is_some() => status.connected.is_none(),
            _ => site.order > 0 && site.promotion.is_some_and(|promotion| !promotion.is_drill),
        };
        if !may_differ {
            return Ok(None);
        }
        let container = job.client.show_container(account, &name).await?;
        let settings = CurrentSettings::read(access, container, true).await?;
        Ok::<_, Error>((!site.shared_denies.contains(&settings.id)).then_some((name, settings)))
    };
    let names = bucket_names(&job.client, account).await?;
    Ok(for_buckets(names, read).await?.into_iter().flatten().collect())
}
