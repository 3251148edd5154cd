//! Volume settings: `PATH_ESCAPES` or `PATH=LOCATION`.

use crate::failure::usage;
use model::{Class, Location};
use serde::Deserialize;
use std::{
    collections::BTreeSet,
    path::{Path, PathBuf},
    str::FromStr,
};

/// A configured volume: a directory for chunks, with its failure domains.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[serde(try_from = "VolumeSyntax")]
pub struct VolumeSpec {
    /// The directory.
    pub path: PathBuf,
    /// Its failure domains, if configured.
    pub location: Option<Location>,
    /// Its class.
    pub class: Option<Class>,
}

/// The two ways to write a volume in the settings file: a string or a table.
#[derive(Deserialize)]
#[serde(untagged)]
enum VolumeSyntax {
    Short(String),
    Long(VolumeTable),
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct VolumeTable {
    path: PathBuf,
    location: Option<Location>,
    class: Option<Class>,
}

impl TryFrom<VolumeSyntax> for VolumeSpec {
    type Error = anyhow::Error;
    fn try_from(syntax: VolumeSyntax) -> anyhow::Result<Self> {
        match syntax {
            VolumeSyntax::Short(text) => text.parse(),
            VolumeSyntax::Long(VolumeTable { path, location, class }) => {
                super::check_path(&path)?;
                Ok(Self { path, location, class })
            }
        }
    }
}

impl FromStr for VolumeSpec {
    type Err = anyhow::Error;
    fn from_str(text: &str) -> anyhow::Result<Self> {
        // Otherwise the second path of "a, b" would be a new directory " b".
        let text = text.trim_start();
        let (path, location) = match text.rsplit_once('=') {
            Some((path, location)) => (path, Some(location.parse::<Location>()?)),
            None => (text, None),
        };
        if path.is_empty() {
            return Err(usage!("a volume needs a path, as in --volume /disks/a"));
        }
        super::check_path(Path::new(path))?;
        Ok(Self { path: path.into(), location, class: None })
    }
}

/// A volume with its location resolved.
pub use chunk::VolumeConfig as Volume;

/// Resolves the volumes' locations, and rejects duplicate or nested directories.
pub fn resolve(specs: &[VolumeSpec], host: &str) -> anyhow::Result<Vec<Volume>> {
    let mut seen: BTreeSet<PathBuf> = BTreeSet::new();
    let mut used_names = BTreeSet::new();
    let mut volumes = Vec::new();
    for spec in specs {
        let path = canonical_path(&spec.path);
        let nested = |other: &&PathBuf| path.starts_with(other) || other.starts_with(&path);
        match seen.iter().find(nested) {
            Some(other) if *other == path => {
                return Err(usage!("the volume {} is given twice", spec.path.display()));
            }
            Some(other) => {
                return Err(usage!(
                    "the volumes {} and {} are nested; give each a separate directory",
                    path.display(),
                    other.display()
                ));
            }
            None => seen.insert(path),
        };
        let location = match &spec.location {
            Some(location) => location.clone(),
            None => default_location(&spec.path, host, &mut used_names)?,
        };
        volumes.push(Volume {
            path: spec.path.clone(),
            location,
            class: spec.class.clone(),
            remote: None,
        });
    }
    Ok(volumes)
}

/// Canonicalizes the part of a path that exists, so that two names of one directory compare equal. The
/// missing part will be created as plain directories.
fn canonical_path(path: &Path) -> PathBuf {
    let absolute = std::path::absolute(path).unwrap_or_else(|_| path.to_path_buf());
    let mut real = PathBuf::new();
    for part in absolute.components() {
        match part {
            std::path::Component::ParentDir => {
                real.pop();
            }
            part => real.push(part),
        }
        if let Ok(resolved) = real.canonicalize() {
            real = resolved;
        }
    }
    real
}

/// `<host>.<directory>`. If two directories have the same name, the second includes its parents' names.
fn default_location(
    path: &Path,
    host: &str,
    used_names: &mut BTreeSet<String>,
) -> anyhow::Result<Location> {
    let absolute = std::path::absolute(path).unwrap_or_else(|_| path.to_path_buf());
    let parts: Vec<_> = absolute
        .components()
        .filter_map(|part| match part {
            std::path::Component::Normal(name) => Some(location_component(&name.to_string_lossy())),
            _ => None,
        })
        .collect();
    let candidates =
        (1..=parts.len()).map(|n| location_component(&parts[parts.len() - n..].join("-")));
    let mut disk_name = "disk".to_owned();
    for candidate in candidates {
        disk_name = candidate;
        if !used_names.contains(&disk_name) {
            break;
        }
    }
    used_names.insert(disk_name.clone());
    Ok(format!("{}.{disk_name}", location_component(host)).parse()?)
}

/// Converts a name to one component of a location. Invalid characters become '-', and a long name keeps its end, which
/// is the distinguishing part.
fn location_component(name: &str) -> String {
    const MAX: usize = 64;
    let allowed = |c: char| c.is_ascii_alphanumeric() || c == '-' || c == '_';
    let clean: String = name.chars().map(|c| if allowed(c) { c } else { '-' }).collect();
    match clean.len() {
        0 => "-".to_owned(),
        len => clean[len.saturating_sub(MAX)..].to_owned(),
    }
}

/// This machine's name in the default locations of its volumes.
pub fn host_location() -> String {
    location_component(&host_name())
}

/// This machine's name.
pub fn host_name() -> String {
    let system = rustix::system::uname();
    let name = system.nodename().to_string_lossy();
    if name.is_empty() { "host".to_owned() } else { name.into_owned() }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn spec(text: &str) -> VolumeSpec {
        text.parse().unwrap()
    }

    #[test]
    fn a_volume_is_a_path_and_perhaps_a_location() {
        assert_eq!(spec("/disks/a").location, None);
        let located = spec("/disks/x=y/a=paris.r1.h2.a");
        assert_eq!(located.path, PathBuf::from("/disks/x=y/a"));
        assert_eq!(located.location.unwrap().as_str(), "paris.r1.h2.a");
        for bad in ["", "=a", "/disks/a=", "/disks/a=a b", "~/a"] {
            assert!(bad.parse::<VolumeSpec>().is_err(), "{bad}");
        }
    }

    #[test]
    fn locations_default_to_host_and_directory_and_differ() {
        let specs = [spec("/m/a/vol"), spec("/m/b/vol"), spec("/m/c d=x.y"), spec("/m/é")];
        let volumes = resolve(&specs, "node1.example").unwrap();
        let locations: Vec<_> = volumes.iter().map(|v| v.location.as_str()).collect();
        assert_eq!(
            locations,
            ["node1-example.vol", "node1-example.b-vol", "x.y", "node1-example.-"]
        );
    }

    #[test]
    fn duplicate_and_nested_directories_are_rejected() {
        let dir = tempfile::tempdir().unwrap();
        std::os::unix::fs::symlink(dir.path(), dir.path().join("link")).unwrap();
        let path = |p: &str| VolumeSpec { path: dir.path().join(p), location: None, class: None };
        let error = resolve(&[path("v"), path("link/v")], "h").unwrap_err();
        assert!(error.to_string().contains("twice"), "{error}");
        for nested in [["v", "v/w"], ["link/v/w", "v"], ["v", "v/../v/x/y"]] {
            let error = resolve(&nested.map(path), "h").unwrap_err();
            assert!(error.to_string().contains("are nested"), "{error}");
        }
        assert!(resolve(&[path("v"), path("vw"), path("w")], "h").is_ok());
    }
}
