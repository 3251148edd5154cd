//! Links a multipart object through a new multipart upload with the same parts.

use super::LinkObject;
use crate::{
    Error,
    api::multipart::{CreateUpload, PartsCopy, UploadCompletion},
    error::VolumeFailure,
    read::parts::PartPager,
    rpc::{container_handle::ContainerHandle, upload_handle::UploadHandle},
    write::commit::CommitOutcome,
};
use model::{Checksum, Description, Notes, ObjectEntry, ObjectName};
use proto::v1;

impl LinkObject {
    pub(super) async fn link_parts(
        &self,
        source: &PartPager,
        entry: &ObjectEntry,
        mut description: Description,
    ) -> Result<(CommitOutcome, Vec<VolumeFailure>), Error> {
        let checksum = description.checksum.take();
        description.notes = Notes::default();
        let create = || {
            let create = CreateUpload::new(self.handle.clone(), &self.object, None)
                .description(description.clone())
                .protection(self.options.protection.clone().unwrap_or_default())
                .lock(self.options.lock)
                .policy(entry.policy.clone());
            UploadGuard::create(create, self.handle.clone(), self.object.clone())
        };
        let mut guard = self.handle.with_autocreate(self.autocreate, create).await?;
        let outcome = self.copy_parts_and_complete(source, entry, checksum, &guard.upload).await;
        // A successful response may be that of an earlier attempt, with another upload.
        let upload_became_version =
            matches!(&outcome, Ok((response, _)) if response.blob == guard.upload.id.0);
        if !upload_became_version {
            abort(guard.upload.clone()).await;
        }
        guard.is_open = false;
        let (response, failures) = outcome?;
        Ok((CommitOutcome::from_response(response)?, failures))
    }

    /// Copies the parts into the upload and completes it.
    async fn copy_parts_and_complete(
        &self,
        source: &PartPager,
        entry: &ObjectEntry,
        checksum: Option<Checksum>,
        target: &UploadHandle,
    ) -> Result<(v1::CommitResponse, Vec<VolumeFailure>), Error> {
        let copy = PartsCopy { client: &self.client, source, target, job: None };
        let copied = self.await_copy(copy.run()).await?;
        let mut completion = UploadCompletion::of(&copied.parts);
        let id_inputs = [b"link", completion.etag.as_bytes()];
        let ids = self.options.request_ids(&self.handle, &self.object, &id_inputs);
        completion.checksum = checksum;
        if let Some(etag) = &entry.notes.etag {
            completion.etag.clone_from(etag);
        }
        let mut response = completion.send(target, &self.options, &ids).await?;
        // The server reads no chunk maps when it completes an upload, so its response lacks these values.
        (response.tolerance, response.dropped) = (copied.tolerance, copied.dropped);
        Ok((response, copied.failures))
    }
}

/// Aborts the upload of a link whose future is dropped.
struct UploadGuard {
    upload: UploadHandle,
    is_open: bool,
}

impl UploadGuard {
    /// Creates the upload in a task, which learns the upload's ID even if this future is dropped.
    async fn create(
        create: CreateUpload,
        handle: ContainerHandle,
        object: ObjectName,
    ) -> Result<Self, Error> {
        let task = tokio::spawn(async move {
            let id = create.send().await?;
            Ok(Self { upload: UploadHandle::new(handle, &object, id), is_open: true })
        });
        task.await.map_err(|error| Error::internal(format!("cannot begin the link: {error}")))?
    }
}

impl Drop for UploadGuard {
    fn drop(&mut self) {
        if self.is_open
            && let Ok(runtime) = tokio::runtime::Handle::try_current()
        {
            runtime.spawn(abort(self.upload.clone()));
        }
    }
}

/// This is safe even if the outcome of the link is unknown, because an abort never affects a completed upload.
async fn abort(upload: UploadHandle) {
    if let Err(error) = upload.abort().await {
        tracing::debug!(%error, upload = %upload.id, "cannot abort the multipart upload of a link");
    }
}
