//! UploadPart and UploadPartCopy.

use crate::{
    http::headers,
    objects::{
        cluster_access::ClusterAccess,
        encryption::OpenKey,
        kms::KeyUse,
        reader::ResolvedObject,
        write::{link, multipart},
    },
    s3::{
        bucket_lookup::S3Bucket,
        call::S3Call,
        error::{Result, S3Result},
        multipart::{
            find,
            upload_fields::{chosen_checksum, write_part},
        },
        object::{
            copy_source::CopySource,
            data_keys, fields,
            input::{MAX_BYTES, UploadInput},
            keep_alive,
        },
        response,
    },
};
use client::{Container, Part, Upload, types::PartsPage};
use http::{HeaderMap, StatusCode};
use s3::{
    object::{completion, encryption},
    xml::XmlWriter,
};
use std::{ops::Range, sync::Arc};

/// Stores the body as a part.
pub async fn put(call: &mut S3Call, bucket: &S3Bucket) -> S3Result {
    let slot = PartSlot::of(call, bucket).await?;
    let stored_algorithm = Some(completion::algorithm(&slot.upload));
    let input =
        UploadInput::of_body(call.body.stream(&call.headers, MAX_BYTES, stored_algorithm)?);
    let checksums = input.checksums.clone();
    let part = slot.store(input).await?;
    let mut headers = slot.headers;
    headers::set(&mut headers, "etag", &fields::quoted(&hex::encode(part.md5)));
    let declared = checksums.get().and_then(|checksums| checksums.declared.as_ref());
    for checksum in declared.into_iter().chain(chosen_checksum(&slot.upload, &part)) {
        fields::set_checksum(&mut headers, checksum, None);
    }
    Ok(response::with_headers(response::empty(StatusCode::OK), headers))
}

/// Stores a range of an object as a part.
pub async fn copy(call: &mut S3Call, bucket: &S3Bucket) -> S3Result {
    let slot = PartSlot::of(call, bucket).await?;
    let source = Box::pin(CopySource::find(call)).await?;
    let range = s3::object::copy::range(&call.headers, source.resolved.data.size)?;
    source.check_size(range.end - range.start)?;
    let mut headers = slot.headers.clone();
    source.set_version(&mut headers);
    let work = async move {
        let part = slot.copy(&source.resolved, range).await?;
        let mut xml = XmlWriter::new("CopyPartResult");
        write_part(&mut xml, &slot.upload, &part);
        Ok((HeaderMap::new(), xml.finish()))
    };
    keep_alive::respond(call, bucket, headers, Box::pin(work)).await
}

/// A part number in an open upload, with everything needed to store the part.
struct PartSlot {
    access: ClusterAccess,
    container: Arc<Container>,
    upload: Upload,
    number: u32,
    /// The upload's data key.
    key: Option<OpenKey>,
    /// The response headers that describe the encryption.
    headers: HeaderMap,
}

impl PartSlot {
    async fn of(call: &S3Call, bucket: &S3Bucket) -> Result<Self> {
        let number = completion::part_number(call.query.get("partNumber").unwrap_or_default())?;
        let (access, PartsPage { upload, .. }) = find::open_upload(call, bucket, 0, 0).await?;
        let sealed = upload.protection.encryption.as_ref();
        let key = match (
            data_keys::open_sse_c(call, sealed, encryption::CUSTOMER_KEY_HEADERS)?,
            sealed,
        ) {
            (None, Some(sealed)) => {
                let key_use =
                    KeyUse::encrypt(bucket.account(), bucket.name(), call.route.key.as_ref());
                Some(call.gateway.open_data_key(sealed, key_use).await?)
            }
            (key, _) => key,
        };
        let headers = data_keys::response_headers(call, sealed).await?;
        Ok(Self { access, container: bucket.container.clone(), upload, number, key, headers })
    }

    /// Stores a range of an object, as a hard link if possible.
    async fn copy(&self, source: &ResolvedObject, range: Range<u64>) -> Result<Part> {
        let Self { access, container, upload, number, .. } = self;
        let link = link::part(access, container, upload, *number, source, range.clone());
        if let Some(part) = link.await? {
            return Ok(part);
        }
        let input = UploadInput::of_range(&source.data, range, completion::algorithm(upload))?;
        self.store(input).await
    }

    async fn store(&self, input: UploadInput) -> Result<Part> {
        let Self { access, container, upload, number, key, .. } = self;
        let UploadInput { source, length, verify, .. } = input;
        Ok(multipart::put(
            access,
            container,
            (upload, *number),
            key.as_ref(),
            (source, length),
            verify,
        )
        .await?)
    }
}
