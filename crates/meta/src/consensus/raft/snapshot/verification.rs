//! Verifies the snapshots that an earlier process has written.
//!
//! A verification reads the whole snapshot, which would delay every start. So it is put off until the snapshot matters:
//! a store is rebuilt from it, the log is purged up to it, or a follower has rejected it.
//!
//! A damaged snapshot is *set aside*: renamed to `NAME.damaged`. An incremental snapshot continues in a second file,
//! its *base*, whose number is in the snapshot's name. `rename_lock` keeps snapshots from being renamed or deleted, and
//! `write_lock` keeps bases from being written.

use super::{Meta, RETAINED, SnapshotDir, SnapshotFile, base_number, format, index_in};
use disk::OpenMode;
use std::{collections::BTreeMap, io, path::PathBuf};

/// What this process knows about a partition's snapshots.
#[derive(Default)]
pub(super) struct Verifications {
    /// The snapshots that passed, so that none is read twice. Openraft requests a snapshot on every attempt to reach a
    /// follower that needs one, and applies no entries until the request returns.
    pub(super) intact: BTreeMap<PathBuf, Meta>,
    /// Whether the use of a snapshot has failed. None is presumed intact from then on.
    has_doubts: bool,
}

impl Verifications {
    pub(super) fn doubt_all(&mut self) {
        *self = Self { intact: BTreeMap::new(), has_doubts: true };
    }
}

impl SnapshotDir {
    /// The newest snapshot, of which only the header was read. The header has no checksum of its own, so the caller
    /// must confirm its log id. `None` if there is no snapshot, or if there is a reason to doubt it.
    pub fn presumed_newest(&self) -> io::Result<Option<(Meta, SnapshotFile)>> {
        let _guard = self.rename_lock.lock();
        let Some(name) = self.names()?.pop() else { return Ok(None) };
        let file = self.open_snapshot(&name)?;
        if self.verified.lock().has_doubts || file.lacks_base(&name) {
            return Ok(None);
        }
        let header = format::read_header(&|buf, offset| file.read_at(buf, offset));
        let Ok(header) = header else { return Ok(None) };
        let Ok(meta) = postcard::from_bytes::<Meta>(&header) else { return Ok(None) };
        let matches_name = meta.last_log_id.map(|id| id.index) == index_in(&name);
        Ok(matches_name.then_some((meta, file)))
    }

    /// The newest intact snapshot. Newer ones that are damaged are set aside.
    pub fn newest(&self) -> io::Result<Option<(Meta, SnapshotFile)>> {
        loop {
            let (name, file) = {
                let _guard = self.rename_lock.lock();
                let Some(name) = self.names()?.pop() else { return Ok(None) };
                let file = self.open_snapshot(&name)?;
                (name, file)
            };
            if let Some(meta) = self.verify_or_set_aside(&name, &file)? {
                return Ok(Some((meta, file)));
            }
        }
    }

    /// Verifies the retained snapshots that this process has not verified yet. Returns whether enough are intact for a
    /// purge of the log.
    pub fn verify_retained(&self) -> io::Result<bool> {
        loop {
            let names = self.names()?;
            let count = names.len();
            let is_unverified =
                |name: &String| !self.verified.lock().intact.contains_key(&self.dir.join(name));
            let Some(name) = names.into_iter().find(is_unverified) else {
                return Ok(count >= RETAINED);
            };
            // A new snapshot must not extend a base that is about to be found damaged.
            let _writing = self.write_lock.lock();
            match self.open_snapshot(&name) {
                Ok(file) => drop(self.verify_or_set_aside(&name, &file)?),
                // A newer snapshot has replaced this one.
                Err(_) if !self.names()?.contains(&name) => {}
                Err(error) => return Err(error),
            }
        }
    }

    /// Whether a snapshot with this base has passed.
    pub(super) fn is_base_verified(&self, number: u64) -> bool {
        let verified = self.verified.lock();
        let mut names = verified.intact.keys().filter_map(|path| path.file_name()?.to_str());
        names.any(|name| base_number(name) == Some(number))
    }

    fn open_snapshot(&self, name: &str) -> io::Result<SnapshotFile> {
        let path = self.dir.join(name);
        let file = self.disk.open(&path, OpenMode::Read)?;
        let mut base = None;
        if let Some(number) = base_number(name) {
            match self.disk.open(&self.base_path(number), OpenMode::Read) {
                Ok(base_file) => {
                    let bytes = base_file.len()?;
                    base = Some((base_file, bytes));
                }
                // A snapshot whose base is missing fails the verification.
                Err(error) if error.kind() == io::ErrorKind::NotFound => {}
                Err(error) => return Err(error),
            }
        }
        let disk = self.disk.clone();
        let verified = self.verified.clone();
        Ok(SnapshotFile { disk, path, file, base, verified, _temporary: None })
    }

    /// Returns the metadata of an intact snapshot. A damaged one is logged and set aside: nothing may depend on it,
    /// least of all a log purge.
    fn verify_or_set_aside(&self, name: &str, file: &SnapshotFile) -> io::Result<Option<Meta>> {
        let path = &file.path;
        // An earlier verification no longer counts if the base is gone.
        if file.lacks_base(name) {
            self.verified.lock().intact.remove(path);
        }
        if let Some(meta) = self.verified.lock().intact.get(path) {
            return Ok(Some(meta.clone()));
        }
        // The scan runs without `rename_lock`, because the task that copies the metadata to the data disks would wait
        // for that lock. So the file may have been removed or replaced by the time it ends.
        let scanned = file.scan(&mut |_, _| Ok(()));
        let _guard = self.rename_lock.lock();
        let is_retained = self.disk.exists(path)?;
        match scanned {
            Ok(meta) => {
                if is_retained {
                    self.verified.lock().intact.insert(path.clone(), meta.clone());
                }
                Ok(Some(meta))
            }
            Err(error) => {
                tracing::error!(path = %path.display(), %error, "a snapshot is damaged");
                // A new snapshot of the same index may have taken the name meanwhile.
                let is_replaced = self.verified.lock().intact.contains_key(path);
                if is_retained && !is_replaced {
                    self.disk.rename(path, &self.dir.join(format!("{name}.damaged")))?;
                }
                Ok(None)
            }
        }
    }
}

impl SnapshotFile {
    fn lacks_base(&self, name: &str) -> bool {
        base_number(name).is_some() && self.base.is_none()
    }
}
