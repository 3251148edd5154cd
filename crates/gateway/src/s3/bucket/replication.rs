//! A bucket's replication rule, and the rejection of loops.

use crate::{
    objects::{cluster_access::ClusterAccess, remote::probe_copy},
    s3::{
        bucket_lookup::{self, S3Bucket},
        call::S3Call,
        error::Result,
    },
};
use model::{Action, ReplicationMode};
use provider::api::ApiClient;
use s3::{
    Code,
    access::{AccessRequest, ApiGrant, Keys, ServiceRequest},
    replication::ReplicationConfig,
};
use std::time::Duration;

/// How long PutBucketReplication waits for the target. A target that is away does not prevent a rule.
const PROBE_TIMEOUT: Duration = Duration::from_secs(10);

/// GetBucketReplication.
pub async fn get(access: &ClusterAccess, bucket: &S3Bucket) -> Result<String> {
    let status = access.client().replication(bucket.account(), bucket.name()).status().await?;
    let message = "The replication configuration was not found.";
    let status = status.ok_or(Code::ReplicationConfigurationNotFoundError.because(message))?;
    Ok(ReplicationConfig::from_rule(&status.rule)?.to_xml())
}

/// PutBucketReplication.
pub async fn put(call: &mut S3Call, access: &ClusterAccess, bucket: &S3Bucket) -> Result<()> {
    let config = ReplicationConfig::from_xml(&call.read_xml().await?)?;
    let rule = config.to_rule()?;
    call.gateway.note_change(&format!("start {}/{}", config.remote, config.bucket));
    let unusable = |why: String| {
        let ReplicationConfig { remote, bucket, .. } = &config;
        Code::InvalidRequest.because(format!("Cannot replicate to {remote}/{bucket}: {why}."))
    };
    check_not_of_account(access, bucket, &config.remote).await?;
    let remote = call.gateway.remote(&config.remote, bucket.account()).await?.map_err(unusable)?;
    let mode = remote.config.mode;
    if mode == ReplicationMode::Mirror {
        config.check_mirror()?;
    }
    authorize_reads(call, access, bucket).await?;
    let api = call.gateway.connect(&remote).map_err(unusable)?;
    let probe = tokio::time::timeout(PROBE_TIMEOUT, rejection(api, mode, &config));
    if let Ok(Some(why)) = probe.await {
        return Err(unusable(why).into());
    }
    access.client().replication(bucket.account(), bucket.name()).start(rule).await?;
    Ok(())
}

/// Rejects a change of the rule that an account mirror has set, and a `new_remote` that imitates one.
async fn check_not_of_account(
    access: &ClusterAccess,
    bucket: &S3Bucket,
    new_remote: &str,
) -> Result<()> {
    let status = access.client().replication(bucket.account(), bucket.name()).status().await?;
    let is_of_account = |remote: &str| model::sites::account_remote(remote).is_some();
    if is_of_account(new_remote) || status.is_some_and(|it| is_of_account(&it.rule.remote)) {
        let reason = "only an operator changes the mirror of a whole account.";
        return Err(s3::Error::denied(reason).into());
    }
    Ok(())
}

/// The job reads and decrypts every object, so the caller must be allowed to.
async fn authorize_reads(call: &S3Call, access: &ClusterAccess, bucket: &S3Bucket) -> Result<()> {
    for action in [Action::GetObject, Action::GetObjectVersion] {
        let request = call.access_request(bucket, action, None, None);
        call.authorize_request(bucket, &AccessRequest { keys: Keys::All(""), ..request })?;
    }
    for action in [Action::GetObjectTagging, Action::GetObjectVersionTagging] {
        let request = call.access_request(bucket, action, None, None);
        let not_denied = AccessRequest { keys: Keys::All(""), grant: ApiGrant::Granted, ..request };
        call.authorize_request(bucket, &not_denied)?;
    }
    let account = Some(bucket.account());
    let granted = call.caller.account_in(bucket.account()) == account;
    let keys = access.client().iam().kms_keys(account).await?;
    // The star stands for the keys that are created later.
    for name in keys.iter().map(|key| key.name.as_str()).chain(["*"]) {
        let (context, action, resource) =
            (call.context(), Action::KmsDecrypt, &format!("key/{name}"));
        call.gateway.decide_service(&ServiceRequest {
            context,
            action,
            account,
            resource,
            granted,
        })?;
    }
    Ok(())
}

/// Why the target would reject the job, if it says so. Changes nothing there.
async fn rejection(
    api: ApiClient,
    mode: ReplicationMode,
    config: &ReplicationConfig,
) -> Option<String> {
    if mode == ReplicationMode::Mirror {
        let error = replication::Session::probe(api, &config.bucket).await.err()?;
        return (error.kind != replication::ErrorKind::Unavailable).then_some(error.message);
    }
    let error = probe_copy(api, config).await.err()?;
    (!error.is_transient()).then(|| error.to_string())
}

/// DeleteBucketReplication. It also succeeds without a rule.
pub async fn delete(access: &ClusterAccess, bucket: &S3Bucket) -> Result<()> {
    if bucket.role.rule.is_some() {
        check_not_of_account(access, bucket, "").await?;
        access.client().replication(bucket.account(), bucket.name()).stop().await?;
    }
    Ok(())
}

/// Rejects a copy's request if the bucket has a rule itself. Each turn of a copy begins with a listing, for which the
/// cache is bypassed, so a bucket that is copied to itself gets no write.
pub async fn check_loop(call: &S3Call, bucket: &S3Bucket) -> Result<()> {
    let key = call.route.key.as_ref();
    if key.is_some() && bucket.role.rule.is_none() {
        return Ok(());
    }
    // Other callers get the handler's denial, and learn nothing about a rule.
    if call.is_allowed(bucket, call.action(), key, None) {
        let fresh = bucket_lookup::uncached(&call.gateway, bucket.account(), bucket.name()).await?;
        if fresh.role.rule.is_some() {
            let message = "The bucket has a replication rule itself, so a copy into it could loop. \
                           Choose another bucket, or remove that rule.";
            return Err(Code::ReplicationLoop.because(message).into());
        }
    }
    Ok(())
}
