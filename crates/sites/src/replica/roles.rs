//! Brings the buckets of a mirrored account in line with the site's role. Every function can be repeated, also
//! concurrently: a bucket rejects the changes of an earlier order.

use super::unsent;
use client::{
    AccountName, Client, Container, ContainerName, Error, ErrorKind,
    types::{DocumentKind, Frozen},
};
use futures::{StreamExt, TryStreamExt, stream};
use model::{
    ReplicaRefusal,
    sites::{AccountMirror, BucketChange, account_remote, is_site_user, site_user},
};
use operator::ClientExt;
use replication::Notice;
use s3::settings::mirror::{StoredConfigs, revoked};

/// Maximum number of buckets that are read or changed concurrently.
pub const MAX_CONCURRENT: usize = 16;

/// The names of an account's buckets, in order.
pub async fn bucket_names(
    client: &Client,
    account: &AccountName,
) -> Result<Vec<ContainerName>, Error> {
    client.list_containers(account).entries().map_ok(|entry| entry.name).try_collect().await
}

/// Runs a step for each bucket, and returns its results. A bucket that was deleted meanwhile has none.
pub async fn for_buckets<T, F: Future<Output = Result<T, Error>>>(
    names: Vec<ContainerName>,
    step: impl Fn(ContainerName) -> F,
) -> Result<Vec<T>, Error> {
    let steps: Vec<F> = names.into_iter().map(step).collect();
    let results: Vec<_> = stream::iter(steps).buffered(MAX_CONCURRENT).collect().await;
    let is_deleted = |result: &Result<T, Error>| {
        result.as_ref().is_err_and(|error| error.kind() == ErrorKind::NotFound)
    };
    results.into_iter().filter(|result| !is_deleted(result)).collect()
}

/// The buckets of a mirrored account.
#[derive(Clone, Copy)]
pub struct MirroredBuckets<'a> {
    /// The client for the cluster.
    pub client: &'a Client,
    /// The mirror, with the order to follow.
    pub mirror: &'a AccountMirror,
}

impl MirroredBuckets<'_> {
    /// Changes a bucket under the mirror's order.
    pub async fn change(self, name: &ContainerName, change: BucketChange) -> Result<(), Error> {
        let replication = self.client.replication(&self.mirror.account, name);
        replication.change_site(Some(self.mirror.order), &change).await
    }

    /// Makes all buckets writable, except the replicas whose source was deleted.
    pub async fn promote_all(self, is_drill: bool) -> Result<(), Error> {
        let names = bucket_names(self.client, &self.mirror.account).await?;
        for_buckets(names, |name| self.promote(name, is_drill)).await.map(drop)
    }

    async fn promote(self, name: ContainerName, is_drill: bool) -> Result<(), Error> {
        let account = &self.mirror.account;
        let (container, role) = self.client.show_container_with_role(account, &name).await?;
        if !role.replica && role.fenced && !is_drill {
            return self.change(&name, BucketChange::Unfence).await;
        }
        let replication = self.client.replication(account, &name);
        let is_mirrored = role.replica
            && !role.fenced
            && replication.replica().await?.is_some_and(|replica| is_site_user(&replica.user));
        if !is_mirrored {
            return Ok(());
        }
        // The promotion removes the source's settings, so those that wait for it go first.
        if let Some(settings) = replication.site().await?.source.and_then(|it| it.container) {
            let is_frozen = container.frozen == Frozen::Forever;
            let quota = settings.quota.into_iter().chain(container.quota).min();
            if quota != container.quota && !is_frozen {
                self.client.update_container(account, &name).quota(quota).await?;
            }
            if settings.is_frozen && !is_frozen {
                self.client.freeze_container(account, &name).await?;
            }
        }
        if is_drill {
            self.forget_grants(&container).await?;
        }
        match self.change(&name, BucketChange::Promote { is_drill }).await {
            Err(error) if error.replica_refusal() == Some(ReplicaRefusal::NotReplica) => Ok(()),
            outcome => outcome,
        }
    }

    /// Lets the source restore the grants that a drill revokes. Those that are withheld already stay so.
    async fn forget_grants(self, container: &Container) -> Result<(), Error> {
        let Container { account, name, properties, .. } = container;
        let mut documents = StoredConfigs::new();
        for kind in [DocumentKind::Policy, DocumentKind::Acl, DocumentKind::PublicAccess] {
            let document = self.client.document(account, name, kind).await?;
            documents.extend(document.map(|(_, bytes)| (kind, bytes)));
        }
        let grants = revoked::of_bucket(&documents, properties).unwrap_or_default();
        let site = self.client.replication(account, name).site().await?;
        let shared_denies = Some(&site.shared_denies - &grants);
        self.change(name, BucketChange::Report { warnings: site.warnings, shared_denies }).await
    }

    /// Whether a bucket is from before this site became the source, and was never part of the mirror.
    pub async fn is_own(self, container: &Container) -> Result<bool, Error> {
        if container.created >= self.mirror.term {
            return Ok(false);
        }
        let replication = self.client.replication(&container.account, &container.name);
        if replication.site().await?.order > 0 {
            return Ok(false);
        }
        let rule = replication.status().await?;
        Ok(rule.is_none_or(|status| account_remote(&status.rule.remote).is_none()))
    }

    /// Stops the writes to all buckets, except the site's own, and those with a rule or a source of their own.
    pub async fn fence_all(self) -> Result<(), Error> {
        let names = bucket_names(self.client, &self.mirror.account).await?;
        for_buckets(names, |name| self.fence(name)).await.map(drop)
    }

    /// Fences the buckets that no order has reached, such as one whose creation overlapped the fence.
    pub async fn fence_missed(self) -> Result<(), Error> {
        let AccountMirror { account, order, .. } = self.mirror;
        let names = bucket_names(self.client, account).await?;
        // The list must not have a bucket from after the end of the fence.
        if self.client.sites().mirror(account).await?.is_none_or(|now| now.order != *order) {
            return Ok(());
        }
        let fence = |name: ContainerName| async move {
            let site = self.client.replication(account, &name).site().await?;
            if site.order == 0 { self.fence(name).await } else { Ok(()) }
        };
        for_buckets(names, fence).await.map(drop)
    }

    async fn fence(self, name: ContainerName) -> Result<(), Error> {
        let account = &self.mirror.account;
        let (container, role) = self.client.show_container_with_role(account, &name).await?;
        if role.replica || self.is_own(&container).await? {
            return Ok(());
        }
        let rule = self.client.replication(account, &name).status().await?;
        if rule.is_some_and(|status| account_remote(&status.rule.remote).is_none()) {
            return Ok(());
        }
        // Also a fenced bucket takes the order, so that a stalled gateway cannot lift the fence.
        self.change(&name, BucketChange::Fence { rule: None }).await
    }

    /// Makes replicas of the buckets of a former source or a drill.
    pub async fn rejoin_all(self) -> Result<(), Error> {
        let names = bucket_names(self.client, &self.mirror.account).await?;
        for_buckets(names, |name| self.rejoin(name)).await.map(drop)
    }

    /// Saves the objects of the replicas whose bucket was created again, and lets the new bucket replace them.
    pub async fn set_aside_replaced(self) -> Result<(), Error> {
        let AccountMirror { account, order, .. } = self.mirror;
        let user = &site_user(account)?;
        let set_aside = |name: ContainerName| async move {
            let site = self.client.replication(account, &name).site().await?;
            if !Notice::SettingAside.is_in(&site.warnings) {
                return Ok(());
            }
            let bucket = unsent::FormerSource {
                client: self.client,
                account,
                name: &name,
                user,
                order: Some(*order),
            };
            Box::pin(bucket.save_all()).await?;
            bucket.accept_discarding().await
        };
        for_buckets(bucket_names(self.client, account).await?, set_aside).await.map(drop)
    }

    async fn rejoin(self, name: ContainerName) -> Result<(), Error> {
        let AccountMirror { account, order, discards, .. } = self.mirror;
        let (_, role) = self.client.show_container_with_role(account, &name).await?;
        if role.replica {
            return Ok(());
        }
        let replication = self.client.replication(account, &name);
        let site = replication.site().await?;
        let rule = replication.status().await?;
        let was_mirrored = match rule {
            Some(status) => account_remote(&status.rule.remote).is_some(),
            None => site.order > 0 && (role.fenced || site.promotion.is_some()),
        };
        if !was_mirrored {
            return Ok(());
        }
        let user = site_user(account)?;
        let bucket = unsent::FormerSource {
            client: self.client,
            account,
            name: &name,
            user: &user,
            order: Some(*order),
        };
        if *discards {
            return bucket.accept_discarding().await;
        }
        self.change(&name, BucketChange::Fence { rule: None }).await?;
        Box::pin(bucket.accept_saving()).await.map(drop)
    }
}
