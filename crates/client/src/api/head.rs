//! Whether an object is there, as far as one wants to be sure.

use crate::{
    ChunkState, Client, Error, VolumeRef,
    changes::{awaitable, names_revision},
    client::Inner,
    container::Place,
    locate::{Found, Tables, Want, find, show, tables},
    small::{Small, rows},
};
use futures::{StreamExt, TryStreamExt, stream};
use model::{AccountName, ChunkName, ContainerName, Extent, ObjectName, VolumeId, Which};
use std::{collections::BTreeMap, sync::Arc};

/// Metachunks asked for at the same time, each at all its chunk servers.
const METACHUNKS_AT_ONCE: usize = 8;

/// What must be there for an object to count as present. For a packed content the chunks are those of
/// its pack, and their servers verify them whole. A content that waits in the metadata needs none.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default)]
pub enum TrustLevel {
    /// Its metadata; its chunks are not looked at.
    #[default]
    Metadata,
    /// Of each metachunk as many chunks as are needed to read it, by their ends: only who reads all
    /// of them knows that no bit is flipped.
    Readable,
    /// Every chunk of every metachunk, looked at in the same way.
    Complete,
}

impl Client {
    /// Whether an object is there: true or false for what is certain, an error where it cannot
    /// be found out. An account or a container that does not exist has no objects, and neither
    /// has a delete marker or a drained object content to read.
    pub fn head_object(
        &self,
        account: &AccountName,
        container: &ContainerName,
        object: &ObjectName,
    ) -> HeadObject {
        HeadObject {
            client: self.inner.clone(),
            place: self.place(account, container),
            object: object.clone(),
            which: Which::Current,
            trust: TrustLevel::Metadata,
        }
    }
}

/// Says whether an object is there when awaited.
#[must_use = "nothing happens until it is awaited"]
pub struct HeadObject {
    client: Arc<Inner>,
    place: Place,
    object: ObjectName,
    which: Which,
    trust: TrustLevel,
}

awaitable!(HeadObject => bool);
names_revision!(HeadObject);

impl HeadObject {
    /// What must be there; the metadata alone otherwise.
    pub fn trust(mut self, trust: TrustLevel) -> Self {
        self.trust = trust;
        self
    }

    async fn run(self) -> Result<bool, Error> {
        match self.is_complete().await {
            // There is nothing of it to read.
            Err(Error::Drained(_)) => Ok(false),
            Err(Error::NoSuchAccount(_) | Error::NoSuchContainer(_) | Error::NoSuchObject(_)) => {
                Ok(false)
            }
            outcome => outcome,
        }
    }

    async fn is_complete(&self) -> Result<bool, Error> {
        if self.trust == TrustLevel::Metadata {
            return Ok(!show(&self.place, &self.object, self.which, false).await?.entry.marker);
        }
        let Found { object, volumes, small } =
            find(&self.place, &self.object, self.which, Want::States).await?;
        if object.entry.marker {
            return Ok(false);
        }
        if let Some(small) = small {
            return self.is_small_there(&small, object.entry.size);
        }
        let mut tables = tables(&self.place, &object, volumes);
        while let Some(some) = tables.try_next().await? {
            if !self.are_there(some).await? {
                return Ok(false);
            }
        }
        Ok(true)
    }

    fn is_small_there(&self, small: &Small, size: u64) -> Result<bool, Error> {
        let Some((pack, range)) = small.in_pack(size) else { return Ok(true) };
        for (number, _) in rows(pack, range) {
            let positions = 0..pack.method.width() as u8;
            let states: Vec<_> = positions.filter_map(|at| small.state(number, at)).collect();
            if !self.are_enough(&states, self.needed(pack), number)? {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// Chunks of each metachunk that must be there.
    fn needed(&self, extent: &Extent) -> usize {
        match self.trust {
            TrustLevel::Metadata => 0,
            TrustLevel::Readable => extent.method.data(),
            TrustLevel::Complete => extent.method.width(),
        }
    }

    async fn are_there(&self, (extents, volumes): Tables) -> Result<bool, Error> {
        let volumes = volumes.into_iter().map(|v| (v.id, v)).collect();
        let mut asked = Vec::new();
        for extent in &extents {
            for number in 0..extent.metachunks.len() {
                asked.push(self.is_there(extent, number as u32, &volumes));
            }
        }
        let mut answers = stream::iter(asked).buffer_unordered(METACHUNKS_AT_ONCE);
        while let Some(there) = answers.next().await {
            // One metachunk that is not there is enough to know.
            if !there? {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// Whether enough chunks of a metachunk are where they should be.
    async fn is_there(
        &self,
        extent: &Extent,
        number: u32,
        volumes: &BTreeMap<VolumeId, VolumeRef>,
    ) -> Result<bool, Error> {
        let Some(row) = extent.metachunks.get(number as usize) else { return Ok(false) };
        let needed = self.needed(extent);
        let chunks: Vec<(&VolumeRef, ChunkName)> = (0u8..)
            .zip(&row.volumes)
            .filter_map(|(position, volume)| {
                Some((volumes.get(&(*volume)?)?, extent.chunk_name(number, position)?))
            })
            .collect();
        if chunks.len() < needed {
            return Ok(false);
        }
        let asked = chunks.iter().map(|(volume, name)| self.client.servers.inspect(volume, name));
        self.are_enough(&futures::future::join_all(asked).await, needed, number)
    }

    fn are_enough(&self, states: &[ChunkState], needed: usize, number: u32) -> Result<bool, Error> {
        let count = |is: fn(&ChunkState) -> bool| states.iter().filter(|s| is(s)).count();
        if count(|s| matches!(s, ChunkState::Present { .. })) >= needed {
            return Ok(true);
        }
        // Those that did not say might make the difference.
        let silent = states.iter().find_map(|state| match state {
            ChunkState::Unknown { reason } => Some(reason),
            _ => None,
        });
        match silent {
            Some(reason)
                if count(|s| !matches!(s, ChunkState::Missing | ChunkState::Damaged { .. }))
                    >= needed =>
            {
                Err(Error::unavailable(format!(
                    "metachunk {number} of {}: it cannot be said whether enough of its chunks \
                     are there: {reason}",
                    self.object
                )))
            }
            _ => Ok(false),
        }
    }
}
