//! Writes the target of a copy or a rename: as a link, or else by storing the data again.

use super::{Copied, Transfer};
use crate::{
    Download, Error, Source, Stored,
    api::link::Linked,
    read::locate::{LocateMode, LocatedRevision, locate_revision},
    rpc::container_handle::ContainerHandle,
    write::commit::CommitOptions,
};
use model::{Description, ErrorCause, ErrorKind, Notes, Object, Subject, Which, redirects_of};

/// Why the data is stored again.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Rewrite {
    /// The target's container refuses plaintext.
    ToEncrypt,
    /// The source lacks too many chunks for a link, but a read may still decode it.
    ToRepair,
}

impl Transfer {
    pub(super) async fn write(
        &self,
        source: &LocatedRevision,
        options: CommitOptions,
    ) -> Result<Copied, Error> {
        // An upload could not use the key of an encrypted source.
        if source.object.encryption.is_some() {
            return self.link(&self.source, source, options).await;
        }
        let reason = match self.key {
            Some(_) => Rewrite::ToEncrypt,
            None => match self.link(&self.source, source, options.clone()).await {
                Err(error) if error.is(ErrorCause::NeedsEncryption) => Rewrite::ToEncrypt,
                Err(Error::BelowQuorum { .. }) => Rewrite::ToRepair,
                outcome => return outcome,
            },
        };
        Box::pin(self.rewrite(&source.object, options, reason)).await
    }

    /// Stores a new version of the target with its own data, and so with its own key.
    pub(super) async fn link_target_again(&self, options: CommitOptions) -> Result<Copied, Error> {
        let target =
            locate_revision(&self.target, &self.to, Which::Current, LocateMode::Data).await?;
        self.link(&self.target, &target, options).await
    }

    async fn link(
        &self,
        handle: &ContainerHandle,
        source: &LocatedRevision,
        mut options: CommitOptions,
    ) -> Result<Copied, Error> {
        if let Some(protection) = &mut options.protection {
            protection.encryption.clone_from(&source.object.encryption);
        }
        let link = self
            .client
            .link_object(&handle.account, &handle.container, &source.object.entry.name)
            .to(&self.target.account, &self.target.container, &self.to)
            .autocreate(false)
            .commit_options(options);
        let Linked { version, id, time, failures, .. } = link.link_located(source).await?;
        Ok(Copied { version, id, time, failures })
    }

    async fn rewrite(
        &self,
        source: &Object,
        options: CommitOptions,
        reason: Rewrite,
    ) -> Result<Copied, Error> {
        let description = rewritten_description(source);
        if reason == Rewrite::ToEncrypt && !redirects_of(&description.properties).is_empty() {
            return Err(Error::invalid(format!(
                "{} is a Swift large object or symlink, whose data would stay unencrypted in other \
                 objects: download it, and upload it as {}",
                self.from, self.to
            )));
        }
        let download = self.download(&self.source, source).await?;
        let length = download.length();
        let data = Source::stream(download).sized(length);

        let ContainerHandle { account, container, .. } = &self.target;
        let mut put = self
            .client
            .put_object(account, container, &self.to, data)
            .commit_options(options)
            .description(description)
            .policy(source.entry.policy.clone())
            .md5(true)
            .autocreate(false);
        if let Some(key) = &self.key {
            put = put.encrypt_with(key.clone());
        } else if reason == Rewrite::ToEncrypt {
            put = put.encrypt();
        }
        let Stored { version, id, time, failures, .. } = put.await.map_err(with_read_error)?;
        Ok(Copied { version, id, time, failures })
    }

    /// Downloads the current version, and fails with a conflict unless it is as `seen`. A download by the version's
    /// number would need another right, and would include later appends.
    pub(super) async fn download(
        &self,
        handle: &ContainerHandle,
        seen: &Object,
    ) -> Result<Download, Error> {
        let name = &seen.entry.name;
        let mut get = self.client.get_object(&handle.account, &handle.container, name);
        get.handle = handle.clone();
        let download = get.await?;
        let state = |Object { entry, .. }: &Object| (entry.version, entry.size, entry.modified);
        if state(download.object()) != state(seen) {
            let message = format!("{name} has changed meanwhile: try again");
            return Err(model::Error::new(ErrorKind::Conflict, Subject::Object, message).into());
        }
        Ok(download)
    }
}

/// The metadata of a copy whose data is stored again.
pub(super) fn rewritten_description(source: &Object) -> Description {
    let mut description = source.description.clone();
    if source.entry.parts.is_some() {
        // The ETag and a composite checksum describe parts that the copy does not have.
        description.notes = Notes::default();
        description.checksum.take_if(|checksum| checksum.composite);
    }
    description
}

/// The download's own error in place of the upload's, which would say only that its source failed.
fn with_read_error(error: Error) -> Error {
    let Error::Source(cause) = error else { return error };
    cause.downcast().unwrap_or_else(Error::Source)
}
