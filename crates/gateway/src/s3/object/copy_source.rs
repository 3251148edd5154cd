//! The source of CopyObject and UploadPartCopy.

use crate::{
    objects::{
        encryption::DataKey,
        reader::{Found, How},
    },
    s3::{
        buckets::{self, Bucket},
        call::Call,
        object::{conditions, intake::MOST_BYTES, keys, shown},
        refusal::{Refusal, Result},
        reply,
    },
};
use client::Which;
use http::HeaderMap;
use s3::{
    Code,
    object::{copy, encryption},
    operation::Operation,
};

/// An object that the caller may read, and of which the request's conditions hold.
pub struct CopySource {
    /// Its bucket.
    pub bucket: Bucket,
    /// Whether the request names one of its versions.
    pub by_version: bool,
    /// The object, with its clear text.
    pub found: Found,
    /// Its data key, if it is encrypted.
    pub key: Option<DataKey>,
}

impl CopySource {
    /// The source that a request names.
    pub async fn find(call: &Call) -> Result<Self> {
        let (name, key, which) = copy::source(call.header("x-amz-copy-source")?.unwrap_or(""))?;
        let bucket = buckets::existing(&call.gateway, &call.caller, &name).await?;
        call.expect_owner(&bucket, "x-amz-source-expected-bucket-owner")?;
        let by_version = which != Which::Current;
        let action = Operation::GetObject.action(by_version);
        let mut found = match call.locate(&bucket, action, &key, which, How::default()).await {
            Err(Refusal(error)) if error.code == Code::MethodNotAllowed => {
                return Err(Code::InvalidRequest
                    .because("A delete marker cannot be copied.")
                    .into());
            }
            located => located?.1,
        };
        let key = keys::unlock(call, &mut found, encryption::SOURCE_KEY).await?;
        let (etag, modified) = (shown::etag(&found), found.content.modified);
        if conditions::of_read(call, "x-amz-copy-source-", &etag, modified).is_some() {
            return Err(Refusal::precondition());
        }
        Ok(Self { bucket, by_version, found, key })
    }

    /// Refuses to copy more `bytes` than one request stores, and a source of unknown size.
    pub fn check_size(&self, bytes: u64) -> Result<()> {
        let text = match self.found.content.open_ended {
            true => "The source has more segments than a copy can tell the size of.",
            false if bytes > MOST_BYTES => "One request copies 5 GiB at most. Copy it in parts.",
            false => return Ok(()),
        };
        Err(Code::InvalidRequest.because(text).into())
    }

    /// Tells the version that is copied.
    pub fn set_version(&self, headers: &mut HeaderMap) {
        reply::set_version(headers, "x-amz-copy-source-version-id", shown::id(&self.found));
    }
}
