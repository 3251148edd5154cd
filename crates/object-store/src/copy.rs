//! Copies and renames. A copy is a link, which shares the source's stored data.

use crate::{attributes::ObjectSettings, bucket::CairnStore, identifiers::object_name};
use cairn_client::{
    Condition, Error as CairnError, ObjectName, Source, Version,
    types::{Notes, Subject},
};
use object_store::{CopyMode, Error, Result, path::Path};

impl CairnStore {
    /// Returns the version of the source that was copied.
    pub(crate) async fn copy_object(
        &self,
        from: &Path,
        to: &Path,
        mode: CopyMode,
    ) -> Result<Version> {
        let condition = match mode {
            CopyMode::Overwrite => None,
            CopyMode::Create => Some(Condition::Absent),
        };
        let copied = self.link_or_rewrite(&object_name(from)?, &object_name(to)?, condition).await;
        copied.map_err(|error| match error {
            CairnError::NoSuchObject(_) => self.error(error, from),
            _ => self.create_error(error, to),
        })
    }

    /// Copies, and then deletes the source unless somebody has replaced it meanwhile.
    pub(crate) async fn rename_object(&self, from: &Path, to: &Path, mode: CopyMode) -> Result<()> {
        let name = object_name(from)?;
        if from == to {
            let show = self.client.show_object(&self.account, &self.bucket, &name);
            show.await.map_err(|error| self.error(error, from))?;
            return match mode {
                CopyMode::Overwrite => Ok(()),
                CopyMode::Create => Err(Error::AlreadyExists {
                    path: to.to_string(),
                    source: "it is the source of the rename".into(),
                }),
            };
        }
        let copied = self.copy_object(from, to, mode).await?;
        let remove = self.client.remove_object(&self.account, &self.bucket, &name);
        match remove.condition(Condition::Version(copied)).await {
            // A write or a delete that overtook the rename counts as having followed it.
            Ok(_) | Err(CairnError::Precondition(_) | CairnError::NoSuchObject(_)) => Ok(()),
            Err(error) => Err(self.error(error, from)),
        }
    }

    async fn link_or_rewrite(
        &self,
        from: &ObjectName,
        to: &ObjectName,
        condition: Option<Condition>,
    ) -> Result<Version, CairnError> {
        let Self { client, account, bucket } = self;
        let mut link = client.link_object(account, bucket, from).to(account, bucket, to);
        if let Some(condition) = condition.clone() {
            link = link.condition(condition);
        }
        let link_error = match link.autocreate(false).await {
            Ok(linked) => return Ok(linked.source),
            Err(error) if may_be_rewritten(&error) => error,
            Err(error) => return Err(error),
        };

        let opened = client.get_object(account, bucket, from).open().await?;
        let object = opened.object();
        // A new upload would not be under the source's key.
        if object.encryption.is_some() {
            return Err(link_error);
        }
        let mut description = object.description.clone();
        if object.entry.parts.is_some() {
            // The ETag and the checksum are those of the parts, which the copy does not have.
            description.notes = Notes::default();
            description.checksum = None;
        }
        let whole: [(u64, u64); 0] = [];
        let source = Source::stream(opened.read(whole)?).sized(object.entry.size);
        let mut put = self.put_request(to, source, ObjectSettings { description, policy: None });
        if let Some(condition) = condition {
            put = put.condition(condition);
        }
        put.await.map_err(with_read_error)?;
        Ok(object.entry.version)
    }
}

/// The download's own error in place of the upload's, which would say only that its source failed.
fn with_read_error(error: CairnError) -> CairnError {
    let CairnError::Source(cause) = error else { return error };
    cause.downcast().unwrap_or_else(CairnError::Source)
}

/// Whether the link had no effect, and an upload of the same data may still succeed.
fn may_be_rewritten(error: &CairnError) -> bool {
    match error {
        // The source was overwritten, or lacks chunks that a read can reconstruct.
        CairnError::Conflict(_) | CairnError::Unavailable(_) | CairnError::BelowQuorum { .. } => {
            true
        }
        // The source is plaintext, and the bucket has since got a default encryption.
        CairnError::Invalid(error) => error.subject == Subject::Policy,
        _ => false,
    }
}
