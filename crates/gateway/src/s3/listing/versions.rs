//! ListObjectVersions.

use crate::s3::{buckets::Bucket, call::Call, listing::page::Page, refusal::Outcome, reply};
use client::{VersionId, Which};
use s3::{Code, version};

/// ListObjectVersions.
pub async fn list(call: &mut Call, bucket: &Bucket) -> Outcome {
    let authority = call.permit(bucket, call.action(), None, None)?;
    let key = call.query.get("key-marker").unwrap_or_default();
    let id = call.query.get("version-id-marker").filter(|id| !id.is_empty());
    if id.is_some() && key.is_empty() {
        let text = "A version-id marker cannot be specified without a key marker.";
        return Err(Code::InvalidArgument.because(text).into());
    }
    let after = match version::parse(id)? {
        Which::Null => Some(authority.null_marker(&bucket.container, key).await?),
        which => which.number(),
    };
    let page = Page::read(call, &authority, bucket, (key.to_owned(), after), true).await?;
    let wanted = page.wanted;
    let mut xml = page.begin("ListVersionsResult", &wanted.shown(wanted.prefix));
    xml.text("KeyMarker", wanted.shown(key)).text("VersionIdMarker", id.unwrap_or_default());
    if let Some((name, number)) = page.next() {
        // The number of a null version too: it keeps its place when that version is deleted.
        let id = number.map(|number| version::text(VersionId::Number(number)));
        xml.text("NextKeyMarker", wanted.shown(name)).optional("NextVersionIdMarker", id);
    }
    Ok(reply::xml(page.finish(xml, |xml, entry| {
        xml.element(if entry.marker { "DeleteMarker" } else { "Version" }, |xml| {
            page.describe(xml, entry, true);
            xml.text("VersionId", version::text(entry.id.unwrap_or(VersionId::Null)));
            xml.text("IsLatest", entry.latest);
        });
    })))
}
