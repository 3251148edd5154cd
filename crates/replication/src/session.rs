//! The client of the replica API.

use crate::{
    change::{Change, Data, Encoding, OpenUpload, PartInfo},
    entry::{Cipher, Entry, Page},
    error::{Error, ErrorKind, Result},
    wire::{self, BATCH_BYTES, Call, Kept, MAX_BATCH, Open, Reply, Request},
};
use boxed::boxed;
use bytes::Bytes;
use futures::{StreamExt, TryStreamExt, stream};
use http::Method;
use model::Fingerprint;
use model::{
    Checkpoints, Hash, JobId, LostCursor, ObjectName, Peer, Timeline, Version, VersionPosition,
};
use provider::api::{ApiClient, ApiRequest, ByteStream};
use std::{
    collections::{BTreeMap, BTreeSet},
    io,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
};

/// The replica may need a write of its log for each timeline, and answers only at the end.
const TIMELINES_PER_CALL: usize = 256;

/// The right to write a replica, until another session is opened.
///
/// No request is retried: an attempt without a response may still arrive, and undo a later change. After an error that
/// [ends the session](ErrorKind::ends_session), or after dropping the future of a write, open a new session.
#[derive(Clone)]
pub struct Session {
    api: ApiClient,
    bucket: Arc<str>,
    id: JobId,
    replica: Peer,
    complete_up_to: Option<u64>,
    checkpoints: Checkpoints,
    /// Identifies the process that led the replica when the session began.
    leader: u64,
    /// The last checkpoint that the replica has acknowledged in this session.
    acknowledged: Arc<AtomicU64>,
}

impl Session {
    /// Opens a session, which ends all earlier ones.
    #[boxed]
    pub async fn open(api: ApiClient, bucket: &str, open: Open) -> Result<Self> {
        let request = post(bucket, "open").bytes(wire::frame(&Request::Open(open)));
        let Reply::Opened { session, replica, complete_up_to, checkpoints } =
            send(&api, request).await?
        else {
            return Err(unexpected());
        };
        let request = wire::frame(&Request::InSession(session, Call::Leader));
        let reply = send(&api, post(bucket, "leader").bytes(request)).await;
        let Reply::Leader(leader) = reply.map_err(Error::with_upgrade_advice)? else {
            return Err(unexpected());
        };
        Ok(Self {
            api,
            bucket: bucket.into(),
            id: session,
            replica,
            complete_up_to,
            checkpoints,
            leader,
            acknowledged: Arc::default(),
        })
    }

    /// Rejects a replica whose site is more than one release behind. Changes nothing.
    #[boxed]
    pub async fn check_release(&self) -> Result<()> {
        // No message names a release. Release 0.5 added this call, and accepts it once its cluster is upgraded.
        self.lost_history(Vec::new()).await.map_err(Error::with_upgrade_advice)
    }

    /// Checks that a bucket is a replica that accepts the key's user. Changes nothing.
    pub async fn probe(api: ApiClient, bucket: &str) -> Result<()> {
        done(send(&api, post(bucket, "probe").bytes(wire::frame(&Request::Probe))).await?)
    }

    /// Whether a bucket was the `replica` of this `source`, and was promoted for more than a drill.
    pub async fn replaced(
        api: ApiClient,
        bucket: &str,
        source: Peer,
        replica: Peer,
    ) -> Result<bool> {
        let frame = wire::frame(&Request::Replaced { source, replica });
        let reply = send(&api, post(bucket, "replaced").bytes(frame)).await;
        match reply.map_err(Error::with_upgrade_advice)? {
            Reply::Replaced(is_replaced) => Ok(is_replaced),
            _ => Err(unexpected()),
        }
    }

    /// Has the replica take over the source's settings, and returns its warnings.
    #[boxed]
    pub async fn configure(
        &self,
        settings: model::sites::SourceSettings,
        is_behind: bool,
    ) -> Result<Vec<String>> {
        let settings = Box::new(settings);
        match self.call("configure", Call::Configure { settings, is_behind }).await? {
            Reply::Configured(warnings) => {
                Ok(warnings.iter().map(|text| text.replace(char::is_control, " ")).collect())
            }
            _ => Err(unexpected()),
        }
    }

    /// Adds the periods for which the source has lost its history to the replica's.
    #[boxed]
    pub async fn lost_history(&self, periods: Vec<std::ops::Range<u64>>) -> Result<()> {
        done(self.call("history", Call::LostHistory(periods)).await?)
    }

    /// Replaces the timelines of those of the versions that the replica has. Release 0.5 ignores them.
    #[boxed]
    pub async fn timelines(&self, timelines: Vec<(VersionPosition, Timeline)>) -> Result<()> {
        for batch in timelines.chunks(TIMELINES_PER_CALL) {
            match self.call("timelines", Call::Timelines(batch.to_vec())).await {
                Err(error) if error.kind == ErrorKind::Rejected => break,
                reply => done(reply?)?,
            }
        }
        Ok(())
    }

    /// Has the replica keep the current versions of names aside. Returns the result of each. Release 0.5 keeps nothing.
    #[boxed]
    pub async fn keep(&self, names: Vec<ObjectName>) -> Result<Vec<Result<()>>> {
        let count = names.len();
        let results = match self.call("keep", Call::Keep(names)).await {
            Ok(Reply::Synced(results)) if results.len() == count => results,
            Ok(_) => return Err(unexpected()),
            Err(error) if error.kind == ErrorKind::Rejected => vec![Ok(()); count],
            Err(error) => return Err(error),
        };
        Ok(results.into_iter().map(|result| result.map_err(printable)).collect())
    }

    /// Deletes kept objects that match none of the `unsent` ones. Without a list, it only asks whether there are any.
    #[boxed]
    pub async fn release(&self, unsent: Option<Vec<Fingerprint>>) -> Result<Kept> {
        match self.call("release", Call::Release { unsent }).await {
            Ok(Reply::Kept(kept)) => Ok(kept),
            Ok(_) => Err(unexpected()),
            Err(error) if error.kind == ErrorKind::Rejected => Ok(Kept::Nothing),
            Err(error) => Err(error),
        }
    }

    /// The replica's identity.
    pub fn replica(&self) -> Peer {
        self.replica
    }

    /// The last [progress](Self::progress) of earlier sessions.
    pub fn complete_up_to(&self) -> Option<u64> {
        self.complete_up_to
    }

    /// The replica's checkpoints when the session was opened.
    pub fn checkpoints(&self) -> Checkpoints {
        self.checkpoints
    }

    /// Lists the entries after a position: at most `limit`, and at most 1,000.
    #[boxed]
    pub async fn list(&self, after: Option<VersionPosition>, limit: u32) -> Result<Page> {
        match self.call("list", Call::List { after: after.clone(), limit }).await? {
            Reply::Pages(mut pages) => {
                pages.pop().filter(|page| is_ordered(page, after)).ok_or_else(unexpected)
            }
            _ => Err(unexpected()),
        }
    }

    /// Lists up to `limit` entries of each name, below its version if one is given. Returns a page for each of the first
    /// names, and for at least one.
    #[boxed]
    pub async fn versions(
        &self,
        names: Vec<(ObjectName, Option<Version>)>,
        limit: u32,
    ) -> Result<Vec<Page>> {
        if names.is_empty() {
            return Ok(Vec::new());
        }
        let call = Call::Versions { names: names[..names.len().min(MAX_BATCH)].to_vec(), limit };
        let Reply::Pages(pages) = self.call("versions", call).await? else {
            return Err(unexpected());
        };
        let is_valid = (1..=names.len()).contains(&pages.len())
            && pages.iter().zip(names).all(|(page, (name, below))| {
                page.entries.iter().all(|entry| entry.name == name)
                    && is_ordered(page, below.map(|version| VersionPosition { name, version }))
            });
        if is_valid { Ok(pages) } else { Err(unexpected()) }
    }

    /// The [digest](crate::digest) of a range, without the names in `skip`. `None` if the range has more than 10,000
    /// entries.
    #[boxed]
    pub async fn digest(
        &self,
        after: Option<VersionPosition>,
        through: Option<VersionPosition>,
        skip: Vec<ObjectName>,
    ) -> Result<Option<Hash>> {
        match self.call("digest", Call::Digest { after, through, skip }).await? {
            Reply::Digest(digest) => Ok(digest),
            _ => Err(unexpected()),
        }
    }

    /// Applies changes, and returns the result of each. Those of one name are applied in order; after the failure of one
    /// that [sets the current version](Change::sets_current), the later ones fail with the same error.
    ///
    /// # Errors
    /// A whole request failed, or the session has ended. Some changes may have been applied.
    #[boxed]
    pub async fn sync(&self, changes: Vec<(Change, Data)>) -> Result<Vec<Result<()>>> {
        let (mut results, mut stopped) = (Vec::new(), BTreeMap::<ObjectName, Error>::new());
        let mut changes = changes.into_iter();
        loop {
            let (mut batch, mut slots, mut bytes) = (Vec::new(), Vec::new(), 0);
            while batch.len() < MAX_BATCH
                && bytes < BATCH_BYTES
                && let Some(item) = changes.next()
            {
                if let Some(error) = stopped.get(&item.0.name) {
                    results.push(Err(error.clone()));
                    continue;
                }
                slots.push((results.len(), item.0.sets_current().then(|| item.0.name.clone())));
                results.push(Ok(()));
                bytes += wire::size(&item);
                batch.push(item);
            }
            if batch.is_empty() {
                return Ok(results);
            }
            let replies = match self.call("sync", Call::Sync(batch)).await? {
                Reply::Synced(replies) if replies.len() == slots.len() => replies,
                _ => return Err(unexpected()),
            };
            for ((index, stops), reply) in slots.into_iter().zip(replies) {
                let Err(error) = reply.map_err(printable) else { continue };
                if error.kind.ends_session() {
                    return Err(error);
                }
                stopped.extend(stops.map(|name| (name, error.clone())));
                results[index] = Err(error);
            }
        }
    }

    /// Applies a change that writes a version without parts, of any size.
    #[boxed]
    pub async fn put(&self, change: Change, encoding: Encoding, data: ByteStream) -> Result<()> {
        let length = change.entry().map_or(0, |entry| encoding.length(entry));
        let hash =
            change.entry().and_then(|entry| entry.hash).filter(|_| encoding != Encoding::Import);
        done(
            self.stream(
                "put",
                Call::Put(Box::new(change), encoding),
                length,
                with_trailer(data, hash),
            )
            .await?,
        )
    }

    /// Begins or continues the transfer of a multipart version. With `restart`, the stored parts are dropped. Aborts the
    /// transfers of the object's other versions.
    #[boxed]
    pub async fn upload(
        &self,
        entry: &Entry,
        encoding: Encoding,
        restart: bool,
    ) -> Result<OpenUpload> {
        match self
            .call("upload", Call::Upload { entry: Box::new(entry.clone()), encoding, restart })
            .await?
        {
            Reply::Upload(upload) => Ok(upload),
            _ => Err(unexpected()),
        }
    }

    /// Stores a part, and returns its MD5. A change with [`Data::Parts`] completes the upload.
    #[boxed]
    pub async fn put_part(
        &self,
        entry: &Entry,
        upload: &OpenUpload,
        part: PartInfo,
        data: ByteStream,
    ) -> Result<[u8; 16]> {
        let is_import = upload.is_import;
        let length = Cipher::stored_size(entry.cipher.filter(|_| !is_import), part.size);
        let data = with_trailer(data, part.hash.filter(|_| !is_import));
        let call = Call::PutPart { name: entry.name.clone(), upload: upload.id, is_import, part };
        match self.stream("part", call, length, data).await? {
            Reply::Part { md5 } => Ok(md5),
            _ => Err(unexpected()),
        }
    }

    /// Aborts up to 1,000 open uploads. They remain when an object is deleted or overwritten during its transfer.
    #[boxed]
    pub async fn abort_uploads(&self) -> Result<()> {
        done(self.call("abort", Call::AbortUploads).await?)
    }

    /// Records the time before which the replica has every change, in microseconds since 1970, and a checkpoint.
    #[boxed]
    pub async fn progress(&self, complete_up_to: Option<u64>, checkpoint: u64) -> Result<()> {
        let previous = self.acknowledged.load(Ordering::Relaxed);
        let call = Call::Advance { leader: self.leader, previous, complete_up_to, checkpoint };
        done(self.call("progress", call).await?)?;
        self.acknowledged.store(checkpoint, Ordering::Relaxed);
        Ok(())
    }

    /// Up to 1,000 versions that the replica knows to be unreadable.
    #[boxed]
    pub async fn lost(&self) -> Result<Vec<VersionPosition>> {
        // The replica reads the chunks of each suspect, so one response for all of them would come too late.
        let mut lost = BTreeSet::new();
        let mut cursor = LostCursor::default();
        while lost.len() < MAX_BATCH {
            let Reply::LostPage(page, next) = self.call("lost", Call::Lost(cursor)).await? else {
                return Err(unexpected());
            };
            lost.extend(page);
            match next {
                None => break,
                Some(next) if next <= cursor => return Err(unexpected()),
                Some(next) => cursor = next,
            }
        }
        Ok(lost.into_iter().take(MAX_BATCH).collect())
    }

    /// Has the replica read up to 1,000 ranges of together [`wire::MAX_CHECK_BYTES`]. Returns the unreadable versions.
    #[boxed]
    pub async fn check(&self, ranges: Vec<wire::DataRange>) -> Result<Vec<VersionPosition>> {
        lost(self.call("check", Call::Check(ranges)).await?)
    }

    /// Reads up to [`wire::MAX_READ_BYTES`] as the replica stores them. The caller must verify them.
    #[boxed]
    pub async fn read(&self, range: wire::DataRange) -> Result<Bytes> {
        let length = range.length;
        match self.call("read", Call::Read(range)).await? {
            Reply::Data(data) if data.len() as u64 == length => Ok(data.into()),
            _ => Err(unexpected()),
        }
    }

    /// Replaces the data of a version, or of its part with this number, also under a lock. The replica rejects bytes that
    /// do not have its own hash.
    #[boxed]
    pub async fn heal(
        &self,
        at: VersionPosition,
        part: Option<u32>,
        length: u64,
        data: ByteStream,
    ) -> Result<()> {
        let call = Call::Heal { at, part, length };
        done(self.stream("heal", call, length, with_trailer(data, None)).await?)
    }

    async fn call(&self, label: &str, call: Call) -> Result<Reply> {
        let frame = wire::frame(&Request::InSession(self.id, call));
        send(&self.api, post(&self.bucket, label).bytes(frame)).await
    }

    /// Sends a call with `length` bytes of data and their hash.
    async fn stream(
        &self,
        label: &str,
        call: Call,
        length: u64,
        data: ByteStream,
    ) -> Result<Reply> {
        let frame = Bytes::from(wire::frame(&Request::InSession(self.id, call)));
        let length = length.saturating_add((frame.len() + Hash::LEN) as u64);
        let body = stream::iter([Ok(frame)]).chain(data).boxed();
        send(&self.api, post(&self.bucket, label).stream(length, body)).await
    }
}

/// The label names the call in access logs.
pub(crate) fn post(bucket: &str, label: &str) -> ApiRequest {
    ApiRequest::object(Method::POST, bucket, "").query("cairn-replica", label)
}

pub(crate) async fn send(api: &ApiClient, request: ApiRequest) -> Result<Reply> {
    let frame = api.send(request).await?.collect(wire::MAX_FRAME_BYTES).await?;
    let (prefix, rest) = frame.split_at_checked(wire::PREFIX_BYTES).ok_or_else(unexpected)?;
    wire::rest_length(prefix).and_then(|_| wire::decode_rest(rest)).map_err(|_| unexpected())
}

fn printable(Error { kind, message }: Error) -> Error {
    Error::new(kind, message.replace(char::is_control, " "))
}

fn done(reply: Reply) -> Result<()> {
    if matches!(reply, Reply::Done) { Ok(()) } else { Err(unexpected()) }
}

fn lost(reply: Reply) -> Result<Vec<VersionPosition>> {
    match reply {
        Reply::Lost(versions) if versions.len() <= MAX_BATCH => Ok(versions),
        _ => Err(unexpected()),
    }
}

pub(crate) fn unexpected() -> Error {
    Error::new(
        ErrorKind::Unavailable,
        "the target's response is damaged, or not that of a Cairn replica",
    )
}

/// Whether a page continues a listing. Removals are planned from pages, so their order is not taken on trust.
fn is_ordered(page: &Page, after: Option<VersionPosition>) -> bool {
    let positions = after.into_iter().chain(page.entries.iter().map(Entry::position));
    positions.is_sorted_by(|a, b| a < b) && !(page.truncated && page.entries.is_empty())
}

/// Appends the BLAKE3 of the data, which is computed unless it is known.
fn with_trailer(data: ByteStream, known: Option<Hash>) -> ByteStream {
    if let Some(hash) = known {
        return data.chain(stream::iter([Ok(Bytes::copy_from_slice(&hash.0))])).boxed();
    }
    let step = |state: Option<(ByteStream, Box<blake3::Hasher>)>| async move {
        let Some((mut data, mut hasher)) = state else { return io::Result::Ok(None) };
        let Some(bytes) = data.try_next().await? else {
            return Ok(Some((Bytes::copy_from_slice(hasher.finalize().as_bytes()), None)));
        };
        hasher.update(&bytes);
        Ok(Some((bytes, Some((data, hasher)))))
    };
    stream::try_unfold(Some((data, Box::default())), step).boxed()
}
