//! A node without peers keeps copies of its data directory on its server's volumes ([`crate::storage::copies`]). This
//! module starts the task that writes those copies, and gives that task access to the node's files.

use super::Node;
use crate::{
    Error,
    storage::{
        copies::{
            Copier, CopyOwner, CopySettings, CopySource, KnownVolume, SourceFiles, VolumeState,
        },
        identity::NodeIdentity,
    },
};
use boxed::boxed;
use futures::FutureExt;
use model::{Administrative, ClusterId};
use std::{collections::BTreeMap, io, sync::Arc, time::Duration};
use tokio::{sync::oneshot, task::JoinHandle};

/// How long a stop waits for the last round of copying.
const FINISH_TIMEOUT: Duration = Duration::from_secs(3);

/// The size limit of `node.json` and of the server's own files. They are written in full with every update of a copy.
const MAX_FILE_BYTES: u64 = 1 << 20;

/// The task that keeps the copies. It also ends when this value is dropped.
pub struct RunningCopies {
    stop: oneshot::Sender<()>,
    task: JoinHandle<()>,
}

impl RunningCopies {
    /// Copies the last changes, and ends the task. The volumes must still be open.
    pub async fn finish(self) {
        let _ = self.stop.send(());
        // The task may wait for the node's own disk.
        let _ = tokio::time::timeout(2 * FINISH_TIMEOUT, self.task).await;
    }
}

impl Node {
    /// Keeps copies of this node's directory on the server's volumes, for as long as the node has no peers. Call this
    /// before the node serves or runs its workers. If a volume has a copy that is newer than the directory, or has
    /// diverged from it, the node fails.
    ///
    /// # Errors
    /// The node's directory cannot be read or written.
    pub fn start_copies(&self, settings: CopySettings) -> Result<RunningCopies, Error> {
        let dir = self.config.data_dir.clone();
        let unreadable =
            |error: model::Error| Error::Identity { path: dir.clone(), why: error.message };
        let generation = self.registry.generation().map_err(unreadable)?;
        let fingerprints = self.keys.secret.fingerprints();
        let owner = CopyOwner { dir, node: self.id, generation, fingerprints };
        let source = Arc::new(self.clone());
        let copier = Copier::new(source, self.copies.clone(), settings, self.seams.clone(), owner)?;
        let (stop, stopped) = oneshot::channel();
        let fatal = self.fatal.clone();
        let task = tokio::spawn(async move {
            if let Err(error) = copier.run(stopped.map(drop).boxed(), FINISH_TIMEOUT).await {
                let _ = fatal.send(error);
            }
        });
        Ok(RunningCopies { stop, task })
    }

    /// Call after [`Self::start_copies`], once the volumes are registered and the start has made its own changes, and
    /// before clients are served. Waits for the first copies. Until then, changes of the directory need no copy.
    #[boxed]
    pub async fn await_first_copies(&self) {
        self.copies.finish_start().await;
    }
}

impl CopySource for Node {
    fn cluster(&self) -> Option<ClusterId> {
        self.identity.lock().cluster
    }

    fn has_peers(&self) -> bool {
        let member_count = |layout: Arc<model::SetLayout>| -> usize {
            layout.sets.values().map(|set| set.members.nodes.len()).sum()
        };
        let is_joining = self.identity.lock().joining;
        is_joining
            || self.peer_set().nodes.into_keys().any(|id| id != self.id.0)
            || self.registry.layout().map_or(0, member_count) > 1
    }

    fn volumes(&self) -> BTreeMap<String, KnownVolume> {
        let Ok(map) = self.registry.logged_map() else { return BTreeMap::new() };
        let lost = self.repairs.losses.lost_volumes(self, &map, &[]);
        let known = |volume: &model::Volume| {
            let state = if volume.administrative == Administrative::Out {
                VolumeState::GivenUp
            } else if lost.contains(&volume.id) {
                VolumeState::Lost
            } else {
                VolumeState::InService
            };
            (volume.identity.clone(), KnownVolume { id: volume.id, state })
        };
        map.volumes.iter().map(known).collect()
    }

    /// Opens what a copy needs besides the log: `node.json`, the `server_files` that lie beside the data directory, and
    /// the newest snapshot of each partition.
    fn open_files(&self, server_files: &[&str]) -> io::Result<SourceFiles> {
        let disk = &*self.seams.disk;
        let dir = &self.config.data_dir;
        let identity = disk::read_file(disk, &dir.join(NodeIdentity::FILE), MAX_FILE_BYTES)?;
        let mut files = SourceFiles { identity, ..SourceFiles::default() };
        for name in server_files {
            match disk::read_file(disk, &dir.with_file_name(name), MAX_FILE_BYTES) {
                Ok(bytes) => {
                    files.server_files.insert((*name).to_owned(), bytes);
                }
                Err(error) if error.kind() == io::ErrorKind::NotFound => {}
                Err(error) => return Err(error),
            }
        }
        for partition in self.partitions.values() {
            let (newest, bases) = partition.snapshots().open_newest(dir)?;
            files.snapshots.extend(newest.map(|snapshot| (partition.id().0, snapshot)));
            files.bases.extend(bases);
        }
        Ok(files)
    }
}
