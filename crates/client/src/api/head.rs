//! Existence checks for objects, optionally including their chunks.

use crate::{
    Client, Error,
    api::locate::{LocatedExtents, chunk_maps},
    builder::{awaitable, names_revision},
    read::{
        locate::{LocateMode, LocatedRevision, fetch_metadata, locate_revision},
        small::{SmallLocation, metachunk_ranges},
        version::report_states,
    },
    rpc::{
        chunk_servers::{ChunkState, VolumeRef},
        container_handle::ContainerHandle,
        context::ClientContext,
    },
    write::chunk_copy::layout_of,
};
use futures::{StreamExt, TryStreamExt, stream};
use model::{
    AccountName, BlobId, ChunkName, ContainerName, Extent, Object, ObjectName, VolumeId, Which,
};
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

/// Maximum number of metachunks checked concurrently, each on all its chunk servers.
const MAX_CONCURRENT_METACHUNKS: usize = 8;

/// Maximum number of checks. A check restarts if its chunks were replaced meanwhile.
const MAX_ATTEMPTS: usize = 4;

/// How much must exist for an object to count as present. For a packed object, the servers fully verify the pack's
/// chunks. An object with inline data needs no chunks.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default)]
pub enum TrustLevel {
    /// Only the metadata. Chunks are not checked.
    #[default]
    Metadata,
    /// Enough chunks to read each metachunk. Only the end of each chunk is checked, so bit rot is not detected.
    Readable,
    /// Every chunk of every metachunk must be present. As with `Readable`, only the end of each chunk is checked.
    Complete,
}

impl Client {
    /// Returns whether an object exists, or an error if that cannot be determined. Returns false for a missing account
    /// or container, and for a delete marker. If chunks are checked, also returns false for an object whose data was
    /// discarded ([`Client::drain_object`]).
    ///
    /// Unlike S3's `HeadObject`, it returns no metadata: use [`Client::show_object`] for that.
    pub fn head_object(
        &self,
        account: &AccountName,
        container: &ContainerName,
        object: &ObjectName,
    ) -> HeadObject {
        HeadObject {
            client: self.inner.clone(),
            handle: self.handle(account, container),
            object: object.clone(),
            which: Which::Current,
            trust: TrustLevel::Metadata,
        }
    }
}

/// Returns whether an object exists when awaited.
#[must_use = "nothing happens until it is awaited"]
pub struct HeadObject {
    client: Arc<ClientContext>,
    handle: ContainerHandle,
    object: ObjectName,
    which: Which,
    trust: TrustLevel,
}

awaitable!(HeadObject => bool);
names_revision!(HeadObject);

impl HeadObject {
    /// Sets how much is checked. Defaults to the metadata only.
    pub fn trust(mut self, trust: TrustLevel) -> Self {
        self.trust = trust;
        self
    }

    async fn run(self) -> Result<bool, Error> {
        match self.exists().await {
            // The object's data was discarded, so there is nothing to read.
            Err(Error::Drained(_)) => Ok(false),
            Err(Error::NoSuchAccount(_) | Error::NoSuchContainer(_) | Error::NoSuchObject(_)) => {
                Ok(false)
            }
            outcome => outcome,
        }
    }

    async fn exists(&self) -> Result<bool, Error> {
        if self.trust == TrustLevel::Metadata {
            return Ok(!fetch_metadata(&self.handle, &self.object, self.which, false)
                .await?
                .entry
                .marker);
        }
        for _ in 0..MAX_ATTEMPTS {
            if let Some(exists) = self.check_chunks().await? {
                return Ok(exists);
            }
        }
        Err(Error::unavailable(format!(
            "{} keeps changing while it is checked: try again",
            self.object
        )))
    }

    /// Whether enough chunks are present. `None` if chunks are missing that the object may no longer need.
    async fn check_chunks(&self) -> Result<Option<bool>, Error> {
        let LocatedRevision { object, volumes, small, .. } =
            locate_revision(&self.handle, &self.object, self.which, LocateMode::ChunkStates)
                .await?;
        if object.entry.marker {
            return Ok(Some(false));
        }
        if let Some(small) = small {
            return self.check_small(&small, object.entry.size).map(Some);
        }
        let mut chunk_map_pages = chunk_maps(&self.handle, &object, volumes);
        while let Some(batch) = chunk_map_pages.try_next().await? {
            let checked: BTreeSet<_> = batch.0.iter().map(layout_of).collect();
            if !self.check_extents(&object, batch).await? {
                return Ok(self.current_layouts().await?.is_superset(&checked).then_some(false));
            }
        }
        Ok(Some(true))
    }

    async fn current_layouts(&self) -> Result<BTreeSet<(BlobId, usize)>, Error> {
        let LocatedRevision { object, volumes, .. } =
            locate_revision(&self.handle, &self.object, self.which, LocateMode::LocationOnly)
                .await?;
        let (mut pages, mut layouts) =
            (chunk_maps(&self.handle, &object, volumes), BTreeSet::new());
        while let Some((extents, _)) = pages.try_next().await? {
            layouts.extend(extents.iter().map(layout_of));
        }
        Ok(layouts)
    }

    fn check_small(&self, small: &SmallLocation, size: u64) -> Result<bool, Error> {
        let Some((pack, range)) = small.pack_range(size) else { return Ok(true) };
        for (number, _) in metachunk_ranges(pack, range) {
            let positions = 0..pack.method.width() as u8;
            let states: Vec<_> = positions.filter_map(|at| small.state(number, at)).collect();
            if !self.has_enough_chunks(&states, self.chunks_needed(pack), number)? {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// The number of chunks that each metachunk must have.
    fn chunks_needed(&self, extent: &Extent) -> usize {
        match self.trust {
            TrustLevel::Metadata => 0,
            TrustLevel::Readable => extent.method.data(),
            TrustLevel::Complete => extent.method.width(),
        }
    }

    async fn check_extents(
        &self,
        object: &Object,
        (extents, volumes): LocatedExtents,
    ) -> Result<bool, Error> {
        let volumes = volumes.into_iter().map(|v| (v.id, v)).collect();
        let mut checks = Vec::new();
        for extent in &extents {
            for number in 0..extent.metachunks.len() {
                checks.push(self.check_metachunk(object, extent, number as u32, &volumes));
            }
        }
        let mut results = stream::iter(checks).buffer_unordered(MAX_CONCURRENT_METACHUNKS);
        while let Some(present) = results.next().await {
            // One incomplete metachunk decides the result.
            if !present? {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// Whether enough chunks of a metachunk are present on their volumes.
    async fn check_metachunk(
        &self,
        object: &Object,
        extent: &Extent,
        number: u32,
        volumes: &BTreeMap<VolumeId, VolumeRef>,
    ) -> Result<bool, Error> {
        let Some(metachunk) = extent.metachunks.get(number as usize) else { return Ok(false) };
        let needed = self.chunks_needed(extent);
        let chunks: Vec<(&VolumeRef, ChunkName)> = (0u8..)
            .zip(&metachunk.volumes)
            .filter_map(|(position, volume)| {
                Some((volumes.get(&(*volume)?)?, extent.chunk_name(number, position)?))
            })
            .collect();
        if chunks.len() < needed {
            return Ok(false);
        }
        let checks =
            chunks.iter().map(|(volume, name)| self.client.chunk_servers.inspect(volume, name));
        let states = futures::future::join_all(checks).await;
        let are_enough = self.has_enough_chunks(&states, needed, number);
        let chunk_states =
            chunks.iter().zip(states).map(|(chunk, state)| (chunk.1, chunk.0.id, state)).collect();
        report_states(&self.handle, object, chunk_states).await;
        are_enough
    }

    /// Whether `needed` chunks of metachunk `number` are present. Fails if that depends on unresponsive servers.
    fn has_enough_chunks(
        &self,
        states: &[ChunkState],
        needed: usize,
        number: u32,
    ) -> Result<bool, Error> {
        let count =
            |predicate: fn(&ChunkState) -> bool| states.iter().filter(|s| predicate(s)).count();
        if count(|s| matches!(s, ChunkState::Present { .. })) >= needed {
            return Ok(true);
        }
        // Servers that did not respond might hold enough chunks.
        let unknown_reason = states.iter().find_map(|state| match state {
            ChunkState::Unknown { reason } => Some(reason),
            _ => None,
        });
        match unknown_reason {
            Some(reason)
                if count(|s| !matches!(s, ChunkState::Missing | ChunkState::Damaged { .. }))
                    >= needed =>
            {
                Err(Error::unavailable(format!(
                    "cannot determine whether enough chunks of metachunk {number} of {} are \
                     present: {reason}",
                    self.object
                )))
            }
            _ => Ok(false),
        }
    }
}
