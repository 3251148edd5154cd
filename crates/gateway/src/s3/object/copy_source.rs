//! The source of CopyObject and UploadPartCopy.

use crate::{
    http::headers,
    objects::reader::{ResolveOptions, ResolvedObject},
    s3::{
        aliases,
        bucket_lookup::{self, S3Bucket},
        call::S3Call,
        error::{Result, S3Error},
        object::{conditions, data_keys, fields, input::MAX_BYTES},
    },
};
use client::{Which, types::VersionId};
use http::HeaderMap;
use s3::{
    Code,
    access::AccessRequest,
    describe,
    object::{copy, encryption},
    operation::Operation,
};

/// An object that the caller may read, and that satisfies the request's preconditions.
pub struct CopySource {
    pub bucket: S3Bucket,
    /// Whether the request specifies a version.
    pub by_version: bool,
    /// The object, readable as plaintext.
    pub resolved: ResolvedObject,
    /// The version ID that the response reports.
    shown_id: Option<String>,
}

impl CopySource {
    /// Looks up and authorizes the source of a request.
    pub async fn find(call: &S3Call) -> Result<Self> {
        let (name, key, id) = copy::source(call.header("x-amz-copy-source")?.unwrap_or(""))?;
        let bucket = bucket_lookup::require(&call.gateway, &call.caller, &name).await?;
        call.expect_owner(&bucket, "x-amz-source-expected-bucket-owner")?;
        let version_id = id.as_deref();
        let which = aliases::select(&call.gateway, &bucket, &key, version_id).await?;
        call.gateway.note_change(&describe::copy_of(bucket.account(), bucket.name(), &key, which));
        let by_version = which != Which::Current;
        let action = Operation::GetObject.action(by_version);
        let request = call.access_request(&bucket, action, Some(&key), None);
        let request = AccessRequest { which, version_id, ..request };
        let mut resolved = match call
            .resolve_object_for(&bucket, &key, request, ResolveOptions::default())
            .await
        {
            Err(S3Error(error)) if error.code == Code::MethodNotAllowed => {
                return Err(Code::InvalidRequest
                    .because("A delete marker cannot be copied.")
                    .into());
            }
            located => located?.1,
        };
        data_keys::decrypt_sse_c(call, &mut resolved, encryption::SOURCE_KEY_HEADERS)?;
        let (etag, modified) = (fields::etag(&resolved), resolved.data.modified);
        if let Some((_, header)) =
            conditions::failed_read_condition(call, "x-amz-copy-source-", &etag, modified)
        {
            return Err(S3Error::precondition_of(&header));
        }
        let shown_id = match fields::version_id(&resolved) {
            Some(VersionId::Number(number)) => {
                Some(aliases::shown_id(&call.gateway, &bucket, &key, number).await?)
            }
            _ => None,
        };
        Ok(Self { bucket, by_version, resolved, shown_id })
    }

    /// Rejects a copy of more `bytes` than one request may store, and a source of unknown size.
    pub fn check_size(&self, bytes: u64) -> Result<()> {
        let text = match self.resolved.data.is_open_ended {
            true => {
                "The source has too many segments for its size to be known, so it cannot be \
             copied."
            }
            false if bytes > MAX_BYTES => {
                "One request can copy at most 5 GiB. Use a multipart upload."
            }
            false => return Ok(()),
        };
        Err(Code::InvalidRequest.because(text).into())
    }

    /// Sets the header with the source's version ID.
    pub fn set_version(&self, headers: &mut HeaderMap) {
        if let Some(id) = &self.shown_id {
            headers::set(headers, "x-amz-copy-source-version-id", id);
        }
    }
}
