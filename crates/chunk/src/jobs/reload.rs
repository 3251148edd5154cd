//! Changes the volumes of a server while it serves.

use crate::{
    OpenError, VolumeConfig,
    identity::Memory,
    opening::{AFTER_RELOAD, FORMAT_WITHIN, OPEN_WITHIN, slow},
    server::Volumes,
    volume::{Expected, Found, Volume, look},
};
use disk::offload;
use futures::future::join_all;
use std::{collections::BTreeSet, path::Path, sync::Arc};
use tokio::time::timeout;

/// Closes the volumes that are not wanted, failed or were taken away, and opens those that are not
/// served. A volume that does not open is left out, whatever the reason.
pub(crate) async fn reload(
    volumes: &Volumes,
    mut expected: Expected,
    wanted: &[VolumeConfig],
    given_up: &BTreeSet<String>,
) -> Result<(), OpenError> {
    let (disk, dir) = (expected.seams.disk.clone(), expected.data_dir.clone());
    let written = offload(&*expected.seams.disk, move || Memory::read(&*disk, &dir)).await?;
    expected.memory = written.clone();
    let served = volumes.all();
    expected.cluster =
        expected.cluster.or_else(|| served.iter().find_map(|it| it.identity().cluster));

    // All are closed first: two disks may have changed places.
    let stays = join_all(served.iter().map(|volume| stays(&expected, volume, wanted))).await;
    let leaving = served.iter().zip(stays).filter(|(_, stays)| !stays);
    join_all(leaving.map(|(volume, _)| volumes.release(volume, None))).await;
    volumes.change(|opened| {
        opened.left_out.retain(|(path, _)| wanted.iter().any(|it| it.path == *path))
    });

    for config in wanted {
        let (path, served) = (&config.path, volumes.all());
        if served.iter().any(|volume| volume.path() == path) {
            continue;
        }
        let opening =
            timeout(FORMAT_WITHIN, open(expected.clone(), config, &served, given_up)).await;
        let outcome =
            opening.unwrap_or_else(|_| Err(slow("open", path, FORMAT_WITHIN, AFTER_RELOAD)));
        if let Ok(volume) = &outcome {
            expected.memory.volumes.insert(path.clone(), volume.identity().identity);
        }
        volumes.change(|opened| opened.settle(path, outcome));
    }
    let Expected { memory, seams, data_dir, .. } = expected;
    if memory != written {
        offload(&*seams.disk.clone(), move || memory.write(&*seams.disk, &data_dir)).await?;
    }
    Ok(())
}

async fn stays(expected: &Expected, volume: &Volume, wanted: &[VolumeConfig]) -> bool {
    let is_wanted = |it: &VolumeConfig| {
        let VolumeConfig { path, location, class, bucket } = &volume.config;
        (&it.path, &it.location, &it.class, &it.bucket) == (path, location, class, bucket)
    };
    if !wanted.iter().any(is_wanted) || volume.health().failed().is_some() {
        return false;
    }
    match timeout(OPEN_WITHIN, look(&expected.seams.disk, volume.path())).await {
        Ok(Ok(Found::Volume(there))) => there.identity == volume.identity().identity,
        Ok(Ok(_)) => false,
        // A disk that does not answer could not be opened again either.
        Ok(Err(_)) | Err(_) => true,
    }
}

async fn open(
    mut expected: Expected,
    config: &VolumeConfig,
    served: &[Arc<Volume>],
    given_up: &BTreeSet<String>,
) -> Result<Volume, OpenError> {
    if let Some(bucket) = &config.bucket {
        return expected.open_bucket(config, bucket).await;
    }
    let path = &config.path;
    // Otherwise a disk that is not mounted would become a new volume on the system's disk.
    let is_given_up = expected.memory.volumes.get(path).is_some_and(|old| given_up.contains(old));
    if is_given_up && is_mount_point(&expected, path).await {
        expected.memory.volumes.remove(path);
    }
    let others: Vec<_> = served.iter().map(|it| (it.path().to_owned(), it.identity())).collect();
    let identity = expected.identify(path, &others).await?;
    expected.open(config, identity).await
}

async fn is_mount_point(expected: &Expected, path: &Path) -> bool {
    let (disk, path) = (expected.seams.disk.clone(), path.to_owned());
    offload(&*expected.seams.disk, move || {
        match (disk.file_system(&path), disk.file_system(&path.join(".."))) {
            (Ok(own), Ok(above)) => own.is_none() || own != above,
            _ => false,
        }
    })
    .await
}
