//! The copy of the metadata on one volume. All functions block.
//!
//! A *round* brings the copy up to a *cut*, which is one consistent state of the node's directory. The round appends
//! the bytes that the copy's files lack, syncs them, and then writes a *head* that lists the files and their lengths.
//! Most rounds only add a record to the [journal].

use super::{
    CopyFault, DIRECTORY, VolumeDir,
    cut::{Cut, SourceFile, read},
    head::{Head, StoredFile, StoredSnapshot},
    history::Position,
    journal::{self, Journal},
};
use disk::{Disk, OpenMode};
use std::{
    collections::{BTreeMap, BTreeSet},
    io::{self, ErrorKind, IoSlice},
    path::{Path, PathBuf},
    sync::Arc,
};

/// A round copies this much of new snapshots, plus twice its bytes of log. Snapshots are no larger than the log between
/// them, so the rounds keep up.
const PIECE_BYTES: u64 = if cfg!(test) { 2 << 10 } else { 8 << 20 };

const BUFFER_BYTES: u64 = 1 << 20;

/// A file is synced after this many bytes, because other syncs on the disk would wait for a large one.
const SYNC_BYTES: u64 = 8 << 20;

/// Snapshot files, and each section of a base file, end with a hash and less than 4 KiB of padding. So two files that
/// share this many bytes up to the end of a section are equal up to there.
const TAIL_BYTES: u64 = 8 << 10;

/// The interval between verifications of a copy. Nothing else reads a copy, so nothing else would find damage.
const VERIFY_AFTER_MICROS: u64 = 30 * 24 * 3600 * 1_000_000;

/// What a round has achieved.
pub struct RoundResult {
    /// The index of each snapshot that the new head names; `None` if the copy is not complete enough for a head.
    pub snapshots: Option<BTreeMap<u32, u64>>,
    /// Whether another round with the same cut would do more.
    pub has_more: bool,
}

pub struct VolumeCopy {
    disk: Arc<dyn Disk>,
    volume: PathBuf,
    identity: String,
    dir: PathBuf,
    /// The newest head on the disk. Its files stay until another head is durable.
    head: Option<Head>,
    /// The bytes of the last head that this value wrote.
    written_head: Option<Vec<u8>>,
    /// The journal of that head.
    journal: Option<Journal>,
    /// The synced bytes of each file, by its path in the node's directory.
    files: BTreeMap<String, StoredFile>,
    snapshots: BTreeMap<u32, StoredSnapshot>,
    /// The names of all files in the directory, other than the heads.
    file_numbers: BTreeSet<u64>,
    next_number: u64,
    /// Whether the directory's entries are known to be durable.
    is_dir_synced: bool,
    verified_at: Option<u64>,
    /// The files that a running verification has yet to finish.
    unverified: Vec<UnverifiedFile>,
}

struct UnverifiedFile {
    expected: StoredFile,
    /// The length and the checksum of the bytes that were read so far.
    checked: StoredFile,
}

impl VolumeCopy {
    /// Reads a volume's copy, if it has one. Rounds append to its files only if the copy is an earlier state of the
    /// node's directory, which is now at `node_position`. Otherwise they copy everything again.
    pub fn open(volume: &VolumeDir, identity: &str, node_position: &Position) -> io::Result<Self> {
        let disk = &*volume.disk;
        let dir = volume.path.join(DIRECTORY);
        let entries = if disk.exists(&dir)? { disk.read_dir(&dir)? } else { Vec::new() };
        let file_numbers =
            BTreeSet::from_iter(entries.iter().filter_map(|entry| entry.name.parse().ok()));
        let mut head = Head::read_newest(disk, &dir)?;
        if let Some(head) = &mut head {
            // An unreadable journal must not prevent the round that replaces it.
            let _ = journal::replay(disk, &dir, head, |_| ());
        }
        let listed = head.iter().flat_map(Head::all_files).map(|file| file.number);
        let last_number = listed.chain(file_numbers.last().copied()).max().unwrap_or(0);
        let mut copy = Self {
            disk: volume.disk.clone(),
            volume: volume.path.clone(),
            identity: identity.to_owned(),
            dir,
            head,
            written_head: None,
            journal: None,
            files: BTreeMap::new(),
            snapshots: BTreeMap::new(),
            file_numbers,
            next_number: last_number.saturating_add(1),
            is_dir_synced: false,
            verified_at: None,
            unverified: Vec::new(),
        };
        if let Some(head) = &copy.head
            && head.label.position.is_ancestor_of(node_position)
            && head.all_files().all(|file| copy.has_length(file))
        {
            let files = head.log.iter().chain(&head.kept);
            copy.files = files.map(|file| (file.path.clone(), file.clone())).collect();
            copy.snapshots = head.snapshots.clone();
            copy.verified_at = Some(head.verified_at);
        }
        Ok(copy)
    }

    pub fn head(&self) -> Option<&Head> {
        self.head.as_ref()
    }

    pub fn is_empty(&self) -> bool {
        self.head.is_none() && self.file_numbers.is_empty()
    }

    fn has_length(&self, stored: &StoredFile) -> bool {
        let file = self.disk.open(&stored.path_in(&self.dir), OpenMode::Read);
        file.and_then(|file| file.len()).is_ok_and(|length| length >= stored.length)
    }

    /// Fails if the disk was unmounted or exchanged, or if somebody else has changed the head.
    fn check_disk(&self) -> io::Result<()> {
        let identity = disk::read_file(&*self.disk, &self.volume.join("volume.json"), 1 << 20)?;
        if !String::from_utf8_lossy(&identity).contains(&self.identity) {
            return Err(io::Error::other("another volume is there now"));
        }
        let Some((head, written)) = self.head.as_ref().zip(self.written_head.as_ref()) else {
            return Ok(());
        };
        let file = self.disk.open(&Head::path(&self.dir, head.number), OpenMode::Read)?;
        if read(&*file, 0, written.len() as u64)? != *written {
            return Err(io::Error::other("another program has changed the copy"));
        }
        Ok(())
    }

    /// Creates the directory, and syncs what a killed process may have left in the page cache.
    fn prepare_dir(&mut self) -> io::Result<()> {
        self.disk.create_dir(&self.dir)?;
        self.disk.sync_dir(&self.volume)?;
        if let Some(head) = &self.head {
            self.disk
                .open(&Head::path(&self.dir, head.number), OpenMode::ReadWrite)?
                .sync_data()?;
        }
        self.disk.sync_dir(&self.dir)?;
        self.is_dir_synced = true;
        Ok(())
    }

    /// Copies a piece of the cut's snapshots. If they suffice for a start, also copies the log and writes a head.
    ///
    /// After an error this value must be dropped.
    pub fn round(&mut self, cut: &Cut) -> io::Result<RoundResult> {
        self.check_disk()?;
        // Until this value has written a head, the directory may be missing, or unsynced from an earlier process.
        if self.written_head.is_none() && !self.is_dir_synced {
            self.prepare_dir()?;
            // A round that ran out of space has left files that no head lists.
            self.remove_unused_files()?;
        }
        self.verify_some(cut.label.time)?;
        self.forget_files_outside(cut);
        let sources = cut.files.snapshots.values().flat_map(|snapshot| &snapshot.files);
        let log_bytes: u64 = cut.log.iter().map(|file| self.missing_bytes(file)).sum();
        let snapshot_bytes: u64 = sources.map(|file| self.missing_bytes(file)).sum();
        // A first copy that cannot fit is not begun.
        if self.head.is_none() && self.disk.space(&self.dir)?.free < log_bytes + snapshot_bytes {
            return Err(ErrorKind::StorageFull.into());
        }
        let has_snapshots = self.copy_snapshots(cut, PIECE_BYTES + 2 * log_bytes)?;
        // A node can start from the copy only if each snapshot covers the entries that were purged from the log.
        let covers_purge = |(partition, purged): (&u32, &u64)| {
            self.snapshots.get(partition).is_some_and(|snapshot| snapshot.index >= *purged)
        };
        let can_start = cut.purged.iter().all(covers_purge);
        let mut snapshots = None;
        if can_start || CopyFault::HeadWithoutSnapshot.is_planted() {
            if !self.append_to_journal(cut)? {
                self.copy_log_and_write_head(cut)?;
            }
            let indexes =
                self.snapshots.iter().map(|(partition, stored)| (*partition, stored.index));
            snapshots = Some(indexes.collect());
        }
        self.remove_unused_files()?;
        Ok(RoundResult { snapshots, has_more: !has_snapshots || !self.unverified.is_empty() })
    }

    fn missing_bytes(&self, source: &SourceFile) -> u64 {
        source.length.saturating_sub(self.files.get(&source.path).map_or(0, |file| file.length))
    }

    fn forget_files_outside(&mut self, cut: &Cut) {
        let snapshots = cut.files.snapshots.values().flat_map(|snapshot| &snapshot.files);
        let paths = cut.log.iter().chain(snapshots).map(|file| &file.path);
        let paths = BTreeSet::from_iter(paths.chain(&cut.files.bases));
        self.files.retain(|path, _| paths.contains(path));
    }

    /// Copies up to `budget` bytes of the snapshots that are missing. Returns whether all are complete.
    fn copy_snapshots(&mut self, cut: &Cut, mut budget: u64) -> io::Result<bool> {
        for (partition, source) in &cut.files.snapshots {
            if self.snapshots.get(partition).is_some_and(|stored| stored.index >= source.index) {
                continue;
            }
            let mut files = Vec::new();
            for file in &source.files {
                self.forget_if_replaced(file)?;
                let bytes = self.missing_bytes(file).min(budget);
                budget -= bytes;
                let stored = self.append(file, bytes)?;
                if stored.length < file.length {
                    return Ok(false);
                }
                files.push(stored);
            }
            self.snapshots.insert(*partition, StoredSnapshot { index: source.index, files });
        }
        Ok(true)
    }

    /// Forgets the stored file at the path of `source`, unless it is a prefix of `source`. A new snapshot may reuse
    /// the name of an older file.
    fn forget_if_replaced(&mut self, source: &SourceFile) -> io::Result<()> {
        let Some(stored) = self.files.get(&source.path) else { return Ok(()) };
        let bytes = stored.length.min(TAIL_BYTES);
        let offset = stored.length - bytes;
        let file = self.disk.open(&stored.path_in(&self.dir), OpenMode::Read)?;
        let is_prefix = stored.length <= source.length
            && read(&*file, offset, bytes)? == source.read(offset, bytes)?;
        if !is_prefix {
            self.files.remove(&source.path);
        }
        Ok(())
    }

    /// Appends the next bytes of a file, and syncs them.
    fn append(&mut self, source: &SourceFile, bytes: u64) -> io::Result<StoredFile> {
        let (mut stored, mode) = match self.files.get(&source.path) {
            Some(stored) if bytes == 0 => return Ok(stored.clone()),
            Some(stored) => (stored.clone(), OpenMode::ReadWrite),
            None => (self.new_file(source), OpenMode::CreateNew),
        };
        let file = self.disk.open(&stored.path_in(&self.dir), mode)?;
        if file.len()? < stored.length {
            return Err(io::Error::other("a file of the copy was truncated"));
        }
        let end = stored.length + bytes;
        while stored.length < end {
            let piece_end = end.min(stored.length + SYNC_BYTES);
            let read_source = |offset, bytes| source.read(offset, bytes);
            read_and_extend(&read_source, &mut stored, piece_end, &mut |bytes, offset| {
                file.write_all_at(&[IoSlice::new(bytes)], offset)
            })?;
            if !CopyFault::UnsyncedFile.is_planted() {
                file.sync_data()?;
            }
        }
        self.files.insert(source.path.clone(), stored.clone());
        Ok(stored)
    }

    fn new_file(&mut self, source: &SourceFile) -> StoredFile {
        let number = self.next_number;
        self.next_number = number.saturating_add(1);
        self.file_numbers.insert(number);
        self.is_dir_synced = false;
        StoredFile { path: source.path.clone(), number, length: 0, crc: 0 }
    }

    /// Whether the newest head lists the same segments of the log as the cut.
    fn has_segments_of(&self, cut: &Cut) -> bool {
        let paths = cut.log.iter().map(|segment| &segment.path);
        self.head.as_ref().is_some_and(|head| head.log.iter().map(|file| &file.path).eq(paths))
    }

    /// Whether a new head would differ from `head` only by the end of the log's last segment.
    fn has_only_log_grown(&self, head: &Head, cut: &Cut) -> bool {
        let mut label = cut.label.clone();
        label.position.sequence = head.label.position.sequence;
        label.time = head.label.time;
        let mut closed_segments = cut.log.iter().rev().skip(1);
        let mut listed = head.log.iter().chain(&head.kept);
        label == head.label
            && self.has_segments_of(cut)
            && closed_segments.all(|segment| self.missing_bytes(segment) == 0)
            && self.files.len() == head.log.len() + head.kept.len()
            && listed.all(|file| self.files.get(&file.path) == Some(file))
            && self.snapshots == head.snapshots
            && self.verified_at == Some(head.verified_at)
    }

    /// Returns false if the cut needs a new head.
    fn append_to_journal(&mut self, cut: &Cut) -> io::Result<bool> {
        let Some(head) = &self.head else { return Ok(false) };
        if self.written_head.is_none() || !self.has_only_log_grown(head, cut) {
            return Ok(false);
        }
        if self.journal.is_none() {
            self.journal = Journal::create(&*self.disk, &self.dir, head)?;
        }
        self.journal.as_mut().map_or(Ok(false), |journal| journal.append(&*self.disk, cut))
    }

    fn remove_journal(&mut self) -> io::Result<()> {
        self.journal = None;
        remove_if_present(&*self.disk, &Journal::path(&self.dir))
    }

    fn copy_log_and_write_head(&mut self, cut: &Cut) -> io::Result<()> {
        let mut log = Vec::new();
        for segment in &cut.log {
            log.push(self.append(segment, self.missing_bytes(segment))?);
        }
        if !self.is_dir_synced {
            self.disk.sync_dir(&self.dir)?;
            self.is_dir_synced = true;
        }
        let kept = self.files.values().filter(|file| !log.contains(file)).cloned().collect();
        let head = Head {
            number: self.head.as_ref().map_or(0, |head| head.number + 1),
            volume: self.identity.clone(),
            label: cut.label.clone(),
            log,
            snapshots: self.snapshots.clone(),
            kept,
            verified_at: *self.verified_at.get_or_insert(cut.label.time),
        };
        self.written_head = Some(head.write(&*self.disk, &self.dir)?);
        let has_same_segments = self.has_segments_of(cut);
        let head = self.head.insert(head);
        match &mut self.journal {
            Some(journal) if has_same_segments => journal.restart(head),
            // Old records may have the bytes of deleted objects, which must go when the log is purged.
            _ => self.remove_journal(),
        }
    }

    fn files_in_use(&self) -> impl Iterator<Item = &StoredFile> {
        self.files.values().chain(self.snapshots.values().flat_map(|snapshot| &snapshot.files))
    }

    fn remove_unused_files(&mut self) -> io::Result<()> {
        let used = self.files_in_use().chain(self.head.iter().flat_map(Head::all_files));
        let used = BTreeSet::from_iter(used.map(|file| file.number));
        for number in self.file_numbers.extract_if(.., |number| !used.contains(number)) {
            remove_if_present(&*self.disk, &self.dir.join(number.to_string()))?;
        }
        Ok(())
    }

    /// Continues the monthly verification. After damage, the next rounds copy everything again.
    fn verify_some(&mut self, now: u64) -> io::Result<()> {
        let is_due = self.verified_at.is_some_and(|at| at.abs_diff(now) > VERIFY_AFTER_MICROS);
        if !is_due {
            return Ok(());
        }
        if self.unverified.is_empty() {
            self.unverified = self.files_to_verify();
        }
        let mut budget = PIECE_BYTES;
        while budget > 0
            && let Some(UnverifiedFile { expected, mut checked }) = self.unverified.pop()
        {
            let is_removed = !self.file_numbers.contains(&expected.number);
            if is_removed {
                continue;
            }
            let bytes = budget.min(expected.length - checked.length);
            let end = checked.length + bytes;
            budget -= bytes;
            let file = self.disk.open(&expected.path_in(&self.dir), OpenMode::Read);
            let outcome = file.and_then(|file| {
                let _ = file.uncache();
                let read_file = |offset, bytes| read(&*file, offset, bytes);
                read_and_extend(&read_file, &mut checked, end, &mut |_, _| Ok(()))
            });
            if outcome.is_ok() && end < expected.length {
                self.unverified.push(UnverifiedFile { expected, checked });
            } else if checked != expected {
                // A failed read ends here too, because it leaves `checked` too short.
                tracing::warn!(path = %self.dir.display(), "a copy of the metadata is damaged: writing it again");
                self.files.clear();
                self.snapshots.clear();
                self.unverified.clear();
            }
        }
        if self.unverified.is_empty() {
            self.verified_at = Some(now);
        }
        Ok(())
    }

    /// The files in use, each once for every length at which it has a checksum.
    fn files_to_verify(&self) -> Vec<UnverifiedFile> {
        let distinct =
            BTreeMap::from_iter(self.files_in_use().map(|file| ((file.number, file.length), file)));
        let unverified = distinct.into_values().map(|file| UnverifiedFile {
            expected: file.clone(),
            checked: StoredFile { length: 0, crc: 0, ..file.clone() },
        });
        unverified.collect()
    }

    /// Removes the copy.
    pub fn erase(&mut self) -> io::Result<()> {
        self.check_disk()?;
        if !self.disk.exists(&self.dir)? {
            return Ok(());
        }
        // The older head goes first, or a crash could leave it as the newest. The two head files alternate, so the
        // older head is in the file of the next one.
        let newest = self.head.take().map_or(0, |head| head.number);
        for number in [newest + 1, newest] {
            remove_if_present(&*self.disk, &Head::path(&self.dir, number))?;
            self.disk.sync_dir(&self.dir)?;
        }
        self.files.clear();
        self.snapshots.clear();
        self.remove_journal()?;
        self.remove_unused_files()
    }
}

fn remove_if_present(disk: &dyn Disk, path: &Path) -> io::Result<()> {
    match disk.remove_file(path) {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(()),
        removed => removed,
    }
}

/// Reads a file from the end of `part` up to `end`, and adds the bytes to the length and the checksum of `part`. `each`
/// gets the bytes with their offsets. `read` takes an offset and a length.
pub(super) fn read_and_extend(
    read: &dyn Fn(u64, u64) -> io::Result<Vec<u8>>,
    part: &mut StoredFile,
    end: u64,
    each: &mut dyn FnMut(&[u8], u64) -> io::Result<()>,
) -> io::Result<()> {
    while part.length < end {
        let bytes = read(part.length, BUFFER_BYTES.min(end - part.length))?;
        each(&bytes, part.length)?;
        let mut hasher = crc32fast::Hasher::new_with_initial(part.crc);
        hasher.update(&bytes);
        part.crc = hasher.finalize();
        part.length += bytes.len() as u64;
    }
    Ok(())
}
