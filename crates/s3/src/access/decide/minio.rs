//! How calls are authorized for those who came from MinIO.

use super::decide;
use crate::{
    access::{
        policy::Policy,
        request::{AccessRequest, ConditionContext},
    },
    operation::Operation,
    query::Query,
    settings::BucketSettings,
};
use model::{AccountName, Action, ContainerName, Protocol};
use std::sync::LazyLock;

/// What takes the place of an Allow for an action. A Deny of the action still binds.
pub enum Substitute {
    /// The action is part of an upload or a copy, which is authorized by itself.
    MainAction,
    /// This action on the bucket.
    OnBucket(Action),
}

/// Whether a request to a bucket of `account` follows MinIO's rules: the caller is an imported user of that account, or
/// is anonymous and the bucket's policy is an imported one. ACLs then grant nothing, and tags need no right of their own.
pub fn follows_minio(
    context: &ConditionContext<'_>,
    account: &AccountName,
    settings: &BucketSettings,
) -> bool {
    match context.caller.user() {
        _ if context.protocol != Protocol::S3 => false,
        Some(user) => user.account() == Some(account) && context.caller.follows_minio(),
        None => settings.policy.as_ref().is_some_and(Policy::is_from_minio),
    }
}

pub fn substitute(request: &AccessRequest<'_>, settings: &BucketSettings) -> Option<Substitute> {
    let is_copy =
        matches!(request.context.operation, Operation::CopyObject | Operation::RenameObject);
    let substitute = match request.action {
        Action::PutObjectTagging if request.facts.is_new => Substitute::MainAction,
        Action::GetObjectTagging | Action::GetObjectVersionTagging if is_copy => {
            Substitute::MainAction
        }
        Action::PutBucketAcl | Action::PutObjectAcl | Action::PutObjectVersionAcl => {
            Substitute::OnBucket(Action::PutBucketPolicy)
        }
        Action::GetBucketAcl
        | Action::GetObjectAcl
        | Action::GetObjectVersionAcl
        | Action::GetAccelerateConfiguration
        | Action::GetBucketLogging
        | Action::GetBucketRequestPayment
        | Action::GetBucketWebsite => Substitute::OnBucket(Action::GetBucketPolicy),
        _ => return None,
    };
    follows_minio(&request.context, request.account, settings).then_some(substitute)
}

/// Whether MinIO's ListBuckets shows a bucket to a caller who may not list all buckets.
pub fn shows_bucket(
    context: ConditionContext<'_>,
    account: &AccountName,
    bucket: &ContainerName,
) -> bool {
    static TOP_LEVEL: LazyLock<Query> =
        LazyLock::new(|| Query::parse("prefix=&delimiter=/").unwrap_or_default());
    let context =
        ConditionContext { operation: Operation::ListObjectsV2, query: &TOP_LEVEL, ..context };
    [Action::ListBucket, Action::GetBucketLocation].into_iter().any(|action| {
        let request = AccessRequest::new(context, action, account, Some(bucket));
        decide(&request, &BucketSettings::default()).is_ok()
    })
}
