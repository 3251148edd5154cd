//! ListObjectVersions.

use crate::s3::{
    bucket_lookup::S3Bucket, call::S3Call, error::S3Result, listing::page::S3ListPage, response,
};
use client::{VersionId, Which};
use s3::{Code, version};

/// ListObjectVersions.
pub async fn list(call: &mut S3Call, bucket: &S3Bucket) -> S3Result {
    let access = call.authorize(bucket, call.action(), None, None)?;
    let key = call.query.get("key-marker").unwrap_or_default();
    let id = call.query.get("version-id-marker").filter(|id| !id.is_empty());
    if id.is_some() && key.is_empty() {
        let text = "A version-id marker cannot be specified without a key marker.";
        return Err(Code::InvalidArgument.because(text).into());
    }
    let after = match version::parse(id)? {
        Which::Null => Some(access.resolve_null_marker(&bucket.container, key).await?),
        which => which.number(),
    };
    let page = S3ListPage::read(call, &access, bucket, (key.to_owned(), after), true).await?;
    let params = page.params;
    let mut xml = page.begin("ListVersionsResult", &params.encode(params.prefix));
    xml.text("KeyMarker", params.encode(key)).text("VersionIdMarker", id.unwrap_or_default());
    if let Some((name, number)) = page.next_marker() {
        // Use the number even for a null version: it still marks the position if that version is deleted.
        let id = number.map(|number| version::text(VersionId::Number(number)));
        xml.text("NextKeyMarker", params.encode(name)).optional("NextVersionIdMarker", id);
    }
    Ok(response::xml(page.finish(xml, |xml, entry| {
        xml.element(if entry.marker { "DeleteMarker" } else { "Version" }, |xml| {
            page.write_entry(xml, entry, true);
            xml.text("VersionId", version::text(entry.id.unwrap_or(VersionId::Null)));
            xml.text("IsLatest", entry.latest);
        });
    })))
}
