//! The naive model's writes: staged metachunks, commits and appends.

use super::{
    Container, Naive, NaiveRevision, Outcome, RevisionKind, StagedChunkMap, check_precondition,
    committed_response,
};
use crate::{
    ChunkMapSource, CommandResponse, Commit, CommitExtent, CommitMode, StagePage,
    tests::harness::extent_of,
};
use model::{BlobId, ErrorKind, Extent, Metachunk, Versioning};

impl Naive {
    pub(super) fn abort(&mut self, blob: &BlobId) -> Outcome {
        if self.blob_owners().contains_key(blob) {
            return Err(ErrorKind::Conflict);
        }
        match self.tombstones.iter().find(|((_, b), _)| b == blob) {
            Some((_, true)) => return Err(ErrorKind::Conflict),
            Some(_) => {}
            None => {
                self.tombstones.insert((self.time, *blob), false);
                self.staged.remove(blob);
            }
        }
        Ok(CommandResponse::Done)
    }

    pub(super) fn stage(&mut self, command: &StagePage) -> Outcome {
        let hidden = self.containers.get(&command.container).is_some_and(|c| c.hidden);
        let container = match hidden {
            true => self.snapshot_target(&command.container, None)?,
            false => self.writable(&command.container)?,
        };
        if container.incarnation != command.incarnation {
            return Err(ErrorKind::Conflict);
        }
        self.check_metachunks(&command.metachunks)?;
        if !self.can_commit(&command.blob) {
            return Err(ErrorKind::Conflict);
        }
        let new = StagedChunkMap { staged_at: self.time, pages: Vec::new() };
        let staged = self.staged.entry(command.blob).or_insert(new);
        if let Some(existing) = staged.pages.get(command.page as usize) {
            return if *existing == command.metachunks {
                Ok(CommandResponse::Done)
            } else {
                Err(ErrorKind::Conflict)
            };
        }
        let ended = staged.pages.last().is_some_and(|page| page.len() < 256);
        if ended || command.page as usize != staged.pages.len() {
            return Err(ErrorKind::Conflict);
        }
        staged.pages.push(command.metachunks.clone());
        Ok(CommandResponse::Done)
    }

    fn check_metachunks(&self, metachunks: &[Metachunk]) -> Result<(), ErrorKind> {
        if metachunks.is_empty() {
            return Err(ErrorKind::Invalid);
        }
        if metachunks.iter().any(|metachunk| metachunk.durable() < 3) {
            return Err(ErrorKind::Unavailable);
        }
        match metachunks.iter().any(|metachunk| metachunk.write.millis() < self.gc_watermark) {
            true => Err(ErrorKind::Conflict),
            false => Ok(()),
        }
    }

    /// The extents of a command, with the metachunks that were staged for them.
    pub(super) fn extents(
        &self,
        commit_extents: &[CommitExtent],
    ) -> Result<Vec<Extent>, ErrorKind> {
        let mut extents = Vec::<Extent>::new();
        let mut inline = 0;
        for commit_extent in commit_extents {
            if extents.iter().any(|e| e.blob == commit_extent.blob) {
                return Err(ErrorKind::Invalid);
            }
            let metachunks = match &commit_extent.chunk_map {
                ChunkMapSource::Inline(metachunks) => {
                    inline += metachunks.len();
                    metachunks.clone()
                }
                ChunkMapSource::Staged(count) => {
                    let staged = self.staged.get(&commit_extent.blob).ok_or(ErrorKind::Conflict)?;
                    let metachunks = staged.pages.concat();
                    if metachunks.len() as u32 != *count {
                        return Err(ErrorKind::Conflict);
                    }
                    metachunks
                }
            };
            self.check_metachunks(&metachunks)?;
            if !self.can_commit(&commit_extent.blob) {
                return Err(ErrorKind::Conflict);
            }
            let commit_extent = CommitExtent {
                chunk_map: ChunkMapSource::Inline(metachunks),
                ..commit_extent.clone()
            };
            extents.push(extent_of(&commit_extent));
        }
        if inline > 32 { Err(ErrorKind::Invalid) } else { Ok(extents) }
    }

    pub(super) fn commit(&mut self, command: &Commit) -> Outcome {
        if self.writable(&command.container)?.incarnation != command.incarnation {
            return Err(ErrorKind::Conflict);
        }
        let extents = self.extents(&command.extents)?;
        if extents.first().is_some_and(|e| e.blob != command.blob) {
            return Err(ErrorKind::Invalid);
        }
        if extents.is_empty() && !self.can_commit(&command.blob) {
            return Err(ErrorKind::Conflict);
        }
        if extents.iter().map(Extent::length).sum::<u64>() != command.size {
            return Err(ErrorKind::Invalid);
        }
        let container = self.container(&command.container)?.clone();
        if command.mode == CommitMode::Version && !container.versioning.keeps_versions() {
            return Err(ErrorKind::Conflict);
        }
        let latest = self.latest(&command.container, &command.object)?;
        check_precondition(&command.precondition, latest.as_ref(), self.expiry_clock)?;
        // From feature level 2 on, an expired version counts as absent.
        let is_reached = |at| self.level >= 2 && at * 1_000_000 <= self.expiry_clock;
        let is_expired = |v: &NaiveRevision| v.delete_at.is_some_and(is_reached);
        let live = latest.filter(|v| !v.is_marker() && !is_expired(v));
        if let (CommitMode::Append, Some(live)) = (command.mode, &live) {
            self.append(command, live, &extents)?;
        } else {
            if container.versioning == Versioning::Disabled && live.is_some() {
                return Err(ErrorKind::AlreadyExists);
            }
            self.check_content_id(
                &command.container,
                command.content.unwrap_or(command.blob.into()),
            )?;
            self.create(command, &container, &extents);
        }
        for extent in &extents {
            self.staged.remove(&extent.blob);
        }
        let after = self.container(&command.container)?;
        let (bytes, before) = (after.bytes(), container.bytes());
        if bytes > before && container.quota.is_some_and(|quota| bytes > quota) {
            return Err(ErrorKind::Exhausted);
        }
        let new_version = &after.objects[&command.object][0];
        Ok(committed_response(new_version, &extents))
    }

    fn create(&mut self, command: &Commit, container: &Container, extents: &[Extent]) {
        let version = self.next_version();
        let replaces = match container.versioning {
            Versioning::Suspended => true,
            Versioning::Disabled => self.level >= 2,
            _ => false,
        };
        if replaces && command.mode != CommitMode::Keep {
            self.remove_latest(&command.container, &command.object);
        }
        let stored = NaiveRevision {
            version,
            kind: RevisionKind::Data,
            blob: command.blob,
            content: command.content.unwrap_or(command.blob.into()),
            size: command.size,
            hash: command.hash,
            created: self.time,
            mime_type: command.mime_type.clone(),
            delete_at: command.delete_at,
            properties: command.properties.clone(),
            extents: extents.to_vec(),
        };
        self.insert(&command.container, &command.object, stored);
    }

    fn append(
        &mut self,
        command: &Commit,
        live: &NaiveRevision,
        extents: &[Extent],
    ) -> Result<(), ErrorKind> {
        if live.kind == RevisionKind::Drained {
            return Err(ErrorKind::Drained);
        }
        if command.content.is_some_and(|content| content != live.content) {
            return Err(ErrorKind::Conflict);
        }
        if extents.is_empty() {
            self.tombstones.insert((self.time, command.blob), true);
        }
        let container = self.container(&command.container)?;
        let stored = container.find(&command.object, live.version).ok_or(ErrorKind::Internal)?;
        if !extents.is_empty() {
            stored.hash = command.hash.filter(|_| stored.size == 0);
        }
        stored.size += command.size;
        stored.extents.extend(extents.iter().cloned());
        stored.properties.extend(command.properties.clone());
        stored.delete_at = command.delete_at.or(stored.delete_at);
        Ok(())
    }
}
