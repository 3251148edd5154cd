//! The link of a version made of parts is an upload of its own, so it has the same parts.

use super::LinkObject;
use crate::{
    CreateUpload, Error, VolumeFailure,
    commit::Committed,
    parts::Parts,
    repeat::RequestIds,
    upload::{Completion, PartsCopy, UploadRef},
};
use model::{Checksum, Description, Notes, ObjectEntry};
use proto::v1;

impl LinkObject {
    pub(super) async fn link_parts(
        &self,
        source: &Parts,
        entry: &ObjectEntry,
        mut description: Description,
    ) -> Result<(Committed, Vec<VolumeFailure>), Error> {
        let checksum = description.checksum.take();
        description.notes = Notes::default();
        let create = || {
            CreateUpload::new(self.place.clone(), &self.object, None)
                .description(description.clone())
                .protection(self.options.protection.clone().unwrap_or_default())
                .lock(self.options.lock)
                .policy(entry.policy.clone())
                .into_future()
        };
        let id = self.place.with_container(self.autocreate, create).await?;
        let target = UploadRef::new(self.place.clone(), &self.object, id);
        let outcome = self.fill(source, entry, checksum, &target).await;
        // The answer may be that of an earlier try. No abort touches an upload that was completed.
        if !outcome.as_ref().is_ok_and(|(answer, _)| answer.blob == id.0)
            && let Err(error) = target.abort().await
        {
            tracing::debug!(%error, upload = %id, "the upload of a link was not aborted");
        }
        let (answer, failures) = outcome?;
        Ok((Committed::of(answer)?, failures))
    }

    /// Copies the parts into the upload and completes it.
    async fn fill(
        &self,
        source: &Parts,
        entry: &ObjectEntry,
        checksum: Option<Checksum>,
        target: &UploadRef,
    ) -> Result<(v1::CommitResponse, Vec<VolumeFailure>), Error> {
        let copy = PartsCopy { client: &self.client, source, target, job: None };
        let copied = self.copy(copy.run()).await?;
        let mut completion = Completion::of(&copied.parts);
        let facts = [b"link", completion.etag.as_bytes()];
        let ids = RequestIds::new(&self.place, &self.object, self.options.this_try, &facts);
        completion.checksum = checksum;
        if let Some(etag) = &entry.notes.etag {
            completion.etag.clone_from(etag);
        }
        let mut answer = completion.send(target, &self.options, &ids).await?;
        // A completion reads no chunk tables, so it cannot tell these.
        (answer.tolerance, answer.dropped) = (copied.tolerance, copied.dropped);
        Ok((answer, copied.failures))
    }
}
