//! Multipart uploads: parts are stored separately and in any order, and then become one version.

mod complete;
mod create;
mod link;
mod part;

pub use complete::CompleteUpload;
pub use create::CreateUpload;
pub use link::LinkablePart;
pub use part::PutPart;

pub(crate) use {
    complete::UploadCompletion,
    link::{PartSource, PartsCopy},
};

use crate::{
    Client, Error,
    rpc::{
        metadata::call,
        upload_handle::{UploadHandle, upload_error},
    },
};
use boxed::boxed;
use model::{
    AccountName, ContainerName, ObjectName, PartsPage, Upload, UploadId, UploadsPage, UploadsQuery,
};
use proto::v1::{self, uploads_client::UploadsClient};

impl Client {
    /// Returns a multipart upload, which [`Client::put_part`] needs. It takes the same permission as
    /// [`Client::list_parts`].
    ///
    /// # Errors
    /// [`Error::NoSuchUpload`] if the object has no such upload.
    #[boxed]
    pub async fn show_upload(
        &self,
        account: &AccountName,
        container: &ContainerName,
        object: &ObjectName,
        upload: UploadId,
    ) -> Result<Upload, Error> {
        Ok(self.list_parts(account, container, object, upload, 0, 0).await?.upload)
    }

    /// Returns a multipart upload, and at most `limit` of its parts with numbers above `after`. A completed upload can
    /// be listed while its version exists.
    ///
    /// # Errors
    /// [`Error::NoSuchUpload`] if the object has no such upload.
    #[boxed]
    pub async fn list_parts(
        &self,
        account: &AccountName,
        container: &ContainerName,
        object: &ObjectName,
        upload: UploadId,
        after: u32,
        limit: u32,
    ) -> Result<PartsPage, Error> {
        let upload = UploadHandle::new(self.handle(account, container), object, upload);
        let request = v1::ListPartsRequest { upload: Some(upload.message()), after, limit };
        let (metadata, route) = (&upload.handle.metadata, upload.handle.route());
        let response = call!(metadata, route, Read, UploadsClient::list_parts, request).await;
        Ok(response.map_err(upload_error)?.try_into()?)
    }

    /// Returns a page of a container's open multipart uploads.
    ///
    /// # Errors
    /// [`Error::NoSuchContainer`] if the container does not exist.
    #[boxed]
    pub async fn list_uploads(
        &self,
        account: &AccountName,
        container: &ContainerName,
        query: UploadsQuery,
    ) -> Result<UploadsPage, Error> {
        let handle = self.handle(account, container);
        let request = v1::ListUploadsRequest {
            account: account.to_string(),
            container: container.to_string(),
            prefix: query.prefix,
            delimiter: query.delimiter,
            marker: query.marker,
            marker_upload: query.marker_upload.map(|id| id.0.to_vec()),
            limit: query.limit,
        };
        let (metadata, route) = (&handle.metadata, handle.route());
        let response = call!(metadata, route, Read, UploadsClient::list_uploads, request);
        Ok(response.await?.try_into()?)
    }

    /// Aborts a multipart upload. The cluster deletes its parts.
    ///
    /// # Errors
    /// [`Error::NoSuchUpload`] if the upload is not open.
    #[boxed]
    pub async fn abort_upload(
        &self,
        account: &AccountName,
        container: &ContainerName,
        object: &ObjectName,
        upload: UploadId,
    ) -> Result<(), Error> {
        UploadHandle::new(self.handle(account, container), object, upload).abort().await
    }
}
