//! Gives unreadable versions their data back from links that the metadata lacks.
//!
//! A rename, or a copy onto the same name, links the chunks and then deletes the old ones. The restored metadata has
//! only the old version. A link's footers keep the *addresses* of its bytes ([`BlobId::address`](model::BlobId::address)),
//! which identify them however often they were linked, and whatever name the footers have.

use crate::{
    orphan_blob::{self, Addresses},
    salvage::{
        Listed, ObjectPath, Reason,
        found::Found,
        survey::{CONCURRENT_NAMES, History, Survey},
    },
    segments::Segment,
};
use client::{Client, Error, OpenObject, Source};
use futures::{StreamExt, TryStreamExt, future::try_join_all, stream};
use model::{Extent, Version};
use std::{collections::BTreeMap, ops::Range};

/// An unreadable version, and where its bytes are.
pub struct Healing {
    path: ObjectPath,
    version: Version,
    /// Its time of modification, which shows that a version without a hash still has the planned size.
    modified: u64,
    /// The whole version, or each lost part with its number.
    parts: Vec<(Option<u32>, Vec<Piece>)>,
}

/// A range of a link's blob.
#[derive(Clone)]
struct Piece {
    extent: Extent,
    range: Range<u64>,
}

impl Piece {
    fn of(Segment { blob, start }: &Segment) -> Self {
        Self { extent: blob.extent.clone(), range: *start..blob.extent.length() }
    }

    /// The address of the first byte, and the number of bytes.
    fn span(&self) -> (u64, u64) {
        (self.extent.origin.address(self.range.start), self.length())
    }

    fn length(&self) -> u64 {
        self.range.end - self.range.start
    }
}

/// The readable bytes of links, by the address of the first.
struct Links(BTreeMap<u64, Piece>);

impl Links {
    fn new<'a>(found: impl Iterator<Item = &'a Found>) -> Self {
        let segments = found.filter(|it| it.copies.is_some()).flat_map(Found::segments);
        let mut pieces = Vec::from_iter(segments.filter(|it| it.is_readable()).map(Piece::of));
        // Of those with one address, the map keeps the last.
        pieces.sort_by_key(Piece::span);
        Self(pieces.into_iter().map(|piece| (piece.span().0, piece)).collect())
    }

    /// The pieces that have all bytes of these extents.
    fn find(&self, extents: &[Extent]) -> Option<Vec<Piece>> {
        let mut pieces = Vec::new();
        for extent in extents {
            let from = |blob: model::BlobId| self.find_span(blob.address(0), extent.length());
            // Re-encoding gives the bytes of a link the addresses of its own blob.
            pieces.extend(from(extent.origin).or_else(|| from(extent.blob))?);
        }
        Some(pieces)
    }

    fn find_span(&self, mut address: u64, mut length: u64) -> Option<Vec<Piece>> {
        let mut pieces = Vec::new();
        while length > 0 {
            let (first, Piece { extent, range }) = self.0.range(..=address).next_back()?;
            let start = range.start.checked_add(address - first).filter(|at| *at < range.end)?;
            let count = length.min(range.end - start);
            pieces.push(Piece { extent: extent.clone(), range: start..start + count });
            address = address.wrapping_add(count);
            length -= count;
        }
        Some(pieces)
    }
}

/// Finds the versions that can be healed, and notes in each copy which of them will have all its bytes.
pub async fn plan(client: &Client, survey: &mut Survey) -> Result<Vec<Healing>, Error> {
    let links = Links::new(survey.histories.iter().flat_map(|history| &history.found));
    let mut lost = Vec::from_iter(&survey.lost);
    lost.retain(|(path, version)| !may_be_replaced(&survey.histories, path, *version));
    let mut healings = Vec::new();
    for batch in lost.chunks(CONCURRENT_NAMES) {
        let mut lookups = Vec::new();
        for (path, version) in batch {
            lookups.push(Box::pin(Healing::find(client, &links, path, *version)));
        }
        healings.extend(try_join_all(lookups).await?.into_iter().flatten());
    }
    let mut holders = BTreeMap::new();
    for healing in &healings {
        holders.extend(healing.pieces().map(|piece| (piece.span(), &healing.path)));
    }
    for found in survey.histories.iter_mut().flat_map(|history| &mut history.found) {
        let holder = |segment| holders.get(&Piece::of(segment).span()).copied();
        let holders: Option<Vec<_>> = found.segments().iter().map(holder).collect();
        if let Some(copies) = &mut found.copies
            && let Some(holders) = holders
            && holders.iter().all(|path| *path == holders[0])
        {
            copies.returns_as = holders.first().copied().cloned();
        }
    }
    Ok(healings)
}

/// Whether a later upload may be put back in place of a version. Its bytes then need a copy of their own.
fn may_be_replaced(histories: &[History], path: &ObjectPath, version: Version) -> bool {
    let is_later_upload = |found: &Found| found.is_own_and_complete() && found.time >= version.0;
    let index = histories.binary_search_by(|history| history.path.cmp(path));
    index.is_ok_and(|index| histories[index].found.iter().any(is_later_upload))
}

impl Healing {
    /// Returns `None` unless the links make the whole version readable.
    async fn find(
        client: &Client,
        links: &Links,
        path: &ObjectPath,
        version: Version,
    ) -> Result<Option<Self>, Error> {
        let mut healing = Self { path: path.clone(), version, modified: 0, parts: Vec::new() };
        match healing.find_parts(client, links).await {
            Ok(is_whole) => Ok((is_whole && !healing.parts.is_empty()).then_some(healing)),
            // A client has removed the version since it was listed.
            Err(Error::NoSuchObject(_) | Error::NoSuchContainer(_) | Error::Drained(_)) => Ok(None),
            Err(error) => Err(error),
        }
    }

    async fn find_parts(&mut self, client: &Client, links: &Links) -> Result<bool, Error> {
        let ObjectPath { account, container, object } = &self.path;
        let placed = client.place_of_object(account, container, object).version(self.version);
        let located = placed.await?.located.object;
        let (entry, extents) = (&located.entry, located.extents());
        self.modified = entry.modified;
        if extents.is_empty() {
            return Ok(false);
        }
        if entry.parts.is_none() {
            self.parts.extend(links.find(extents).map(|pieces| (None, pieces)));
            // Only a hash proves that the bytes under a lock stay the same.
            return Ok(entry.hash.is_some() || entry.lock.is_empty());
        }
        let found = Vec::from_iter(extents.chunks(1).map(|extent| links.find(extent)));
        if found.iter().all(Option::is_none) {
            return Ok(false);
        }
        let opened = self.open(client).await?;
        let mut parts: Vec<_> = opened.parts(0..u64::MAX).try_collect().await?;
        parts.retain(|(_, part)| part.size > 0);
        for ((offset, part), pieces) in parts.into_iter().zip(found) {
            match pieces {
                Some(pieces) => self.parts.push((Some(part.number), pieces)),
                // An interrupted run may have healed it.
                None if is_readable(&opened, offset..offset + part.size).await => {}
                None => return Ok(false),
            }
        }
        Ok(true)
    }

    async fn open(&self, client: &Client) -> Result<OpenObject, Error> {
        let ObjectPath { account, container, object } = &self.path;
        let get = client.get_object(account, container, object).version(self.version);
        Box::pin(get.cipher_text().open()).await
    }

    fn pieces(&self) -> impl Iterator<Item = &Piece> {
        self.parts.iter().flat_map(|(_, pieces)| pieces)
    }

    /// Replaces the lost data. The metadata nodes compare its hash with the recorded one.
    pub async fn run(&self, client: &Client, addresses: &Addresses) -> Result<(), Listed> {
        self.write(client, addresses).await.map_err(|error| Listed {
            path: self.path.clone(),
            reason: Reason::Failed,
            bytes: self.pieces().map(Piece::length).sum(),
            time: self.version.0,
            detail: Some(error.to_string()),
        })
    }

    async fn write(&self, client: &Client, addresses: &Addresses) -> Result<(), Error> {
        let opened = self.open(client).await?;
        let object = opened.object();
        let bucket = client.replication(&self.path.account, &self.path.container);
        for (part, pieces) in &self.parts {
            let (client, addresses) = (client.clone(), addresses.clone());
            let bytes = stream::iter(pieces.clone()).flat_map(move |Piece { extent, range }| {
                orphan_blob::read_range(&client, &extent, range, &addresses)
            });
            let source = Source::stream(bytes).sized(pieces.iter().map(Piece::length).sum());
            bucket.heal(object, *part, self.modified, source).await?;
        }
        Ok(())
    }
}

async fn is_readable(object: &OpenObject, range: Range<u64>) -> bool {
    let Ok(download) = object.read(std::iter::once(range)) else { return false };
    download.try_for_each(|_| async { Ok(()) }).await.is_ok()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::salvage::found::{
        tests::{link, unmarked},
        uploads_in,
    };

    #[test]
    fn an_extent_is_found_only_if_links_have_each_of_its_bytes() {
        let source = unmarked(1, 100, 1);
        let segment = |offset, length| {
            let mut segment = unmarked(1, length, 1);
            segment.label.origin = source.label.origin.reencoded(offset, [9; 6]);
            segment.extent.origin = segment.label.origin;
            link(10 + offset as u8, &segment)
        };
        let ranges = |blobs| {
            let links = Links::new(uploads_in(blobs).iter());
            let pieces = links.find(std::slice::from_ref(&source.extent))?;
            Some(Vec::from_iter(pieces.iter().map(|it| (it.range.start, it.range.end))))
        };
        assert_eq!(ranges(vec![link(9, &source)]), Some(vec![(0, 100)]));
        assert_eq!(ranges(vec![segment(0, 60), segment(50, 70)]), Some(vec![(0, 60), (10, 50)]));
        assert_eq!(ranges(vec![segment(0, 60), segment(61, 39)]), None);
        assert_eq!(ranges(vec![link(9, &unmarked(2, 100, 1))]), None);
        assert_eq!(ranges(vec![source.clone()]), None, "only links count");
    }
}
