//! The packer's reads and writes of chunks.

use crate::format;
use bytes::Bytes;
use client::{
    Client, Source,
    pack::{BlobReader, StreamedBlob, WrittenBlob},
    types::{Damage, DamageKind},
};
use futures::stream;
use meta::packs::{BlobPlacer, PartitionHandle, SmallObjectInfo};
use model::{
    EncryptionMark, Error, ErrorKind, Extent, Label, ObjectName, Policy, SmallPlace, Subject,
};
use std::{io, ops::Range};

/// Reads and writes blobs for one partition.
pub(crate) struct BlobAccess {
    pub(crate) client: Client,
    pub(crate) partition: PartitionHandle,
}

impl BlobAccess {
    /// Writes a blob in the hash slot of the container of `first`, reads it back, and checks each part at its offset.
    /// The blob holds the one unpacked `object`, or is a pack if that is `None`.
    pub(crate) async fn write(
        &self,
        placer: BlobPlacer,
        first: &SmallObjectInfo,
        object: Option<ObjectName>,
        parts: Vec<(u64, Bytes)>,
    ) -> Result<WrittenBlob, Error> {
        let slot = first.at.container.slot();
        // The version tells a salvage that an unpacked object is no new upload.
        let of_version = Label::content_of_reencoded(slot, first.at.version);
        let content =
            object.is_some().then(|| EncryptionMark::new(first.encrypted).apply(of_version));
        let pieces = format::padded(&parts);
        let length = pieces.iter().map(|piece| piece.len() as u64).sum();
        let blob = StreamedBlob {
            account: first.account.clone(),
            container: first.container.clone(),
            object,
            content,
            source: Source::stream(stream::iter(pieces.into_iter().map(io::Result::Ok)))
                .sized(length),
            hash: None,
            needs_all_chunks: false,
            place: Box::new(move |count, avoid| placer.place(slot, count, avoid)),
        };
        let mut written = blob.write(&self.client).await?;
        // The data is still intact at its old location, so report any error here as unavailable, never as corrupt.
        self.verify(&mut written, parts).await.map_err(|error| {
            Error::unavailable(format!("cannot read back the new chunks: {error}"))
        })?;
        Ok(written)
    }

    async fn verify(
        &self,
        written: &mut WrittenBlob,
        parts: Vec<(u64, Bytes)>,
    ) -> Result<(), Error> {
        let mut reader = self.open(written.extent(), 0..written.extent().length())?;
        for (offset, bytes) in parts {
            if !reader.has(offset, &bytes).await? {
                return Err(Error::internal(format!(
                    "the data at offset {offset} differs from what was written"
                )));
            }
        }
        written.leave_out(&reader.damages())
    }

    /// Reads objects from a pack in one pass. They must be sorted by offset. Their hashes are not checked.
    pub(crate) async fn read(
        &self,
        pack: &Extent,
        objects: &[SmallObjectInfo],
    ) -> Result<Vec<Bytes>, Error> {
        let (Some(first), Some(last)) = (objects.first(), objects.last()) else {
            return Ok(Vec::new());
        };
        let mut reader = self.open(pack, offset(first)?..offset(last)? + last.size)?;
        let reading = async {
            let mut data = Vec::with_capacity(objects.len());
            for object in objects {
                data.push(reader.read(offset(object)?, object.size).await?);
            }
            Ok::<_, Error>(data)
        };
        let data = reading.await;
        self.report_damage(reader.damages()).await;
        data
    }

    /// Reports damage before the data moves. Once the old chunks are deleted, the damage cannot be confirmed, and its
    /// volume would not be checked.
    pub(crate) async fn report_damage(&self, damages: Vec<Damage>) {
        let damaged = damages.into_iter().filter(|damage| damage.kind != DamageKind::Slow);
        let chunks: Vec<_> = damaged.map(|damage| (damage.chunk, damage.volume)).collect();
        if let Err(error) = self.partition.report_damage(&chunks).await {
            tracing::debug!(%error, "cannot report damaged chunks");
        }
    }

    /// Reads a whole blob.
    pub(crate) async fn read_all(&self, extent: &Extent) -> Result<Bytes, Error> {
        self.open(extent, 0..extent.length())?.read(0, extent.length()).await
    }

    pub(crate) fn open(&self, extent: &Extent, range: Range<u64>) -> Result<BlobReader, Error> {
        BlobReader::open(&self.client, extent, self.partition.volumes(extent)?, range)
    }
}

/// The policy as it was defined when a pack was written. The pack's objects keep it wherever they move.
pub(crate) fn policy_of(pack: &Extent) -> Policy {
    let Extent { method, chunk_blocks, .. } = *pack;
    Policy { name: pack.policy.clone(), method, chunk_blocks, small: None }
}

fn offset(object: &SmallObjectInfo) -> Result<u64, Error> {
    match object.at.location {
        SmallPlace::Packed { offset, .. } => Ok(offset),
        SmallPlace::Waiting { .. } => {
            Err(Error::internal("an inline object was requested from a pack"))
        }
    }
}

/// Checks data against the size and the hash of a small object.
pub(crate) fn check_hash(object: &SmallObjectInfo, bytes: &[u8]) -> Result<(), Error> {
    if bytes.len() as u64 == object.size && blake3::hash(bytes) == object.hash.0 {
        return Ok(());
    }
    metrics::counter!("cairn_pack_damaged_contents_total").increment(1);
    let SmallObjectInfo { account, container, at, .. } = object;
    let message = format!(
        "version {} of {account}/{container}/{} does not match the hash that it was stored \
         with: upload the object again, and delete this version",
        at.version, at.object
    );
    Err(Error::new(ErrorKind::Corrupt, Subject::Object, message))
}
