//! RenameObject: a copy and a deletion within a bucket, in one commit.
//!
//! The gateway authorizes the request and evaluates its preconditions for the two objects as it reads them. The commit
//! is rejected if either has changed since, and the request then starts again.

mod preconditions;
mod rights;

use crate::{
    objects::{
        archive::VersionArchive, audit_trail::event_on, cluster_access::ClusterAccess, error::Error,
    },
    s3::{
        bucket_lookup::S3Bucket,
        call::S3Call,
        error::{Result, S3Result},
        object::{fields, write_context},
        response,
    },
};
use audit::Outcome;
use client::{
    ObjectName, Overwrite, Which,
    requests::{Copied, EarlierRename},
};
use http::StatusCode;
use model::{Action, level};
use s3::{Code, describe, object::rename};

/// How often a request starts again because one of its objects has changed.
const MAX_ATTEMPTS: usize = 4;

/// Renames an object.
pub async fn rename(call: &mut S3Call, bucket: &S3Bucket) -> S3Result {
    rename::check_headers(&call.headers)?;
    let source_keys = rename::source_keys(&call.headers, bucket.name())?;
    check_level(call)?;
    let retry_key = retry_key(call)?;
    let mut request = RenameRequest { call, bucket, retry_key, source: None, is_audited: false };
    let renamed = request.run(&source_keys).await?;

    let mut response = response::empty(StatusCode::OK);
    response::set_version(response.headers_mut(), fields::VERSION, renamed.id);
    call.gateway.close_audit(Outcome::Ok, response::version(response.headers()), None);
    Ok(response)
}

/// The error is not 501, after which Mountpoint never renames again.
fn check_level(call: &S3Call) -> Result<()> {
    if ClusterAccess::of_gateway(&call.gateway).client().known_level() >= level::RENAMES {
        return Ok(());
    }
    let text = "RenameObject needs an upgraded cluster. Ask the operator to run `cairn cluster \
                upgrade`, or use CopyObject and DeleteObject.";
    Err(Code::InvalidRequest.because(text).into())
}

/// The idempotency key, if the request has a client token or an SDK has identified it.
fn retry_key(call: &S3Call) -> Result<Option<[u8; 32]>> {
    let token = rename::client_token(&call.headers)?.or(call.header("amz-sdk-invocation-id")?);
    let caller = call.caller.key().map_or("", |key| key.as_str());
    let source = call.header(rename::SOURCE)?.unwrap_or_default();
    Ok(token.map(|token| write_context::key_of(&[caller, token, source])))
}

struct RenameRequest<'a> {
    call: &'a mut S3Call,
    bucket: &'a S3Bucket,
    retry_key: Option<[u8; 32]>,
    /// The key of the source, once an attempt has chosen it.
    source: Option<ObjectName>,
    /// Whether the audit lines are open.
    is_audited: bool,
}

impl RenameRequest<'_> {
    async fn run(&mut self, source_keys: &[ObjectName]) -> Result<Copied> {
        let mut failure = None;
        for attempt in 0..=MAX_ATTEMPTS {
            // This also follows a failure, whose cause may be that a concurrent retry has succeeded.
            let unused_key = match self.earlier_attempts().await? {
                EarlierRename::Applied(renamed) => return Ok(renamed),
                EarlierRename::NotApplied(key) => key,
            };
            if failure.is_some() || attempt == MAX_ATTEMPTS {
                break;
            }
            match Box::pin(self.attempt(source_keys, unused_key)).await {
                Ok(Some(renamed)) => return Ok(renamed),
                Ok(None) => {}
                Err(error) if error.0.code.status().is_client_error() => failure = Some(error),
                Err(error) => return Err(error),
            }
        }
        Err(failure.unwrap_or_else(|| Error::Busy.into()))
    }

    /// Needs no authorization, because only the same caller's attempts have the same key.
    async fn earlier_attempts(&self) -> Result<EarlierRename> {
        let Some(key) = self.retry_key else { return Ok(EarlierRename::NotApplied(None)) };
        let access = ClusterAccess::of_gateway(&self.call.gateway);
        let (account, bucket) = (self.bucket.account(), self.bucket.name());
        Ok(access.client().earlier_rename(account, bucket, self.call.key()?, key).await?)
    }

    /// Returns `None` if one of the two objects has changed meanwhile.
    async fn attempt(
        &mut self,
        source_keys: &[ObjectName],
        unused_key: Option<[u8; 32]>,
    ) -> Result<Option<Copied>> {
        let bucket = self.bucket;
        let from = match self.source.clone() {
            Some(from) => from,
            None => self.source.insert(self.choose_source(source_keys).await?).clone(),
        };
        let (access, source) = rights::authorize(self.call, bucket, &from).await?;
        if VersionArchive::of(&bucket.container).is_some() {
            let text = "The bucket keeps old versions in a Swift archive, so it cannot rename. Use \
                        CopyObject and DeleteObject.";
            return Err(Code::InvalidRequest.because(text).into());
        }
        self.open_audit(&from)?;
        let (call, to) = (&*self.call, self.call.key()?);
        preconditions::check_source(call, &source)?;

        let client = access.within_quotas();
        let mut rename = client
            .rename_object(bucket.account(), bucket.name(), &from, to)
            .overwrite(Overwrite::Always)
            .protection(call.owner_and_acl(bucket).await?);
        for condition in preconditions::check_target(call, &access, bucket).await? {
            rename = rename.condition(condition);
        }
        if source.encryption.is_none()
            && let Some(key) = call.gateway.default_key(&bucket.container, Some(to)).await?
        {
            let entry = &source.entry;
            call.gateway
                .reserve_transfer(bucket.account(), Some(&entry.policy), Some(entry.size))
                .await?;
            rename = rename.encrypt_with(key.wrapping);
        }
        if let Some(cause) = write_context::cause(call, bucket) {
            rename = rename.cause(cause);
        }
        if let Some(key) = unused_key {
            rename = rename.recorded_under(key);
        }
        Ok(rename.if_source_is(&source).await?)
    }

    /// Chooses the one among the possible keys of the source that exists.
    async fn choose_source(&self, keys: &[ObjectName]) -> Result<ObjectName> {
        let (call, bucket) = (&*self.call, self.bucket);
        let mut existing = Vec::new();
        if keys.len() > 1 {
            let reader = ClusterAccess::of_gateway(&call.gateway).reader;
            for key in keys {
                if reader.head_if_exists(bucket.address(key, Which::Current)).await?.is_some() {
                    existing.push(key);
                }
            }
        }
        if existing.len() > 1 {
            for key in &existing {
                call.find_version(bucket, Action::GetObject, key, Which::Current).await?;
            }
            let text = "x-amz-rename-source can mean more than one object. Write it as \
                        /BUCKET/KEY, percent-encoded.";
            return Err(Code::InvalidArgument.because(text).into());
        }
        let key = existing.pop().or(keys.last()).map_or("", ObjectName::as_str);
        if call.loses_slashes(key) {
            call.check_slashes_are_unambiguous(bucket).await?;
        }
        call.object_name(key)
    }

    /// Opens a line for each of the two changes, once for all attempts.
    fn open_audit(&mut self, from: &ObjectName) -> Result<()> {
        let (gateway, to) = (&self.call.gateway, self.call.key()?);
        if self.is_audited || from == to {
            return Ok(());
        }
        gateway.note_change(&describe::rename(from.as_str(), to.as_str()));
        let (account, bucket) = (Some(self.bucket.account()), Some(self.bucket.name()));
        for (action, key) in [(Action::DeleteObject, from), (Action::PutObject, to)] {
            gateway.open_audit(event_on(action, account, bucket, Some(key)), Which::Current);
        }
        self.is_audited = true;
        Ok(())
    }
}
