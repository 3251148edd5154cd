//! GET, PUT and DELETE of bucket settings. Each bypasses the cache, so a client reads its own change through
//! any gateway.

use crate::{
    http::headers,
    objects::{
        bucket::{check_lockable, check_no_archive, check_policy_author},
        cluster_access::ClusterAccess,
    },
    s3::{
        bucket::replication,
        bucket_lookup::{self, S3Bucket},
        call::S3Call,
        error::{Result, S3Result},
        response,
    },
    webhook,
};
use client::types::DocumentKind;
use http::{HeaderMap, StatusCode};
use model::Action;
use s3::{
    access::{AccessRequest, Keys},
    describe,
    lifecycle::LifecycleConfig,
    operation::BucketSetting,
    settings::{S3BucketConfig, kind_of, lock, unsupported, versioning},
    xml::XmlWriter,
};
use serde::{Deserialize, de::IgnoredAny};

const MINIMUM_SIZE: &str = "x-amz-transition-default-minimum-object-size";

async fn authorize(call: &S3Call, bucket: &S3Bucket) -> Result<(ClusterAccess, S3Bucket)> {
    let bucket = bucket_lookup::uncached(&call.gateway, bucket.account(), bucket.name()).await?;
    Ok((call.authorize(&bucket, call.action(), None, None)?, bucket))
}

/// Handles the GET of a setting.
pub async fn get(call: &mut S3Call, bucket: &S3Bucket, setting: BucketSetting) -> S3Result {
    let (access, bucket) = &authorize(call, bucket).await?;
    let S3Bucket { container, settings, .. } = bucket;
    let mut response = response::xml(match (setting, kind_of(setting)) {
        (_, Some(kind)) => settings.render(kind, &container.account)?,
        (BucketSetting::Versioning, _) => versioning::to_xml(container.versioning),
        (BucketSetting::ObjectLock, _) => lock::to_xml(container.lock)?,
        (BucketSetting::Replication, _) => replication::get(access, bucket).await?,
        (BucketSetting::Location, _) => {
            let mut xml = XmlWriter::new("LocationConstraint");
            xml.content(&call.gateway.config.s3.region);
            xml.finish()
        }
        (BucketSetting::PolicyStatus, _) => {
            let mut xml = XmlWriter::new("PolicyStatus");
            xml.text("IsPublic", settings.is_public());
            xml.finish()
        }
        _ => unsupported::get(setting, call.query.has("id"))?,
    });
    if setting == BucketSetting::Policy {
        headers::set(response.headers_mut(), "content-type", "application/json");
    }
    if let (BucketSetting::Lifecycle, Some(rules)) = (setting, &settings.lifecycle) {
        set_minimum_size(response.headers_mut(), rules);
    }
    Ok(response)
}

fn set_minimum_size(headers: &mut HeaderMap, rules: &LifecycleConfig) {
    if let Some(value) = rules.minimum_size() {
        headers::set(headers, MINIMUM_SIZE, value);
    }
}

/// Handles the PUT of a setting.
pub async fn put(call: &mut S3Call, bucket: &S3Bucket, setting: BucketSetting) -> S3Result {
    let (access, bucket) = &authorize(call, bucket).await?;
    let mut headers = HeaderMap::new();
    let outcome = match (setting, kind_of(setting)) {
        (_, Some(kind)) => put_config(call, access, bucket, kind, &mut headers).await,
        (BucketSetting::Versioning, _) => put_versioning(call, access, bucket).await,
        (BucketSetting::ObjectLock, _) => put_lock(call, access, bucket).await,
        (BucketSetting::Replication, _) => replication::put(call, access, bucket).await,
        (BucketSetting::RequestPayment, _) => {
            Ok(unsupported::check_payer(&call.read_xml().await?)?)
        }
        _ => Err(unsupported::not_implemented(setting).into()),
    };
    call.gateway.invalidate_container(bucket.account(), bucket.name());
    outcome?;
    let status =
        if setting == BucketSetting::Policy { StatusCode::NO_CONTENT } else { StatusCode::OK };
    Ok(response::with_headers(response::empty(status), headers))
}

/// Handles the DELETE of a setting.
pub async fn delete(call: &mut S3Call, bucket: &S3Bucket, setting: BucketSetting) -> S3Result {
    let (access, bucket) = authorize(call, bucket).await?;
    let outcome = match kind_of(setting) {
        Some(kind) => delete_config(call, &access, &bucket, kind).await,
        None if setting == BucketSetting::Replication => {
            call.gateway.note_change("stop");
            replication::delete(&access, &bucket).await
        }
        None => Err(unsupported::no_such_configuration().into()),
    };
    call.gateway.invalidate_container(bucket.account(), bucket.name());
    outcome?;
    Ok(response::empty(StatusCode::NO_CONTENT))
}

async fn delete_config(
    call: &S3Call,
    access: &ClusterAccess,
    bucket: &S3Bucket,
    kind: DocumentKind,
) -> Result<()> {
    call.gateway.note_change(&describe::configuration(kind, None));
    Ok(access.client().put_document(&bucket.container, kind, None).await?)
}

/// Whether a policy has an empty list of statements, by which MinIO's applications make a bucket private.
fn is_empty_policy(body: &[u8]) -> bool {
    #[derive(Deserialize)]
    #[serde(deny_unknown_fields)]
    struct EmptyPolicy {
        #[serde(rename = "Version")]
        _version: Option<String>,
        #[serde(rename = "Id", alias = "ID")]
        _id: Option<String>,
        /// Go writes an empty list as `null`. The element itself must be there.
        #[serde(rename = "Statement", deserialize_with = "Option::deserialize")]
        _statements: Option<[IgnoredAny; 0]>,
    }
    serde_json::from_slice::<EmptyPolicy>(body).is_ok()
}

async fn put_config(
    call: &mut S3Call,
    access: &ClusterAccess,
    bucket: &S3Bucket,
    kind: DocumentKind,
    response_headers: &mut HeaderMap,
) -> Result<()> {
    let owner = bucket.account();
    let mut config = match kind {
        DocumentKind::Acl => S3BucketConfig::Acl(call.new_acl(bucket, owner).await?),
        _ => {
            let body = call.body.collect(&call.headers, call.route.operation).await?;
            let may_be_empty =
                kind == DocumentKind::Policy && call.gateway.config.s3.accept_empty_policy;
            if may_be_empty && is_empty_policy(&body) {
                return delete_config(call, access, bucket, kind).await;
            }
            S3BucketConfig::parse(kind, &body, owner)?
        }
    };
    if let S3BucketConfig::Lifecycle(rules) = &mut config {
        if let Some(value) = call.header(MINIMUM_SIZE)?.filter(|value| !value.is_empty()) {
            rules.set_minimum_size(value)?;
        }
        set_minimum_size(response_headers, rules);
    }
    check_config(call, bucket, &config).await?;
    access.put_bucket_config(&bucket.container, &bucket.settings, &config).await
}

/// Rejects a configuration that conflicts with the request or with the gateway's settings.
async fn check_config(call: &S3Call, bucket: &S3Bucket, config: &S3BucketConfig) -> Result<()> {
    match config {
        S3BucketConfig::Policy(policy) => {
            check_policy_author(&call.caller, policy)?;
            let locks_out = call.header("x-amz-confirm-remove-self-bucket-access")?;
            if locks_out.is_some_and(|text| text.eq_ignore_ascii_case("true")) {
                return Err(s3::Error::not_implemented("ConfirmRemoveSelfBucketAccess").into());
            }
        }
        S3BucketConfig::Lifecycle(rules) if rules.has_transitions() => {
            let request = call.access_request(bucket, Action::CairnChangePolicies, None, None);
            call.authorize_request(bucket, &AccessRequest { keys: Keys::All(""), ..request })?;
        }
        S3BucketConfig::Notifications(config) => {
            webhook::verify(&call.gateway, &bucket.container, config, &call.headers).await?
        }
        _ => {}
    }
    Ok(())
}

async fn put_versioning(
    call: &mut S3Call,
    access: &ClusterAccess,
    bucket: &S3Bucket,
) -> Result<()> {
    let versioning = versioning::from_xml(&call.read_xml().await?, &bucket.container)?;
    call.gateway.note_change(&describe::versioning(versioning));
    check_no_archive(&bucket.container)?;
    let update = access.client().update_container(bucket.account(), bucket.name());
    Ok(update.versioning(versioning).await?)
}

async fn put_lock(call: &mut S3Call, access: &ClusterAccess, bucket: &S3Bucket) -> Result<()> {
    let lock = lock::from_xml(&call.read_xml().await?)?;
    call.gateway.note_change(&describe::object_lock(lock));
    check_lockable(&bucket.container)?;
    Ok(access.client().lock_container(bucket.account(), bucket.name(), lock).await?)
}
