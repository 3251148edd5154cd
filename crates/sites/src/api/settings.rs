//! Takes over the settings of a replica's source, and answers whether the bucket has replaced that source.

use super::{
    error::{ReplicaError, Result},
    session::SessionCall,
};
use crate::replica::{grants, held_settings};
use client::{
    Client, Container,
    admin::{Peer, Replication},
    types::{DocumentKind, KmsKeyRef},
};
use gateway::{Gateway, objects::cluster_access::ClusterAccess, s3::site};
use model::sites::{BucketChange, Configuration, ContainerSettings, SourceSettings, StatementId};
use operator::ClientExt;
use replication::{
    Entry, ErrorKind, Notice,
    wire::{MAX_BATCH, Reply},
};
use s3::settings::mirror::{
    self, MergedSettings, RESTRICTING, StoredConfigs, account::Restriction, revoked,
};
use std::{collections::BTreeSet, ops::Range};

/// The identity that a replica shows to its source. It changes with the master key, because the loss of that key loses all
/// encrypted versions, and a source compares all versions of a replica that it does not know.
pub async fn with_key_mark(gateway: &Gateway, replica: Peer) -> Result<Peer> {
    let key = gateway.master_key().await?.reveal();
    let [a, b, c, ..] = blake3::derive_key("cairn replica identity v1", key);
    Ok(replica.with_key_mark([a, b, c]))
}

/// Whether the bucket was the `replica` of this `source`, and was promoted for more than a drill.
pub async fn replaced(bucket: &Replication, source: Peer, replica: Peer) -> Result<Reply> {
    Ok(Reply::Replaced(bucket.site().await?.promotion.is_some_and(|promotion| {
        let promoted = Peer::new(replica.container, replica.generation, promotion.accepted);
        promotion.source == Some(source.container)
            && promoted.without_key_mark() == replica.without_key_mark()
            && !promotion.is_drill
    })))
}

impl SessionCall<'_> {
    /// Stores the settings that differ, the restricting ones first. A replica that `is_behind` becomes no more open,
    /// and a frozen one takes only the restrictions.
    pub async fn configure(self, source: Box<SourceSettings>, is_behind: bool) -> Result<Reply> {
        let access = ClusterAccess::of_gateway(&self.call.gateway);
        let outcome = self.take_over(&access, *source, is_behind).await;
        // A source of release 0.5 would take a rejection for the answer of an older release, and send objects.
        let warnings = outcome.map_err(|ReplicaError(error)| match error.kind {
            ErrorKind::Rejected => ReplicaError::new(ErrorKind::Unavailable, error.message),
            _ => ReplicaError(error),
        })?;
        Ok(Reply::Configured(warnings))
    }

    /// Rejects unencrypted data if only this site encrypts the bucket by default. A mirror stores its source's bytes, so the
    /// default cannot be applied.
    pub async fn check_encrypted(&self, entry: &Entry) -> Result<()> {
        if entry.cipher.is_some() || !self.bucket.settings.encrypts_by_default() {
            return Ok(());
        }
        let source = self.replica.site().await?.source;
        let theirs = source.and_then(|source| mirror::load(&source.documents).ok());
        if theirs.is_some_and(|settings| settings.encrypts_by_default()) {
            return Ok(());
        }
        Err(ReplicaError::rejected(
            "the object is not encrypted, and only the replica has default encryption: set default \
             encryption at the source too, or remove it at the replica",
        ))
    }

    /// Records the periods to which the source cannot be rewound.
    pub async fn add_lost_history(self, periods: Vec<Range<u64>>) -> Result<Reply> {
        if periods.len() > MAX_BATCH {
            return Err(ReplicaError::rejected(format!(
                "a request has at most {MAX_BATCH} periods"
            )));
        }
        // A source checks the release with an empty list.
        if !periods.is_empty() {
            self.replica.change_site(None, &BucketChange::AddLostHistory(periods)).await?;
        }
        Ok(Reply::Done)
    }

    /// Counts the period that a source of release 0.5 or older has just completed as lost history. Release 0.4 reports
    /// no gaps, and no call distinguishes it from a source of 0.5 that has none. Later sources name their release.
    pub async fn doubt_older_history(&self, period: Range<u64>) -> Result<()> {
        let names_no_release = self.call.header("user-agent")? == Some("cairn");
        if names_no_release && !period.is_empty() {
            self.replica.change_site(None, &BucketChange::AddLostHistory(vec![period])).await?;
        }
        Ok(())
    }

    async fn take_over(
        &self,
        access: &ClusterAccess,
        mut source: SourceSettings,
        is_behind: bool,
    ) -> Result<Vec<String>> {
        if site::account_of(self.call).is_none() {
            source.container = None;
        }
        let client = access.client();
        let container = client.show_container(self.bucket.account(), self.bucket.name()).await?;
        let stored = access.stored_configs(&container, |_| true).await?;
        let site = self.replica.site().await?;
        let mut spared = Vec::new();
        if source.container.is_some() {
            spared = grants::spare_own_identities(client, &container.account, &mut source).await?;
        }
        let withheld = revoked::withhold(&container, &stored, &site.shared_denies, &mut source);
        let withheld = withheld.map_err(ReplicaError::rejected)?;
        let mut is_held = false;
        let is_frozen = container.frozen == client::types::Frozen::Forever;
        if is_frozen || (is_behind && container.objects > 0) {
            let held = held_settings::without_openings(&container, &stored, &site, &source);
            let held = held.map_err(ReplicaError::rejected)?;
            is_held = held != source;
            source = held;
        }
        let merged = mirror::merge(&container, &stored, &site, source);
        let MergedSettings { documents, source, mut shared_denies, mut warnings } =
            merged.map_err(ReplicaError::rejected)?;
        shared_denies.extend(withheld);
        warnings.extend(is_held.then(|| Notice::HeldSettings.text()));
        warnings.extend(missing_kms_key(client, &container, &documents).await?);
        warnings.extend(spared);

        let unchanged = Configuration::new(self.id);
        // The grants change together with the restrictions, which may be all that has held them back.
        let (restricting, others): (Vec<_>, Vec<_>) = differences(&stored, &documents)
            .partition(|(kind, _)| *kind == DocumentKind::Acl || RESTRICTING.contains(kind));
        let properties = source.container.as_ref().map(|settings| settings.properties.clone());
        let mut properties = properties.filter(|properties| *properties != container.properties);
        let stays_behind = is_frozen && (is_held || properties.is_some());
        if is_frozen {
            properties = properties.map(|theirs| held_settings::revoked(&container, &theirs));
        }
        let mut changes = Vec::new();
        let is_known = site.source.as_ref() == Some(&source) && site.shared_denies == shared_denies;
        if !is_known || !restricting.is_empty() || properties.is_some() {
            changes.push(Configuration {
                expected: Some(container.documents.clone()),
                documents: restricting,
                properties,
                source: Some((source.clone(), shared_denies.clone())),
                ..unchanged.clone()
            });
        }
        // Together they could exceed a log entry.
        for document in others {
            changes.push(Configuration { documents: vec![document], ..unchanged.clone() });
        }
        if let Some(settings) = &source.container {
            let mut change = record_change(&container, settings, &shared_denies, unchanged.clone());
            if change.policy.is_none() && container.policy != settings.policy {
                // A drill or an earlier bucket may have left the policy.
                let map = client.cluster().map().await?;
                if map.is_needlessly_weaker(container.policy.as_ref(), settings.policy.as_ref()) {
                    change.policy = Some(settings.policy.clone());
                }
            }
            if let Some(Some(policy)) = &change.policy
                && client.cluster().map().await?.policy(policy).is_err()
            {
                warnings.push(Notice::LacksPolicy.about(policy));
                change.policy = None;
            }
            changes.extend((change != unchanged).then_some(change));
        }
        for change in changes {
            self.call.gateway.note_change("the settings of its source");
            self.replica.change_site(None, &BucketChange::Configure(Box::new(change))).await?;
            self.call.gateway.invalidate_container(&container.account, &container.name);
        }
        if stays_behind {
            let message = "the replica is frozen, and takes only its source's restrictions";
            return Err(ReplicaError::new(ErrorKind::Unavailable, message));
        }
        Ok(warnings)
    }
}

fn differences(
    stored: &StoredConfigs,
    wanted: &StoredConfigs,
) -> impl Iterator<Item = (DocumentKind, Option<Vec<u8>>)> {
    let removed =
        stored.keys().filter(|kind| !wanted.contains_key(*kind)).map(|kind| (*kind, None));
    let changed = wanted.iter().filter(|(kind, bytes)| stored.get(*kind) != Some(*bytes));
    removed.chain(changed.map(|(kind, bytes)| (*kind, Some(bytes.clone()))))
}

/// The change of the container's own record. A storage policy or a quota that this site has chosen is not changed.
fn record_change(
    container: &Container,
    source: &ContainerSettings,
    shared: &BTreeSet<StatementId>,
    unchanged: Configuration,
) -> Configuration {
    let is_shared = |restriction: Restriction| shared.contains(&restriction.id());
    let is_inherited =
        container.policy.clone().map(Restriction::StoragePolicy).is_none_or(is_shared);
    Configuration {
        policy: (is_inherited && container.policy != source.policy).then(|| source.policy.clone()),
        // A former source still has the quota that it gave to its replica.
        removes_quota: container.quota.map(Restriction::Quota).is_some_and(is_shared),
        ..unchanged
    }
}

async fn missing_kms_key(
    client: &Client,
    container: &Container,
    documents: &StoredConfigs,
) -> Result<Option<String>> {
    let settings = mirror::load(documents).map_err(ReplicaError::rejected)?;
    let Some(name) = settings.default_kms_key() else { return Ok(None) };
    let account = &container.account;
    let key = client.iam().kms_key(account, &KmsKeyRef::Name(name.to_owned())).await?;
    Ok(key.is_none().then(|| {
        format!(
            "the replica's site lacks the KMS key for the default encryption: run \
             `cairn kms create {account}:{name}` there"
        )
    }))
}
