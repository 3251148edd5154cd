//! ListParts.

use crate::s3::{
    buckets::Bucket,
    call::Call,
    refusal::Outcome,
    reply,
    upload::{find, shown},
};
use client::PartsPage;
use s3::{Code, listing, xml::Writer};

/// Answers with a page of the parts of an open upload.
pub async fn list(call: &mut Call, bucket: &Bucket) -> Outcome {
    let limit = listing::limit(&call.query, "max-parts")?;
    let after = call.query.get("part-number-marker").filter(|text| !text.is_empty());
    let wrong = |_| Code::InvalidArgument.because("part-number-marker must be a number from 0 on.");
    let after = after.map_or(Ok(0), str::parse).map_err(wrong)?;
    let (_, PartsPage { upload, parts, truncated }) =
        find::open(call, bucket, after, limit).await?;
    let map = call.gateway.map().await?;

    let mut xml = Writer::new("ListPartsResult");
    xml.text("Bucket", bucket.name()).text("Key", &upload.object);
    shown::describe(&mut xml, &upload, bucket, &map);
    xml.text("PartNumberMarker", after);
    xml.text("NextPartNumberMarker", parts.last().map_or(after, |part| part.number));
    xml.text("MaxParts", limit).text("IsTruncated", truncated && limit > 0);
    for part in &parts {
        xml.element("Part", |xml| {
            xml.text("PartNumber", part.number).text("Size", part.size);
            shown::describe_part(xml, &upload, part);
        });
    }
    let mut response = reply::xml(xml.finish());
    shown::set_abort(response.headers_mut(), bucket, &upload.object, upload.created);
    Ok(response)
}
