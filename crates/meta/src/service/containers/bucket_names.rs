//! The reservations of bucket names (`Claim`). In S3 a bucket's name is unique in the cluster, while several accounts
//! can have a container of the same name.
//!
//! A name belongs to the account that has reserved it. A name without a reservation belongs to its oldest container, so
//! neither an older store nor a failed reservation leaves the name of a bucket free.

use crate::{
    consensus::partition::{Partition, RequestError},
    node::foreign::{Freshness, PartitionRead},
    service::{Services, error_status, parse_container, unexpected_result},
};
use futures::FutureExt;
use model::{
    AccountName, Claim, ContainerId, ContainerName, Error, PartitionId, RequestId, SYSTEM_ACCOUNT,
};
use proto::v1;
use state::{ClaimBucket, Command, CommandResponse, read};
use std::time::Duration;
use tokio::time::timeout;

/// How long the creation or deletion of a container waits for a step in the partition of its name.
const STEP_TIMEOUT: Duration = Duration::from_secs(1);

impl Services {
    pub(crate) async fn claim_bucket(
        &self,
        message: v1::ClaimBucketRequest,
    ) -> Result<v1::Claim, RequestError> {
        let (account, bucket, _) = parse_container(&message.account, &message.bucket)?;
        let replacing = message.replacing.map(Claim::try_from).transpose()?;
        let partition = self.node.partition_for_slot(Claim::slot(&bucket))?;
        let claim = match self.claim_of_existing_container(partition, &bucket, &account).await? {
            Some(claim) => claim,
            None => ClaimBucket { bucket, account, replacing },
        };
        match self.propose(partition, &message.request_id, Command::ClaimBucket(claim)).await? {
            CommandResponse::Claim(claim) => Ok(claim.into()),
            other => Err(unexpected_result(other)),
        }
    }

    /// The command that gives a name to the oldest container that has it, in place of `requester`. `None` if there is
    /// no such container, or if the name is already reserved for `requester` or for an account that has the container.
    async fn claim_of_existing_container(
        &self,
        partition: &Partition,
        bucket: &ContainerName,
        requester: &AccountName,
    ) -> Result<Option<ClaimBucket>, RequestError> {
        let stored = read::claim(&*partition.linearizable_view().await?, bucket);
        let stored = stored?;
        if let Some(stored) = &stored
            && (stored.account == *requester || self.has_container(&stored.account, bucket).await?)
        {
            return Ok(None);
        }
        // A replica that lags may still have a deleted container.
        for Claim { account, .. } in self.oldest_containers(bucket).await? {
            if self.has_container(&account, bucket).await? {
                return Ok(Some(ClaimBucket {
                    bucket: bucket.clone(),
                    account,
                    replacing: stored,
                }));
            }
        }
        Ok(None)
    }

    /// Each partition's oldest container named `bucket`, the oldest first; none if S3 does not allow that name. The
    /// result comes from replicas that may lag.
    async fn oldest_containers(&self, bucket: &ContainerName) -> Result<Vec<Claim>, RequestError> {
        let mut containers = Vec::new();
        if !is_s3_name(bucket) {
            return Ok(containers);
        }
        let reads = [PartitionRead::Name(bucket.clone())];
        for partition in self.node.read_all(&reads, Freshness::Local).await? {
            let oldest = read::oldest_container(&*partition.view, bucket);
            containers.extend(oldest?);
        }
        containers.sort_by_key(|container| container.time);
        Ok(containers)
    }

    pub(super) async fn has_container(
        &self,
        account: &AccountName,
        name: &ContainerName,
    ) -> Result<bool, RequestError> {
        let id = ContainerId::of(account, name);
        let partition = self.read_slot(id.slot(), &[PartitionRead::Bucket(id)]).await?;
        Ok(read::find_container(&*partition.view, &id)?.is_some())
    }

    pub(crate) async fn show_claim(
        &self,
        message: v1::ShowClaimRequest,
    ) -> Result<v1::ShowClaimResponse, RequestError> {
        let bucket = message.bucket.parse()?;
        let view = self.node.partition_for_slot(Claim::slot(&bucket))?.linearizable_view().await?;
        let stored = read::claim(&*view, &bucket)?;
        let owner = self.owner_of_name(&bucket, stored).await?;
        Ok(v1::ShowClaimResponse { claim: owner.map(Into::into) })
    }

    /// Whether a container's name leads to it in S3, for a caller of the account `signer`. S3 looks in the signer's
    /// account first, and then at the reservation.
    pub(crate) async fn is_reached_by_name(
        &self,
        signer: &AccountName,
        account: &AccountName,
        bucket: &ContainerName,
    ) -> Result<bool, RequestError> {
        if signer == account {
            return Ok(true);
        }
        if account.as_str() == SYSTEM_ACCOUNT || self.has_container(signer, bucket).await? {
            return Ok(false);
        }
        // The reservation may have outlived the container of another account.
        self.reserve_name(account, bucket).await;
        let owner = self.confirmed_owner_of_name(bucket).await?;
        Ok(owner.is_some_and(|owner| owner.account == *account))
    }

    /// The stored reservation of a name, or else its oldest container.
    async fn owner_of_name(
        &self,
        bucket: &ContainerName,
        stored: Option<Claim>,
    ) -> Result<Option<Claim>, RequestError> {
        match stored {
            None => Ok(self.oldest_containers(bucket).await?.into_iter().next()),
            stored => Ok(stored),
        }
    }

    /// The owner of a name, on a node that need not hold the name's partition.
    pub(crate) async fn confirmed_owner_of_name(
        &self,
        bucket: &ContainerName,
    ) -> Result<Option<Claim>, RequestError> {
        let stored = self.stored_claim(bucket, Freshness::Confirmed).await?;
        self.owner_of_name(bucket, stored).await
    }

    async fn stored_claim(
        &self,
        bucket: &ContainerName,
        freshness: Freshness,
    ) -> Result<Option<Claim>, RequestError> {
        let id = self.node.partition_id(Claim::slot(bucket))?;
        let reads = [PartitionRead::Name(bucket.clone())];
        let partition = self.node.read_partition(id, &reads, freshness).await?;
        Ok(read::claim(&*partition.view, bucket)?)
    }

    pub(crate) async fn release_bucket(
        &self,
        message: v1::ReleaseBucketRequest,
    ) -> Result<v1::Empty, RequestError> {
        let bucket = message.bucket.parse()?;
        let claim = message
            .claim
            .ok_or_else(|| Error::invalid("the bucket name reservation is missing"))?;
        let partition = self.node.partition_for_slot(Claim::slot(&bucket))?;
        let command = Command::ReleaseBucket { bucket, claim: claim.try_into()? };
        self.propose(partition, &message.request_id, command).await?;
        Ok(v1::Empty {})
    }

    /// Reserves the name of a new container, if it is free and valid in S3. A failure is only logged.
    pub(super) async fn reserve_name(&self, account: &AccountName, bucket: &ContainerName) {
        if account.as_str() == SYSTEM_ACCOUNT || !is_s3_name(bucket) {
            return;
        }
        let Ok(partition) = self.node.partition_id(Claim::slot(bucket)) else { return };
        let stored = within_timeout(self.stored_claim(bucket, Freshness::Local)).await;
        // S3's CreateBucket has made the reservation itself.
        if let Ok(Some(stored)) = stored
            && stored.account == *account
        {
            return;
        }
        self.send_claim(partition, account, bucket).await;
    }

    /// Makes or renews a reservation at the leader of the name's partition.
    async fn send_claim(
        &self,
        partition: PartitionId,
        account: &AccountName,
        bucket: &ContainerName,
    ) {
        let request = v1::ClaimBucketRequest {
            request_id: self.new_request_id(),
            bucket: bucket.to_string(),
            account: account.to_string(),
            replacing: None,
        };
        let reserve = async {
            if self.node.partition(partition).is_ok_and(Partition::is_leader) {
                return Box::pin(Services::claim_bucket(self, request)).await.map(drop);
            }
            let send = |address: String| {
                let leader = self.node.peers.buckets(&address);
                let request = request.clone();
                async move { leader.map_err(error_status)?.claim_bucket(request).await }.boxed()
            };
            self.node.at_leader(partition, &send).await?;
            Ok(())
        };
        if let Err(error) = within_timeout(reserve).await {
            tracing::info!(%account, %bucket, %error, "cannot reserve the name of a bucket");
        }
    }

    /// The account's reservation of a name, to be released after the container is deleted. Read it before the deletion:
    /// a concurrent creation renews the reservation, and the release of the outdated one then has no effect.
    pub(super) async fn own_reservation(
        &self,
        account: &AccountName,
        bucket: &ContainerName,
    ) -> Option<Claim> {
        let Ok(Some(owner)) = within_timeout(self.confirmed_owner_of_name(bucket)).await else {
            return None;
        };
        if owner.account != *account {
            return None;
        }
        // A container of an earlier release may own its name only as the oldest, without a reservation. Make one now.
        self.reserve_name(account, bucket).await;
        let stored = within_timeout(self.stored_claim(bucket, Freshness::Confirmed)).await.ok()?;
        stored.filter(|stored| stored.account == *account)
    }

    /// Releases the name of a deleted container. A failure is only logged: the reservation can be replaced after a minute.
    pub(super) async fn release_name(&self, bucket: &ContainerName, claim: Claim) {
        let Ok(partition) = self.node.partition_id(Claim::slot(bucket)) else { return };
        // If another account has a container of this name, renew the reservation instead. That container would
        // otherwise get the name at once, and the owner could not create its bucket again.
        let others = within_timeout(self.oldest_containers(bucket)).await;
        let is_unused = others.is_ok_and(|others| others.is_empty());
        if !is_unused {
            return self.send_claim(partition, &claim.account, bucket).await;
        }
        let request = v1::ReleaseBucketRequest {
            request_id: self.new_request_id(),
            bucket: bucket.to_string(),
            claim: Some(claim.into()),
        };
        let release = async {
            if self.node.partition(partition).is_ok_and(Partition::is_leader) {
                return Box::pin(Services::release_bucket(self, request)).await.map(drop);
            }
            let send = |address: String| {
                let leader = self.node.peers.buckets(&address);
                let request = request.clone();
                async move { leader.map_err(error_status)?.release_bucket(request).await }.boxed()
            };
            self.node.at_leader(partition, &send).await?;
            Ok(())
        };
        if let Err(error) = within_timeout(release).await {
            tracing::info!(%bucket, %error, "cannot release the name of a deleted bucket");
        }
    }

    pub(crate) fn new_request_id(&self) -> Vec<u8> {
        self.node.seams.random_bytes::<{ RequestId::LEN }>().to_vec()
    }
}

fn is_s3_name(bucket: &ContainerName) -> bool {
    s3::route::check_bucket_name(bucket.as_str()).is_ok()
}

async fn within_timeout<T>(
    step: impl Future<Output = Result<T, RequestError>>,
) -> Result<T, Error> {
    let result = timeout(STEP_TIMEOUT, Box::pin(step)).await;
    Ok(result.map_err(|_| Error::unavailable("the name's partition did not respond in time"))??)
}
