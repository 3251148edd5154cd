//! CompleteMultipartUpload.

use crate::{
    objects::parts,
    s3::{
        buckets::Bucket,
        call::Call,
        object::{
            keys, request,
            shown::{self, Current},
        },
        refusal::{Outcome, Refusal, Result},
        reply,
        upload::find,
    },
};
use client::{Changed, PartsPage, Upload};
use http::header;
use s3::{
    Code,
    object::{
        completion::{self, Completion, Listed},
        condition,
        encryption::KEY,
    },
    xml::Writer,
};

/// Times the parts are read, if others send them again between the reading and the command.
const TRIES: u32 = 4;

/// Makes an object of the listed parts. A repeated request gets the answer of the first.
pub async fn complete(call: &mut Call, bucket: &Bucket) -> Outcome {
    let (authority, PartsPage { upload, .. }) = find::any(call, bucket, 0, 0).await?;
    if call.headers.contains_key(header::IF_MATCH) {
        call.allow(bucket, "s3:GetObject", Some(&upload.object), None)?;
    }
    check_key(call, &upload).await?;
    let document = call.xml().await?;
    let listed = completion::listed(&document)?;
    for _ in 0..TRIES {
        let page = parts::all(&authority, &bucket.container, &upload).await?;
        let completion = compare(&listed, &page, call.gateway.config.s3.least_part_bytes)?;
        completion.check(&call.headers)?;
        let request = request::of(call, bucket, condition::of_write(&call.headers)?);
        let stored =
            parts::complete(&authority, &bucket.container, &page.upload, &completion, request);
        if let Some(stored) = stored.await? {
            return answer(call, bucket, &upload, &completion, &stored);
        }
    }
    let text = "Parts were sent again while the upload was completed. Complete it after the last.";
    Err(Code::ConditionalRequestConflict.because(text).into())
}

/// As on AWS, a customer's key may be left out unless the upload has chosen a checksum.
async fn check_key(call: &Call, upload: &Upload) -> Result<()> {
    let is_needed = upload.description.checksum.is_some() && !upload.completed;
    if is_needed || KEY.into_iter().any(|name| call.headers.contains_key(name)) {
        keys::open(call, upload.protection.encryption.as_ref(), KEY).await?;
    }
    Ok(())
}

/// An upload that is completed exists only for a request that lists the same parts.
fn compare(listed: &[Listed<'_>], page: &PartsPage, least: u64) -> Result<Completion> {
    let completion = Completion::of(&page.upload, listed, &page.parts, least);
    if page.upload.completed && (completion.is_err() || listed.len() != page.parts.len()) {
        return Err(Refusal::no_upload());
    }
    Ok(completion?)
}

fn answer(
    call: &Call,
    bucket: &Bucket,
    upload: &Upload,
    completion: &Completion,
    stored: &Changed,
) -> Outcome {
    let (key, tags) = (&upload.object, &upload.description.tags);
    let mut told = keys::shown(call, upload.protection.encryption.as_ref());
    reply::set_version(&mut told, shown::VERSION, stored.id);
    let current = Current { key, size: completion.size, tags, modified: stored.time };
    current.set_expiration(&mut told, bucket);

    let mut xml = Writer::new("CompleteMultipartUploadResult");
    let path = s3::query::escape_path(key.as_str());
    xml.text("Location", format_args!("{}/{path}", call.bucket_url(bucket.name())));
    xml.text("Bucket", bucket.name()).text("Key", key);
    xml.text("ETag", shown::quoted(&completion.etag));
    let sum = completion.checksum.as_ref();
    shown::write_checksum(&mut xml, sum, Some(completion.parts.len() as u32));
    xml.optional("ChecksumType", sum.map(s3::checksum::kind));
    Ok(reply::with(reply::xml(xml.finish()), told))
}
