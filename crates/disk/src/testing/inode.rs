//! A file's data: its current state, and the state that would survive a power cut.

use super::random::Rng;

/// The number of bytes that a disk writes atomically.
const SECTOR: u64 = 512;

/// A change to a file.
pub enum FileChange {
    /// Writes bytes at an offset.
    Write(u64, Vec<u8>),
    /// Sets the length.
    Length(u64),
}

/// File data, implicitly padded with zeros up to `length`.
#[derive(Default, Clone)]
struct FileData {
    bytes: Vec<u8>,
    length: u64,
}

impl FileData {
    fn apply(&mut self, change: &FileChange) {
        match change {
            FileChange::Length(length) => {
                self.length = *length;
                self.bytes.truncate(*length as usize);
            }
            FileChange::Write(offset, data) => self.write(*offset, data),
        }
    }

    fn write(&mut self, offset: u64, data: &[u8]) {
        let (start, end) = (offset as usize, offset as usize + data.len());
        if self.bytes.len() < end {
            self.bytes.resize(end, 0);
        }
        self.bytes[start..end].copy_from_slice(data);
        self.length = self.length.max(end as u64);
    }

    /// Applies a change as a power cut may leave it: fully, not at all, a prefix, or some sectors.
    fn apply_torn(&mut self, change: &FileChange, rng: &mut Rng) {
        let FileChange::Write(offset, data) = change else {
            if rng.one_in(2) {
                self.apply(change);
            }
            return;
        };
        match rng.below(4) {
            0 => {}
            1 => self.apply(change),
            2 => self.write(*offset, &data[..rng.below(data.len() as u64 + 1) as usize]),
            _ => {
                let mut at = 0;
                while at < data.len() {
                    let sector_remainder = SECTOR - (offset + at as u64) % SECTOR;
                    let end = (at + sector_remainder as usize).min(data.len());
                    if rng.one_in(2) {
                        self.write(offset + at as u64, &data[at..end]);
                    }
                    at = end;
                }
            }
        }
    }
}

/// A file.
#[derive(Default)]
pub struct Inode {
    current: FileData,
    synced: FileData,
    unsynced: Vec<FileChange>,
}

impl Inode {
    /// Applies a change without syncing it.
    pub fn change(&mut self, change: FileChange) {
        self.current.apply(&change);
        self.unsynced.push(change);
    }

    /// Whether a change needs free space. Writes within the allocated length do not.
    pub fn needs_space(&self, change: &FileChange) -> bool {
        match change {
            FileChange::Write(offset, data) => offset + data.len() as u64 > self.current.length,
            FileChange::Length(length) => *length > self.current.length,
        }
    }

    /// Makes all changes durable.
    pub fn sync(&mut self) {
        for change in self.unsynced.drain(..) {
            self.synced.apply(&change);
        }
    }

    /// Whether all changes are durable.
    pub fn is_synced(&self) -> bool {
        self.unsynced.is_empty()
    }

    /// The durable bytes, without the zeros that a change of the length has added.
    pub fn synced_bytes(&self) -> Vec<u8> {
        self.synced.bytes.clone()
    }

    /// Whether an unsynced write contains these bytes.
    pub fn has_unsynced(&self, marker: &[u8]) -> bool {
        self.unsynced.iter().any(|change| match change {
            FileChange::Write(_, data) => data.windows(marker.len()).any(|bytes| bytes == marker),
            FileChange::Length(_) => false,
        })
    }

    /// A file with these bytes, synced.
    pub fn with_bytes(bytes: Vec<u8>) -> Self {
        let data = FileData { length: bytes.len() as u64, bytes };
        Self { current: data.clone(), synced: data, unsynced: Vec::new() }
    }

    /// Returns a fully synced copy.
    pub fn copy(&self) -> Self {
        Self { current: self.current.clone(), synced: self.current.clone(), unsynced: Vec::new() }
    }

    /// The file's length.
    pub fn len(&self) -> u64 {
        self.current.length
    }

    /// Reads until the buffer is full or the file ends.
    pub fn read(&self, buf: &mut [u8], offset: u64) -> usize {
        let count = (self.current.length.saturating_sub(offset)).min(buf.len() as u64) as usize;
        let bytes = self.current.bytes.get(offset as usize..).unwrap_or_default();
        let stored = bytes.len().min(count);
        buf[..stored].copy_from_slice(&bytes[..stored]);
        buf[stored..count].fill(0);
        count
    }

    /// Keeps the synced data and a random part of the unsynced changes.
    pub fn lose_power(&mut self, rng: &mut Rng) {
        for change in std::mem::take(&mut self.unsynced) {
            self.synced.apply_torn(&change, rng);
        }
        self.current = self.synced.clone();
    }

    /// Keeps only the synced data.
    pub fn discard_unsynced(&mut self) {
        self.unsynced.clear();
        self.current = self.synced.clone();
    }

    /// Flips one bit. Returns false if the file has no data.
    pub fn flip_bit(&mut self, bit: u64) -> bool {
        let bits = 8 * self.current.bytes.len().min(self.synced.bytes.len()) as u64;
        let Some(at) = bit.checked_rem(bits) else { return false };
        for file_data in [&mut self.current, &mut self.synced] {
            file_data.bytes[(at / 8) as usize] ^= 1 << (at % 8);
        }
        true
    }
}
