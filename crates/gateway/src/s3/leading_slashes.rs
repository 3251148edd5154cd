//! The setting `strip_leading_slashes`, under which `/a` names the object `a`, as in MinIO.

use crate::{
    http::headers,
    objects::cluster_access::ClusterAccess,
    s3::{
        bucket_lookup::{self, S3Bucket},
        call::S3Call,
        error::Result,
    },
};
use boxed::boxed;
use client::ObjectName;
use s3::{Code, object::copy, query, route::object_name};

const COPY_SOURCE: &str = "x-amz-copy-source";
const AMBIGUOUS: &str = "The key is ambiguous: this gateway removes leading slashes, but the bucket has names that begin \
    with one. Rename those objects with the cairn command, or set CAIRN_STRIP_LEADING_SLASHES=false.";

impl S3Call {
    /// Whether this key of the request names an object without its leading slashes.
    pub fn loses_slashes(&self, key: &str) -> bool {
        self.gateway.config.s3.strip_leading_slashes && key.starts_with('/') && key != "/"
    }

    /// The name of the object that a key of this request refers to.
    pub fn object_name(&self, key: &str) -> Result<ObjectName> {
        if !self.loses_slashes(key) {
            return Ok(object_name(key)?);
        }
        let stripped = key.trim_start_matches('/');
        Ok(object_name(if stripped.is_empty() { "/" } else { stripped })?)
    }

    /// Fails if a name in the bucket has a leading slash, which other APIs allow. A client that lists `/a` and
    /// deletes that key must not delete `a`. The caller is not yet authorized, so the result depends on no key.
    #[boxed]
    pub async fn check_slashes_are_unambiguous(&self, bucket: &S3Bucket) -> Result<()> {
        let access = ClusterAccess::of_gateway(&self.gateway);
        let list = access.client().list_objects(bucket.account(), bucket.name());
        // The marker skips the folder `/`, which S3 can create.
        let page = list.prefix("/").marker("/").versions(true).limit(1).await?;
        if page.items.is_empty() && page.next.is_none() {
            return Ok(());
        }
        Err(Code::InvalidRequest.because(AMBIGUOUS).into())
    }

    /// Rewrites the key and the copy source. Signatures cover the keys as sent, and policies must see the
    /// objects' names, so this runs between authentication and authorization.
    #[boxed]
    pub async fn strip_leading_slashes(&mut self, bucket: &S3Bucket) -> Result<()> {
        if let Some(key) = &self.route.key
            && self.loses_slashes(key.as_str())
        {
            self.check_slashes_are_unambiguous(bucket).await?;
            self.route.key = Some(self.object_name(key.as_str())?);
        }
        let source = self.header(COPY_SOURCE)?.map(copy::source);
        if let Some(Ok((bucket, key, version))) = source
            && self.loses_slashes(key.as_str())
        {
            let source_bucket =
                bucket_lookup::require(&self.gateway, &self.caller, &bucket).await?;
            self.check_slashes_are_unambiguous(&source_bucket).await?;
            let name = self.object_name(key.as_str())?;
            let mut source = format!("{bucket}/{}", query::escape_path(name.as_str()));
            if let Some(version) = version {
                source.push_str("?versionId=");
                source.push_str(&query::escape(&version));
            }
            headers::set(&mut self.headers, COPY_SOURCE, &source);
        }
        Ok(())
    }
}
