//! GetObjectAcl and PutObjectAcl.

use crate::s3::{buckets::Bucket, call::Call, refusal::Outcome, reply};
use client::DescriptionChanges;
use http::StatusCode;
use s3::{Code, access::acl};

/// GetObjectAcl.
pub async fn get(call: &mut Call, bucket: &Bucket) -> Outcome {
    let (_, object) = call.locate_head(bucket, call.action(), call.key()?, call.which()?).await?;
    let owner = bucket.settings.owner(bucket.account(), object.entry.owner.as_ref());
    let grants = object.grants.as_deref().filter(|_| bucket.settings.uses_acls());
    let mut response = reply::xml(acl::to_xml(grants, owner));
    reply::set_version(response.headers_mut(), "x-amz-version-id", object.entry.id);
    Ok(response)
}

/// PutObjectAcl. It changes only the version whose rights were checked.
pub async fn put(call: &mut Call, bucket: &Bucket) -> Outcome {
    let (authority, object) =
        call.locate_head(bucket, call.action(), call.key()?, call.which()?).await?;
    let (entry, nothing_else) = (object.entry, DescriptionChanges::default());
    let owner = bucket.settings.owner(bucket.account(), entry.owner.as_ref());
    let grants = acl::stored(call.new_acl(bucket, owner).await?, owner);
    let describe = authority.client().describe_object(
        bucket.account(),
        bucket.name(),
        &entry.name,
        nothing_else,
    );
    match describe.version(entry.version).grants(grants).await {
        Err(client::Error::NoSuchObject(_)) => {
            let message = "The object was replaced or deleted meanwhile. Try again.";
            return Err(Code::OperationAborted.because(message).into());
        }
        outcome => outcome?,
    };
    let mut response = reply::empty(StatusCode::OK);
    reply::set_version(response.headers_mut(), "x-amz-version-id", entry.id);
    Ok(response)
}
