//! The state of replication, on a bucket's settings page.

use crate::{
    bucket::{Scope, UserBucket},
    failure::Result,
    markup::Markup,
    request::UserRequest,
    view::ToMarkup,
};
use model::{Action, ContainerRole};
use operate::tasks::replication::{replica_view, source_view};

/// The facts about a source or a replica, if the user may see them.
pub async fn facts(request: &UserRequest, bucket: &UserBucket<'_>) -> Result<Option<Markup>> {
    let may_see = bucket.may(Action::GetReplicationConfiguration, Scope::Bucket)
        && bucket.may(Action::ListBucketVersions, Scope::Listing(""));
    if !may_see || matches!(bucket.role, ContainerRole { rule: None, replica: false, .. }) {
        return Ok(None);
    }
    let replication = request.client().replication(&bucket.account, &bucket.name);
    let view = match replication.status().await? {
        Some(source) => Some(source_view(&source)),
        None => replication.replica().await?.as_ref().map(replica_view),
    };
    Ok(view.map(|view| view.markup()))
}
