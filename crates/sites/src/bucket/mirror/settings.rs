//! Sends a source's restrictions before its objects and its grants after them, and fences a source that its replica has replaced.

use crate::{
    bucket::target::{JobError, Source},
    source_settings::CurrentSettings,
};
use gateway::objects::cluster_access::ClusterAccess;
use model::{
    FailureReason, ReplicationMode,
    sites::{AccountMirror, BucketChange, account_remote},
};
use provider::api::ApiClient;
use replication::{Notice, Session};
use s3::settings::mirror::{self, account::Restriction};

/// Has the replica take over the settings. A later change of them ends the turn.
///
/// Unless the replica `has_caught_up`, it may hold back the settings that grant more. Then the result is the date up to
/// which it must be complete before they are sent again.
pub async fn send(
    source: &Source,
    session: &Session,
    has_caught_up: bool,
) -> Result<Option<u64>, JobError> {
    let is_whole = account_remote(&source.status.rule.remote).is_some();
    let container = source.client.show_container(&source.account, &source.container).await?;
    let access = ClusterAccess::of_gateway(&source.gateway);
    let unreadable = |why: String| JobError::retry(FailureReason::Unreadable, &why);
    let CurrentSettings { message, id, .. } =
        match CurrentSettings::read(&access, container, is_whole).await {
            Err(error) if error.kind() == client::ErrorKind::Invalid => {
                return Err(unreadable(error.to_string()));
            }
            current => current?,
        };
    let mut sent_ids =
        is_whole.then(|| mirror::account::sent_ids(&message)).transpose().map_err(unreadable)?;
    let policy = message.container.as_ref().and_then(|record| record.policy.clone());
    let replication = source.client.replication(&source.account, &source.container);
    if is_whole {
        // The replica may get the grants although its answer is lost.
        let site = replication.site().await?;
        let grants = mirror::account::sent_grant_ids(&message).map_err(unreadable)?;
        if !grants.is_subset(&site.shared_denies) {
            let shared_denies = Some(&site.shared_denies | &grants);
            change(source, BucketChange::Report { warnings: site.warnings, shared_denies }).await?;
        }
    }
    // Read after the settings, so that every earlier change of an object is in the queue.
    let status = source.leased_status().await?;
    let is_new_replica = status.peer != Some(session.replica());
    let is_behind = !has_caught_up && (is_new_replica || status.behind_since.is_some());
    let warnings = AccountMirror::bounded(session.configure(message, is_behind).await?);
    // After a switch, these restrictions are no longer this site's own.
    if let Some(ids) = &mut sent_ids {
        ids.insert(id);
        if let Some(policy) = policy.filter(|_| Notice::LacksPolicy.is_in(&warnings)) {
            ids.remove(&Restriction::StoragePolicy(policy).id());
        }
    }
    let shared_denies = match sent_ids {
        Some(ids) if ids != replication.site().await?.shared_denies => Some(ids),
        _ => None,
    };
    let is_held = is_behind && Notice::HeldSettings.is_in(&warnings);
    if warnings != status.warnings || shared_denies.is_some() {
        change(source, BucketChange::Report { warnings, shared_denies }).await?;
    }
    Ok(is_held.then_some(status.date))
}

/// Fences the source if its own replica was promoted for more than a drill. An account's job fences a whole account.
pub async fn fence_if_replaced(source: &Source, api: ApiClient) -> Result<(), JobError> {
    let status = source.leased_status().await?;
    let is_single_mirror = status.mode == Some(ReplicationMode::Mirror)
        && account_remote(&status.rule.remote).is_none();
    let (Some(replica), true) = (status.peer, is_single_mirror) else { return Ok(()) };
    if !Session::replaced(api, &status.rule.bucket, status.identity, replica).await? {
        return Ok(());
    }
    tracing::warn!("the replica was promoted, so this bucket takes no more writes");
    change(source, BucketChange::Fence { rule: Some(status.revision) }).await
}

/// Lifts the fence once the bucket that had replaced the source is its replica again.
pub async fn unfence_if_followed(source: &Source, session: &Session) -> Result<(), JobError> {
    let status = &source.status;
    let is_same_bucket =
        status.peer.is_some_and(|peer| peer.container == session.replica().container);
    if status.fenced && is_same_bucket && account_remote(&status.rule.remote).is_none() {
        change(source, BucketChange::Unfence).await?;
    }
    Ok(())
}

async fn change(source: &Source, change: BucketChange) -> Result<(), JobError> {
    let replication = source.client.replication(&source.account, &source.container);
    replication.change_site(None, &change).await?;
    Ok(())
}
