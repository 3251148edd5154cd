//! Replaces a node's directory with its newest copy if the directory is missing, damaged or older: a *takeover*.
//!
//! A single server keeps copies of its metadata on its volumes. Each copy has a *head*, which lists its files, its
//! *position* in the directory's history, and the *members*: the volumes whose copies count. A takeover needs the heads
//! of more than half of the members, because one of those has every copied change. Two states have *forked* if each may
//! have changes that the other lacks.
//!
//! Before the node opens its directory, the server calls [`find_copies`], then [`plan_start`], and then, if the plan
//! says so, [`Takeover::run`].

use super::{
    CopyFault, DIRECTORY, beside_queue, cut,
    head::{Head, StoredFile},
    history::Position,
    journal,
    record::CopyRecord,
    round::read_and_extend,
};
use crate::{Error, storage::identity::NodeIdentity};
use disk::{Disk, OpenMode};
use futures::future::join_all;
use model::ClusterId;
use std::{
    cmp::{Ordering, Reverse},
    collections::BTreeSet,
    io::{self, IoSlice},
    path::{Path, PathBuf},
    sync::Arc,
    time::Duration,
};

/// The directory, inside the node's own, in which a takeover builds the new state. The node's directory may be a mount
/// point, so it cannot be renamed.
const BUILDING: &str = "takeover";

/// What a takeover replaces. The identity file leaves first and arrives last, so that a directory which is half
/// replaced counts as missing.
const PARTS: [&str; 5] = [NodeIdentity::FILE, CopyRecord::FILE, "state", "log", "snapshots"];

/// A volume's directory.
#[derive(Clone)]
pub struct VolumeDir {
    pub disk: Arc<dyn Disk>,
    pub path: PathBuf,
}

/// A copy with an intact head.
#[derive(Clone)]
pub struct FoundCopy {
    volume: VolumeDir,
    /// With the sequence and the time of its journal.
    head: Head,
    /// How many bytes the journal adds to the log.
    journal_bytes: usize,
}

/// The copies on some volumes, newest first. A volume that cannot be read within `patience` has none.
pub async fn find_copies(volumes: Vec<VolumeDir>, patience: Duration) -> Vec<FoundCopy> {
    let reads = volumes.into_iter().map(|volume| find_copy(volume, patience));
    let mut copies = Vec::from_iter(join_all(reads).await.into_iter().flatten());
    copies.sort_by_key(|copy| Reverse((copy.position().rank(), copy.head.label.version)));
    copies
}

async fn find_copy(volume: VolumeDir, patience: Duration) -> Option<FoundCopy> {
    let dir = volume.path.join(DIRECTORY);
    let disk = volume.disk.clone();
    let found = volume.clone();
    let reading = beside_queue(disk.clone(), move || -> io::Result<_> {
        let Some(mut head) = Head::read_newest(&*disk, &dir)? else { return Ok(None) };
        let mut journal_bytes = 0;
        journal::replay(&*disk, &dir, &mut head, |bytes| journal_bytes += bytes.len())?;
        Ok(Some(FoundCopy { volume: found, head, journal_bytes }))
    });
    match tokio::time::timeout(patience, reading).await {
        Ok(Ok(copy)) => copy,
        Ok(Err(error)) => {
            let path = volume.path.display();
            tracing::warn!(%path, %error, "cannot read a copy of the metadata");
            None
        }
        Err(_timed_out) => None,
    }
}

impl FoundCopy {
    /// The volume's directory.
    pub fn volume(&self) -> &Path {
        &self.volume.path
    }

    pub fn cluster(&self) -> ClusterId {
        self.head.label.cluster
    }

    /// The time of the copy's state, in microseconds since 1970.
    pub fn time(&self) -> u64 {
        self.head.label.time
    }

    /// The fingerprints of the secret with which the server ran.
    pub fn fingerprints(&self) -> &[String] {
        &self.head.label.fingerprints
    }

    /// Writes those of the named files that the copy has, beside the node's directory `dir`. Blocks.
    pub fn write_server_files(
        &self,
        disk: &dyn Disk,
        dir: &Path,
        names: &[&str],
    ) -> io::Result<()> {
        for name in names {
            if let Some(bytes) = self.head.label.server_files.get(*name) {
                disk::replace_file(disk, &dir.with_file_name(name), bytes)?;
            }
        }
        Ok(())
    }

    fn position(&self) -> &Position {
        &self.head.label.position
    }

    /// Writes the node's directory of this copy into the empty directory `to`, durably. Returns false, and logs why,
    /// if the copy is damaged. Blocks.
    ///
    /// # Errors
    /// `to` cannot be written.
    pub fn extract(&self, disk: &dyn Disk, to: &Path) -> Result<bool, Error> {
        let failed = |source| Error::Io { action: "write", path: to.into(), source };
        let mut dirs = BTreeSet::from([to.join("log"), to.join("snapshots")]);
        for file in self.head.named_files() {
            if let Some(parent) = to.join(&file.path).parent() {
                dirs.insert(parent.to_owned());
            }
        }
        dirs.iter().try_for_each(|dir| disk.create_dir_all(dir)).map_err(failed)?;
        for file in self.head.named_files() {
            if let Err(error) = self.extract_file(file, disk, to).map_err(failed)? {
                let path = file.path_in(&self.volume.path.join(DIRECTORY));
                tracing::warn!(path = %path.display(), %error, "a copy of the metadata is damaged");
                return Ok(false);
            }
        }
        if let Err(error) = self.extract_journal(disk, to).map_err(failed)? {
            let path = self.volume.path.join(DIRECTORY);
            tracing::warn!(path = %path.display(), %error, "a copy of the metadata is damaged");
            return Ok(false);
        }
        dirs.iter().try_for_each(|dir| disk.sync_dir(dir)).map_err(failed)?;
        let label = &self.head.label;
        let mut history = label.position.history.clone();
        // The history records this takeover, as the checksum of the members from which it chose. If the replaced
        // directory turns up again and was being copied to those members, it counts as older instead of forked.
        let current_members = label.members.checksums().pop().unwrap_or(0);
        history.takeovers.push(current_members);
        let ended_at = Some(label.position.sequence);
        CopyRecord { history, ended_at, members: label.members.clone() }.save(disk, to)?;
        disk::replace_file(disk, &to.join(NodeIdentity::FILE), &label.identity).map_err(failed)?;
        Ok(true)
    }

    /// The outer error is one of writing, and the inner one says what is wrong with the copy.
    fn extract_file(
        &self,
        stored: &StoredFile,
        disk: &dyn Disk,
        to: &Path,
    ) -> io::Result<io::Result<()>> {
        let target = disk.open(&to.join(&stored.path), OpenMode::CreateNew)?;
        let mut extracted = StoredFile { length: 0, crc: 0, ..stored.clone() };
        // A failed write also ends the reading. It is kept apart, so that it does not count as damage.
        let mut written = Ok(());
        let path = stored.path_in(&self.volume.path.join(DIRECTORY));
        let read = self.volume.disk.open(&path, OpenMode::Read).and_then(|source| {
            let read = |offset, bytes| cut::read(&*source, offset, bytes);
            read_and_extend(&read, &mut extracted, stored.length, &mut |bytes, offset| {
                written = target.write_all_at(&[IoSlice::new(bytes)], offset);
                match &written {
                    Ok(()) => Ok(()),
                    Err(error) => Err(error.kind().into()),
                }
            })
        });
        written?;
        target.sync_data()?;
        if read.is_ok() && extracted != *stored {
            return Ok(Err(io::Error::other("it does not match its checksum")));
        }
        Ok(read)
    }

    /// Appends the journal to the last segment of the extracted log. The errors are those of [`Self::extract_file`].
    fn extract_journal(&self, disk: &dyn Disk, to: &Path) -> io::Result<io::Result<()>> {
        let Some(segment) = self.head.log.last() else { return Ok(Ok(())) };
        if self.journal_bytes == 0 {
            return Ok(Ok(()));
        }
        let copy = self.volume.path.join(DIRECTORY);
        let mut bytes = Vec::new();
        let collect = |more: &[u8]| bytes.extend_from_slice(more);
        let read = journal::replay(&*self.volume.disk, &copy, &mut self.head.clone(), collect);
        let Some(bytes) = bytes.get(..self.journal_bytes) else {
            return Ok(read.and(Err(io::Error::other("its journal has become shorter"))));
        };
        let target = disk.open(&to.join(&segment.path), OpenMode::ReadWrite)?;
        target.write_all_at(&[IoSlice::new(bytes)], segment.length)?;
        target.sync_data().map(Ok)
    }
}

/// What a server must do before it opens its metadata.
pub enum Start {
    /// Nothing: no copy knows more than the directory.
    Ordinary,
    /// Nothing, but all copies belong to another cluster than the directory does.
    OtherCluster(ClusterId),
    Takeover(Takeover),
}

/// The replacement of a node's directory by its newest copy.
pub struct Takeover {
    /// What is wrong with the directory, such as `is missing`.
    pub reason: String,
    /// Never empty; newest first.
    copies: Vec<FoundCopy>,
}

/// Decides whether the directory `dir` needs a takeover, given the result of [`find_copies`]. It does if it is missing,
/// has a damaged identity, or is older than the newest copy of its own cluster. A damaged log counts as empty, and so
/// as older. Blocks, and changes neither log nor state.
///
/// # Errors
/// The directory and a copy, or two copies, have forked. Or the directory cannot be read.
pub fn plan_start(disk: &dyn Disk, dir: &Path, mut copies: Vec<FoundCopy>) -> Result<Start, Error> {
    // A directory that never had copies needs no comparison.
    if copies.is_empty() && CopyRecord::read(disk, dir)?.is_none() {
        return check_no_takeover_began(disk, dir).map(|()| Start::Ordinary);
    }
    let own = OwnDirectory::read(disk, dir)?;
    let cluster = match &own {
        Ok(own) => own.identity.cluster,
        Err(_) => most_common_cluster(&copies),
    };
    let cluster_of_newest = copies.first().map(FoundCopy::cluster);
    copies.retain(|copy| Some(copy.cluster()) == cluster);
    let start_without_takeover = match cluster_of_newest {
        Some(other_cluster) if copies.is_empty() => Start::OtherCluster(other_cluster),
        _ => Start::Ordinary,
    };
    if let Ok(OwnDirectory { identity, .. }) = &own
        && (identity.has_peers || identity.joining)
    {
        // Copies that another node made are obsolete: the cluster has replaced that node.
        copies.retain(|copy| copy.position().node == identity.id);
    }
    let reason = match own {
        Err(reason) => reason,
        Ok(own) => {
            let is_older = copies.first().is_some_and(|newest| {
                own.position.compare(newest.position()) == Some(Ordering::Less)
            });
            if !is_older || CopyFault::OlderWins.is_planted() {
                check_no_fork(dir, &own.position, &copies)?;
                own.record_end(disk, dir)?;
                return Ok(start_without_takeover);
            }
            own.damage.unwrap_or_else(|| "is older than its copies".to_owned())
        }
    };
    // The directory needs a takeover. If there is no copy to take, the node opens whatever the directory has.
    let Some(newest) = copies.first() else {
        return check_no_takeover_began(disk, dir).map(|()| Start::Ordinary);
    };
    check_no_fork(&newest.volume().join(DIRECTORY), newest.position(), &copies)?;
    Ok(Start::Takeover(Takeover { reason, copies }))
}

fn most_common_cluster(copies: &[FoundCopy]) -> Option<ClusterId> {
    let count = |cluster| copies.iter().filter(|copy| copy.cluster() == cluster).count();
    copies.iter().map(FoundCopy::cluster).max_by_key(|cluster| count(*cluster))
}

/// The newest of several directories of one cluster, as a takeover to another disk leaves them. Passes over those that
/// are missing or unreadable, because [`plan_start`] still compares the result with the copies. Blocks.
///
/// # Errors
/// Two of the directories have forked.
pub fn newest_directory<'a>(
    disk: &dyn Disk,
    dirs: &'a [PathBuf],
) -> Result<Option<&'a PathBuf>, Error> {
    let mut found = Vec::new();
    for dir in dirs {
        if let Ok(Ok(own)) = OwnDirectory::read(disk, dir) {
            found.push((dir, own.position));
        }
    }
    found.sort_by_key(|(_, position)| Reverse(position.rank()));
    // A takeover raises the rank. But until it has served, it knows no more than the directory that it has replaced.
    let newest = found.iter().reduce(|newest, next| {
        if next.1.compare_directories(&newest.1).is_some_and(Ordering::is_ge) {
            next
        } else {
            newest
        }
    });
    let Some((newest, newest_position)) = newest else { return Ok(None) };
    let forked =
        found.iter().filter(|(_, other)| other.compare_directories(newest_position).is_none());
    let other_side = Vec::from_iter(forked.map(|(dir, _)| PathBuf::clone(dir)));
    if other_side.is_empty() {
        return Ok(Some(newest));
    }
    Err(Error::Forked { one_side: vec![PathBuf::clone(newest)], other_side })
}

/// Fails if a copy has forked from `newest`, the state in `path`. The error lists the directories of both sides.
fn check_no_fork(path: &Path, newest: &Position, copies: &[FoundCopy]) -> Result<(), Error> {
    let has_forked = |copy: &&FoundCopy| copy.position().compare(newest).is_none();
    let forked = Vec::from_iter(copies.iter().filter(has_forked));
    if forked.is_empty() || CopyFault::OlderWins.is_planted() {
        return Ok(());
    }
    // A copy from before the fork conflicts with neither side, and is not listed.
    let is_on_own_side = |copy: &&FoundCopy| {
        !has_forked(copy)
            && forked.iter().any(|other| other.position().compare(copy.position()).is_none())
    };
    let dir_of = |copy: &FoundCopy| copy.volume().join(DIRECTORY);
    let mut one_side = vec![path.to_owned()];
    one_side.extend(copies.iter().filter(is_on_own_side).map(dir_of).filter(|dir| dir != path));
    Err(Error::Forked { one_side, other_side: forked.into_iter().map(dir_of).collect() })
}

/// Fails on the remains of an interrupted takeover, which the node would take for a new directory.
fn check_no_takeover_began(disk: &dyn Disk, dir: &Path) -> Result<(), Error> {
    let exists = |name| disk.exists(&dir.join(name)).unwrap_or(false);
    if exists(BUILDING) && !exists(NodeIdentity::FILE) {
        let why = "the last start began to fill it from the copies on the data disks, and none of \
                   those is there now: mount the data disks, and start again";
        return Err(Error::Identity { path: dir.into(), why: why.to_owned() });
    }
    Ok(())
}

/// The node's own directory, as opposed to a copy.
struct OwnDirectory {
    identity: NodeIdentity,
    record: CopyRecord,
    position: Position,
    /// What is wrong with the log, which then counts as empty.
    damage: Option<String>,
}

impl OwnDirectory {
    /// The inner error says why the directory has no position.
    fn read(disk: &dyn Disk, dir: &Path) -> Result<Result<Self, String>, Error> {
        if NodeIdentity::is_garbled(disk, dir) {
            return Ok(Err(format!("has a damaged {}", NodeIdentity::FILE)));
        }
        let Some(identity) = NodeIdentity::read(disk, dir)? else {
            return Ok(Err("is missing".to_owned()));
        };
        let record = CopyRecord::read(disk, dir)?.unwrap_or_default();
        let path = dir.join("log");
        let (sequence, damage) = match wal::last_sequence(disk, &path) {
            Ok(sequence) => (sequence, None),
            Err(error @ wal::Error::Damaged { .. }) => {
                (0, Some(format!("cannot be used ({error})")))
            }
            Err(error) => return Err(Error::Log { path, source: error.into() }),
        };
        // What a failed start wrote to the log after `ended_at` must not make the directory look newer.
        let sequence = record.ended_at.map_or(sequence, |ended_at| ended_at.min(sequence));
        // `copied_to` lets a takeover from these members count as newer than this directory, instead of forked. That
        // presumes that replies waited for the copies, so that the copies lack only the last changes. If replies did
        // not wait, still nothing is destroyed: a takeover only sets the directory aside.
        let copied_to = record.members.checksums();
        let position =
            Position { node: identity.id, history: record.history.clone(), sequence, copied_to };
        Ok(Ok(Self { identity, record, position, damage }))
    }

    /// Saves where the log ends now ([`CopyRecord::ended_at`]), before this start writes to it. Keeps the value of an
    /// earlier start that failed, and saves nothing for a directory without boots or with a damaged log.
    fn record_end(self, disk: &dyn Disk, dir: &Path) -> Result<(), Error> {
        let lacks_end = self.record.history.has_boots() && self.record.ended_at.is_none();
        if !lacks_end || self.damage.is_some() {
            return Ok(());
        }
        let record = CopyRecord { ended_at: Some(self.position.sequence), ..self.record };
        match record.save(disk, dir) {
            // A full disk must not stop the start: the node frees its ballast only when it opens.
            Err(Error::Io { source, .. }) if disk::is_full(&source) => Ok(()),
            saved => saved,
        }
    }
}

impl Takeover {
    /// The copies, newest first.
    pub fn copies(&self) -> &[FoundCopy] {
        &self.copies
    }

    /// Whether the newest copy is known to have every copied change.
    pub fn has_quorum(&self) -> bool {
        has_quorum(&self.copies)
    }

    /// Fills `dir` from the newest intact copy, and returns that copy. What `dir` had moves into its subdirectory
    /// `aside`. `server_files` may be written beside `dir`. An interrupted call can be repeated. Blocks.
    ///
    /// # Errors
    /// Too few copies are intact, or `dir` cannot be written.
    pub fn run(
        &self,
        disk: &dyn Disk,
        dir: &Path,
        aside: &str,
        server_files: &[&str],
    ) -> Result<&FoundCopy, Error> {
        let failed =
            |source| Error::Io { action: "replace the metadata in", path: dir.into(), source };
        let building = dir.join(BUILDING);
        for copy in &self.copies {
            // If this is not the first copy, the newer ones were damaged, and may have been the only ones here with
            // some copied change. So this copy and the older ones must be a quorum by themselves. This copy goes first,
            // because `has_quorum` takes the list of members from the first.
            let is_no_newer =
                |other: &&FoundCopy| other.position().rank() <= copy.position().rank();
            let mut witnesses = vec![copy.clone()];
            witnesses.extend(self.copies.iter().filter(is_no_newer).cloned());
            if !has_quorum(&witnesses) {
                break;
            }
            remove_files(disk, &building).map_err(failed)?;
            if copy.extract(disk, &building)? {
                copy.write_server_files(disk, dir, server_files).map_err(failed)?;
                exchange_parts(disk, dir, &dir.join(aside)).map_err(failed)?;
                return Ok(copy);
            }
        }
        Err(Error::TooFewCopies { path: dir.into() })
    }
}

/// Whether enough members of the first copy's list are among the copies.
pub fn has_quorum(copies: &[FoundCopy]) -> bool {
    let Some(first) = copies.first() else { return false };
    let members = &first.head.label.members;
    let volumes = BTreeSet::from_iter(copies.iter().map(|copy| copy.head.volume.as_str()));
    let found_members = volumes.into_iter().filter(|volume| members.contains(volume)).count();
    found_members >= members.heads_needed() || CopyFault::TakeoverWithoutQuorum.is_planted()
}

/// Moves the old [`PARTS`] of `dir` into `aside`, and the new ones from [`BUILDING`] into `dir`.
fn exchange_parts(disk: &dyn Disk, dir: &Path, aside: &Path) -> io::Result<()> {
    let building = dir.join(BUILDING);
    let move_part = |name: &str, from: &Path, to: &Path| {
        if !disk.exists(&from.join(name))? {
            return Ok(());
        }
        disk.create_dir_all(to)?;
        disk.rename(&from.join(name), &to.join(name))?;
        disk.sync_dir(to)?;
        disk.sync_dir(from)
    };
    PARTS.iter().try_for_each(|name| move_part(name, dir, aside))?;
    PARTS.iter().rev().try_for_each(|name| move_part(name, &building, dir))?;
    // An empty directory that stays does no harm.
    let _ = disk.remove_dir(&building);
    Ok(())
}

/// Removes the files below a directory, if it exists.
fn remove_files(disk: &dyn Disk, dir: &Path) -> io::Result<()> {
    if !disk.exists(dir)? {
        return Ok(());
    }
    for entry in disk.read_dir(dir)? {
        let path = dir.join(entry.name);
        if entry.is_dir { remove_files(disk, &path)? } else { disk.remove_file(&path)? }
    }
    disk.sync_dir(dir)
}
