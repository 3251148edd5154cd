//! Tells what each source is, and reads it.

use super::{
    Environment, Error, Source, describe,
    evidence::{Candidate, Evidence, Failure, Kind},
    invalid, running, stored,
    volumes::Volumes,
};
use crate::Notes;
use chunk::identity::KnownVolumes;
use disk::Disk;
use meta::{Seams, backup::OfflineSource, copies::FoundCopy};
use model::ClusterId;
use std::{
    io,
    path::{Path, PathBuf},
};

/// Where a directory has its node: in itself, as a `cairn server`'s, or as a store that `minio server` has made.
const NODE_DIRS: [&str; 3] = ["", "meta", "_cairn/meta"];

/// The sources, with the nodes' directories locked until [`Self::close`].
#[derive(Default)]
pub(super) struct OpenSources {
    pub evidence: Evidence,
    /// One for each candidate of the evidence.
    pub opened: Vec<Opened>,
}

pub(super) struct Opened {
    pub source: OfflineSource,
    /// The path of a backup on the disk of the environment.
    pub file: Option<PathBuf>,
    pub copy: Option<FoundCopy>,
}

impl OpenSources {
    pub async fn open(
        sources: &[Source],
        environment: &Environment,
        notes: Notes<'_>,
    ) -> Result<Self, Error> {
        let mut open = Self::default();
        match open.read_all(sources, environment, notes).await {
            Ok(()) => Ok(open),
            Err(error) => open.close().await.and(Err(error)),
        }
    }

    pub async fn close(&self) -> Result<(), Error> {
        let mut result = Ok(());
        for opened in &self.opened {
            result = result.and(opened.source.close().await);
        }
        Ok(result?)
    }

    pub fn add(&mut self, name: String, kind: Kind, opened: Opened) {
        let damage = opened.source.damage.iter();
        let failure = |why| Failure { message: format!("{name}: {why}"), kind: None };
        self.evidence.failures.extend(damage.map(failure));
        let summary = opened.source.summary.clone();
        self.evidence.candidates.push(Candidate { name, kind, summary, outdated: None });
        self.opened.push(opened);
    }

    async fn read_all(
        &mut self,
        sources: &[Source],
        environment: &Environment,
        notes: Notes<'_>,
    ) -> Result<(), Error> {
        let sorted = SortedSources::new(sources, environment, &mut self.evidence)?;
        for place in &sorted.metadata {
            self.read_metadata(place, environment).await?;
        }
        for place in &sorted.joining {
            self.read_joining(place, environment).await;
        }
        let mut cluster = None;
        if !sorted.volumes.is_empty() || !sorted.servers.is_empty() {
            let evidence = &mut self.evidence;
            let volumes =
                Volumes::open(&sorted.volumes, &sorted.servers, environment, evidence).await?;
            let read = stored::read_backups(&volumes, self, environment, notes).await;
            volumes.close().await;
            read?;
            cluster = volumes.cluster;
            stored::read_newest_copy(&sorted.volumes, cluster, self, environment).await?;
        }
        self.check_one_cluster(cluster)?;
        self.find_outdated_nodes();
        running::probe_nodes(&mut self.evidence, environment).await;
        Ok(())
    }

    async fn read_metadata(
        &mut self,
        place: &MetadataPlace<'_>,
        environment: &Environment,
    ) -> Result<(), Error> {
        let MetadataPlace { path, kind, other_disk } = place;
        let seams = other_disk.unwrap_or(&environment.seams);
        let is_file = *kind == Kind::File;
        let opened = match is_file {
            true => OfflineSource::open_file(path, seams).await,
            false => OfflineSource::open_node(path, seams).await,
        };
        match opened {
            Ok(source) => {
                let name =
                    format!("{}{}", if is_file { "the backup " } else { "" }, path.display());
                let file = (is_file && other_disk.is_none()).then(|| path.clone());
                self.add(name, *kind, Opened { source, file, copy: None });
            }
            Err(error) if error.is_in_use() => return Err(Error::InUse(error)),
            Err(error) => {
                self.evidence.failures.push(Failure { message: describe(&error), kind: None })
            }
        }
        Ok(())
    }

    /// Most nodes that were joining have received nothing yet, which is no failure.
    async fn read_joining(&mut self, place: &MetadataPlace<'_>, environment: &Environment) {
        let seams = place.other_disk.unwrap_or(&environment.seams);
        let name = place.path.display().to_string();
        match OfflineSource::open_node(&place.path, seams).await {
            Ok(source) => self.add(name, Kind::Node, Opened { source, file: None, copy: None }),
            Err(error) => self.evidence.skipped.push(describe(&error)),
        }
    }

    fn check_one_cluster(&self, of_volumes: Option<ClusterId>) -> Result<(), Error> {
        let candidates = self.evidence.candidates.iter();
        let mut clusters = (of_volumes.map(|cluster| ("the volumes", cluster)).into_iter())
            .chain(candidates.map(|it| (it.name.as_str(), it.summary.cluster)));
        let Some((first, cluster)) = clusters.next() else { return Ok(()) };
        match clusters.find(|(_, other)| *other != cluster) {
            Some((other, _)) => {
                let why = format!("it belongs to another cluster than {first}: omit one of them");
                Err(invalid(other, &why))
            }
            None => Ok(()),
        }
    }

    fn find_outdated_nodes(&mut self) {
        let all = Vec::from_iter(self.opened.iter().map(|opened| &opened.source));
        for (candidate, source) in self.evidence.candidates.iter_mut().zip(&all) {
            if candidate.kind == Kind::Node {
                candidate.outdated = source.why_outdated(&all);
            }
        }
    }
}

/// The cluster to which some volumes belong, and their number.
pub(super) async fn cluster_of_volumes(
    sources: &[Source],
    environment: &Environment,
    notes: Notes<'_>,
) -> Result<(ClusterId, usize), Error> {
    let mut evidence = Evidence::default();
    let sorted = SortedSources::new(sources, environment, &mut evidence)?;
    if let Some(place) = sorted.metadata.first() {
        let why = "--without-backup takes only volumes: leave out this source, or that option";
        return Err(invalid(place.path.display(), why));
    }
    let volumes =
        Volumes::open(&sorted.volumes, &sorted.servers, environment, &mut evidence).await?;
    volumes.close().await;
    let failures = evidence.failures.iter().map(|failure| &failure.message);
    evidence.skipped.iter().chain(failures).for_each(|line| notes(line));
    if let Some(kind) = evidence.failures.iter().find_map(|failure| failure.kind) {
        let source = model::Error::new(kind, model::Subject::Volume, "start it, or leave it out");
        let context = "cannot list the volumes of a server".to_owned();
        return Err(Error::Request { context, source });
    }
    let why = "none has a volume that belongs to a cluster";
    let cluster = volumes.cluster.ok_or_else(|| invalid("cannot use the sources", why))?;
    Ok((cluster, volumes.addresses.len()))
}

struct MetadataPlace<'a> {
    path: PathBuf,
    kind: Kind,
    other_disk: Option<&'a Seams>,
}

#[derive(Default)]
struct SortedSources<'a> {
    metadata: Vec<MetadataPlace<'a>>,
    /// The nodes that had not finished joining.
    joining: Vec<MetadataPlace<'a>>,
    volumes: Vec<PathBuf>,
    servers: Vec<String>,
}

impl<'a> SortedSources<'a> {
    fn new(
        sources: &'a [Source],
        environment: &Environment,
        evidence: &mut Evidence,
    ) -> Result<Self, Error> {
        let mut sorted = Self::default();
        for source in sources {
            match source {
                Source::Server(address) if sorted.servers.contains(address) => {}
                Source::Server(address) => sorted.servers.push(address.clone()),
                Source::Path(path) => sorted.add(path, None, &*environment.seams.disk, evidence)?,
                Source::OnDisk(path, seams) => {
                    sorted.add(path, Some(seams), &*seams.disk, evidence)?
                }
            }
        }
        Ok(sorted)
    }

    fn add(
        &mut self,
        path: &Path,
        other_disk: Option<&'a Seams>,
        disk: &dyn Disk,
        evidence: &mut Evidence,
    ) -> Result<(), Error> {
        if disk.exists(path).is_ok_and(|exists| !exists) {
            let source = io::Error::new(io::ErrorKind::NotFound, "No such file or directory");
            return Err(meta::Error::Io { action: "read", path: path.into(), source }.into());
        }
        let Ok(entries) = disk.read_dir(path) else {
            self.add_metadata(MetadataPlace { path: path.into(), kind: Kind::File, other_disk });
            return Ok(());
        };
        let has = |dir: &Path, name: &str| disk.exists(&dir.join(name)).unwrap_or(false);
        // Collecting the components drops the slash that an empty name leaves.
        let places = NODE_DIRS.map(|dir| PathBuf::from_iter(path.join(dir).components()));
        // A node that only waited to join has no metadata, but its server may have volumes.
        let node = places.iter().find(|dir| meta::may_have_metadata(disk, dir)).cloned();
        let joining = places.into_iter().find(|dir| node.is_none() && meta::has_peers(disk, dir));
        let mut volumes = Vec::from_iter(has(path, "volume.json").then(|| path.to_owned()));
        if node.is_none() && volumes.is_empty() {
            volumes.extend(KnownVolumes::read(disk, path).unwrap_or_default().volumes.into_keys());
            volumes.retain(|volume| has(volume, "volume.json"));
        }
        if other_disk.is_some() {
            volumes.clear();
        }
        if let Some(path) = joining {
            self.joining.push(MetadataPlace { path, kind: Kind::Node, other_disk });
        } else if node.is_none() && volumes.is_empty() {
            let message = format!("{} has neither a node's metadata nor a volume", path.display());
            match entries.iter().all(|entry| entry.name == "lock" || disk::is_foreign(&entry.name))
            {
                true => evidence.skipped.push(message),
                false => evidence.failures.push(Failure { message, kind: None }),
            }
        }
        if let Some(path) = node {
            self.add_metadata(MetadataPlace { path, kind: Kind::Node, other_disk });
        }
        volumes.retain(|volume| !self.volumes.contains(volume));
        self.volumes.extend(volumes);
        Ok(())
    }

    fn add_metadata(&mut self, place: MetadataPlace<'a>) {
        let is_same = |other: &MetadataPlace<'_>| {
            other.path == place.path && other.other_disk.is_none() && place.other_disk.is_none()
        };
        if !self.metadata.iter().any(is_same) {
            self.metadata.push(place);
        }
    }
}
