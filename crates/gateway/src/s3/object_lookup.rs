//! Actions whose rights depend on the object: it is looked up once, then the rights are decided.

use crate::{
    objects::{
        authority::{Authority, Undecided},
        error::Error,
        place::Place,
        reader::{Found, How, Looked},
        whole::Kind,
    },
    s3::{
        buckets::Bucket,
        call::Call,
        named::Named,
        refusal::{Refusal, Result},
    },
};
use client::{Object, ObjectEntry, ObjectName, VersionId, Which};
use s3::{Code, access::Request, time, version};
use std::sync::Arc;

impl Call {
    /// An object with its content, behind Swift's links and manifests, if the caller may do `action`.
    pub async fn locate(
        &self,
        bucket: &Bucket,
        action: &'static str,
        key: &ObjectName,
        which: Which,
        how: How,
    ) -> Result<(Authority, Found)> {
        let request = Request { which, ..self.asking(bucket, action, Some(key), None) };
        let (mut authority, looked) = self.look(bucket, key, request, how.body).await?;
        if Kind::of_version(&looked.0.properties).is_some() {
            authority.read_named_with(Arc::new(Named::of(self)));
        }
        let found = authority.reader.follow(bucket.place(key, which), looked, how).await?;
        Ok((authority, found))
    }

    /// The head of the object itself, if the caller may do `action`.
    pub async fn locate_head(
        &self,
        bucket: &Bucket,
        action: &'static str,
        key: &ObjectName,
        which: Which,
    ) -> Result<(Authority, Object)> {
        self.locate_for(
            bucket,
            key,
            Request { which, ..self.asking(bucket, action, Some(key), None) },
        )
        .await
    }

    /// The same, for a request with values from the body.
    pub async fn locate_for(
        &self,
        bucket: &Bucket,
        key: &ObjectName,
        request: Request<'_>,
    ) -> Result<(Authority, Object)> {
        let (authority, (object, _)) = self.look(bucket, key, request, false).await?;
        Ok((authority, object))
    }

    async fn look(
        &self,
        bucket: &Bucket,
        key: &ObjectName,
        request: Request<'_>,
        body: bool,
    ) -> Result<(Authority, Looked)> {
        let place = bucket.place(key, request.which);
        let error = match Undecided::look(&self.gateway, place, body).await {
            Ok(found) => return Ok(found.decide(request, &bucket.settings)?),
            Err(error) => error,
        };
        if error.is_absent() {
            return Err(Box::pin(self.absent(bucket, place, request, error)).await?);
        }
        if error.kind() == client::ErrorKind::Drained {
            // This failure tells that the object exists.
            Box::pin(Undecided::look(&self.gateway, place, false))
                .await?
                .decide(request, &bucket.settings)?;
        }
        Err(error.into())
    }

    /// The answer where there is no object. Only callers who may list its name learn that.
    async fn absent(
        &self,
        bucket: &Bucket,
        place: Place<'_>,
        request: Request<'_>,
        error: Error,
    ) -> Result<Refusal> {
        let listing = self.asking(bucket, "s3:ListBucket", None, None);
        let listing = Request { prefix: Some(place.object.as_str()), ..listing };
        let authority = self.permit_request(bucket, &listing).or_else(|refusal| {
            // The refusal must read like that for an object which exists.
            self.permit_request(bucket, &request).and(Err(refusal))
        })?;
        let Refusal(error) = error.into();
        let marker = marker(&authority, bucket, place).await?;
        Ok(Refusal(match (error.code, place.which, marker) {
            (Code::MethodNotAllowed, _, Some(marker)) => error
                .header("allow", "DELETE")
                .header("last-modified", time::http(time::seconds(marker.modified))),
            (Code::NoSuchKey, Which::Current, marker) => {
                let error = error
                    .detail("Key", place.object)
                    .header("x-amz-delete-marker", marker.is_some());
                match marker.map(|marker| marker.id.unwrap_or(VersionId::Null)) {
                    Some(id) => error.header("x-amz-version-id", version::text(id)),
                    None => error,
                }
            }
            (Code::NoSuchKey, ..) => Code::NoSuchVersion
                .because("The specified version does not exist.")
                .detail("Key", place.object),
            _ => error,
        }))
    }
}

/// The delete marker at a place, if there is one.
async fn marker(
    authority: &Authority,
    bucket: &Bucket,
    place: Place<'_>,
) -> Result<Option<ObjectEntry>> {
    if !bucket.container.versioning.has_ids() {
        return Ok(None);
    }
    let show = authority.client().show_object(place.account, place.container, place.object);
    match show.which(place.which).markers(true).await {
        Ok(object) => Ok(Some(object.entry).filter(|entry| entry.marker)),
        Err(client::Error::NoSuchObject(_)) => Ok(None),
        Err(error) => Err(error.into()),
    }
}
