//! Incremental snapshots, which large partitions take.
//!
//! Such a snapshot has two files. `INDEX.N.snapshot` holds the short-lived records (inline data and recorded replies),
//! and is new each time. `N.base` holds all other records: a full copy, followed by the changes that later snapshots
//! appended.
//!
//! A partition retains two snapshots. A new snapshot extends the base of the older one, and replaces that snapshot. So
//! the two retained snapshots never share a file, and an interrupted append leaves both intact.

use super::{
    Meta, RETAINED, SnapshotDir, SnapshotFile,
    format::{self, BaseInfo, SnapshotEncoder, SnapshotFormat, damaged},
    index_in,
};
use crate::consensus::raft::changed_keys::{ChangedKeys, changes_after, is_in_base};
use disk::{File, OpenMode};
use kvstore::{Change, Pairs, Read, Store};
use std::{
    io,
    ops::{
        Bound::{Excluded, Included, Unbounded},
        RangeInclusive,
    },
    path::PathBuf,
    sync::Arc,
};

/// A base is not rewritten before it has grown by this much.
const MIN_GROWTH_BYTES: u64 = 64 << 10;

/// A store's size omits its newest records, which are in memory.
const UNCOUNTED_STORE_BYTES: u64 = 8 << 20;

/// A partition's state at one log index.
pub struct IncrementalSource {
    view: Box<dyn Read>,
    all: Pairs<'static>,
    short_lived: [Pairs<'static>; state::SHORT_LIVED_KINDS.len()],
    changed_keys: ChangedKeys,
    store_bytes: u64,
}

impl IncrementalSource {
    /// Nothing may write to the store during this call.
    pub fn of(store: &dyn Store, changed_keys: ChangedKeys) -> Self {
        let scan_kind = |kind| store.scan(Included(&[kind]), Excluded(&[kind + 1]));
        Self {
            view: store.snapshot(),
            all: store.scan(Unbounded, Unbounded),
            short_lived: state::SHORT_LIVED_KINDS.map(scan_kind),
            changed_keys,
            store_bytes: store.size(),
        }
    }
}

/// An open base file.
struct Base {
    number: u64,
    file: Arc<dyn File>,
    info: BaseInfo,
}

impl Base {
    fn append(&mut self, changes: impl Iterator<Item = io::Result<Change>>) -> io::Result<()> {
        let encoder = SnapshotEncoder::incremental(&Meta::default(), self.info)?;
        let (end, last_hash) = encoder.write(&*self.file, self.info.bytes, changes)?;
        self.info = BaseInfo { bytes: format::pad(&*self.file, end)?, last_hash, ..self.info };
        super::sync_for_verification(&*self.file)
    }

    /// Verifies the bytes after the part that is `known_intact`. Whenever the base file has grown by an eighth, the
    /// whole file is verified, because no other reader would detect bit rot.
    fn verify(&mut self, mut known_intact: BaseInfo) -> io::Result<()> {
        let is_scrub_due =
            self.info.bytes > self.info.scrubbed_bytes + self.info.scrubbed_bytes / 8;
        if is_scrub_due {
            known_intact = BaseInfo::default();
            self.info.scrubbed_bytes = self.info.bytes;
        }
        let read_at = |buf: &mut [u8], offset| self.file.read_at(buf, offset);
        format::scan_base(&read_at, known_intact, self.info, &mut |_, _| Ok(()))
    }

    /// Whether a new base would be much smaller than this one.
    fn is_bloated(&self, store_bytes: u64) -> bool {
        let BaseInfo { bytes, full_bytes, .. } = self.info;
        let is_larger_than_store = bytes > store_bytes + store_bytes / 4;
        // If the store compresses better than snapshots do, even a new base is larger than the store. So the base must
        // also have grown since its full copy.
        let has_grown = bytes > full_bytes + MIN_GROWTH_BYTES.max(full_bytes / 8);
        // Deletions shrink the store, but add little to a base.
        let has_store_shrunk = bytes > 2 * store_bytes + UNCOUNTED_STORE_BYTES;
        (is_larger_than_store && has_grown) || has_store_shrunk
    }
}

impl SnapshotDir {
    /// Writes a snapshot, verifies the new bytes by reading them back, and retains it.
    pub fn write_incremental(
        &self,
        meta: &Meta,
        source: IncrementalSource,
    ) -> io::Result<SnapshotFile> {
        let _writing = self.write_lock.lock();
        self.remove_unused_bases()?;
        let written = self.write_both_files(meta, source);
        // A snapshot that has filled the disk must return the space of its unfinished base.
        if written.as_ref().err().is_none_or(disk::is_full) {
            self.remove_unused_bases()?;
        }
        written
    }

    fn write_both_files(&self, meta: &Meta, source: IncrementalSource) -> io::Result<SnapshotFile> {
        let IncrementalSource { view, all, short_lived, changed_keys, store_bytes } = source;
        let usable_indexes = changed_keys.since..=meta.last_log_id.map_or(0, |id| id.index);
        let extended = match self.extend_older_base(view, usable_indexes, store_bytes) {
            Err(error) if !disk::is_full(&error) => {
                let dir = self.dir.display();
                tracing::error!(%dir, %error, "cannot extend the older snapshot: writing a full one");
                None
            }
            extended => extended?,
        };
        let base = match extended {
            Some(base) => {
                // The full scan is not needed, and would keep the store from deleting replaced files.
                drop(all);
                base
            }
            None => self.new_base(all)?,
        };

        let mut target = self.temporary("written")?;
        let pairs = format::as_changes(short_lived.into_iter().flatten());
        SnapshotEncoder::incremental(meta, base.info)?.write(&*target.file, 0, pairs)?;
        super::sync_for_verification(&*target.file)?;
        verify_first_file(&*target.file)?;
        target.base = Some((base.file, base.info.bytes));
        self.retain(target, meta, &format!("{}.snapshot", base.number))
    }

    /// Appends the changes since the older snapshot to its base, and verifies them. Returns `None` if a new base is
    /// needed. The store has recorded the changed keys only since some log index, so the older snapshot must be at one
    /// of the `usable_indexes`.
    ///
    /// Takes the view by value, to drop it before the long steps: a view keeps the store from deleting replaced files.
    fn extend_older_base(
        &self,
        view: Box<dyn Read>,
        usable_indexes: RangeInclusive<u64>,
        store_bytes: u64,
    ) -> io::Result<Option<Base>> {
        let Some((index, mut base)) = self.older_base()? else { return Ok(None) };
        if !usable_indexes.contains(&index) || base.is_bloated(store_bytes) {
            return Ok(None);
        }
        // The new snapshot will count as intact, so a base that this process has not verified yet is verified whole.
        let known_intact =
            if self.is_base_verified(base.number) { base.info } else { BaseInfo::default() };
        let retained_bytes = base.info.bytes;
        if let Err(error) = base.append(changes_after(&*view, index)) {
            // This only returns space: the next append overwrites any bytes that remain.
            let _ = base.file.set_len(retained_bytes);
            return Err(error);
        }
        drop(view);
        base.verify(known_intact)?;
        Ok(Some(base))
    }

    /// The log index and the base of the snapshot that the next one replaces.
    fn older_base(&self) -> io::Result<Option<(u64, Base)>> {
        let _guard = self.rename_lock.lock();
        let names = self.names()?;
        let Some(name) = names.iter().rev().nth(RETAINED - 1) else { return Ok(None) };
        let Some((index, number)) = index_in(name).zip(base_number(name)) else { return Ok(None) };
        let info = verify_first_file(&*self.disk.open(&self.dir.join(name), OpenMode::Read)?)?;
        let file = self.disk.open(&self.base_path(number), OpenMode::ReadWrite)?;
        if file.len()? < info.bytes {
            return Err(damaged("its base file is truncated"));
        }
        Ok(Some((index, Base { number, file, info })))
    }

    /// Writes and verifies a base with a full copy of the lasting records among `pairs`.
    fn new_base(&self, pairs: Pairs<'_>) -> io::Result<Base> {
        let entries = super::own_files(&*self.disk, &self.dir)?;
        let highest = entries.iter().filter_map(|entry| base_number(&entry.name)).max();
        let number = highest.unwrap_or(0) + 1;
        let file = self.disk.open(&self.base_path(number), OpenMode::CreateNew)?;
        self.sync()?;
        let mut base = Base { number, file, info: BaseInfo::default() };
        let lasting = pairs.filter(|pair| match pair {
            Ok((key, _)) => is_in_base(key),
            // An error has to reach the encoder.
            Err(_) => true,
        });
        base.append(format::as_changes(lasting))?;
        base.info.full_bytes = base.info.bytes;
        base.verify(BaseInfo::default())?;
        Ok(base)
    }

    /// Removes the base files of snapshots that were replaced or never finished. The caller holds `write_lock`.
    pub(super) fn remove_unused_bases(&self) -> io::Result<()> {
        let unused: Vec<_> = {
            let _guard = self.rename_lock.lock();
            let used: Vec<_> = self.names()?.iter().map(|name| base_number(name)).collect();
            let names =
                super::own_files(&*self.disk, &self.dir)?.into_iter().map(|entry| entry.name);
            names
                .filter(|name| name.ends_with(".base") && !used.contains(&base_number(name)))
                .collect()
        };
        unused.iter().try_for_each(|name| self.disk.remove_file(&self.dir.join(name)))
    }

    pub(super) fn base_path(&self, number: u64) -> PathBuf {
        self.dir.join(format!("{number}.base"))
    }
}

/// Verifies an `INDEX.N.snapshot` file, and returns what it says about its base.
fn verify_first_file(file: &dyn File) -> io::Result<BaseInfo> {
    let read_at = |buf: &mut [u8], offset| file.read_at(buf, offset);
    let section = format::scan_section(&read_at, &mut 0, &mut |_, _| Ok(()))?;
    match section.format {
        SnapshotFormat::Incremental => Ok(section.base),
        _ => Err(damaged("it has no base")),
    }
}

/// The `N` in the name `N.base` or `INDEX.N.snapshot`.
pub(super) fn base_number(name: &str) -> Option<u64> {
    name.strip_suffix(".base").or_else(|| name.split('.').nth(1))?.parse().ok()
}

#[cfg(test)]
mod tests;
