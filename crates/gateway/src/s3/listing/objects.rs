//! ListObjects and ListObjectsV2.

use crate::s3::{
    bucket_lookup::S3Bucket,
    call::S3Call,
    error::S3Result,
    listing::page::{PageRequest, S3ListPage},
    response,
};
use s3::{listing, xml::XmlWriter};

const ROOT: &str = "ListBucketResult";

/// ListObjects.
pub async fn list_v1(call: &mut S3Call, bucket: &S3Bucket) -> S3Result {
    let access = call.authorize(bucket, call.action(), None, None)?;
    let marker = call.query.get("marker").unwrap_or_default();
    let page = S3ListPage::read(call, &access, bucket, PageRequest::V1(marker.to_owned())).await?;
    let params = page.params;
    let mut xml = page.begin(ROOT, &params.v1_prefix());
    // Without a delimiter, clients continue after the last key.
    let next = page.next_marker().filter(|_| !params.delimiter.is_empty());
    xml.text("Marker", params.encode(marker));
    xml.optional("NextMarker", next.map(|(name, _)| params.encode(name)));
    Ok(response::xml(contents(&page, xml, true)))
}

/// ListObjectsV2.
pub async fn list_v2(call: &mut S3Call, bucket: &S3Bucket) -> S3Result {
    let access = call.authorize(bucket, call.action(), None, None)?;
    let (token, after) = (call.query.get("continuation-token"), call.query.get("start-after"));
    let request = match token {
        None | Some("") => PageRequest::V2After(after.unwrap_or_default().to_owned()),
        Some(token) => PageRequest::V2Continued(listing::parse_token(token)?),
    };
    let page = S3ListPage::read(call, &access, bucket, request).await?;
    let mut xml = page.begin(ROOT, &page.params.encode(page.params.prefix));
    xml.text("KeyCount", page.items.len()).optional("ContinuationToken", token);
    xml.optional("NextContinuationToken", page.next_marker().map(|(name, _)| listing::token(name)));
    xml.optional("StartAfter", after.map(|name| page.params.encode(name)));
    let with_owners =
        call.query.get("fetch-owner").is_some_and(|text| text.eq_ignore_ascii_case("true"));
    Ok(response::xml(contents(&page, xml, with_owners)))
}

fn contents(page: &S3ListPage, xml: XmlWriter, with_owners: bool) -> String {
    page.finish(xml, |xml, entry| {
        xml.element("Contents", |xml| page.write_entry(xml, entry, with_owners));
    })
}
