//! Applying planned changes at the replica, with the bytes as the source stores them.

use super::moves::Moves;
use crate::bucket::target::{JobError, SendError, Source};
use client::OpenObject;
use futures::{StreamExt, TryStreamExt, future::join_all, stream};
use model::{Encryption, FailureReason, ObjectName, ReplicationFailure, SmallBytes, UploadId};
use replication::{
    ByteStream, Change, Data, Encoding, Entry, EntryKind, MAX_INLINE_BYTES, PartInfo, Session,
    TransferKey, wire::BATCH_BYTES,
};
use std::{
    collections::{BTreeMap, BTreeSet},
    io, mem,
    ops::Range,
};

/// Maximum number of changes in a request. The replica may need a write of its log for each, and answers only at the end.
const BATCH_STEPS: usize = 256;

/// A planned change, with what the source's listing had of its data.
pub struct Step {
    pub change: Change,
    /// The sealed key of an encrypted version.
    pub key: Option<Encryption>,
    /// The stored bytes, if they are inline.
    pub inline: Option<SmallBytes>,
}

impl Step {
    /// Whether the data needs requests of its own.
    pub fn is_large(&self) -> bool {
        let is_small = |entry: &Entry| {
            entry.kind == EntryKind::Whole && entry.stored_size() <= MAX_INLINE_BYTES
        };
        !self.change.needs_data().is_none_or(is_small)
    }
}

/// The names of which a change has failed.
#[derive(Default)]
pub struct Failures {
    first: BTreeMap<ObjectName, ReplicationFailure>,
    stopped: BTreeSet<ObjectName>,
}

impl Failures {
    /// Whether the name's current version could not be set. Further changes might remove the only one that the replica
    /// can serve.
    pub fn has_stopped(&self, name: &ObjectName) -> bool {
        self.stopped.contains(name)
    }

    /// The first failure of a name.
    pub fn result_of(&self, name: &ObjectName) -> Result<(), SendError> {
        self.first.get(name).cloned().map(SendError::Failed).map_or(Ok(()), Err)
    }

    /// Records the failure of a change, unless it ends the turn.
    pub fn add(
        &mut self,
        name: &ObjectName,
        stops: bool,
        error: SendError,
    ) -> Result<(), JobError> {
        match error {
            SendError::Job(error) => return Err(error),
            SendError::Failed(failure) => self.first.entry(name.clone()).or_insert(failure),
        };
        self.stopped.extend(stops.then(|| name.clone()));
        Ok(())
    }
}

/// Writes a source's versions in a session.
#[derive(Clone, Copy)]
pub struct ReplicaWriter<'a> {
    pub source: &'a Source,
    /// The session at the replica.
    pub session: &'a Session,
    pub moves: &'a Moves,
}

impl ReplicaWriter<'_> {
    /// Applies steps, those of one name in order. Consecutive small ones share a request.
    pub async fn apply(self, steps: Vec<Step>, failures: &mut Failures) -> Result<(), JobError> {
        let (mut batch, mut bytes) = (Vec::new(), 0);
        for step in steps {
            if step.is_large() || bytes >= BATCH_BYTES as u64 || batch.len() >= BATCH_STEPS {
                self.apply_small(mem::take(&mut batch), failures).await?;
                bytes = 0;
            }
            let change = &step.change;
            if failures.has_stopped(&change.name) {
                continue;
            }
            if let Some(entry) = change.needs_data().filter(|_| step.is_large()) {
                if let Err(error) = Box::pin(self.apply_large(&step, entry)).await {
                    failures.add(&change.name, change.sets_current(), error)?;
                }
            } else {
                bytes += change.needs_data().map_or(0, Entry::stored_size);
                batch.push(step);
            }
        }
        self.apply_small(batch, failures).await
    }

    async fn apply_small(self, steps: Vec<Step>, failures: &mut Failures) -> Result<(), JobError> {
        let reads: Vec<_> = steps.iter().map(|step| self.read_small(step)).collect();
        let data = join_all(reads).await;
        let (mut batch, mut names) = (Vec::new(), Vec::new());
        for (Step { change, .. }, data) in steps.into_iter().zip(data) {
            match data {
                Err(error) => failures.add(&change.name, change.sets_current(), error)?,
                Ok(_) if failures.has_stopped(&change.name) => {}
                Ok(data) => {
                    names.push((change.name.clone(), change.sets_current()));
                    batch.push((change, data));
                }
            }
        }
        for ((name, stops), result) in names.into_iter().zip(self.session.sync(batch).await?) {
            result.or_else(|error| failures.add(&name, stops, error.into()))?;
        }
        Ok(())
    }

    async fn read_small(self, step: &Step) -> Result<Data, SendError> {
        let Some(entry) = step.change.needs_data() else { return Ok(Data::None) };
        let _slot = self.source.slot().await;
        let encoding = self.encoding(step).await?;
        let bytes = match &step.inline {
            Some(bytes) => bytes.clone(),
            None if entry.stored_size() == 0 => SmallBytes(Default::default()),
            None => SmallBytes(self.open(entry).await?.read(std::iter::once(0..))?.bytes().await?),
        };
        Ok(Data::Inline(encoding, bytes))
    }

    async fn apply_large(self, step: &Step, entry: &Entry) -> Result<(), SendError> {
        let (encoding, object) = (self.encoding(step).await?, self.open(entry).await?);
        let change = step.change.clone();
        if entry.kind == EntryKind::Whole {
            let data = read(&object, 0..entry.stored_size())?;
            return Ok(self.session.put(change, encoding, data).await?);
        }
        let upload = self.send_parts(entry, encoding, &object).await?;
        Ok(self.session.sync(vec![(change, Data::Parts(upload))]).await?.remove(0)?)
    }

    /// Sends the parts that no earlier attempt has stored.
    async fn send_parts(
        self,
        entry: &Entry,
        encoding: Encoding,
        object: &OpenObject,
    ) -> Result<UploadId, SendError> {
        let upload = self.session.upload(entry, encoding, false).await?;
        // A listing by byte range would miss empty parts.
        for ordinal in 1.. {
            let Some((offset, part)) = object.part(ordinal).await? else { break };
            if upload.parts.binary_search_by_key(&part.number, |stored| stored.number).is_ok() {
                continue;
            }
            let mut info = PartInfo::from(&part);
            if entry.cipher.is_some_and(|cipher| cipher.authenticated) {
                info.size = cipher::clear_size(part.size)
                    .ok_or_else(|| unreadable("an encrypted part has an invalid size"))?;
            }
            let data = read(object, offset..offset + part.size)?;
            self.session.put_part(entry, &upload, info, data).await?;
        }
        Ok(upload.id)
    }

    async fn encoding(self, step: &Step) -> Result<Encoding, SendError> {
        let Source { gateway, account, container, .. } = self.source;
        let key = gateway.transfer_key(account, container, &step.change.name, step.key.as_ref());
        let mut key = Box::pin(key).await;
        if let Ok(Some(TransferKey::Managed { key: secret, is_kms: true })) = key
            && let Some(sealed) = &step.key
        {
            key =
                Box::pin(gateway.name_kms_key(account, container, sealed, secret)).await.map(Some);
        }
        key.map(Encoding::Stored)
            .map_err(|error| unreadable(&format!("cannot open the object's key: {error}")))
    }

    /// Locates the stored bytes of a version, if they are still those that were listed.
    async fn open(self, entry: &Entry) -> Result<OpenObject, SendError> {
        let Source { client, account, container, .. } = self.source;
        let get = client.get_object(account, container, &entry.name).version(entry.version);
        let object = get.cipher_text().open().await?;
        let found = &object.object().entry;
        // Appends and truncations keep the content id, and drop the hash.
        let is_same = (found.content, found.hash) == (entry.content, entry.hash)
            && (entry.hash.is_some() || found.modified == entry.modified);
        if !is_same {
            return Err(unreadable("the version changed"));
        }
        // Before the transfer, so that no version at the replica lacks its hash here.
        Box::pin(self.source.stored_data().record_mirror_hash(&object)).await?;
        // The replica verifies the hash.
        Ok(object.without_hash_check())
    }
}

/// Streams a range of the stored bytes.
pub fn read(object: &OpenObject, range: Range<u64>) -> Result<ByteStream, SendError> {
    if range.is_empty() {
        return Ok(stream::empty().boxed());
    }
    Ok(object.read(std::iter::once(range.start..=range.end - 1))?.map_err(io::Error::other).boxed())
}

fn unreadable(message: &str) -> SendError {
    SendError::failed(FailureReason::Unreadable, message)
}
