//! The setting `strip_leading_slashes`, under which `/a` names the object `a`, as in MinIO.

use crate::{
    http::headers,
    s3::{call::S3Call, error::Result},
};
use client::ObjectName;
use s3::{object::copy, query, route::object_name};

const COPY_SOURCE: &str = "x-amz-copy-source";

impl S3Call {
    /// The name of the object that a key of this request refers to.
    pub fn object_name(&self, key: &str) -> Result<ObjectName> {
        let stripped = key.trim_start_matches('/');
        let strips = self.gateway.config.s3.strip_leading_slashes && !stripped.is_empty();
        Ok(object_name(if strips { stripped } else { key })?)
    }

    /// Rewrites the key and the copy source. Signatures cover the keys as sent, and policies must see the
    /// objects' names, so this runs between authentication and authorization.
    pub fn strip_leading_slashes(&mut self) -> Result<()> {
        if !self.gateway.config.s3.strip_leading_slashes {
            return Ok(());
        }
        if let Some(key) = &self.route.key {
            self.route.key = Some(self.object_name(key.as_str())?);
        }
        let source = self.header(COPY_SOURCE)?.map(copy::source);
        if let Some(Ok((bucket, key, version))) = source
            && key.as_str().starts_with('/')
        {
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
