//! Applies changes to a replica's objects.

use super::{
    body::{BodyReader, IncomingBytes},
    error::{ReplicaError, Result},
    session::SessionCall,
};
use audit::{Event, Kind, Outcome};
use client::{SyncData, SyncObject, requests::Ending};
use futures::{FutureExt, future::join_all};
use gateway::{objects::audit_trail::event_on, s3::error::S3Error};
use model::{Action, CurrentVersion, Timeline, UploadId, VersionId, VersionPosition};
use replication::{
    Action as ChangeAction, Change, Data, Encoding, Entry, EntryKind,
    wire::{MAX_BATCH, Reply},
};
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::OnceLock,
};
use tokio::sync::Semaphore;

/// The changes of a batch that are applied at once, so that their commands share writes of the Raft log.
const CONCURRENT_CHANGES: usize = 64;

/// A batch in progress.
struct Batch {
    changes: Vec<(Change, Data)>,
    /// The error of each change that has failed.
    errors: Vec<OnceLock<ReplicaError>>,
    /// The first error that ends the session. No change starts after it.
    ended: OnceLock<ReplicaError>,
    slots: Semaphore,
}

/// The data of a change.
enum Payload {
    None,
    Bytes(Encoding, Box<IncomingBytes>),
    Parts(UploadId),
}

impl SessionCall<'_> {
    /// Applies a batch.
    pub async fn sync(&self, changes: Vec<(Change, Data)>) -> Result<Reply> {
        let mut by_name = BTreeMap::<_, Vec<_>>::new();
        for (index, (change, _)) in changes.iter().enumerate() {
            by_name.entry(change.name.clone()).or_default().push(index);
        }
        let errors = vec![OnceLock::new(); changes.len()];
        let batch = Batch {
            changes,
            errors,
            ended: OnceLock::new(),
            slots: Semaphore::new(CONCURRENT_CHANGES),
        };
        let objects: Vec<_> =
            by_name.into_values().map(|indexes| self.sync_object(&batch, indexes)).collect();
        join_all(objects).await;
        if let Some(error) = batch.ended.into_inner() {
            return Err(error);
        }
        let errors = batch.errors.into_iter().map(OnceLock::into_inner);
        Ok(Reply::Synced(errors.map(|error| error.map_or(Ok(()), |error| Err(error.0))).collect()))
    }

    /// Applies the changes of one name with the effect of their order.
    async fn sync_object(&self, batch: &Batch, indexes: Vec<usize>) {
        let mut rest = &indexes[..];
        while let Some(&first) = rest.first() {
            let count =
                independent_prefix(rest.iter().map(|index| &batch.changes[*index].0)).max(1);
            let run: Vec<_> =
                rest[..count].iter().map(|index| self.sync_change(batch, *index)).collect();
            join_all(run).await;
            rest = &rest[count..];
            if let Some(error) = batch.errors[first].get()
                && batch.changes[first].0.sets_current()
            {
                for index in rest {
                    batch.errors[*index].get_or_init(|| error.clone());
                }
                return;
            }
        }
    }

    async fn sync_change(&self, batch: &Batch, index: usize) {
        let _slot = batch.slots.acquire().await;
        if batch.ended.get().is_some() {
            return;
        }
        let (change, data) = &batch.changes[index];
        let payload = match data.clone() {
            Data::None => Payload::None,
            Data::Inline(encoding, bytes) => {
                let length = change.entry().map_or(0, |entry| encoding.length(entry));
                Payload::Bytes(encoding, Box::new(IncomingBytes::inline(bytes.0, length)))
            }
            Data::Parts(upload) => Payload::Parts(upload),
        };
        if let Err(error) = self.apply(change, payload).boxed().await {
            let slot =
                if error.0.kind.ends_session() { &batch.ended } else { &batch.errors[index] };
            slot.get_or_init(|| error);
        }
    }

    /// Replaces the timelines of versions. A name that the sender may not write is left out, like its versions.
    pub async fn set_timelines(
        &self,
        mut timelines: Vec<(VersionPosition, Timeline)>,
    ) -> Result<Reply> {
        if timelines.len() > MAX_BATCH {
            return Err(ReplicaError::rejected("the request has too many timelines"));
        }
        timelines.retain(|(at, _)| self.authorize(&at.name).is_ok());
        let stored = self.stored_timelines(&timelines).await?;
        timelines.retain(|(at, sent)| {
            let Some(stored) = stored.get(at) else { return true };
            // The replica keeps its own date of the last change in place, if the source has none.
            *stored != Timeline { edited: sent.edited.or(stored.edited), ..sent.clone() }
        });
        let session = self.replica.session(self.id);
        for batch in timelines.chunks(CONCURRENT_CHANGES) {
            let mut writes = Vec::new();
            for (at, timeline) in batch {
                let sync = session.sync(&at.name, Vec::new(), CurrentVersion::Unchanged);
                writes.push(sync.timeline(at.version, timeline.clone()).into_future());
            }
            for result in join_all(writes).await {
                result?;
            }
        }
        Ok(Reply::Done)
    }

    /// Applies a change whose data follows in the body.
    pub async fn put(
        &self,
        change: Box<Change>,
        encoding: Encoding,
        body: BodyReader,
    ) -> Result<Reply> {
        let length = change.entry().map_or(0, |entry| encoding.length(entry));
        let policy = self.bucket.container.policy.as_ref();
        self.call.gateway.reserve_transfer(self.bucket.account(), policy, Some(length)).await?;
        self.apply(&change, Payload::Bytes(encoding, Box::new(body.data(length)))).await?;
        Ok(Reply::Done)
    }

    async fn apply(&self, change: &Change, payload: Payload) -> Result<()> {
        change.check()?;
        self.authorize(&change.name)?;
        let result = self.command(change, payload).await?.await.map_err(ReplicaError::from);
        self.audit(change, &result);
        result
    }

    /// Builds the library's call for a change.
    async fn command(&self, change: &Change, payload: Payload) -> Result<SyncObject> {
        let sync = self.replica.session(self.id).sync(
            &change.name,
            change.remove.clone(),
            change.current(),
        );
        let mismatch = || ReplicaError::rejected("the data does not suit the kind of the change");
        let entry = match (&change.action, &payload) {
            (ChangeAction::None | ChangeAction::ClearCurrent, Payload::None) => return Ok(sync),
            (ChangeAction::Update(entry), Payload::None) => {
                return Ok(sync.write(entry.attributes(None), SyncData::Unchanged));
            }
            (ChangeAction::Write(entry), _) => entry,
            _ => return Err(mismatch()),
        };
        let sync = sync.content(entry.content);
        let (sealed, data) = match (entry.kind, payload) {
            (EntryKind::Marker, Payload::None) => (None, SyncData::Marker),
            (EntryKind::Drained, Payload::None) => {
                (None, SyncData::Drained { size: entry.size, hash: entry.hash, md5: entry.md5 })
            }
            (EntryKind::Parts(_), Payload::Parts(upload)) => {
                let page = self.finished_upload(entry, upload).boxed().await?;
                (page.upload.protection.encryption, SyncData::Parts(upload, page.parts))
            }
            (EntryKind::Whole, Payload::Bytes(encoding, bytes)) => {
                return self.with_bytes(sync, entry, encoding, *bytes).await;
            }
            _ => return Err(mismatch()),
        };
        Ok(sync.write(entry.attributes(sealed), data))
    }

    async fn with_bytes(
        &self,
        mut sync: SyncObject,
        entry: &Entry,
        encoding: Encoding,
        bytes: IncomingBytes,
    ) -> Result<SyncObject> {
        encoding.check(entry)?;
        let (gateway, container, mut sealed) = (&self.call.gateway, &self.bucket.container, None);
        let (source, check) = match encoding {
            Encoding::Import => {
                sync = sync.md5(true);
                if entry.cipher.is_some() {
                    sync = sync.encrypt_with(
                        gateway.replica_key(container, &entry.name, true).boxed().await?,
                    );
                }
                bytes.imported(entry.md5, entry.cipher.is_some())
            }
            Encoding::Stored(key) => {
                self.check_encrypted(entry).boxed().await?;
                if let Some(key) = key {
                    sealed = Some(gateway.seal_transfer_key(container, entry, &key).boxed().await?);
                }
                if entry.hash.is_none() {
                    sync = sync.without_hash();
                }
                bytes.stored(entry.hash, sealed.as_ref())
            }
        };
        let ending = Ending { md5: entry.md5, ..Ending::default() };
        let sync = sync.write(entry.attributes(sealed), SyncData::Source(source));
        Ok(sync.at_end(move |uploaded| check.verify(uploaded).map(|()| ending)))
    }

    /// Writes a line for each version that a change removes or writes.
    fn audit(&self, change: &Change, result: &Result<()>) {
        let error = result.clone().err().map(S3Error::from);
        let outcome = error.as_ref().map_or(Outcome::Ok, S3Error::outcome);
        let reason = error.map(|error| error.0.code.name());
        let removed = change
            .remove
            .iter()
            .map(|version| (Kind::Deletion, Action::ReplicateDelete, Some(*version)));
        let written = (change.action != ChangeAction::None).then(|| {
            (Kind::Change, Action::ReplicateObject, change.entry().map(|entry| entry.version))
        });
        let gateway = &self.call.gateway;
        for (kind, action, version) in removed.chain(written) {
            if gateway.config.audit.wants(kind, outcome) {
                let version = version.map(|version| s3::version::text(VersionId::Number(version)));
                let event = event_on(
                    action,
                    Some(self.bucket.account()),
                    Some(self.bucket.name()),
                    Some(&change.name),
                );
                gateway.audit(Event {
                    kind,
                    outcome,
                    reason,
                    version: version.as_deref(),
                    ..event
                });
            }
        }
    }
}

/// The number of leading changes whose order does not matter: each touches only a numbered version of its own.
fn independent_prefix<'a>(changes: impl Iterator<Item = &'a Change>) -> usize {
    let mut versions = BTreeSet::new();
    let independent = changes.take_while(|change| {
        let entry = change.entry().filter(|_| change.remove.is_empty() && !change.sets_current());
        entry.is_some_and(|entry| !entry.is_null && versions.insert(entry.version))
    });
    independent.count()
}
