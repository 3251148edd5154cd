//! GetObjectAcl and PutObjectAcl.

use crate::s3::{bucket_lookup::S3Bucket, call::S3Call, error::S3Result, response};
use client::DescriptionChanges;
use http::StatusCode;
use s3::{Code, access::acl};

/// GetObjectAcl.
pub async fn get(call: &mut S3Call, bucket: &S3Bucket) -> S3Result {
    let (_, object) = call.find_version(bucket, call.action(), call.key()?, call.which()?).await?;
    let owner = bucket.settings.owner(bucket.account(), object.entry.owner.as_ref());
    let grants = object.grants.as_deref().filter(|_| bucket.settings.uses_acls());
    let mut response = response::xml(acl::to_xml(grants, owner));
    response::set_version(response.headers_mut(), "x-amz-version-id", object.entry.id);
    Ok(response)
}

/// PutObjectAcl. It changes only the version whose rights were checked.
pub async fn put(call: &mut S3Call, bucket: &S3Bucket) -> S3Result {
    let (access, object) =
        call.find_version(bucket, call.action(), call.key()?, call.which()?).await?;
    let (entry, no_changes) = (object.entry, DescriptionChanges::default());
    let owner = bucket.settings.owner(bucket.account(), entry.owner.as_ref());
    let grants = acl::to_stored_form(call.new_acl(bucket, owner).await?, owner);
    call.gateway.note_change(&s3::describe::acl(grants.as_deref()));
    let describe = access.client().set_object_metadata(
        bucket.account(),
        bucket.name(),
        &entry.name,
        no_changes,
    );
    match describe.version(entry.version).grants(grants).await {
        Err(client::Error::NoSuchObject(_)) => {
            let message = "The object was replaced or deleted concurrently. Try again.";
            return Err(Code::OperationAborted.because(message).into());
        }
        outcome => outcome?,
    };
    let mut response = response::empty(StatusCode::OK);
    response::set_version(response.headers_mut(), "x-amz-version-id", entry.id);
    Ok(response)
}
