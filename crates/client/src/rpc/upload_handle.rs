//! A reference to one multipart upload.

use crate::{
    Error,
    rpc::{container_handle::ContainerHandle, metadata::call},
};
use model::{ObjectName, Subject, UploadId};
use proto::v1::{self, uploads_client::UploadsClient};

/// A multipart upload, with the container and the name of the object that it will create.
#[derive(Clone)]
pub(crate) struct UploadHandle {
    pub(crate) handle: ContainerHandle,
    pub(crate) object: ObjectName,
    pub(crate) id: UploadId,
}

impl UploadHandle {
    pub(crate) fn new(handle: ContainerHandle, object: &ObjectName, id: UploadId) -> Self {
        Self { handle, object: object.clone(), id }
    }

    pub(crate) fn message(&self) -> v1::UploadRef {
        v1::UploadRef {
            account: self.handle.account.to_string(),
            container: self.handle.container.to_string(),
            object: self.object.to_string(),
            id: self.id.0.to_vec(),
        }
    }

    /// Aborts the upload. Ignores the absolute deadline, because a link's deadline may be the reason for the abort.
    pub(crate) async fn abort(&self) -> Result<(), Error> {
        let (metadata, route) = (self.handle.metadata.without_deadline(), self.handle.route());
        let request = v1::AbortUploadRequest {
            request_id: metadata.request_id(),
            upload: Some(self.message()),
        };
        let response = call!(metadata, route, Write, UploadsClient::abort_upload, request);
        response.await.map(drop).map_err(upload_error)
    }
}

/// Maps `NotFound` to `NoSuchUpload`, for a call on an upload. The protocol has no error subject for uploads.
pub(crate) fn upload_error(error: Error) -> Error {
    match error {
        Error::NotFound(error) if error.subject == Subject::Request => Error::NoSuchUpload(error),
        other => other,
    }
}
