//! Uploads made of parts: the parts are stored one by one, in any order, and become one version.

mod complete;
mod create;
mod link;
mod part;

pub use complete::CompleteUpload;
pub use create::CreateUpload;
pub use part::PutPart;

pub(crate) use {complete::Completion, link::PartsCopy};

use crate::{Client, Error, container::Place, level::UPLOADS, metadata::ask};
use boxed::boxed;
use model::{
    AccountName, ContainerName, ObjectName, PartsPage, Subject, UploadId, UploadsPage, UploadsQuery,
};
use proto::v1::{self, uploads_client::UploadsClient};

impl Client {
    /// An upload, and at most `limit` of its parts with numbers above `after`. A completed upload is
    /// found while its version exists.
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
        let upload = UploadRef::new(self.place(account, container), object, upload);
        let request = v1::ListPartsRequest { upload: Some(upload.message()), after, limit };
        let (metadata, route) = (&upload.place.metadata, upload.place.route());
        let answer = ask!(metadata, route, Read, UploadsClient::list_parts, request, UPLOADS).await;
        Ok(answer.map_err(of_upload)?.try_into()?)
    }

    /// A page of the open uploads of a container.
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
        let place = self.place(account, container);
        let request = v1::ListUploadsRequest {
            account: account.to_string(),
            container: container.to_string(),
            prefix: query.prefix,
            delimiter: query.delimiter,
            marker: query.marker,
            marker_upload: query.marker_upload.map(|id| id.0.to_vec()),
            limit: query.limit,
        };
        let (metadata, route) = (&place.metadata, place.route());
        let answer = ask!(metadata, route, Read, UploadsClient::list_uploads, request, UPLOADS);
        Ok(answer.await?.try_into()?)
    }

    /// Ends an upload without a version. The store deletes its parts.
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
        UploadRef::new(self.place(account, container), object, upload).abort().await
    }
}

/// An upload, with the object that it is to become.
#[derive(Clone)]
pub(crate) struct UploadRef {
    pub(crate) place: Place,
    object: ObjectName,
    pub(crate) id: UploadId,
}

impl UploadRef {
    pub(crate) fn new(place: Place, object: &ObjectName, id: UploadId) -> Self {
        Self { place, object: object.clone(), id }
    }

    pub(crate) fn message(&self) -> v1::UploadRef {
        v1::UploadRef {
            account: self.place.account.to_string(),
            container: self.place.container.to_string(),
            object: self.object.to_string(),
            id: self.id.0.to_vec(),
        }
    }

    /// It has a deadline of its own: that of a link may be the reason for the abort.
    pub(crate) async fn abort(&self) -> Result<(), Error> {
        let (metadata, route) = (self.place.metadata.without_end(), self.place.route());
        let request = v1::AbortUploadRequest {
            request_id: metadata.request_id(),
            upload: Some(self.message()),
        };
        let answer = ask!(metadata, route, Write, UploadsClient::abort_upload, request, UPLOADS);
        answer.await.map(drop).map_err(of_upload)
    }
}

/// The failure of a call that names an upload. Errors have no subject for uploads.
fn of_upload(error: Error) -> Error {
    match error {
        Error::NotFound(error) if error.subject == Subject::Request => Error::NoSuchUpload(error),
        other => other,
    }
}
