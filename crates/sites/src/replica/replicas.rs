//! Gives a mirrored account a replica for each bucket of its source.

use super::{
    grants,
    roles::{MirroredBuckets, bucket_names, for_buckets},
};
use client::{AccountName, ContainerName, Error, ErrorKind, Versioning, admin::Peer, types::Hash};
use futures::future::try_join_all;
use gateway::{Gateway, objects::cluster_access::ClusterAccess};
use model::sites::{AccountMirror, BucketChange, Contents, SharedOutcome, is_site_user, site_user};
use operator::ClientExt;
use replication::{Notice, account::MAX_BUCKETS};
use s3::settings::mirror::NEW_REPLICA;
use std::collections::BTreeSet;

/// The buckets of an account whose role is that of a replica.
pub struct Replicas<'a> {
    /// The gateway, for the request of the source.
    pub gateway: &'a Gateway,
    pub buckets: MirroredBuckets<'a>,
}

impl Replicas<'_> {
    /// Makes each bucket a replica of the container with this identity.
    pub async fn accept_all(
        &self,
        buckets: Vec<(ContainerName, Hash)>,
    ) -> Result<Vec<SharedOutcome>, Error> {
        let steps = buckets.iter().map(|(name, source)| async move {
            match self.accept(name, *source).await {
                Err(error) if !is_transient(&error) => {
                    Ok(SharedOutcome::Failed(format!("bucket {name}: {error}")))
                }
                outcome => outcome,
            }
        });
        let steps: Vec<_> = steps.collect();
        try_join_all(steps).await
    }

    /// `Kept` stands for a replica that needed no change.
    async fn accept(&self, name: &ContainerName, source: Hash) -> Result<SharedOutcome, Error> {
        let MirroredBuckets { client, mirror } = self.buckets;
        let AccountMirror { account, remote, discards, .. } = mirror;
        let (_, role) = match client.show_container_with_role(account, name).await {
            Err(error) if error.kind() == ErrorKind::NotFound => {
                if client.show_account(account).await?.containers >= MAX_BUCKETS as u64 {
                    let message = format!("a mirrored account can have {MAX_BUCKETS} buckets");
                    return Ok(SharedOutcome::Failed(message));
                }
                let create = client.create_container(account, name).property(NEW_REPLICA, "true");
                create.versioning(Versioning::Suspended).await?;
                client.show_container_with_role(account, name).await?
            }
            found => found?,
        };
        let replica = client.replication(account, name).replica().await?;
        let replica = replica.filter(|replica| is_site_user(&replica.user));
        let follows = |peer: Option<Peer>| peer.is_none_or(|peer| peer.container == source);
        let is_replica = replica.as_ref().is_some_and(|replica| follows(replica.source));
        if is_replica && !role.fenced {
            // After a drill, the source must connect again to find what the drill has changed.
            if replica.is_some_and(|replica| replica.contact.is_none()) {
                return Ok(SharedOutcome::Applied);
            }
            return Ok(SharedOutcome::Kept(String::new()));
        }
        if let Some(replica) = &replica
            && !is_replica
            && !role.fenced
        {
            // Its source was deleted and created again. No session may write after its objects are counted.
            self.retire(name, replica.source).await?;
        }
        let is_empty = client.show_container(account, name).await?.objects == 0;
        let has_own_role = replica.is_none() && (role.replica || role.rule.is_some());
        let contents = if is_replica || (replica.is_none() && is_empty && !has_own_role) {
            Contents::Sent
        } else if *discards || (replica.is_some() && is_empty) {
            Contents::Discarded
        } else if replica.is_some() {
            return self.request_setting_aside(name).await;
        } else {
            return Ok(SharedOutcome::Failed(format!(
                "the replica's site has another bucket {name}: delete it there, or let the source \
                 overwrite it with `cairn replication accept --all -a {account} --from {remote} --discard` there"
            )));
        };
        self.gateway.note_change(&format!("accept bucket {name}"));
        let accept = BucketChange::Accept { user: site_user(account)?, contents };
        self.buckets.change(name, accept).await?;
        self.gateway.invalidate_bucket(account, name);
        Ok(SharedOutcome::Applied)
    }

    /// Leaves the saving of an old replica to the account's job, because it may take long.
    async fn request_setting_aside(&self, name: &ContainerName) -> Result<SharedOutcome, Error> {
        let MirroredBuckets { client, mirror } = self.buckets;
        let warnings = vec![Notice::SettingAside.text()];
        self.buckets.change(name, BucketChange::Report { warnings, shared_denies: None }).await?;
        // A request that is being served may have passed the bucket. The source asks again.
        let request =
            |mirror: &mut AccountMirror| mirror.requested = mirror.requested.max(mirror.served + 1);
        let why = match client.sites().update_ordered(mirror, &request).await?.problems.first() {
            Some(problem) => format!(
                "bucket {name} was created again, and its old replica cannot be set aside: {problem}"
            ),
            None => Notice::Recreated.about(format_args!("bucket {name}")),
        };
        Ok(SharedOutcome::Failed(why))
    }

    /// Fails for each of the source's read-only buckets whose name a bucket here has too. Nothing compares the two.
    pub async fn find_namesakes(
        &self,
        names: Vec<ContainerName>,
    ) -> Result<Vec<SharedOutcome>, Error> {
        let MirroredBuckets { client, mirror } = self.buckets;
        let account = &mirror.account;
        let mut outcomes = Vec::new();
        for name in names {
            let bucket = model::text::shell_word(name.as_str());
            outcomes.push(match client.show_container(account, &name).await {
                Err(error) if error.kind() == ErrorKind::NotFound => SharedOutcome::Applied,
                Err(error) => return Err(error),
                Ok(_) => SharedOutcome::Failed(format!(
                    "each site has a bucket {name} of its own: download what you need from the \
                     replica's, then send this one with `cairn replication promote {bucket} -a \
                     {account}`, and delete it if it is not needed"
                )),
            });
        }
        Ok(outcomes)
    }

    /// The replica of a deleted bucket keeps its objects, but no promotion of the account brings it back. Returns the
    /// names of all such replicas.
    pub async fn fence_deleted(
        &self,
        buckets: Vec<ContainerName>,
    ) -> Result<Vec<ContainerName>, Error> {
        let MirroredBuckets { client, mirror } = self.buckets;
        let account = &mirror.account;
        let theirs = BTreeSet::from_iter(buckets);
        let mut names = bucket_names(client, account).await?;
        names.retain(|name| !theirs.contains(name));
        let fence = |name: ContainerName| async move {
            let (_, role) = client.show_container_with_role(account, &name).await?;
            let replica = client.replication(account, &name).replica().await?;
            let Some(replica) = replica.filter(|replica| is_site_user(&replica.user)) else {
                return Ok(None);
            };
            if !role.fenced {
                self.retire(&name, replica.source).await?;
            }
            Ok(Some(name))
        };
        Ok(for_buckets(names, fence).await?.into_iter().flatten().collect())
    }

    /// Closes and fences a replica. The deletion of its `source` has dropped the queue, with any revocation in it.
    async fn retire(&self, name: &ContainerName, source: Option<Peer>) -> Result<(), Error> {
        let MirroredBuckets { client, mirror } = self.buckets;
        let container = client.show_container(&mirror.account, name).await?;
        if container.objects > 0 {
            self.gateway.note_change(&format!("close bucket {name}"));
            let access = ClusterAccess::of_gateway(self.gateway);
            let peer = source.unwrap_or_else(|| Peer::named(b""));
            Box::pin(grants::close(&access, &container, peer)).await?;
            if source.is_none() {
                // The replica is to have no source again.
                let user = site_user(&mirror.account)?;
                let accept = BucketChange::Accept { user, contents: Contents::Discarded };
                self.buckets.change(name, accept).await?;
            }
        }
        self.buckets.change(name, BucketChange::Fence { rule: None }).await?;
        self.gateway.invalidate_container(&mirror.account, name);
        Ok(())
    }
}

/// The note on a replica whose source is gone.
pub fn note_without_source(account: &AccountName, name: &ContainerName) -> String {
    let bucket = model::text::shell_word(name.as_str());
    format!(
        "bucket {name} has no source, and is read-only until `cairn replication promote \
         {bucket} -a {account}`"
    )
}

fn is_transient(error: &Error) -> bool {
    use ErrorKind::*;
    matches!(error.kind(), Unavailable | Indeterminate | Precondition)
}
