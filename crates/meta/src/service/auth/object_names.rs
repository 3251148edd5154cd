//! Keeps the names that a user may not list out of the activity and the traces.

use super::{caller::AuthorizedUser, rights_cache::RightsCache};
use crate::node::Node;
use model::{AccountName, ContainerId, ContainerName, activity::RequestRecord};
use s3::access::{AccessRequest, ApiGrant, explain, has_policies};
use state::Failure;
use std::sync::Arc;
use tonic::Extensions;

/// Clears the object's name unless the caller may list that name. The local replica decides, as in all status calls.
pub(crate) fn hide_if_denied(node: &Node, extensions: &Extensions, record: &mut RequestRecord) {
    // Daemons have no policies.
    let Some(user) = extensions.get::<AuthorizedUser>() else { return };
    if record.object.is_empty() {
        return;
    }
    let cache = extensions.get::<Arc<RightsCache>>();
    let is_visible =
        cache.is_some_and(|cache| may_list(node, cache, user, record).unwrap_or(false));
    if !is_visible {
        record.object.clear();
    }
}

fn may_list(
    node: &Node,
    cache: &RightsCache,
    user: &AuthorizedUser,
    record: &RequestRecord,
) -> Result<bool, Failure> {
    // The request ended before its bucket was found, so no policy can be evaluated.
    if record.account.is_empty() {
        return Ok(!user.resolved.caller.has_policies());
    }
    let account: AccountName = record.account.parse()?;
    let bucket: ContainerName = record.bucket.parse()?;
    let id = ContainerId::of(&account, &bucket);
    let view = node.partition_for_container(&id)?.local_view();
    let settings = cache.bucket(&*view, &id)?;
    let mut request = AccessRequest::new(user.context(), "s3:ListBucket", &account, Some(&bucket));
    request.grant = ApiGrant::Granted;
    request.prefix = Some(record.object.as_str());
    Ok(!has_policies(&request.context, &settings) || explain(&request, &settings).is_allowed())
}
