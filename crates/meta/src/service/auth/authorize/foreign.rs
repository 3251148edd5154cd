//! Reads a bucket for a decision, although this node need not hold the bucket's partition. That concerns the container
//! in which Swift archives the versions of another, and the calls for data keys, which the directory's leader serves.

use super::{Replica, UserCall, bucket::BucketView};
use crate::{
    consensus::partition::RequestError,
    node::foreign::{Freshness, PartitionRead},
    service::auth::needs::Scope,
};
use model::{AccountName, ContainerId, ContainerName, Error, Lookup, UploadId, Which};
use std::time::Duration;

impl UserCall<'_> {
    /// Reads a bucket from the local replica if there is one, and otherwise from the replica set that has the bucket.
    pub(super) async fn bucket_in_any_set(
        &self,
        account: &AccountName,
        name: ContainerName,
        max_age: Duration,
    ) -> Result<BucketView, RequestError> {
        let id = ContainerId::of(account, &name);
        let partition = self.node.partition_id(id.slot())?;
        if self.node.readable(partition).is_some() {
            return self.local_bucket(account, Some(name), Replica::Any, max_age).await;
        }
        let reads = self.reads_of_decision(id)?;
        let view = self.node.read_partition(partition, &reads, Freshness::Confirmed).await?.view;
        let settings = self.cache.bucket(&*view, &id)?;
        Ok(BucketView { name: Some((id, name)), settings, view })
    }

    /// The records to fetch from another replica set. If `BucketDecider` reads any other record, the call fails.
    fn reads_of_decision(&self, id: ContainerId) -> Result<Vec<PartitionRead>, Error> {
        let mut reads = vec![PartitionRead::Bucket(id)];
        for need in &self.needs.actions {
            let Scope::Object(name, named) = need.scope else { continue };
            for which in [named, Which::Current] {
                let lookup = Lookup { which, rules: self.needs.rules, markers: false };
                reads.push(PartitionRead::Object(id, name.parse()?, lookup));
            }
        }
        if let Some(upload) = self.needs.continued_upload {
            let upload_id = UploadId::try_from(&upload.id[..])?;
            reads.push(PartitionRead::Upload(id, upload.object.parse()?, upload_id));
        }
        Ok(reads)
    }
}
