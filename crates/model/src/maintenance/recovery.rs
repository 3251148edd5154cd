//! The state of a cluster after a metadata restore, and the chunks that the recovery finds on the volumes.

use crate::{
    AccountName, BlobId, ChunkName, ContainerName, Error, Extent, MAX_CHUNK_BLOCKS, MAX_PARTS,
    Metachunk, Method, ObjectName, PolicyName, Slot, UploadId, Version, VolumeId,
};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// The account of the cluster's own objects. Only operators can access it.
pub const SYSTEM_ACCOUNT: &str = crate::PACKS_ACCOUNT;

/// The container of the system account that holds metadata backups.
pub const BACKUPS_CONTAINER: &str = "backups";

/// The last restore, as one partition records it. Times are microseconds since 1970.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Recovery {
    /// The cluster's generation: the time of the restore in seconds. A volume accepts control requests from one
    /// generation, and never returns to an earlier one.
    pub era: u64,
    /// When the backup started; 0 if there was none.
    pub backup: u64,
    /// The Raft log time of the restore.
    pub began: u64,
    /// When an operator allowed garbage collection to resume.
    pub finished: Option<u64>,
    /// Chunks that had moved since the backup, and are now referenced at their new locations.
    pub adopted: u64,
    /// The last complete scan of the volumes.
    pub pass: Option<RecoveryPass>,
}

/// The result of one scan of the volumes.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RecoveryPass {
    /// The volumes that listed all their chunks.
    pub volumes: BTreeSet<VolumeId>,
    /// The number of chunks on those volumes.
    pub chunks: u64,
    /// Chunks that the backup references on those volumes, but that are missing.
    pub missing: u64,
    /// Unclaimed chunks: those that the backup does not reference.
    pub unclaimed: u64,
    /// Unclaimed chunks that were written for containers with object lock.
    pub locked: u64,
    /// Unclaimed packs that could not be searched for objects that the backup references, and re-encoded blobs that
    /// hold data of an unreadable object but could not be adopted.
    pub unread_packs: u64,
}

/// Whether a partition has lost versions that an operator can drop. The order is that of the steps, the last first.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Losses {
    /// It has none.
    #[default]
    None,
    /// Only by giving up unread blobs.
    InUnreadBlobs,
    /// It has some, or will have if a volume does not return.
    Droppable,
}

/// What decides the steps of a recovery after the search.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RecoveryNote {
    /// The generation of the recovery.
    pub era: u64,
    /// In a data partition: what the last pass, or the last order to drop versions, has left.
    pub losses: Losses,
    /// In the directory: the volumes that had been searched when the last complete salvage began.
    pub salvaged: Option<BTreeSet<VolumeId>>,
}

/// The object information in a chunk's footer.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Label {
    /// The blob under which the bytes were first written.
    pub origin: BlobId,
    /// The content id that the bytes were written for. For a part, its upload and part number. For other
    /// re-encoded data, its version.
    pub content: BlobId,
    /// Bytes of object data in the metachunk.
    pub length: u64,
    /// As the metachunk's row has it.
    pub compression: Option<crate::Compression>,
    /// The policy.
    pub policy: PolicyName,
    /// The method.
    pub method: Method,
    /// The account.
    pub account: AccountName,
    /// The container.
    pub container: ContainerName,
    /// The object.
    pub object: ObjectName,
}

/// Whether a blob is encrypted, as its footers record it. Footers have no field for this. But a footer's content id and
/// origin begin with the same two slot bytes, so the mark is XORed into the second byte of the content id.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum EncryptionMark {
    /// The writer did not record it.
    Unknown = 0,
    /// Plaintext. If a pack has this mark, the pack's directory lists the objects in it that are encrypted.
    Plain = 1,
    /// Ciphertext, whose key is only in the metadata.
    Encrypted = 2,
}

impl EncryptionMark {
    /// The mark for a blob whose encryption state is known.
    pub fn new(is_encrypted: bool) -> Self {
        if is_encrypted { Self::Encrypted } else { Self::Plain }
    }

    /// Encodes this mark in the content id for a footer.
    pub fn apply(self, mut content: BlobId) -> BlobId {
        content.0[1] ^= self as u8;
        content
    }
}

/// What a footer records about the place of its data in an upload. Each mark is a bit that is XORed into the first byte
/// of the content id. Writers that predate the marks set none.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum FooterMark {
    /// The blob ends with this metachunk.
    Last = 1,
    /// The blob has another metachunk. A writer that does not know the length yet sets neither this mark nor `Last`.
    Continued = 2,
    /// The blob may hold only a piece of its version: appended data, the new end after a truncation, or a re-encoded
    /// extent among several.
    Piece = 4,
    /// The blob is a later copy of a part, so its write ids do not tell when the client uploaded the part.
    RewrittenPart = 8,
}

impl FooterMark {
    const ALL_BITS: u8 = 15;

    /// Encodes this mark in the content id for a footer.
    pub fn apply(self, mut content: BlobId) -> BlobId {
        content.0[0] ^= self as u8;
        content
    }
}

/// The end of a content id that holds the time of an upload.
const UPLOADED: &[u8; 6] = b"\xffupldd";

/// The end of the content id of re-encoded data.
const REENCODED: &[u8; 6] = b"\xffrecod";

impl Label {
    /// The content id of a part: the first 12 bytes of the upload's id, and the part number.
    pub fn content_of_part(UploadId(mut bytes): UploadId, number: u32) -> BlobId {
        bytes[12..].copy_from_slice(&number.to_be_bytes());
        BlobId(bytes)
    }

    /// The content id of re-encoded data of a version that has no parts.
    pub fn content_of_reencoded(slot: Slot, version: Version) -> BlobId {
        let mut bytes = [0; 14];
        bytes[..8].copy_from_slice(&version.0.to_be_bytes());
        bytes[8..].copy_from_slice(REENCODED);
        BlobId::new(slot, bytes)
    }

    /// Adds the log time, in microseconds since 1970, at which a metachunk was complete. Only a content id that repeats
    /// the id of its `blob` has room for that.
    pub fn content_with_time(mut content: BlobId, blob: BlobId, micros: u64) -> BlobId {
        if content.0[2..] == blob.0[2..] {
            content.0[2..10].copy_from_slice(&micros.to_be_bytes());
            content.0[10..].copy_from_slice(UPLOADED);
        }
        content
    }

    /// The time that [`Self::content_with_time`] has added.
    pub fn upload_time(&self) -> Option<u64> {
        Some(u64::from_be_bytes(*self.content.0.strip_suffix(UPLOADED)?.last_chunk()?))
    }

    /// The part number, if the blob is a part of a multipart upload.
    pub fn part_number(&self) -> Option<u32> {
        Some(u32::from_be_bytes(*self.content.0.last_chunk()?))
            .filter(|number| (1..=MAX_PARTS).contains(number))
    }

    /// The version, if the blob was written by re-encoding and is not a part.
    pub fn reencoded_version(&self) -> Option<Version> {
        Some(Version(u64::from_be_bytes(*self.content.0.strip_suffix(REENCODED)?.last_chunk()?)))
    }

    /// Whether the blob is encrypted.
    pub fn encryption(&self) -> EncryptionMark {
        match self.marks() {
            [_, 1] => EncryptionMark::Plain,
            [_, 2] => EncryptionMark::Encrypted,
            _ => EncryptionMark::Unknown,
        }
    }

    /// Whether the footer has this mark.
    pub fn has(&self, mark: FooterMark) -> bool {
        self.marks()[0] & mark as u8 != 0
    }

    /// The bits of the footer marks, and the encryption mark. Zeros if this release does not know the value.
    fn marks(&self) -> [u8; 2] {
        let marks = (self.content.slot().0 ^ self.origin.slot().0).to_be_bytes();
        if marks[0] <= FooterMark::ALL_BITS && marks[1] <= 2 { marks } else { [0; 2] }
    }
}

/// A blob reconstructed from its chunks' footers alone.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Remains {
    /// The label of its first metachunk that has one, with the content id of the last.
    pub label: Label,
    /// Its chunk map, without metachunks if too few chunks remain to read the blob. Only the marks of the label show
    /// whether metachunks are missing at the end.
    pub extent: Extent,
}

impl Remains {
    /// Assembles the sorted chunks of one blob. `describe` returns `None` for a chunk whose footer is damaged or
    /// missing. Returns `None` if that is true of all chunks.
    pub async fn gather<F: Future<Output = Result<Option<Label>, Error>>>(
        chunks: &[(ChunkName, VolumeId)],
        describe: impl Fn(ChunkName, VolumeId) -> F,
    ) -> Result<Option<Self>, Error> {
        let (mut first, mut metachunks, mut is_complete) = (None, Vec::new(), true);
        let by_metachunk: Vec<_> = chunks.chunk_by(|a, b| a.0.metachunk == b.0.metachunk).collect();
        for chunks in by_metachunk {
            let mut label_in_footer = None;
            for &(chunk, volume) in chunks {
                label_in_footer = describe(chunk, volume).await?;
                if label_in_footer.is_some() {
                    break;
                }
            }
            let Some(label) = label_in_footer else {
                is_complete = false;
                continue;
            };
            let metachunk = metachunk_from_chunks(chunks, &label);
            is_complete &= chunks[0].0.metachunk as usize == metachunks.len()
                && metachunk.durable() >= label.method.data();
            metachunks.push(metachunk);
            let content = label.content;
            first.get_or_insert(label).content = content;
        }
        Ok(first.map(|label| {
            let extent = Extent {
                blob: chunks[0].0.blob,
                origin: label.origin,
                policy: label.policy.clone(),
                method: label.method,
                chunk_blocks: MAX_CHUNK_BLOCKS,
                metachunks: if is_complete { metachunks } else { Vec::new() },
            };
            Self { label, extent }
        }))
    }

    /// When the first chunk was written, in milliseconds since 1970; `None` if the blob is unreadable.
    pub fn written(&self) -> Option<u64> {
        Some(self.extent.metachunks.first()?.write.millis())
    }

    /// As [`Self::written`], in microseconds and rounded up, so that it follows every change from before the upload.
    #[doc(hidden)]
    pub fn written_micros(&self) -> Option<u64> {
        Some((self.written()? + 1) * 1000)
    }
}

/// Builds the chunk locations of a metachunk from the newest chunk of each position.
fn metachunk_from_chunks(chunks: &[(ChunkName, VolumeId)], label: &Label) -> Metachunk {
    let write = chunks.iter().map(|entry| entry.0.write).fold(chunks[0].0.write, Ord::min);
    let volumes = vec![None; label.method.width()];
    let mut metachunk = Metachunk {
        length: label.length,
        write,
        volumes,
        rewritten: Vec::new(),
        compression: label.compression.clone(),
    };
    chunks.iter().for_each(|(chunk, volume)| metachunk.name(chunk, *volume));
    metachunk
}
