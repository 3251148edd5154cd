//! Translates the directories into the data directory and the volumes, and chooses the kind of a new store.

use super::{
    directory::{DataDirectory, is_volume},
    variables::MinioVariables,
};
use crate::{
    arguments::ServerArgs,
    config::{MinioStore, SettingsFile, VolumeSpec, expand_volumes, host_name, resolve_volumes},
    failure::usage,
};
use anyhow::Result;
use client::Credentials;
use std::path::PathBuf;

pub(super) fn translate(
    directory: &DataDirectory,
    variables: &mut MinioVariables,
    file: &SettingsFile,
    args: &mut ServerArgs,
) -> Result<()> {
    args.server.data = Some(directory.store.clone());
    // The link does not exist before the first start, which must know that this is the secret it creates.
    let linked_secret = directory.path.join(Credentials::HIDDEN_DATA).join("secret");
    let has_link = directory.store.ends_with(Credentials::MINIO_DATA);
    let secret = args.server.secret.as_ref().or(file.server.secret.as_ref());
    if has_link && secret == Some(&linked_secret) {
        args.server.secret = Some(directory.store.join("secret"));
    }
    let listed =
        if args.server.volumes.is_empty() { &file.server.volumes } else { &args.server.volumes };
    if directory.disks.is_empty() {
        if directory.is_new {
            let has_data = expand_volumes(listed)?.iter().any(|volume| is_volume(&volume.path));
            args.minio_store = Some(if has_data {
                // The store has lost its data directory, whose marker returns only with the metadata.
                MinioStore::Release04
            } else if asks_for_redundancy(variables, file, args) {
                MinioStore::SixVolumes
            } else {
                MinioStore::OneVolume
            });
        }
        return Ok(());
    }
    if !listed.is_empty() {
        return Err(usage!(
            "the start names several directories, and CAIRN_VOLUMES or `volumes` lists disks too: \
             name the disks in one place"
        ));
    }
    args.server.volumes = volumes_of(&directory.disks)?;
    args.minio_store = if directory.is_new {
        Some(MinioStore::Disks)
    } else {
        let copies = directory.disks.iter().map(|disk| disk.join(Credentials::MINIO_DATA));
        [directory.store.clone()].into_iter().chain(copies).find_map(|it| MinioStore::read(&it))
    };
    Ok(())
}

fn asks_for_redundancy(
    variables: &mut MinioVariables,
    file: &SettingsFile,
    args: &ServerArgs,
) -> bool {
    let default_policy =
        args.metadata.default_policy.as_ref().or(file.metadata.default_policy.as_ref());
    if let Some(name) = default_policy {
        return !name.eq_ignore_ascii_case("SINGLE");
    }
    let parity = variables.read("MINIO_STORAGE_CLASS_STANDARD");
    parity.is_some_and(|parity| parity != "EC:0") || !file.policies.is_empty()
}

/// A volume on each disk, whose location has the disk's name.
fn volumes_of(disks: &[PathBuf]) -> Result<Vec<VolumeSpec>> {
    let spec = |path: &PathBuf| VolumeSpec { path: path.clone(), location: None, class: None };
    let located = resolve_volumes(&Vec::from_iter(disks.iter().map(spec)), &host_name())?;
    let volumes = located.into_iter().map(|disk| VolumeSpec {
        path: disk.path.join(chunk::DISK_VOLUME),
        location: Some(disk.location),
        class: None,
    });
    Ok(volumes.collect())
}
