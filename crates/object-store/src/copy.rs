//! Copies and renames. Both share the source's stored data.

use crate::{bucket::CairnStore, identifiers::object_name};
use cairn_client::{Error as CairnError, Overwrite};
use object_store::{CopyMode, Error, RenameTargetMode, Result, path::Path};

impl CairnStore {
    pub(crate) async fn copy_object(&self, from: &Path, to: &Path, mode: CopyMode) -> Result<()> {
        let overwrite = match mode {
            CopyMode::Overwrite => Overwrite::Always,
            CopyMode::Create => Overwrite::Never,
        };
        let Self { client, account, bucket } = self;
        let copy = client.copy_object(account, bucket, &object_name(from)?, &object_name(to)?);
        let copied = copy.overwrite(overwrite).await;
        copied.map(drop).map_err(|error| self.transfer_error(error, from, to))
    }

    pub(crate) async fn rename_object(
        &self,
        from: &Path,
        to: &Path,
        mode: RenameTargetMode,
    ) -> Result<()> {
        let overwrite = match mode {
            RenameTargetMode::Overwrite => Overwrite::Always,
            RenameTargetMode::Create => Overwrite::Never,
        };
        let Self { client, account, bucket } = self;
        let rename = client.rename_object(account, bucket, &object_name(from)?, &object_name(to)?);
        let renamed = rename.overwrite(overwrite).await;
        renamed.map(drop).map_err(|error| self.transfer_error(error, from, to))
    }

    fn transfer_error(&self, error: CairnError, from: &Path, to: &Path) -> Error {
        let path = if matches!(error, CairnError::NoSuchObject(_)) { from } else { to };
        self.error(error, path)
    }
}
