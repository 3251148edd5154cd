//! The last step of a restore: a backup becomes the only node of a new generation of its cluster.

use super::agreement::StateEditor;
use boxed::boxed;
use meta::{
    Config, Error, Seams,
    backup::{RestoreSource, RestoredStores, VerifiedBackup},
};
use model::{ClusterId, PartitionId};
use serde::Serialize;
use state::{Command, Failure, InitCluster};

/// A node that was restored.
#[derive(Debug, Clone, Serialize)]
pub struct RestoredNode {
    pub cluster: ClusterId,
    /// The cluster's new generation ("era" in JSON).
    pub era: u64,
    /// The backup, if there was one.
    pub backup: Option<VerifiedBackup>,
    /// Messages for the operator about partitions of different ages that disagreed. Each says what the restore changed
    /// or could not mend, and gives a remedy. Their number is bounded.
    pub disagreements: Vec<String>,
}

/// Writes the data directory of `config`, which must be empty.
///
/// # Errors
/// The directory is not empty, the backup is damaged or of a newer release, or the clock is behind it.
#[boxed]
pub async fn write_node(
    source: RestoreSource<'_>,
    config: &Config,
    seams: &Seams,
) -> Result<RestoredNode, Error> {
    let now = (seams.clock)();
    let restored = RestoredStores::load(source, config, seams)?;
    let RestoredStores { cluster, backup, .. } = restored;
    let unusable = |failure: Failure| Error::Identity {
        path: config.data_dir.clone(),
        why: failure.to_string(),
    };
    let mut editor = StateEditor::new(restored.stores.clone(), now).map_err(unusable)?;
    if backup.is_none() {
        let init = InitCluster {
            cluster,
            nodes: vec![restored.node.clone()],
            partitions: config.partitions,
            policies: config.all_policies(),
            default_policy: config.default_policy.clone(),
        };
        editor.apply(PartitionId::DIRECTORY, Command::InitCluster(init)).map_err(unusable)?;
    }
    let disagreements = editor.begin_recovery(&restored.node, &restored.times).map_err(unusable)?;
    restored.create_node(editor.generation, editor.last_index(), config, seams).await?;
    Ok(RestoredNode { cluster, era: editor.generation, backup, disagreements })
}

#[cfg(test)]
mod tests {
    use super::*;
    use disk::OpenMode;
    use meta::{
        FjallStores, Node,
        backup::{self, ChosenPartition, OfflineSource, StateTimes},
    };
    use std::{fs::File, sync::Arc, time::Duration};
    use tokio::time::{sleep, timeout};
    use transport::{Secret, TcpConnector};

    const TIMEOUT: Duration = Duration::from_secs(60);

    /// Creates a store, and returns once nothing holds its directory.
    async fn create_store(config: &Config, seams: &Seams) {
        let keys = Secret::new([7; 32]).keys();
        let (node, _) = Node::open(config.clone(), seams.clone(), keys).await.unwrap();
        node.bootstrap().await.unwrap();
        node.close().await;
        drop(node);
        for name in ["log/LOCK", "state/lock"] {
            let lock = File::open(config.data_dir.join(name)).unwrap();
            while lock.try_lock().is_err() {
                sleep(Duration::from_millis(20)).await;
            }
        }
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn each_partition_keeps_its_position_and_time_through_a_backup_and_a_restore() {
        let dir = tempfile::tempdir().unwrap();
        let config = |name| Config {
            partitions: 1,
            ..Config::new(dir.path().join(name), "127.0.0.1:1".to_owned(), "EC42".parse().unwrap())
        };
        let seams = Seams {
            disk: Arc::new(disk::OsDisk),
            connector: Arc::new(TcpConnector),
            clock: Arc::new(|| std::time::UNIX_EPOCH.elapsed().unwrap().as_micros() as u64),
            random: Arc::new(|bytes| rand::fill(bytes)),
            stores: Arc::new(FjallStores { cache_bytes: 1 << 20 }),
        };
        let old = config("old");
        timeout(TIMEOUT, create_store(&old, &seams)).await.expect("the store is created");
        let node = OfflineSource::open_node(&old.data_dir, &seams).await.unwrap();
        assert_eq!(node.why_outdated(&[&node]), None);

        let time_of = |id: PartitionId| 1_700_000_000_000_000 + u64::from(id.0);
        let chosen = node.summary.states.keys().map(|id| {
            let times = StateTimes { time: time_of(*id), complete_until: 7 };
            (*id, ChosenPartition { source: &node, times })
        });
        let path = dir.path().join("backup");
        let out = seams.disk.open(&path, OpenMode::CreateNew).unwrap();
        backup::write_backup(&chosen.collect(), &*out, &path).await.unwrap();
        node.close().await.unwrap();
        let file = OfflineSource::open_file(&path, &seams).await.unwrap();
        assert_eq!(file.summary.states.len(), 2);
        for (id, state) in &file.summary.states {
            assert_eq!(state.position, node.summary.states[id].position);
            assert_eq!(state.times, StateTimes { time: time_of(*id), complete_until: 7 });
        }

        let new = config("new");
        write_node(RestoreSource::Backup(&path), &new, &seams).await.unwrap();
        let restored = OfflineSource::open_node(&new.data_dir, &seams).await.unwrap();
        assert!(restored.summary.directory.generation > node.summary.directory.generation);
        assert_eq!(restored.summary.states.len(), 2);
        for (id, state) in &restored.summary.states {
            assert_eq!(state.restored_from, time_of(*id));
        }
        restored.close().await.unwrap();
    }
}
