//! The link of a small content is a copy of its bytes.

use super::LinkObject;
use crate::{
    Error, VolumeFailure,
    commit::Committed,
    locate::Found,
    small::{SmallRead, SmallWrite},
};
use model::Description;

impl LinkObject {
    pub(super) async fn copy_small(
        &self,
        source: &Found,
        description: Description,
    ) -> Result<(Committed, Vec<VolumeFailure>), Error> {
        let bytes = self.copy(SmallRead::new(&self.client, &self.source, source).run()).await?;
        let commit = self.commit(&source.object, description);
        let version = SmallWrite::new(&self.client, commit, bytes, self.autocreate).run().await?;
        Ok((version.committed, version.failures))
    }
}
