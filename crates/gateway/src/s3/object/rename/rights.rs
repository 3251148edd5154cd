//! Authorizes a rename as the CopyObject and the DeleteObject that have the same effect.

use crate::{
    http::headers,
    objects::{address::FullObjectName, cluster_access::ClusterAccess},
    s3::{
        bucket_lookup::S3Bucket,
        call::S3Call,
        error::Result,
        object::{class, data_keys},
    },
};
use client::{Header, KeyId, Object, ObjectName};
use http::{
    HeaderMap,
    header::{IF_MATCH, IF_NONE_MATCH},
};
use model::Action;
use s3::{
    access::{AccessRequest, ConditionContext, ObjectFacts},
    query::escape_path,
    storage_class::STANDARD,
};

/// Returns access to the cluster, and the source for which it was granted.
pub async fn authorize(
    call: &mut S3Call,
    bucket: &S3Bucket,
    from: &ObjectName,
) -> Result<(ClusterAccess, Object)> {
    let source = authorize_source(call, bucket, from).await?;
    // Policies see the headers of a copy that keeps all that the source has.
    let copy_headers = copy_headers(call, bucket, &source).await?;
    let request_headers = call.headers.clone();
    call.headers.extend(copy_headers);
    let access = authorize_target(call, bucket, &source);
    call.headers = request_headers;
    let access = access?;
    if let Some(sealed) = &source.encryption {
        let from = FullObjectName {
            account: bucket.account().clone(),
            container: bucket.name().clone(),
            object: from.clone(),
        };
        call.gateway.authorize_kms_rename(KeyId::of(sealed), &from, call.key()?).await?;
    }
    Ok((access, source))
}

async fn authorize_source(call: &S3Call, bucket: &S3Bucket, from: &ObjectName) -> Result<Object> {
    // The request's own preconditions concern the target.
    let mut headers = call.headers.clone();
    headers.remove(IF_MATCH);
    headers.remove(IF_NONE_MATCH);
    if let Some(etag) = call.headers.get("x-amz-rename-source-if-match") {
        headers.insert(IF_MATCH, etag.clone());
    }
    let request = AccessRequest {
        context: ConditionContext { headers: &headers, ..call.context() },
        ..call.access_request(bucket, Action::GetObject, Some(from), None)
    };
    let (_, source) = call.find_version_for(bucket, from, request).await?;
    call.authorize_request(bucket, &AccessRequest { action: Action::DeleteObject, ..request })?;
    if !source.description.tags.is_empty() {
        let (action, facts) = (Action::GetObjectTagging, ObjectFacts::from(&source));
        call.authorize_request(bucket, &AccessRequest { action, facts, ..request })?;
    }
    Ok(source)
}

fn authorize_target(call: &S3Call, bucket: &S3Bucket, source: &Object) -> Result<ClusterAccess> {
    let to = call.key()?;
    let access = call.authorize_put(bucket, to)?;
    if !source.description.tags.is_empty() {
        call.authorize_copied_tags(bucket, &source.description.tags)?;
    }
    // An expiry deletes the target later.
    if source.entry.delete_at.is_some() || source.entry.current_until.is_some() {
        for action in [Action::DeleteObject, Action::DeleteObjectVersion] {
            call.require(bucket, action, Some(to), None)?;
        }
    }
    Ok(access)
}

async fn copy_headers(call: &S3Call, bucket: &S3Bucket, source: &Object) -> Result<HeaderMap> {
    let mut copy = data_keys::response_headers(call, source.encryption.as_ref()).await?;
    let name = format!("{}/{}", bucket.name(), escape_path(source.entry.name.as_str()));
    headers::set(&mut copy, "x-amz-copy-source", &name);
    let classes = call.gateway.storage_classes().await?;
    let class = class::of(source, &classes, bucket);
    if class != STANDARD {
        headers::set(&mut copy, "x-amz-storage-class", class);
    }
    if let Some(location) = source.description.headers.get(&Header::Redirect) {
        headers::set(&mut copy, Header::Redirect.name(), location);
    }
    Ok(copy)
}
