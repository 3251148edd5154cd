//! Links a small object by copying its data.

use super::LinkObject;
use crate::{
    Error,
    error::VolumeFailure,
    read::{locate::LocatedRevision, small_reader::SmallRead},
    write::{commit::CommitOutcome, inline::SmallWrite},
};
use model::Description;

impl LinkObject {
    pub(super) async fn copy_small(
        &self,
        source: &LocatedRevision,
        description: Description,
    ) -> Result<(CommitOutcome, Vec<VolumeFailure>), Error> {
        let bytes =
            self.await_copy(SmallRead::new(&self.client, &self.source, source).run()).await?;
        let commit = self.build_commit(&source.object, description);
        let outcome = SmallWrite::new(&self.client, commit, bytes, self.autocreate).run().await?;
        Ok((outcome.committed, outcome.failures))
    }
}
