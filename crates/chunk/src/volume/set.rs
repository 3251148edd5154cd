//! The set of a server's volumes, which changes with reloads and disk replacements.

use super::{Volume, generation::GenerationFence, startup::VolumeLists};
use crate::{VolumeError, VolumeOpenError};
use model::{EmptyPath, VolumeId};
use parking_lot::RwLock;
use std::{
    collections::BTreeMap,
    path::{Path, PathBuf},
    sync::Arc,
    time::Duration,
};

/// The volumes of a server. A new volume gets its ID later, when it registers.
pub struct VolumeSet {
    lists: RwLock<VolumeLists>,
    by_id: RwLock<BTreeMap<VolumeId, Arc<Volume>>>,
    pub(crate) generation: Arc<GenerationFence>,
}

impl VolumeSet {
    pub(crate) fn new(lists: VolumeLists) -> Arc<Self> {
        let volumes = Self {
            lists: RwLock::new(lists),
            by_id: Default::default(),
            generation: Arc::default(),
        };
        volumes.reindex();
        volumes.generation.load(&volumes.all());
        Arc::new(volumes)
    }

    /// Every volume that is served.
    pub fn all(&self) -> Vec<Arc<Volume>> {
        self.lists.read().served.clone()
    }

    /// The cluster's generation and its metadata nodes, as the volumes remember them.
    pub fn generation(&self) -> proto::v1::Era {
        self.generation.current()
    }

    /// The volumes that are not served, with the reasons: a disk is faulty or slow, or belongs to another cluster.
    pub fn unserved(&self) -> Vec<(PathBuf, Arc<VolumeOpenError>)> {
        self.lists.read().unserved.clone()
    }

    /// Why volumes are not served, one sentence each for operators.
    pub fn unserved_reasons(&self) -> Vec<String> {
        self.unserved().iter().map(|(_, error)| describe(error)).collect()
    }

    /// The paths that have lost their volume, and the reasons why other paths are not served.
    pub fn unserved_report(&self) -> (Vec<EmptyPath>, Vec<String>) {
        let lists = self.lists.read();
        // A volume may have been opened since the last look at the paths.
        let working = lists.served.iter().filter(|volume| volume.health().failed().is_none());
        let is_outdated = |empty: &EmptyPath| {
            working.clone().any(|volume| {
                volume.path() == Path::new(&empty.path)
                    || volume.identity().identity == empty.identity
            })
        };
        let empty_paths = lists.empty_paths.iter().filter(|empty| !is_outdated(empty)).cloned();
        let is_empty = |path: &Path| lists.empty_paths.iter().any(|it| path == Path::new(&it.path));
        let errors = lists.unserved.iter().filter(|(path, error)| {
            !(matches!(**error, VolumeOpenError::Vanished { .. }) && is_empty(path))
        });
        (empty_paths.collect(), errors.map(|(_, error)| describe(error)).collect())
    }

    /// The volume with this ID.
    pub fn get(&self, id: VolumeId) -> Result<Arc<Volume>, VolumeError> {
        let volume = self.by_id.read().get(&id).cloned().ok_or(VolumeError::NoVolume(id))?;
        // Every request finds its volume here.
        volume.activity.note_use();
        Ok(volume)
    }

    pub(crate) fn change(&self, change: impl FnOnce(&mut VolumeLists)) {
        change(&mut self.lists.write());
        self.reindex();
    }

    /// Stops serving a volume. With a `reason` it is reported as unserved. A close that exceeds `close_timeout`
    /// continues in the background.
    pub(crate) async fn release(
        &self,
        volume: &Arc<Volume>,
        reason: Option<VolumeOpenError>,
        close_timeout: Duration,
    ) {
        tracing::info!(path = %volume.path().display(), "closing a volume");
        self.change(|lists| {
            lists.served.retain(|other| !Arc::ptr_eq(other, volume));
            reason.into_iter().for_each(|reason| lists.mark_unserved(volume.path(), reason));
        });
        let closing = volume.clone();
        let closed = tokio::spawn(async move { closing.close().await });
        if !matches!(tokio::time::timeout(close_timeout, closed).await, Ok(Ok(()))) {
            volume.health().close();
        }
    }

    /// Rebuilds the map from IDs to volumes.
    pub(crate) fn reindex(&self) {
        // Lock first, so that an outdated list cannot drop a volume that was added meanwhile.
        let mut by_id = self.by_id.write();
        // After a restore, a volume may get the former ID of another. The volume whose ID was confirmed last wins.
        let mut volumes = self.all();
        volumes.sort_by_cached_key(|volume| *volume.id_confirmed_at.lock());
        *by_id = volumes.into_iter().filter_map(|v| Some((v.id()?, v))).collect();
    }
}

fn describe(error: &VolumeOpenError) -> String {
    match std::error::Error::source(error) {
        Some(source) => format!("{error}: {source}"),
        None => error.to_string(),
    }
}
