//! Links a multipart object through a new multipart upload with the same parts.

use super::LinkObject;
use crate::{
    Error,
    api::multipart::{CreateUpload, PartsCopy, UploadCompletion},
    error::VolumeFailure,
    read::parts::PartPager,
    rpc::{request_ids::RequestIds, upload_handle::UploadHandle},
    write::commit::CommitOutcome,
};
use model::{Checksum, Description, Notes, ObjectEntry};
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
        let create = || async {
            CreateUpload::new(self.handle.clone(), &self.object, None)
                .description(description.clone())
                .protection(self.options.protection.clone().unwrap_or_default())
                .lock(self.options.lock)
                .policy(entry.policy.clone())
                .send()
                .await
        };
        let id = self.handle.with_autocreate(self.autocreate, create).await?;
        let target = UploadHandle::new(self.handle.clone(), &self.object, id);
        let outcome = self.copy_parts_and_complete(source, entry, checksum, &target).await;
        // A successful response may be that of an earlier attempt, with another upload.
        let upload_became_version = matches!(&outcome, Ok((response, _)) if response.blob == id.0);
        if !upload_became_version {
            // This is safe even if the outcome is unknown, because an abort never affects a completed upload.
            let aborted = target.abort().await;
            if let Err(error) = aborted {
                tracing::debug!(%error, upload = %id, "cannot abort the multipart upload of a link");
            }
        }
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
        let ids =
            RequestIds::new(&self.handle, &self.object, self.options.caller_attempt, &id_inputs);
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
