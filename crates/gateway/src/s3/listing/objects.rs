//! ListObjects, in its two versions.

use crate::s3::{buckets::Bucket, call::Call, listing::page::Page, refusal::Outcome, reply};
use s3::{listing, xml::Writer};

const ROOT: &str = "ListBucketResult";

/// ListObjects.
pub async fn by_marker(call: &mut Call, bucket: &Bucket) -> Outcome {
    let authority = call.permit(bucket, call.action(), None, None)?;
    let marker = call.query.get("marker").unwrap_or_default();
    let page = Page::read(call, &authority, bucket, (marker.to_owned(), None), false).await?;
    let wanted = page.wanted;
    let mut xml = page.begin(ROOT, &wanted.sparing_prefix());
    // Without a delimiter, clients go on behind the last key.
    let next = page.next().filter(|_| !wanted.delimiter.is_empty());
    xml.text("Marker", wanted.shown(marker));
    xml.optional("NextMarker", next.map(|(name, _)| wanted.shown(name)));
    Ok(reply::xml(contents(&page, xml, true)))
}

/// ListObjectsV2.
pub async fn by_token(call: &mut Call, bucket: &Bucket) -> Outcome {
    let authority = call.permit(bucket, call.action(), None, None)?;
    let (token, after) = (call.query.get("continuation-token"), call.query.get("start-after"));
    let marker = match token {
        None | Some("") => after.unwrap_or_default().to_owned(),
        Some(token) => listing::name_in(token)?,
    };
    let page = Page::read(call, &authority, bucket, (marker, None), false).await?;
    let mut xml = page.begin(ROOT, &page.wanted.shown(page.wanted.prefix));
    xml.text("KeyCount", page.items.len()).optional("ContinuationToken", token);
    xml.optional("NextContinuationToken", page.next().map(|(name, _)| listing::token(name)));
    xml.optional("StartAfter", after.map(|name| page.wanted.shown(name)));
    let owners = call.query.get("fetch-owner").is_some_and(|it| it.eq_ignore_ascii_case("true"));
    Ok(reply::xml(contents(&page, xml, owners)))
}

fn contents(page: &Page, xml: Writer, with_owners: bool) -> String {
    page.finish(xml, |xml, entry| {
        xml.element("Contents", |xml| page.describe(xml, entry, with_owners));
    })
}
