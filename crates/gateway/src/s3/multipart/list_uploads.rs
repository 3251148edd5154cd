//! ListMultipartUploads.

use crate::{
    objects::cluster_access::ClusterAccess,
    s3::{
        bucket_lookup::S3Bucket,
        call::S3Call,
        error::{Result, S3Result},
        multipart::upload_fields,
        response,
    },
};
use client::{ListedName, UploadId, UploadsQuery, types::UploadsPage};
use s3::{Code, listing::S3ListParams, time, xml::XmlWriter};

/// Responds with a page of a bucket's open uploads.
pub async fn list(call: &mut S3Call, bucket: &S3Bucket) -> S3Result {
    let access = call.authorize(bucket, call.action(), None, None)?;
    let params = S3ListParams::parse(&call.query, "max-uploads")?;
    let (key, id) = markers(call)?;
    let page = read(&access, bucket, params, params.start((key.to_owned(), id))).await?;
    let classes = call.gateway.storage_classes().await?;

    let (next_key, next_id) = match page.items.last() {
        Some(ListedName::Entry(upload)) => (upload.object.as_str(), Some(upload.id)),
        Some(ListedName::Prefix(prefix)) => (prefix.as_str(), None),
        None => ("", None),
    };
    let text = |id: Option<UploadId>| id.map(|id| id.to_string()).unwrap_or_default();
    let mut xml = XmlWriter::new("ListMultipartUploadsResult");
    xml.text("Bucket", bucket.name()).text("Prefix", params.encode(params.prefix));
    xml.text("KeyMarker", params.encode(key)).text("UploadIdMarker", text(id));
    xml.text("NextKeyMarker", params.encode(next_key)).text("NextUploadIdMarker", text(next_id));
    xml.text("MaxUploads", params.limit).text("IsTruncated", page.next.is_some());
    params.echo(&mut xml);
    let mut prefixes = Vec::new();
    for item in &page.items {
        match item {
            ListedName::Prefix(prefix) => prefixes.push(prefix),
            ListedName::Entry(upload) => {
                xml.element("Upload", |xml| {
                    xml.text("Key", params.encode(upload.object.as_str()));
                    upload_fields::write_upload(xml, upload, bucket, &classes);
                    xml.text("Initiated", time::iso(time::seconds(upload.created)));
                });
            }
        }
    }
    prefixes.into_iter().for_each(|prefix| params.common_prefix(&mut xml, prefix));
    Ok(response::xml(xml.finish()))
}

/// The key and upload ID after which the page begins. The ID is ignored without a key.
fn markers(call: &S3Call) -> Result<(&str, Option<UploadId>)> {
    let key = call.query.get("key-marker").unwrap_or_default();
    let id = call.query.get("upload-id-marker").filter(|id| !id.is_empty() && !key.is_empty());
    let invalid = |_| Code::InvalidArgument.because("upload-id-marker must be an upload ID.");
    Ok((key, id.map(str::parse).transpose().map_err(invalid)?))
}

/// Reads pages from the metadata nodes until the client's page is full or the listing ends.
async fn read(
    access: &ClusterAccess,
    bucket: &S3Bucket,
    params: S3ListParams<'_>,
    markers: (String, Option<UploadId>),
) -> Result<UploadsPage> {
    let (mut items, mut next) = (Vec::new(), (params.limit > 0).then_some(markers));
    while let Some((marker, marker_upload)) = next.take_if(|_| items.len() < params.limit as usize)
    {
        let query = UploadsQuery {
            prefix: params.prefix.to_owned(),
            delimiter: params.delimiter.to_owned(),
            marker,
            marker_upload,
            limit: params.limit - items.len() as u32,
        };
        let mut page = access.client().list_uploads(bucket.account(), bucket.name(), query).await?;
        for item in &mut page.items {
            // The response has no metadata, and a thousand uploads can have 64 MiB of it.
            if let ListedName::Entry(upload) = item {
                upload.description.properties.clear();
                upload.description.tags.clear();
            }
        }
        items.extend(page.items);
        next = page.next;
    }
    Ok(UploadsPage { items, next })
}
