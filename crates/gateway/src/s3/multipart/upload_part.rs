//! UploadPart and UploadPartCopy.

use crate::{
    http::headers,
    objects::{authority::Authority, encryption::DataKey, parts},
    s3::{
        buckets::Bucket,
        call::Call,
        object::{
            intake::{Intake, MOST_BYTES},
            keys, patient, shown,
            source::CopySource,
        },
        refusal::{Outcome, Result},
        reply,
        upload::{
            find,
            shown::{chosen_checksum, describe_part},
        },
    },
};
use client::{Container, Part, PartsPage, Upload};
use http::{HeaderMap, StatusCode};
use s3::{
    object::{completion, encryption},
    xml::Writer,
};
use std::sync::Arc;

/// Stores the body as a part.
pub async fn put(call: &mut Call, bucket: &Bucket) -> Outcome {
    let slot = Slot::of(call, bucket).await?;
    let keep = Some(completion::algorithm(&slot.upload));
    let intake = Intake::of_body(call.body.stream(&call.headers, MOST_BYTES, keep)?);
    let sums = intake.sums.clone();
    let part = slot.fill(intake).await?;
    let mut told = keys::shown(call, slot.upload.protection.encryption.as_ref());
    headers::set(&mut told, "etag", &shown::quoted(&hex::encode(part.md5)));
    let announced = sums.get().and_then(|sums| sums.announced.as_ref());
    for sum in announced.into_iter().chain(chosen_checksum(&slot.upload, &part)) {
        shown::set_checksum(&mut told, sum, None);
    }
    Ok(reply::with(reply::empty(StatusCode::OK), told))
}

/// Stores a range of an object as a part.
pub async fn copy(call: &mut Call, bucket: &Bucket) -> Outcome {
    let slot = Slot::of(call, bucket).await?;
    let source = Box::pin(CopySource::find(call)).await?;
    let content = &source.found.content;
    let range = s3::object::copy::range(&call.headers, content.size)?;
    source.check_size(range.end - range.start)?;
    let intake = Intake::of_content(content, range, completion::algorithm(&slot.upload))?;
    let mut told = keys::shown(call, slot.upload.protection.encryption.as_ref());
    source.set_version(&mut told);
    let work = async move {
        let part = slot.fill(intake).await?;
        let mut xml = Writer::new("CopyPartResult");
        describe_part(&mut xml, &slot.upload, &part);
        Ok((HeaderMap::new(), xml.finish()))
    };
    patient::answer(&call.front.transaction, told, Box::pin(work)).await
}

/// The place of a part in an open upload.
struct Slot {
    authority: Authority,
    container: Arc<Container>,
    upload: Upload,
    number: u32,
    /// The upload's data key.
    key: Option<DataKey>,
}

impl Slot {
    async fn of(call: &Call, bucket: &Bucket) -> Result<Self> {
        let number = completion::part_number(call.query.get("partNumber").unwrap_or_default())?;
        let (authority, PartsPage { upload, .. }) = find::open(call, bucket, 0, 0).await?;
        let key = keys::open(call, upload.protection.encryption.as_ref(), encryption::KEY).await?;
        Ok(Self { authority, container: bucket.container.clone(), upload, number, key })
    }

    async fn fill(&self, intake: Intake) -> Result<Part> {
        let Self { authority, container, upload, number, key } = self;
        let Intake { source, length, verify, .. } = intake;
        Ok(parts::put(
            authority,
            container,
            (upload, *number),
            key.as_ref(),
            (source, length),
            verify,
        )
        .await?)
    }
}
