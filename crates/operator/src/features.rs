//! The cluster's feature level, and the reach of bucket policies.

use crate::cluster::Cluster;
use boxed::boxed;
use client::Error;
use model::{ClusterFeatures, PoliciesBind};
use proto::v1;

impl Cluster {
    /// Fetches the feature level and the reach of bucket policies from the leader of the directory partition.
    #[boxed]
    pub async fn features(&self) -> Result<ClusterFeatures, Error> {
        self.map().await?;
        Ok(self.cached_features())
    }

    /// Returns the features that came with the cached map, or the defaults before the client's first call.
    #[inline]
    pub fn cached_features(&self) -> ClusterFeatures {
        self.metadata.known_features()
    }

    /// Confirms that bucket policies and the public access block bind every API. Any other value is *invalid*.
    #[boxed]
    pub async fn set_policies_bind(&self, bind: PoliciesBind) -> Result<(), Error> {
        let (request_id, all) = (self.metadata.request_id(), bind == PoliciesBind::All);
        let request = v1::SetPoliciesBindRequest { request_id, all };
        self.metadata.set_policies_bind(request).await
    }
}
