//! Applies changes to a replica's objects.

use super::{
    body::{BodyReader, IncomingBytes},
    error::{ReplicaError, Result},
    session::{ACTION, SessionCall},
};
use crate::{objects::audit_trail::event_on, s3::error::S3Error};
use audit::{Event, Kind, Outcome};
use client::{Ending, SyncData, SyncObject};
use futures::{FutureExt, StreamExt, stream};
use model::{UploadId, VersionId};
use replication::{Action, Change, Data, Encoding, Entry, EntryKind, wire::Reply};
use std::{collections::BTreeMap, sync::OnceLock};

/// The names of a batch that are changed at once, so that their commands share writes of the Raft log.
const CONCURRENT_NAMES: usize = 64;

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
        for (index, (change, data)) in changes.into_iter().enumerate() {
            by_name.entry(change.name.clone()).or_default().push((index, change, data));
        }
        let ended = OnceLock::new();
        let objects: Vec<_> =
            by_name.into_values().map(|changes| self.sync_object(changes, &ended)).collect();
        let mut results = stream::iter(objects).buffer_unordered(CONCURRENT_NAMES).concat().await;
        if let Some(error) = ended.into_inner() {
            return Err(error);
        }
        results.sort_by_key(|(index, _)| *index);
        Ok(Reply::Synced(
            results.into_iter().map(|(_, result)| result.map_err(|error| error.0)).collect(),
        ))
    }

    /// Applies the changes of one name in order. `ended` gets the first error of the batch that ends the session.
    async fn sync_object(
        &self,
        changes: Vec<(usize, Change, Data)>,
        ended: &OnceLock<ReplicaError>,
    ) -> Vec<(usize, Result<()>)> {
        let (mut results, mut stopped) = (Vec::new(), None);
        for (index, change, data) in changes {
            let payload = match data {
                Data::None => Payload::None,
                Data::Inline(encoding, bytes) => {
                    let length = change.entry().map_or(0, |entry| encoding.length(entry));
                    Payload::Bytes(encoding, Box::new(IncomingBytes::inline(bytes.0, length)))
                }
                Data::Parts(upload) => Payload::Parts(upload),
            };
            let result = match ended.get().or(stopped.as_ref()) {
                Some(error) => Err(error.clone()),
                None => self.apply(&change, payload).boxed().await,
            };
            match &result {
                Err(error) if error.0.kind.ends_session() => _ = ended.set(error.clone()),
                Err(error) if change.sets_current() => stopped = Some(error.clone()),
                _ => {}
            }
            results.push((index, result));
        }
        results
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
            (Action::None | Action::ClearCurrent, Payload::None) => return Ok(sync),
            (Action::Update(entry), Payload::None) => {
                return Ok(sync.write(entry.attributes(None), SyncData::Unchanged));
            }
            (Action::Write(entry), _) => entry,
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
                        gateway.replica_key(container, &entry.name, false).boxed().await?,
                    );
                }
                bytes.imported(entry.md5, entry.cipher.is_some())
            }
            Encoding::Stored(key) => {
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
            .map(|version| (Kind::Deletion, "s3:ReplicateDelete", Some(*version)));
        let written = (change.action != Action::None)
            .then(|| (Kind::Change, ACTION, change.entry().map(|entry| entry.version)));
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
