//! The volumes of `cairn server` in its data directory.

use super::{Volume, VolumeSpec, volume};
use chunk::identity::{KnownVolumes, VolumeIdentity};
use disk::OsDisk;
use model::trial;
use std::{
    os::unix::fs::MetadataExt,
    path::{Path, PathBuf},
};

/// The default number of volumes: enough for EC42.
pub const COUNT: usize = 6;

/// The `listed` volumes, or else `count` default ones. Default volumes that are in use stay beside the listed ones, until
/// they are removed from the cluster.
pub fn resolve(
    mut listed: Vec<VolumeSpec>,
    data: &Path,
    count: usize,
) -> anyhow::Result<Vec<Volume>> {
    let defaults = if listed.is_empty() {
        (1..=count).map(|number| spec(data, number)).collect()
    } else {
        still_in_use(&listed, data)?
    };
    listed.extend(defaults);
    volume::resolve(&listed, &volume::host_name())
}

fn spec(data: &Path, number: usize) -> VolumeSpec {
    let path = data.join(trial::FOLDER).join(number.to_string());
    VolumeSpec { path, location: None, class: None }
}

fn still_in_use(listed: &[VolumeSpec], data: &Path) -> anyhow::Result<Vec<VolumeSpec>> {
    // The chunk server reports an unreadable record.
    let known = KnownVolumes::read(&OsDisk, data).unwrap_or_default();
    let mut in_use = Vec::new();
    for number in 1..=COUNT {
        let mut spec = spec(data, number);
        let Some(identity) = identity_at(&spec.path) else { continue };
        let is_known = known.volumes.values().any(|other| *other == identity);
        // The volume may be listed under another name, or as a copy, whose disk need not be mounted now.
        let is_listed = |other: &VolumeSpec| {
            let path = std::path::absolute(&other.path).unwrap_or_else(|_| PathBuf::new());
            known.volumes.get(&path) == Some(&identity)
                || identity_at(&other.path).as_ref() == Some(&identity)
        };
        if !is_known || listed.iter().any(is_listed) {
            continue;
        }
        // A disk that is mounted there is as good as any other.
        if device_of(&spec.path) == device_of(data) {
            spec.location = Some(trial::location(&volume::host_location(), number)?);
        }
        in_use.push(spec);
    }
    Ok(in_use)
}

fn identity_at(path: &Path) -> Option<String> {
    Some(VolumeIdentity::read(&OsDisk, &path.join("volume.json")).ok()??.identity)
}

fn device_of(path: &Path) -> Option<u64> {
    Some(path.metadata().ok()?.dev())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn make_volume(path: &Path, number: usize) -> String {
        let identity = format!("{number:032x}");
        let volume = VolumeIdentity {
            format: chunk::identity::VOLUME_FORMAT,
            identity: identity.clone(),
            fan_out_digits: 2,
            cluster: None,
            id: None,
        };
        std::fs::create_dir_all(path).unwrap();
        volume.write(&OsDisk, &path.join("volume.json")).unwrap();
        identity
    }

    #[test]
    fn default_volumes_stay_unless_they_are_listed_copied_or_forgotten() {
        let dir = tempfile::tempdir().unwrap();
        let data = dir.path();
        let mut known = KnownVolumes::default();
        for number in 1..=5 {
            let path = spec(data, number).path;
            known.volumes.insert(path.clone(), make_volume(&path, number));
        }
        make_volume(&data.join("copy"), 2);
        known.volumes.insert(data.join("unmounted"), format!("{:032x}", 3));
        known.volumes.remove(&spec(data, 4).path);
        known.write(&OsDisk, data).unwrap();

        let listed = ["volumes/1", "copy", "unmounted", "new"];
        let listed = listed.map(|name| VolumeSpec { path: data.join(name), ..spec(data, 0) });
        let volumes = resolve(listed.to_vec(), data, COUNT).unwrap();
        let is_trial = |volume: &Volume| trial::is_at(&volume.location, &volume.path);
        assert_eq!(
            Vec::from_iter(volumes.iter().map(is_trial)),
            [false, false, false, false, true]
        );
        assert_eq!(volumes[4].path, data.join("volumes/5"));

        let defaults = resolve(Vec::new(), data, COUNT).unwrap();
        assert!(defaults.len() == COUNT && !defaults.iter().any(is_trial));
    }
}
