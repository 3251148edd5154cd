//! The *journal* of a copy of the metadata: the bytes that the log's last segment has gained since the newest head.
//!
//! A round that writes the log and then a head needs two syncs. A round that adds a record to the journal needs one. The
//! file is created full of zeros, so a record only overwrites blocks, and costs a hard disk one seek.
//!
//! The file has [`Record`]s in the frame and the encoding of a head, from its start up to the first that is torn or
//! belongs to another head. All functions block.

use super::{
    CopyFault,
    cut::{Cut, read},
    head::{FRAME_HEADER_BYTES, Head, frame, framed_length, unframe},
};
use disk::{Disk, OpenMode};
use serde::{Deserialize, Serialize};
use std::{
    io::{self, ErrorKind, IoSlice},
    path::{Path, PathBuf},
};

const FILE: &str = "journal";

/// A journal has between half of this size and all of it. The sizes differ, so that the copies do not all write their
/// next head at once, while replies wait.
const MAX_BYTES: u64 = if cfg!(test) { 4 << 10 } else { 4 << 20 };

/// A disk with less free space gets no journal.
const MIN_FREE_BYTES: u64 = 16 * MAX_BYTES;

#[derive(Serialize, Deserialize)]
struct Record<'a> {
    /// See [`head_id`].
    head: [u8; 32],
    /// The log sequence and the time of the cut, which replace those of the head.
    sequence: u64,
    time: u64,
    log: &'a [u8],
}

/// A journal that this process has created.
pub struct Journal {
    path: PathBuf,
    size: u64,
    /// Where the next record begins.
    offset: u64,
    head: [u8; 32],
    /// The length of the log's last segment, with the records so far.
    segment_length: u64,
}

impl Journal {
    pub fn path(copy: &Path) -> PathBuf {
        copy.join(FILE)
    }

    /// Creates the journal for a copy's newest head, durably. `None` if the disk is nearly full.
    pub fn create(disk: &dyn Disk, copy: &Path, head: &Head) -> io::Result<Option<Self>> {
        if disk.space(copy)?.free < MIN_FREE_BYTES {
            return Ok(None);
        }
        let size = MAX_BYTES - u64::from(crc32fast::hash(head.volume.as_bytes())) % (MAX_BYTES / 2);
        let path = Self::path(copy);
        let file = disk.open(&path, OpenMode::CreateNew)?;
        match file.write_all_at(&[IoSlice::new(&vec![0; size as usize])], 0) {
            Err(error) if disk::is_full(&error) => return disk.remove_file(&path).map(|()| None),
            written => written?,
        }
        file.sync_data()?;
        disk.sync_dir(copy)?;
        let mut journal = Self { path, size, offset: 0, head: [0; 32], segment_length: 0 };
        journal.restart(head)?;
        Ok(Some(journal))
    }

    /// Begins again at the start of the file, after a new head has become durable.
    pub fn restart(&mut self, head: &Head) -> io::Result<()> {
        self.offset = 0;
        self.head = head_id(head)?;
        self.segment_length = head.log.last().map_or(0, |segment| segment.length);
        Ok(())
    }

    /// Adds the new bytes of the cut's last segment, durably. Returns false if they do not fit.
    pub fn append(&mut self, disk: &dyn Disk, cut: &Cut) -> io::Result<bool> {
        let Some(segment) = cut.log.last() else { return Ok(false) };
        let room = self.size - self.offset;
        let bytes = segment.length.saturating_sub(self.segment_length);
        if bytes > room {
            return Ok(false);
        }
        let record = Record {
            head: self.head,
            sequence: cut.label.position.sequence,
            time: cut.label.time,
            log: &segment.read(self.segment_length, bytes)?,
        };
        let framed = frame(&postcard::to_vec(&record).map_err(io::Error::other)?);
        if framed.len() as u64 > room {
            return Ok(false);
        }
        let file = disk.open(&self.path, OpenMode::ReadWrite)?;
        if file.len()? != self.size {
            return Err(io::Error::other("the journal of the copy was truncated"));
        }
        file.write_all_at(&[IoSlice::new(&framed)], self.offset)?;
        if !CopyFault::UnsyncedJournal.is_planted() {
            file.sync_data()?;
        }
        self.offset += framed.len() as u64;
        self.segment_length += bytes;
        Ok(true)
    }
}

/// Advances the sequence and the time of a copy's newest head to those of its journal. `each` gets the bytes that follow
/// the head's last segment, in order.
pub fn replay(
    disk: &dyn Disk,
    copy: &Path,
    head: &mut Head,
    mut each: impl FnMut(&[u8]),
) -> io::Result<()> {
    let file = match disk.open(&Journal::path(copy), OpenMode::Read) {
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(()),
        opened => opened?,
    };
    let size = file.len()?.min(MAX_BYTES);
    let id = head_id(head)?;
    let mut offset = 0;
    while offset + FRAME_HEADER_BYTES <= size {
        let header = read(&*file, offset, FRAME_HEADER_BYTES)?;
        let Some(length) = framed_length(&header).filter(|length| offset + length <= size) else {
            break;
        };
        let framed = read(&*file, offset, length)?;
        let record =
            unframe(&framed).and_then(|(_, body)| postcard::from_bytes::<Record>(body).ok());
        let Some(record) = record.filter(|record| record.head == id) else { break };
        each(record.log);
        head.label.position.sequence = record.sequence;
        head.label.time = record.time;
        offset += length;
    }
    Ok(())
}

/// A hash of a head that [`replay`] does not change. It covers the random number of the boot, so that no object's bytes in
/// an old record can pass for a record.
fn head_id(head: &Head) -> io::Result<[u8; 32]> {
    let fields = (head.number, &head.label.position.history, &head.log);
    Ok(blake3::hash(&postcard::to_vec(&fields).map_err(io::Error::other)?).into())
}
