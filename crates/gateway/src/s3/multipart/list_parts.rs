//! ListParts.

use crate::s3::{
    bucket_lookup::S3Bucket,
    call::S3Call,
    error::S3Result,
    multipart::{find, upload_fields},
    object::data_keys,
    response,
};
use client::types::PartsPage;
use s3::{
    Code, listing,
    object::encryption::CUSTOMER_KEY_HEADERS,
    xml::{XmlWriter, lossy},
};

/// Responds with a page of an open upload's parts.
pub async fn list(call: &mut S3Call, bucket: &S3Bucket) -> S3Result {
    let limit = listing::limit(&call.query, "max-parts")?;
    let after = call.query.get("part-number-marker").filter(|text| !text.is_empty());
    let invalid =
        |_| Code::InvalidArgument.because("part-number-marker must be a non-negative integer.");
    let after = after.map_or(Ok(0), str::parse).map_err(invalid)?;
    let (_, PartsPage { upload, mut parts, truncated }) =
        find::open_upload(call, bucket, after, limit).await?;
    let sealed = upload.protection.encryption.as_ref();
    if data_keys::uses_customer_key(sealed) {
        // Checksums are shown only with the SSE-C key, because a checksum of the plaintext would confirm a guess of
        // the data.
        if CUSTOMER_KEY_HEADERS.into_iter().any(|name| call.headers.contains_key(name)) {
            data_keys::open_sse_c(call, sealed, CUSTOMER_KEY_HEADERS)?;
        } else {
            parts.iter_mut().for_each(|part| part.checksum = None);
        }
    }
    let classes = call.gateway.storage_classes().await?;

    let mut xml = XmlWriter::new("ListPartsResult");
    xml.text("Bucket", bucket.name()).text("Key", lossy(upload.object.as_str()));
    upload_fields::write_upload(&mut xml, &upload, bucket, &classes);
    xml.text("PartNumberMarker", after);
    xml.text("NextPartNumberMarker", parts.last().map_or(after, |part| part.number));
    xml.text("MaxParts", limit).text("IsTruncated", truncated && limit > 0);
    for part in &parts {
        xml.element("Part", |xml| {
            xml.text("PartNumber", part.number).text("Size", part.size);
            upload_fields::write_part(xml, &upload, part);
        });
    }
    let mut response = response::xml(xml.finish());
    upload_fields::set_abort_headers(
        response.headers_mut(),
        bucket,
        &upload.object,
        upload.created,
    );
    Ok(response)
}
