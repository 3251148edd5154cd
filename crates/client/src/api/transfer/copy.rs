//! Copies an object within the store.

use super::{Copied, MAX_ATTEMPTS, Transfer, existing::is_copy_of, has_target};
use crate::{Client, Error, builder::awaitable};
use boxed::boxed;
use model::{AccountName, ContainerName, ObjectName};

impl Client {
    /// Copies an object with its metadata and tags, but not its expiry, ACL or lock. The copy is a
    /// [link](Self::link_object), and keeps the key of an encrypted source. Plaintext is stored again if the target's
    /// container has default encryption. A Swift large object or symlink is copied only within its container.
    pub fn copy_object(
        &self,
        account: &AccountName,
        container: &ContainerName,
        from: &ObjectName,
        to: &ObjectName,
    ) -> CopyObject {
        CopyObject { transfer: Transfer::new(self, (account, container), from, to) }
    }
}

/// Copies an object when awaited. Its conditions concern the target.
#[must_use = "nothing happens until it is awaited"]
pub struct CopyObject {
    transfer: Transfer,
}

awaitable!(CopyObject => Copied);
has_target!(CopyObject);

impl CopyObject {
    /// Whether the target already is a copy of the source. Changes nothing.
    #[boxed]
    pub async fn is_done(&self) -> Result<bool, Error> {
        let Some(target) = self.transfer.show_target().await? else { return Ok(false) };
        Ok(is_copy_of(&target, &self.transfer.show_source().await?, None))
    }

    /// Fails as the copy would if the source is missing, or an object is in the target's way. Changes nothing.
    #[boxed]
    pub async fn check(self) -> Result<(), Error> {
        self.transfer.check(|_| None).await.map(drop)
    }

    async fn run(self) -> Result<Copied, Error> {
        let transfer = self.transfer;
        let mut source = transfer.locate_source().await?;
        for _ in 0..MAX_ATTEMPTS {
            match transfer.store(&source, transfer.options.clone()).await {
                Ok(copied) => return Ok(copied),
                Err(error) => source = transfer.source_after(&source, error).await?,
            }
        }
        Err(transfer.keeps_changing("it was not copied"))
    }
}
