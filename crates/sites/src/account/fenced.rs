//! A fenced site drops the grants that its successor has revoked, because it serves its objects again once it is unfenced or
//! a replica. It gains none: its objects are outdated, and it may yet be the source again.

use super::{
    identities,
    job::{AccountJob, Result},
    unsent_settings::save_settings,
};
use crate::{
    replica::{
        grants::swift_grants,
        held_settings::without_openings,
        roles::{MirroredBuckets, bucket_names, for_buckets},
    },
    source_settings::CurrentSettings,
};
use client::{
    Container, ContainerName, Error, ErrorKind, Properties,
    types::{DocumentKind, Hash},
};
use gateway::{Gateway, objects::cluster_access::ClusterAccess};
use model::{
    Documents,
    sites::{
        BucketChange, ContainerSettings, Revocation, SharedName, SourceSettings, StatementId,
        account_remote,
    },
};
use replication::account::{AccountCall, SiteState};
use s3::settings::{ObjectOwnership, S3BucketConfig, mirror, mirror::revoked};
use std::collections::{BTreeMap, BTreeSet};

/// The configurations that decide who may read.
const ACCESS: [DocumentKind; 4] =
    [DocumentKind::Policy, DocumentKind::PublicAccess, DocumentKind::Ownership, DocumentKind::Acl];

/// What the successor has sent to the fenced site.
#[derive(Default)]
pub struct Sent {
    items: BTreeMap<SharedName, Option<Hash>>,
    /// The time of creation, the revisions of the configurations, and the properties of each bucket.
    buckets: BTreeMap<ContainerName, (u64, Documents, Properties)>,
    account: Option<AccountCall>,
}

impl Sent {
    /// Sends what has changed since the last call.
    pub async fn send_changes(&mut self, job: &mut AccountJob, fenced: SiteState) -> Result<()> {
        identities::restrict_fenced(job, fenced, &mut self.items).await?;
        let peer = job.peer().await?;
        let AccountJob { client, mirror, .. } = &*job;
        let names = bucket_names(client, &mirror.account).await?;
        let properties = client.show_account(&mirror.account).await?.properties;
        let properties = super::swift_grants::without_record(properties);
        let call = AccountCall::RestrictAccount { buckets: names.clone(), properties };
        if self.account.as_ref() != Some(&call) {
            peer.offer_restrictions(call.clone()).await?;
            self.account = Some(call);
        }
        let access = ClusterAccess::of_gateway(&job.gateway);
        let show = |name| async move { client.show_container(&mirror.account, &name).await };
        for container in for_buckets(names, show).await? {
            let name = container.name.clone();
            let state =
                (container.created, container.documents.clone(), container.properties.clone());
            if self.buckets.get(&name) == Some(&state) {
                continue;
            }
            let settings = CurrentSettings::read(&access, container, true).await?;
            let mut message = settings.message;
            message.documents.retain(|kind, _| ACCESS.contains(kind));
            peer.offer_restrictions(AccountCall::RestrictBucket(Box::new(message), settings.id))
                .await?;
            self.buckets.insert(name, state);
        }
        Ok(())
    }
}

/// The buckets of a fenced site.
#[derive(Clone, Copy)]
pub struct FencedBuckets<'a> {
    pub gateway: &'a Gateway,
    pub buckets: MirroredBuckets<'a>,
}

impl FencedBuckets<'_> {
    /// Takes the restrictions from the successor's settings, unless these are the ones that this site has sent.
    pub async fn restrict(
        self,
        theirs: SourceSettings,
        id: StatementId,
    ) -> std::result::Result<(), Error> {
        let MirroredBuckets { client, mirror } = self.buckets;
        let Some(container) = self.fenced(&theirs.bucket).await? else { return Ok(()) };
        let site = client.replication(&mirror.account, &container.name).site().await?;
        if site.shared_denies.contains(&id) {
            return Ok(());
        }
        self.revoke(container, theirs).await
    }

    /// Takes all grants from the buckets that the successor has had, and has deleted.
    pub async fn close_deleted(self, theirs: Vec<ContainerName>) -> std::result::Result<(), Error> {
        let MirroredBuckets { client, mirror } = self.buckets;
        let theirs = BTreeSet::from_iter(theirs);
        let mut names = bucket_names(client, &mirror.account).await?;
        names.retain(|name| !theirs.contains(name));
        let close = |name: ContainerName| async move {
            let rule = client.replication(&mirror.account, &name).status().await?;
            let was_sent = rule
                .is_some_and(|it| account_remote(&it.rule.remote).is_some() && it.peer.is_some());
            let Some(container) = self.fenced(&name).await? else { return Ok(()) };
            if !was_sent {
                return Ok(());
            }
            let closed = without_grants(&container)?;
            self.revoke(container, closed).await
        };
        for_buckets(names, close).await.map(drop)
    }

    async fn fenced(self, name: &ContainerName) -> std::result::Result<Option<Container>, Error> {
        let MirroredBuckets { client, mirror } = self.buckets;
        match client.show_container_with_role(&mirror.account, name).await {
            Ok((container, role)) if role.fenced && !role.replica => Ok(Some(container)),
            Err(error) if error.kind() != ErrorKind::NotFound => Err(error),
            _ => Ok(None),
        }
    }

    /// Leaves a bucket only the grants that are also in `theirs`.
    async fn revoke(
        self,
        container: Container,
        theirs: SourceSettings,
    ) -> std::result::Result<(), Error> {
        let client = self.buckets.client;
        let Container { account, name, .. } = &container;
        let site = client.replication(account, name).site().await?;
        let access = ClusterAccess::of_gateway(self.gateway);
        let stored = access.stored_configs(&container, |_| true).await?;
        let held =
            without_openings(&container, &stored, &site, &theirs).map_err(model::Error::invalid)?;
        let kept = held.container.as_ref().map(|it| it.properties.clone()).unwrap_or_default();
        let merged =
            mirror::merge(&container, &stored, &site, held).map_err(model::Error::invalid)?;

        let mut change = Revocation {
            expected: container.documents.clone(),
            documents: Vec::new(),
            properties: Vec::new(),
            shared: merged.shared_denies,
        };
        let mut documents = stored.clone();
        for kind in ACCESS.into_iter().filter(|kind| stored.get(kind) != merged.documents.get(kind))
        {
            let bytes = merged.documents.get(&kind).cloned();
            documents.remove(&kind);
            documents.extend(bytes.clone().map(|bytes| (kind, bytes)));
            change.documents.push((kind, bytes));
        }
        let mut changed = container.clone();
        for key in swift_grants().filter(|key| !kept.contains_key(*key)) {
            if changed.properties.remove(key).is_some() {
                change.properties.push(key.to_owned());
            }
        }
        if change.documents.is_empty() && change.properties.is_empty() {
            return Ok(());
        }

        // The successor has revoked these grants, and so may give them again.
        let had = revoked::of_bucket(&stored, &container.properties);
        let left = revoked::of_bucket(&documents, &changed.properties);
        let taken = &had.map_err(model::Error::invalid)? - &left.map_err(model::Error::invalid)?;
        let shared_denies = Some(&site.shared_denies - &taken);
        let warnings = site.warnings.clone();
        self.buckets.change(name, BucketChange::Report { warnings, shared_denies }).await?;

        // Settings that were sent must not count as unsent because of this change, and unsent ones must not be lost by it.
        let before = CurrentSettings::new(container.clone(), stored, true)?;
        if site.shared_denies.contains(&before.id) {
            change.shared.insert(CurrentSettings::new(changed, documents, true)?.id);
        } else {
            save_settings(client, &container, &before).await?;
        }
        self.gateway.note_change(&format!("revoke grants of bucket {name}"));
        self.buckets.change(name, BucketChange::Revoke(Box::new(change))).await?;
        self.gateway.invalidate_container(account, name);
        Ok(())
    }
}

/// Settings with no policy, no ACLs and no properties.
fn without_grants(container: &Container) -> std::result::Result<SourceSettings, Error> {
    let no_acls = S3BucketConfig::Ownership(ObjectOwnership::BucketOwnerEnforced);
    let bytes = no_acls.to_stored_form(&container.account);
    let bytes = bytes.map_err(|error| model::Error::invalid(error.message.into_owned()))?;
    Ok(SourceSettings {
        bucket: container.name.clone(),
        documents: BTreeMap::from_iter(bytes.map(|bytes| (DocumentKind::Ownership, bytes))),
        is_public: false,
        container: Some(ContainerSettings {
            properties: Properties::new(),
            policy: None,
            quota: None,
            is_frozen: false,
        }),
    })
}
