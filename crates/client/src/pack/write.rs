//! Writing a blob, and deciding whether its chunks stay.

use super::reported;
use crate::{
    Client, Damage, DamageKind, Error, Source, commit_outcome::abort, container::Place,
    leftovers::Leftovers, metachunk_writer::Placed, prepare::Prepared, writer::Placer,
    writing::Writing,
};
use boxed::boxed;
use bytes::Bytes;
use futures::{future::BoxFuture, stream};
use model::{
    AccountName, ContainerName, Extent, ObjectName, PACKS_ACCOUNT, PACKS_CONTAINER, VolumeId,
};
use proto::v1;
use std::{future::Future, io, sync::Arc};
use tokio::time::Instant;

/// Places so many metachunks of one blob, and avoids some volumes.
type PlaceRows =
    dyn Fn(u32, &[VolumeId]) -> Result<v1::PrepareResponse, model::Error> + Send + Sync;

/// A blob that is about to be written.
pub struct NewBlob {
    /// The account of `container`.
    pub account: AccountName,
    /// A container in the blob's slot. An abort finds the partition's leader by it, even if the
    /// container is gone.
    pub container: ContainerName,
    /// The object whose content the blob is; `None` for a pack.
    pub object: Option<ObjectName>,
    /// Its bytes.
    pub pieces: Vec<Bytes>,
    /// Places so many of its metachunks, and avoids some volumes.
    pub place: Box<PlaceRows>,
}

impl NewBlob {
    /// Writes it with its policy's quorum.
    #[boxed]
    pub async fn write(self, client: &Client) -> Result<WrittenBlob, model::Error> {
        let place = client.place(&self.account, &self.container);
        let leftovers = Arc::new(Leftovers::new(client.inner.servers.clone()));
        let extent = self.write_chunks(client, &leftovers).await.map_err(reported)?;
        Ok(WrittenBlob { extent, place, leftovers })
    }

    async fn write_chunks(
        self,
        client: &Client,
        leftovers: &Arc<Leftovers>,
    ) -> Result<Extent, Error> {
        let placer = LocalPlacer(self.place);
        let prepared = placer.prepare(1, &[])?;
        let (account, container, object) = match self.object {
            Some(object) => (self.account, self.container, object),
            None => (
                PACKS_ACCOUNT.parse()?,
                PACKS_CONTAINER.parse()?,
                prepared.blob.to_string().parse()?,
            ),
        };
        let length = self.pieces.iter().map(|piece| piece.len() as u64).sum();
        let pieces = stream::iter(self.pieces.into_iter().map(io::Result::Ok));
        let source = Source::stream(pieces).sized(length);
        let writing = Writing {
            client: &client.inner,
            place: &client.place(&account, &container),
            object: &object,
            prepared: &prepared,
            content: prepared.blob,
            leftovers,
            shrinks: false,
        };
        let writer = writing.writer(Arc::new(placer), Some(length), false)?;
        Ok(prepared.extent(Box::pin(writer.write_unhashed(source)).await?))
    }
}

struct LocalPlacer(Box<PlaceRows>);

impl LocalPlacer {
    fn prepare(&self, count: u32, avoid: &[VolumeId]) -> Result<Prepared, Error> {
        Prepared::new((self.0)(count, avoid)?, Instant::now())
    }
}

impl Placer for LocalPlacer {
    fn place(
        &self,
        count: u32,
        avoid: Vec<VolumeId>,
    ) -> BoxFuture<'static, Result<Vec<Placed>, Error>> {
        Box::pin(std::future::ready(self.prepare(count, &avoid).map(|it| it.placed)))
    }
}

/// A durable blob that no command names yet. Dropping it deletes its chunks.
pub struct WrittenBlob {
    extent: Extent,
    place: Place,
    leftovers: Arc<Leftovers>,
}

impl WrittenBlob {
    /// Its chunks.
    pub fn extent(&self) -> &Extent {
        &self.extent
    }

    /// Takes missing and corrupt chunks out of the table, so that storing it queues their repair.
    ///
    /// # Errors
    /// A metachunk is left with less than its quorum.
    pub fn leave_out(&mut self, damages: &[Damage]) -> Result<(), model::Error> {
        let wrong = damages.iter().filter(|damage| damage.kind != DamageKind::Slow);
        for Damage { chunk, volume, detail, .. } in wrong {
            let Some(row) = self.extent.metachunks.get_mut(chunk.metachunk as usize) else {
                continue;
            };
            row.volumes.iter_mut().filter(|it| **it == Some(*volume)).for_each(|it| *it = None);
            self.leftovers.disown(chunk);
            if row.durable() < self.extent.method.quorum() {
                return Err(model::Error::unavailable(format!(
                    "too few new chunks can be read back; check volume {volume}: {detail}"
                )));
            }
        }
        Ok(())
    }

    /// Awaits `store`, which proposes the commands that name the chunks and answers whether one of them
    /// was accepted. After any other outcome the blob is aborted, and its chunks are deleted only if that
    /// abort is granted.
    pub async fn conclude(
        self,
        store: impl Future<Output = Result<bool, model::Error>>,
    ) -> Result<bool, model::Error> {
        let chunks = self.leftovers.disarm();
        let outcome = store.await;
        if outcome != Ok(true) && abort(&self.place, &[self.extent.blob]).await.is_ok() {
            self.leftovers.restore(chunks);
            self.leftovers.tidy().await;
        } else {
            self.leftovers.restore_unnamed();
        }
        outcome
    }
}
