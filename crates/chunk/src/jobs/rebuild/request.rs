//! Rebuild requests.

use model::{BlobId, ChunkName, Error, MAX_WIDTH, Method, VolumeId, WriteId};
use proto::v1;
use std::time::Duration;
use stripe::{StoredFooter, StripeGeometry};

/// A chunk to rebuild.
#[derive(Debug, Clone)]
pub struct RebuildSpec {
    /// The target volume.
    pub volume: VolumeId,
    /// The chunk's new name.
    pub name: ChunkName,
    /// The blob under which the data was first written.
    pub origin: BlobId,
    /// The write id of the origin's committed chunk at this position, or 0 if it is on another volume.
    pub origin_write: WriteId,
    /// How the stripes were encoded.
    pub method: Method,
    /// The metachunk's length in bytes.
    pub length: u64,
    /// The chunks to read, the preferred first.
    pub sources: Vec<RebuildSource>,
    /// The timeout.
    pub deadline: Duration,
}

/// A chunk of the same metachunk to read from.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RebuildSource {
    pub name: ChunkName,
    /// The chunk's volume.
    pub volume: VolumeId,
    /// The server of that volume, `host:port`.
    pub address: String,
}

impl RebuildSpec {
    /// Whether the chunk itself is among the sources, under an older name.
    pub(super) fn has_replica_source(&self) -> bool {
        self.sources.iter().any(|source| source.name.position == self.name.position)
    }

    /// Whether a footer belongs to the target chunk.
    pub(super) fn matches_chunk(&self, footer: &StoredFooter) -> bool {
        footer.position == self.name.position && self.matches_metachunk(footer)
    }

    /// Whether a footer belongs to any chunk of the metachunk.
    pub(super) fn matches_metachunk(&self, footer: &StoredFooter) -> bool {
        (footer.origin, footer.metachunk, footer.length, footer.method)
            == (self.origin, self.name.metachunk, self.length, self.method)
    }

    /// The name prefixes of possible replicas: under the origin blob, and under this chunk's blob.
    pub(super) fn replica_prefixes(&self) -> Vec<String> {
        let ChunkName { blob, metachunk, position, .. } = self.name;
        let mut blobs = vec![self.origin, blob];
        blobs.dedup();
        blobs.iter().map(|blob| format!("{blob}.{metachunk}.{position}.")).collect()
    }
}

impl TryFrom<v1::RebuildChunkRequest> for RebuildSpec {
    type Error = Error;

    fn try_from(message: v1::RebuildChunkRequest) -> Result<Self, Error> {
        let name: ChunkName = message.chunk.parse()?;
        let method: Method = message.method.parse()?;
        let length = message.length;
        let width = method.width();
        if usize::from(name.position) >= width {
            return Err(Error::invalid(format!("{method} has no position {}", name.position)));
        }
        if length == 0 || StripeGeometry::new(method).stripes(length).is_none() {
            return Err(Error::invalid(format!("a metachunk cannot have the length {length}")));
        }
        let mut seen_positions = 0u32;
        let mut source = |m: v1::rebuild_chunk_request::Source| {
            let position = usize::try_from(m.position).unwrap_or(usize::MAX);
            if position >= width.min(MAX_WIDTH) || seen_positions >> position & 1 == 1 {
                return Err(Error::invalid(format!(
                    "source position {position} is out of range or repeated"
                )));
            }
            seen_positions |= 1 << position;
            let name = ChunkName { position: position as u8, write: WriteId(m.write), ..name };
            Ok(RebuildSource { name, volume: VolumeId(m.volume), address: m.address })
        };
        Ok(Self {
            volume: VolumeId(message.volume),
            origin: BlobId::try_from(&message.origin[..])?,
            origin_write: WriteId(message.origin_write.unwrap_or(0)),
            sources: message.sources.into_iter().map(&mut source).collect::<Result<_, _>>()?,
            deadline: Duration::from_millis(message.deadline),
            name,
            method,
            length,
        })
    }
}
