//! PutObject, and the file of a form.

use crate::{
    http::headers,
    objects::write,
    s3::{
        body::Incoming,
        buckets::Bucket,
        call::Call,
        object::{
            conditions, draft,
            intake::{Intake, MOST_BYTES},
            keys,
            shown::{self, Current},
        },
        refusal::Outcome,
        reply,
    },
};
use client::Which;
use http::StatusCode;

/// Stores the body as an object.
pub async fn put(call: &mut Call, bucket: &Bucket) -> Outcome {
    let incoming = call.body.stream(&call.headers, MOST_BYTES, None)?;
    store(call, bucket, incoming).await
}

/// Stores bytes as the object that the call's key and headers describe.
pub async fn store(call: &Call, bucket: &Bucket, incoming: Incoming) -> Outcome {
    let key = call.key()?;
    let authority = call.permit_put(bucket, key)?;
    let draft = draft::of(call, bucket).await?;
    let Intake { source, length, verify, sums } = Intake::of_body(incoming);
    let place = bucket.place(key, Which::Current);
    conditions::check_early(&authority, place, &draft.request).await?;

    let mut told = keys::shown(call, draft.protection.encryption.as_ref());
    let tags = &draft.description.tags.clone();
    let stored =
        write::write(&authority, &bucket.container, place, draft, (source, length), verify).await?;

    headers::set(&mut told, "etag", &shown::quoted(&stored.etag()));
    reply::set_version(&mut told, shown::VERSION, stored.id);
    if let Some(sums) = sums.get() {
        shown::set_checksum(&mut told, &sums.kept, None);
        shown::set_checksum_type(&mut told, &sums.kept);
    }
    let current = Current { key, size: stored.size, tags, modified: stored.time };
    current.set_expiration(&mut told, bucket);
    Ok(reply::with(reply::empty(StatusCode::OK), told))
}
