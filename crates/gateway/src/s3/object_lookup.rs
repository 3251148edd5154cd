//! Authorization that depends on the object: the object is looked up once, then access is decided.

use crate::{
    objects::{
        address::VersionAddress,
        cluster_access::{ClusterAccess, PendingAuthorization},
        error::Error,
        reader::{ObjectLookup, ResolveOptions, ResolvedObject},
        resolve::IndirectKind,
    },
    s3::{
        bucket_lookup::S3Bucket,
        call::S3Call,
        error::{Result, S3Error},
        target_rights::TargetRights,
    },
};
use client::{Object, ObjectEntry, ObjectName, Which, types::VersionId};
use model::Action;
use s3::{Code, access::AccessRequest, time, version};
use std::sync::Arc;

impl S3Call {
    /// Looks up an object and its data, following Swift symlinks and manifests, if the caller may do `action`.
    pub async fn resolve_object(
        &self,
        bucket: &S3Bucket,
        action: Action,
        key: &ObjectName,
        which: Which,
        options: ResolveOptions,
    ) -> Result<(ClusterAccess, ResolvedObject)> {
        let request =
            AccessRequest { which, ..self.access_request(bucket, action, Some(key), None) };
        self.resolve_object_for(bucket, key, request, options).await
    }

    /// Like `resolve_object`, for another version than that of the URL.
    pub async fn resolve_object_for(
        &self,
        bucket: &S3Bucket,
        key: &ObjectName,
        request: AccessRequest<'_>,
        options: ResolveOptions,
    ) -> Result<(ClusterAccess, ResolvedObject)> {
        let (mut access, lookup) = self.look_up(bucket, key, request, options.read_data).await?;
        if IndirectKind::of_version(&lookup.0.properties).is_some() {
            access.set_target_rights(Arc::new(TargetRights::of(self)));
        }
        let resolved =
            access.reader.follow(bucket.address(key, request.which), lookup, options).await?;
        Ok((access, resolved))
    }

    /// Looks up the object's own version record, if the caller may do `action`.
    pub async fn find_version(
        &self,
        bucket: &S3Bucket,
        action: Action,
        key: &ObjectName,
        which: Which,
    ) -> Result<(ClusterAccess, Object)> {
        self.find_version_for(
            bucket,
            key,
            AccessRequest { which, ..self.access_request(bucket, action, Some(key), None) },
        )
        .await
    }

    /// Like `find_version`, for a request with values from the body.
    pub async fn find_version_for(
        &self,
        bucket: &S3Bucket,
        key: &ObjectName,
        request: AccessRequest<'_>,
    ) -> Result<(ClusterAccess, Object)> {
        let (access, (object, _)) = self.look_up(bucket, key, request, false).await?;
        Ok((access, object))
    }

    async fn look_up(
        &self,
        bucket: &S3Bucket,
        key: &ObjectName,
        request: AccessRequest<'_>,
        read_data: bool,
    ) -> Result<(ClusterAccess, ObjectLookup)> {
        let address = bucket.address(key, request.which);
        let error = match PendingAuthorization::look_up(&self.gateway, address, read_data).await {
            Ok(pending) => return Ok(pending.authorize(request, &bucket.settings)?),
            Err(error) => error,
        };
        if error.is_not_found() {
            return Err(Box::pin(self.not_found_error(bucket, address, request, error)).await?);
        }
        if error.kind() == client::ErrorKind::Drained {
            // This error reveals that the object exists, so authorize first.
            Box::pin(PendingAuthorization::look_up(&self.gateway, address, false))
                .await?
                .authorize(request, &bucket.settings)?;
        }
        Err(error.into())
    }

    /// The error for a missing object. Only callers who may list the key learn that it is missing, and under MinIO's
    /// rules those who may read it.
    async fn not_found_error(
        &self,
        bucket: &S3Bucket,
        address: VersionAddress<'_>,
        request: AccessRequest<'_>,
        error: Error,
    ) -> Result<S3Error> {
        let listing = self.access_request(bucket, Action::ListBucket, None, None);
        let listing = AccessRequest { prefix: Some(address.object.as_str()), ..listing };
        let access = self.authorize_request(bucket, &listing).or_else(|failure| {
            // The denial must be identical to that for an existing object.
            let access = self.authorize_request(bucket, &request)?;
            if self.follows_minio(bucket) { Ok(access) } else { Err(failure) }
        })?;
        let S3Error(error) = error.into();
        let marker = find_delete_marker(&access, bucket, address).await?;
        Ok(S3Error(match (error.code, address.which, marker) {
            (Code::MethodNotAllowed, _, Some(marker)) => error
                .header("allow", "DELETE")
                .header("last-modified", time::http(time::seconds(marker.modified))),
            (Code::NoSuchKey, Which::Current, marker) => {
                let error = error
                    .detail("Key", address.object)
                    .header("x-amz-delete-marker", marker.is_some());
                match marker.map(|marker| marker.id.unwrap_or(VersionId::Null)) {
                    Some(id) => error.header("x-amz-version-id", version::text(id)),
                    None => error,
                }
            }
            (Code::NoSuchKey, ..) => Code::NoSuchVersion
                .because("The specified version does not exist.")
                .detail("Key", address.object),
            _ => error,
        }))
    }
}

/// The delete marker at an address, if there is one.
async fn find_delete_marker(
    access: &ClusterAccess,
    bucket: &S3Bucket,
    address: VersionAddress<'_>,
) -> Result<Option<ObjectEntry>> {
    if !bucket.container.versioning.has_ids() {
        return Ok(None);
    }
    let show = access.client().show_object(address.account, address.container, address.object);
    match show.which(address.which).markers(true).await {
        Ok(object) => Ok(Some(object.entry).filter(|entry| entry.marker)),
        Err(client::Error::NoSuchObject(_)) => Ok(None),
        Err(error) => Err(error.into()),
    }
}
