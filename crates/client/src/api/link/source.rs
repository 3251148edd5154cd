//! The source of a link or of a snapshot, where it is made of extents.

use super::changed;
use crate::{
    Error, VolumeFailure,
    client::Inner,
    container::Place,
    copy::{Copy, NewNames},
    leftovers::Leftovers,
    locate::locate,
};
use model::{Extent, Object, Which};
use std::sync::Arc;

/// A version whose chunks are copied.
pub(crate) struct Source<'a> {
    pub(crate) place: &'a Place,
    pub(crate) object: &'a Object,
    pub(crate) volumes: &'a [crate::VolumeRef],
}

impl Source<'_> {
    /// Copies every chunk, durably. Where one was moved meanwhile, the version is located once
    /// more; where the version is gone, so is the copy.
    pub(crate) async fn copy(
        &self,
        client: &Arc<Inner>,
        names: &NewNames,
        leftovers: &Leftovers,
    ) -> Result<(Vec<Extent>, Vec<VolumeFailure>), Error> {
        let mut copy = Copy::new(client, names, leftovers, self.object.extents());
        copy.run(self.object.extents(), self.volumes).await;
        if copy.misses_chunks() {
            let entry = &self.object.entry;
            let (now, volumes) =
                locate(self.place, &entry.name, Which::Number(entry.version)).await?;
            let blobs = |object: &Object| -> Vec<_> {
                object.extents().iter().map(|e| (e.blob, e.metachunks.len())).collect()
            };
            if blobs(&now) != blobs(self.object) {
                return Err(changed(&entry.name));
            }
            copy.run(now.extents(), &volumes).await;
        }
        copy.finish()
    }
}
