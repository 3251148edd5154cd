//! The list of sites and a container's fence, for gateways and the command line. These calls are not part of the stable API.

use crate::{
    Error,
    management::replication::{Replication, replication_call},
    rpc::metadata::MetadataRpc,
};
use boxed::boxed;
use model::{
    AccountNumber, ReplicaStatus, UserName,
    sites::{BucketChange, BucketSite, SiteList},
};
use proto::v1;
use serde::{Serialize, de::DeserializeOwned};

/// Encodes a record for a request to the service `Sites`.
pub fn encode(value: &impl Serialize) -> Result<Vec<u8>, Error> {
    postcard::to_vec(value).map_err(|error| Error::internal(error.to_string()))
}

/// Decodes a response of the service `Sites`.
pub fn decode<T: DeserializeOwned>(response: v1::SiteRecord) -> Result<T, Error> {
    let malformed = |_| Error::internal("the response is malformed, or from a later release");
    postcard::from_bytes(&response.record).map_err(malformed)
}

/// Lists the remotes and the mirror of one account, or all.
#[boxed]
pub async fn list_sites(
    metadata: &std::sync::Arc<MetadataRpc>,
    account: Option<AccountNumber>,
) -> Result<SiteList, Error> {
    let request = v1::ListSitesRequest { account_number: account.map(AccountNumber::get) };
    decode(metadata.list_sites(request).await?)
}

impl Replication {
    /// Lets a source take writes again, although its target has replaced it. For operators.
    #[boxed]
    pub async fn unfence(&self) -> Result<(), Error> {
        let metadata = &self.handle.metadata;
        let request = v1::UnfenceRequest {
            request_id: metadata.request_id(),
            owner: self.handle.account.to_string(),
            bucket: self.handle.container.to_string(),
        };
        let route = self.handle.route();
        metadata.unfence(route, request).await
    }

    /// Like [`Self::promote`], but the source goes on taking writes.
    #[boxed]
    pub async fn promote_for_drill(&self) -> Result<ReplicaStatus, Error> {
        self.promote_as(true).await
    }

    /// Like [`Self::accept`] without `discard`, for a source whose queued changes were saved.
    #[doc(hidden)]
    #[boxed]
    pub async fn accept_saved(&self, user: &UserName) -> Result<(), Error> {
        loop {
            let request_id = self.handle.metadata.request_id();
            let user = user.to_string();
            let step = replication_call!(
                self.handle,
                accept_replica,
                AcceptReplicaRequest { request_id, user, discard: false, saved: true }
            )?;
            if step.complete {
                return Ok(());
            }
        }
    }

    /// For gateways: what the container keeps about the other site.
    #[doc(hidden)]
    #[boxed]
    pub async fn site(&self) -> Result<BucketSite, Error> {
        let response = replication_call!(self.handle, show_bucket_site, ShowBucketSiteRequest {});
        decode(response?)
    }

    /// For gateways: changes the container's part in a mirror, if need be under the `order` of its account's mirror.
    #[doc(hidden)]
    #[boxed]
    pub async fn change_site(
        &self,
        order: Option<u64>,
        change: &BucketChange,
    ) -> Result<(), Error> {
        loop {
            let request_id = self.handle.metadata.request_id();
            let change = encode(change)?;
            let step = replication_call!(
                self.handle,
                set_bucket_site,
                SetBucketSiteRequest { request_id, order, change }
            )?;
            if step.complete {
                return Ok(());
            }
        }
    }
}
