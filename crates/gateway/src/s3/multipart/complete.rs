//! CompleteMultipartUpload.

use crate::{
    objects::write::multipart,
    s3::{
        bucket_lookup::S3Bucket,
        call::S3Call,
        error::{Result, S3Error, S3Result},
        multipart::find,
        object::{
            data_keys,
            fields::{self, LifecycleSubject},
            write_context,
        },
        response,
    },
};
use client::{Changed, Upload, types::PartsPage};
use http::HeaderMap;
use model::cost;
use s3::{
    Code,
    object::{
        completion::{self, CompletedUpload, ListedPart},
        condition,
        encryption::CUSTOMER_KEY_HEADERS,
    },
    xml::{XmlWriter, lossy},
};

/// Maximum number of attempts if parts are uploaded again between the read and the commit.
const MAX_ATTEMPTS: u32 = 4;

/// Assembles the listed parts into an object. A retry gets the same response.
pub async fn complete(call: &mut S3Call, bucket: &S3Bucket) -> S3Result {
    let (access, PartsPage { upload, .. }) = find::open_or_completed(call, bucket, 0, 0).await?;
    call.authorize_write_conditions(bucket, &upload.object)?;
    check_customer_key(call, &upload)?;
    let headers = data_keys::response_headers(call, upload.protection.encryption.as_ref()).await?;
    let parts_bytes = cost::parts_bytes(upload.parts);
    let document = call.read_xml_for(&|_| parts_bytes).await?;
    let listed = completion::parse_parts(&document)?;
    for _ in 0..MAX_ATTEMPTS {
        let page = multipart::list_all_parts(&access, &bucket.container, &upload).await?;
        let completion = validate_parts(&listed, &page, call.gateway.config.s3.min_part_bytes)?;
        completion.check(&call.headers)?;
        let context =
            write_context::from_request(call, bucket, condition::for_write(&call.headers)?);
        let stored =
            multipart::complete(&access, &bucket.container, &page.upload, &completion, context);
        if let Some(stored) = stored.await? {
            return completed_response(call, bucket, &upload, &completion, &stored, headers);
        }
    }
    let text = "Parts were uploaded again during completion. Complete the upload after all parts have \
     been sent.";
    Err(Code::ConditionalRequestConflict.because(text).into())
}

fn has_customer_key(call: &S3Call) -> bool {
    CUSTOMER_KEY_HEADERS.into_iter().any(|name| call.headers.contains_key(name))
}

/// As on AWS, the SSE-C key may be omitted unless the upload has a checksum algorithm.
fn check_customer_key(call: &S3Call, upload: &Upload) -> Result<()> {
    let is_needed = upload.description.checksum.is_some() && !upload.completed;
    if is_needed || has_customer_key(call) {
        data_keys::open_sse_c(call, upload.protection.encryption.as_ref(), CUSTOMER_KEY_HEADERS)?;
    }
    Ok(())
}

/// Validates the part list. A completed upload exists only for a request that lists the same parts.
fn validate_parts(
    listed: &[ListedPart<'_>],
    page: &PartsPage,
    min_part_bytes: u64,
) -> Result<CompletedUpload> {
    let completion =
        CompletedUpload::from_listed_parts(&page.upload, listed, &page.parts, min_part_bytes);
    if page.upload.completed && (completion.is_err() || listed.len() != page.parts.len()) {
        return Err(S3Error::no_upload());
    }
    Ok(completion?)
}

fn completed_response(
    call: &S3Call,
    bucket: &S3Bucket,
    upload: &Upload,
    completion: &CompletedUpload,
    stored: &Changed,
    mut headers: HeaderMap,
) -> S3Result {
    let (key, tags) = (&upload.object, &upload.description.tags);
    response::set_version(&mut headers, fields::VERSION, stored.id);
    let current = LifecycleSubject { key, size: completion.size, tags, modified: stored.time };
    current.set_expiration(&mut headers, bucket);

    let mut xml = XmlWriter::new("CompleteMultipartUploadResult");
    let path = s3::query::escape_path(key.as_str());
    xml.text("Location", format_args!("{}/{path}", call.bucket_url(bucket.name())));
    xml.text("Bucket", bucket.name()).text("Key", lossy(key.as_str()));
    xml.text("ETag", fields::quoted(&completion.etag));
    // A checksum of the plaintext would confirm a guess of the data.
    let lacks_key = data_keys::uses_customer_key(upload.protection.encryption.as_ref())
        && !has_customer_key(call);
    let checksum = completion.checksum.as_ref().filter(|_| !lacks_key);
    fields::write_checksum(&mut xml, checksum, Some(completion.parts.len() as u32));
    xml.optional("ChecksumType", checksum.map(s3::checksum::kind));
    Ok(response::with_headers(response::xml(xml.finish()), headers))
}
