//! Finds the account that has the S3 name of a missing container, for the error.

use super::{CallRoute, MetadataRpc, call};
use model::{AccountName, Claim, ContainerId, Right};
use proto::v1::{self, buckets_client::BucketsClient, metadata_client::MetadataClient};
use std::{sync::Arc, time::Duration};
use tokio::time::Instant;

/// How long the error waits for the look-ups. Their partitions may be on an absent replica set.
const TIMEOUT: Duration = Duration::from_secs(1);

impl MetadataRpc {
    /// The other account whose bucket S3 reaches under the name of the route's container. Only operators and resellers
    /// may ask, and only with a password.
    pub(super) async fn name_owner(&self, route: CallRoute<'_>) -> Option<AccountName> {
        let CallRoute::Container(account, bucket, _) = route else { return None };
        let sees_all_accounts = self.user()?.role.reach() >= Right::Accounts;
        if !sees_all_accounts || self.is_gateway || self.session.has_access_key() {
            return None;
        }
        let metadata = &Arc::new(self.until(Instant::now() + TIMEOUT));
        let request = v1::ShowClaimRequest { bucket: bucket.to_string() };
        let route = CallRoute::Slot(Claim::slot(bucket));
        let shown = call!(metadata, route, Read, BucketsClient::show_claim, request).await.ok()?;
        let owner = Claim::try_from(shown.claim?).ok()?.account;
        if owner == *account {
            return None;
        }
        // A reservation can outlive its bucket. A route by slot keeps this call's error from starting another look-up.
        let route = CallRoute::Slot(ContainerId::of(&owner, bucket).slot());
        let request = v1::ContainerRequest {
            account: owner.to_string(),
            container: bucket.to_string(),
            ..Default::default()
        };
        call!(metadata, route, Read, MetadataClient::show_container, request).await.ok()?;
        Some(owner)
    }
}
