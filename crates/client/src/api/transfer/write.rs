//! Writes the target of a copy or a rename: as a link, or else by storing the data again.

use super::{Copied, Transfer};
use crate::{
    Error, Source, Stored, api::link::Linked, read::locate::LocatedRevision,
    rpc::container_handle::ContainerHandle, write::commit::CommitOptions,
};
use model::{ErrorCondition, Notes, Object, redirects_of};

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
            return self.link(source, options).await;
        }
        let reason = match self.key {
            Some(_) => Rewrite::ToEncrypt,
            None => match self.link(source, options.clone()).await {
                Err(error) if error.condition() == Some(ErrorCondition::NeedsEncryption) => {
                    Rewrite::ToEncrypt
                }
                Err(Error::BelowQuorum { .. }) => Rewrite::ToRepair,
                outcome => return outcome,
            },
        };
        Box::pin(self.rewrite(&source.object, options, reason)).await
    }

    async fn link(
        &self,
        source: &LocatedRevision,
        mut options: CommitOptions,
    ) -> Result<Copied, Error> {
        if let Some(protection) = &mut options.protection {
            protection.encryption.clone_from(&source.object.encryption);
        }
        let link = self
            .client
            .link_object(&self.source.account, &self.source.container, &self.from)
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
        let mut description = source.description.clone();
        if reason == Rewrite::ToEncrypt && !redirects_of(&description.properties).is_empty() {
            return Err(Error::invalid(format!(
                "{} is a Swift large object or symlink, whose data would stay unencrypted in other \
                 objects: download it, and upload it as {}",
                self.from, self.to
            )));
        }
        if source.entry.parts.is_some() {
            // The ETag and a composite checksum describe parts that the copy does not have.
            description.notes = Notes::default();
            description.checksum.take_if(|checksum| checksum.composite);
        }
        let ContainerHandle { account, container, .. } = &self.source;
        let get = self.client.get_object(account, container, &self.from);
        let download = get.version(source.entry.version).await?;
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
}

/// The download's own error in place of the upload's, which would say only that its source failed.
fn with_read_error(error: Error) -> Error {
    let Error::Source(cause) = error else { return error };
    cause.downcast().unwrap_or_else(Error::Source)
}
