//! The packer's reads and writes of chunks.

use crate::format;
use bytes::Bytes;
use client::{
    Client,
    pack::{BlobReader, NewBlob, WrittenBlob},
};
use meta::packs::{Door, Placing, SmallContent};
use model::{Error, ErrorKind, Extent, ObjectName, Policy, PolicyName, SmallPlace, Subject};
use std::ops::Range;

/// The blobs of one partition.
pub(crate) struct Blobs {
    pub(crate) client: Client,
    pub(crate) door: Door,
}

impl Blobs {
    /// The policy that waiting contents get now, in the form of [`policy_of`].
    pub(crate) fn present_policy(&self, name: &PolicyName) -> Result<Policy, Error> {
        Ok(Policy { small: None, ..self.door.policy(name)? })
    }

    /// Writes a blob in the slot of `first`, reads it back, and finds each part at its offset. Without
    /// `object` it is a pack.
    pub(crate) async fn write(
        &self,
        placing: Placing,
        first: &SmallContent,
        object: Option<ObjectName>,
        parts: Vec<(u64, Bytes)>,
    ) -> Result<WrittenBlob, Error> {
        let slot = first.at.container.slot();
        let blob = NewBlob {
            account: first.account.clone(),
            container: first.container.clone(),
            object,
            pieces: format::padded(&parts),
            place: Box::new(move |count, avoid| placing.place(slot, count, avoid)),
        };
        let mut written = blob.write(&self.client).await?;
        // The contents are safe in their old places, so this is never *corrupt*.
        self.verify(&mut written, parts).await.map_err(|error| {
            Error::unavailable(format!("reading new chunks back failed: {error}"))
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
                    "other bytes were written at offset {offset}"
                )));
            }
        }
        written.leave_out(&reader.damages())
    }

    /// Reads contents of a pack, given by rising offset, in one pass. Their hashes are not checked.
    pub(crate) async fn read(
        &self,
        pack: &Extent,
        contents: &[SmallContent],
    ) -> Result<Vec<Bytes>, Error> {
        let (Some(first), Some(last)) = (contents.first(), contents.last()) else {
            return Ok(Vec::new());
        };
        let mut reader = self.open(pack, offset(first)?..offset(last)? + last.size)?;
        let mut all = Vec::with_capacity(contents.len());
        for content in contents {
            all.push(reader.read(offset(content)?, content.size).await?);
        }
        Ok(all)
    }

    /// Reads a whole blob.
    pub(crate) async fn read_all(&self, extent: &Extent) -> Result<Bytes, Error> {
        self.open(extent, 0..extent.length())?.read(0, extent.length()).await
    }

    fn open(&self, extent: &Extent, range: Range<u64>) -> Result<BlobReader, Error> {
        BlobReader::open(&self.client, extent, self.door.volumes(extent)?, range)
    }
}

/// The policy as it was defined when a pack was written. The pack's contents keep it wherever they move.
pub(crate) fn policy_of(pack: &Extent) -> Policy {
    let Extent { method, chunk_blocks, .. } = *pack;
    Policy { name: pack.policy.clone(), method, chunk_blocks, small: None }
}

fn offset(content: &SmallContent) -> Result<u64, Error> {
    match content.at.place {
        SmallPlace::Packed { offset, .. } => Ok(offset),
        SmallPlace::Waiting { .. } => {
            Err(Error::internal("a waiting content was looked for in a pack"))
        }
    }
}

/// Refuses bytes that are not those of a content.
pub(crate) fn check_hash(content: &SmallContent, bytes: &[u8]) -> Result<(), Error> {
    if bytes.len() as u64 == content.size && blake3::hash(bytes) == content.hash.0 {
        return Ok(());
    }
    metrics::counter!("cairn_pack_damaged_contents_total").increment(1);
    let SmallContent { account, container, at, .. } = content;
    let message = format!(
        "version {} of {account}/{container}/{} does not have the hash it was stored with: store the \
         object again, and delete this version",
        at.version, at.object
    );
    Err(Error::new(ErrorKind::Corrupt, Subject::Object, message))
}
