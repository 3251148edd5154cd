//! ListMultipartUploads.

use crate::{
    objects::authority::Authority,
    s3::{
        buckets::Bucket,
        call::Call,
        refusal::{Outcome, Result},
        reply,
        upload::shown,
    },
};
use client::{ListedName, UploadId, UploadsPage, UploadsQuery};
use s3::{Code, listing::Wanted, time, xml::Writer};

/// Answers with a page of the open uploads of a bucket.
pub async fn list(call: &mut Call, bucket: &Bucket) -> Outcome {
    let authority = call.permit(bucket, call.action(), None, None)?;
    let wanted = Wanted::of(&call.query, "max-uploads")?;
    let (key, id) = markers(call)?;
    let page = read(&authority, bucket, wanted, (key.to_owned(), id)).await?;
    let map = call.gateway.map().await?;

    let (next_key, next_id) = match page.items.last() {
        Some(ListedName::Entry(upload)) => (upload.object.as_str(), Some(upload.id)),
        Some(ListedName::Prefix(prefix)) => (prefix.as_str(), None),
        None => ("", None),
    };
    let text = |id: Option<UploadId>| id.map(|id| id.to_string()).unwrap_or_default();
    let mut xml = Writer::new("ListMultipartUploadsResult");
    xml.text("Bucket", bucket.name()).text("Prefix", wanted.shown(wanted.prefix));
    xml.text("KeyMarker", wanted.shown(key)).text("UploadIdMarker", text(id));
    xml.text("NextKeyMarker", wanted.shown(next_key)).text("NextUploadIdMarker", text(next_id));
    xml.text("MaxUploads", wanted.limit).text("IsTruncated", page.next.is_some());
    wanted.repeat(&mut xml);
    let mut prefixes = Vec::new();
    for item in &page.items {
        match item {
            ListedName::Prefix(prefix) => prefixes.push(prefix),
            ListedName::Entry(upload) => {
                xml.element("Upload", |xml| {
                    xml.text("Key", wanted.shown(upload.object.as_str()));
                    shown::describe(xml, upload, bucket, &map);
                    xml.text("Initiated", time::iso(time::seconds(upload.created)));
                });
            }
        }
    }
    prefixes.into_iter().for_each(|prefix| wanted.common_prefix(&mut xml, prefix));
    Ok(reply::xml(xml.finish()))
}

/// The key and the upload behind which the page begins. The upload counts only with a key.
fn markers(call: &Call) -> Result<(&str, Option<UploadId>)> {
    let key = call.query.get("key-marker").unwrap_or_default();
    let id = call.query.get("upload-id-marker").filter(|id| !id.is_empty() && !key.is_empty());
    let wrong = |_| Code::InvalidArgument.because("upload-id-marker must be the id of an upload.");
    Ok((key, id.map(str::parse).transpose().map_err(wrong)?))
}

/// Reads pages of the store until the client's page is full or the listing ends.
async fn read(
    authority: &Authority,
    bucket: &Bucket,
    wanted: Wanted<'_>,
    markers: (String, Option<UploadId>),
) -> Result<UploadsPage> {
    let (mut items, mut next) = (Vec::new(), (wanted.limit > 0).then_some(markers));
    while let Some((marker, marker_upload)) = next.take_if(|_| items.len() < wanted.limit as usize)
    {
        let query = UploadsQuery {
            prefix: wanted.prefix.to_owned(),
            delimiter: wanted.delimiter.to_owned(),
            marker,
            marker_upload,
            limit: wanted.limit - items.len() as u32,
        };
        let page = authority.client().list_uploads(bucket.account(), bucket.name(), query).await?;
        items.extend(page.items);
        next = page.next;
    }
    Ok(UploadsPage { items, next })
}
