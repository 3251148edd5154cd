//! Copies the extents of the source of a link or a snapshot.

use super::source_changed_error;
use crate::{
    Error,
    error::VolumeFailure,
    read::locate::locate_own_chunks,
    rpc::{container_handle::ContainerHandle, context::ClientContext},
    write::{
        chunk_copy::{CopyTarget, ExtentCopy, layout_of},
        orphans::OrphanGuard,
    },
};
use model::{Extent, Object, Which};
use std::sync::Arc;

/// A version whose chunks are copied.
pub(crate) struct LinkSource<'a> {
    pub(crate) handle: &'a ContainerHandle,
    pub(crate) object: &'a Object,
    pub(crate) volumes: &'a [crate::rpc::chunk_servers::VolumeRef],
}

impl LinkSource<'_> {
    /// Durably copies every chunk. If a chunk is missing, it may have moved, so this locates the version once more.
    /// Fails if the version was deleted.
    pub(crate) async fn copy(
        &self,
        client: &Arc<ClientContext>,
        target: &CopyTarget,
        orphans: &OrphanGuard,
    ) -> Result<(Vec<Extent>, Vec<VolumeFailure>), Error> {
        let mut copy = ExtentCopy::new(client, target, orphans, self.object.extents());
        copy.run(self.object.extents(), self.volumes).await;
        if copy.has_missing_chunks() {
            let entry = &self.object.entry;
            let (current, volumes) =
                locate_own_chunks(self.handle, &entry.name, Which::Number(entry.version)).await?;
            if current.extents().iter().map(layout_of).ne(self
                .object
                .extents()
                .iter()
                .map(layout_of))
            {
                return Err(source_changed_error(&entry.name));
            }
            copy.run(current.extents(), &volumes).await;
        }
        copy.finish()
    }
}
