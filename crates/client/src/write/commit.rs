//! Making a version of durable chunks: the end of uploads and of links.

use crate::{
    Changed, Error, VolumeFailure,
    commit_outcome::{abort, conclude_try},
    container::Place,
    leftovers::Leftovers,
    level,
    metadata::{Metadata, ask},
    repeat::{RequestIds, Try},
    table::new_extents,
};
use model::{
    BlobId, Cause, Condition, ContentId, Description, Extent, Hash, Lock, MAX_CONDITIONS, Notes,
    ObjectName, PolicyName, Precondition, Properties, Protection,
};
use proto::{
    convert::{conditions_to, lock_to, properties_to, protection_to, rules_to},
    v1::{self, CommitMode, metadata_client::MetadataClient},
};
use std::sync::Arc;

/// The media type of objects whose writer gave none.
pub(crate) const DEFAULT_MEDIA_TYPE: &str = "application/octet-stream";

/// The options that uploads and links share.
#[derive(Default)]
pub(crate) struct Options {
    pub(crate) content: Option<ContentId>,
    pub(crate) mode: CommitMode,
    pub(crate) description: Option<Description>,
    /// In the flat form.
    pub(crate) mime_type: Option<String>,
    pub(crate) delete_at: Option<u64>,
    pub(crate) precondition: Precondition,
    pub(crate) conditions: Vec<Condition>,
    pub(crate) lock: Lock,
    pub(crate) protection: Option<Protection>,
    pub(crate) cause: Option<Cause>,
    pub(crate) this_try: Option<Try>,
}

impl Options {
    /// Whether the first release has all of these options.
    pub(crate) fn are_plain(&self) -> bool {
        self.description.is_none()
            && self.conditions.is_empty()
            && self.lock.is_empty()
            && self.protection.as_ref().is_none_or(Protection::is_empty)
            && self.cause.is_none()
            && self.this_try.is_none()
    }

    /// The conditions, with the precondition among them.
    pub(crate) fn all_conditions(&self) -> Vec<v1::Condition> {
        let mut conditions = self.conditions.clone();
        if self.precondition != Precondition::None {
            conditions.push(Condition::Latest(self.precondition.clone()));
        }
        conditions_to(conditions)
    }

    /// Refuses values that are out of bounds before any chunk is written.
    pub(crate) fn check(&self) -> Result<(), Error> {
        let count = self.conditions.len() + usize::from(self.precondition != Precondition::None);
        if count > MAX_CONDITIONS {
            let message = format!("a request has at most {MAX_CONDITIONS} conditions, not {count}");
            return Err(Error::invalid(message));
        }
        Ok(self.protection.as_ref().map_or(Ok(()), Protection::check)?)
    }

    /// The description that was given, with the media type and the properties that were given apart.
    pub(crate) fn describe(&self, properties: Properties) -> Description {
        let apart = Description::from_flat(
            self.mime_type.as_deref().unwrap_or(DEFAULT_MEDIA_TYPE),
            properties,
        );
        let Some(mut description) = self.description.clone() else { return apart };
        if self.mime_type.is_some() || description.media_type.is_empty() {
            description.media_type = apart.media_type;
        }
        if !apart.notes.is_empty() {
            description.notes = apart.notes;
        }
        description.headers.extend(apart.headers);
        description.properties.extend(apart.properties);
        description
    }
}

/// Whether the flat form holds all of a description.
fn is_flat(description: &Description) -> bool {
    description.tags.is_empty()
        && description.checksum.is_none()
        && Notes::split(&description.flat_media_type()).1 == description.notes
}

/// A new version whose chunks are durable, or whose bytes are in memory.
#[derive(Clone)]
pub(crate) struct Commit<'a> {
    pub(crate) place: &'a Place,
    pub(crate) incarnation: u64,
    pub(crate) object: &'a ObjectName,
    pub(crate) options: &'a Options,
    pub(crate) description: Description,
    /// The blobs that were prepared: one for each extent, and one for an empty content.
    pub(crate) blobs: &'a [BlobId],
    pub(crate) size: u64,
    pub(crate) hash: Option<Hash>,
    pub(crate) md5: Option<[u8; 16]>,
    /// Only for a small content may the container choose it.
    pub(crate) policy: Option<&'a PolicyName>,
}

/// The answer to a commit.
pub(crate) struct Committed {
    pub(crate) changed: Changed,
    pub(crate) content: ContentId,
    pub(crate) tolerance: u32,
    pub(crate) dropped: u32,
    /// Whether the bytes went into the metadata.
    pub(crate) waiting: bool,
}

/// A commit, and the way in which its content was written.
pub(crate) struct NewVersion {
    pub(crate) committed: Committed,
    pub(crate) policy: PolicyName,
    pub(crate) failures: Vec<VolumeFailure>,
}

impl Committed {
    pub(crate) fn of(answer: v1::CommitResponse) -> Result<Self, Error> {
        Ok(Self {
            content: ContentId::try_from(&answer.content[..])?,
            tolerance: answer.tolerance,
            dropped: answer.dropped,
            waiting: answer.size > 0 && answer.blob == BlobId::NONE.0,
            changed: Changed::of(answer)?,
        })
    }
}

/// The request of a commit, without its id. Every release takes the plain one, at every feature level.
#[derive(Clone)]
enum Request {
    Plain(Box<v1::CommitRequest>),
    Full(Box<v1::StoreObjectRequest>),
}

impl Request {
    async fn send(
        self,
        request_id: Vec<u8>,
        metadata: Arc<Metadata>,
        place: &Place,
    ) -> Result<v1::CommitResponse, Error> {
        let route = place.route();
        match self {
            Self::Plain(mut request) => {
                request.request_id = request_id;
                ask!(metadata, route, Write, MetadataClient::commit, *request).await
            }
            Self::Full(mut request) => {
                request.request_id = request_id;
                let level = if request.lock.is_some() { level::LOCKS } else { level::REVISIONS };
                ask!(metadata, route, Write, MetadataClient::store_object, *request, level).await
            }
        }
    }
}

impl Commit<'_> {
    pub(crate) async fn run(
        self,
        extents: Vec<Extent>,
        leftovers: &Leftovers,
    ) -> Result<Committed, Error> {
        let ids = self.request_ids();
        self.run_as(&ids, None, extents, leftovers).await
    }

    /// Commits under these ids. `open_since` is the log time of an unanswered try that sent the bytes
    /// under them.
    pub(crate) async fn run_as(
        self,
        ids: &RequestIds,
        open_since: Option<u64>,
        extents: Vec<Extent>,
        leftovers: &Leftovers,
    ) -> Result<Committed, Error> {
        let (place, blobs) = (self.place, self.blobs);
        let alone = self.options.this_try.is_none() && open_since.is_none();
        let repeats = self.options.this_try.is_some_and(|this| this.attempt > 1);
        let request = match new_extents(place, self.incarnation, extents).await {
            Ok(extents) if alone && self.is_plain() => {
                Request::Plain(Box::new(self.plain(extents)))
            }
            Ok(extents) => {
                let first_sent = open_since.unwrap_or(0);
                Request::Full(Box::new(v1::StoreObjectRequest { first_sent, ..self.full(extents) }))
            }
            Err(error) => {
                // No request names the chunks. Without the abort, staged pages stay until they expire.
                abort(place, blobs).await.ok();
                return Err(error);
            }
        };
        let request = &request;
        let send = |metadata: Arc<Metadata>| {
            ids.send(move |id| request.clone().send(id, metadata.clone(), place))
        };
        let is_own =
            |answer: &v1::CommitResponse| alone || blobs.iter().any(|blob| answer.blob == blob.0);
        Committed::of(conclude_try(place, blobs, leftovers, send, is_own, repeats).await?)
    }

    pub(crate) fn request_ids(&self) -> RequestIds {
        // Each try of an encrypted content stores other bytes, but its MD5 is that of the clear text.
        let sum: &[u8] = match (&self.md5, &self.hash) {
            (Some(md5), _) => md5,
            (None, Some(hash)) => &hash.0,
            (None, None) => &[],
        };
        let facts = [b"store", sum, &self.size.to_le_bytes()];
        RequestIds::new(self.place, self.object, self.options.this_try, &facts)
    }

    fn is_plain(&self) -> bool {
        // An append that needs more was refused before its upload.
        self.options.mode == CommitMode::Append
            || (self.place.rules.is_none()
                && self.options.are_plain()
                && is_flat(&self.description))
    }

    fn plain(self, extents: Vec<v1::NewExtent>) -> v1::CommitRequest {
        let Self { place, options, .. } = self;
        v1::CommitRequest {
            request_id: Vec::new(),
            account: place.account.to_string(),
            container: place.container.to_string(),
            incarnation: self.incarnation,
            object: self.object.to_string(),
            blob: self.blobs.first().map(|blob| blob.0.to_vec()).unwrap_or_default(),
            extents,
            size: self.size,
            hash: self.hash.map(|hash| hash.0.to_vec()),
            md5: self.md5.map(|md5| md5.to_vec()),
            policy: self.policy.map(ToString::to_string).unwrap_or_default(),
            content: options.content.map(|content| content.0.to_vec()),
            mode: options.mode.into(),
            delete_at: options.delete_at,
            mime_type: self.description.flat_media_type(),
            properties: properties_to(self.description.flat_properties()),
            precondition: Some(options.precondition.clone().into()),
        }
    }

    pub(crate) fn full(&self, extents: Vec<v1::NewExtent>) -> v1::StoreObjectRequest {
        let Self { place, options, .. } = self;
        v1::StoreObjectRequest {
            request_id: Vec::new(),
            account: place.account.to_string(),
            container: place.container.to_string(),
            incarnation: self.incarnation,
            object: self.object.to_string(),
            blob: self.blobs.first().map(|blob| blob.0.to_vec()).unwrap_or_default(),
            extents,
            size: self.size,
            hash: self.hash.map(|hash| hash.0.to_vec()),
            md5: self.md5.map(|md5| md5.to_vec()),
            policy: self.policy.map(ToString::to_string).unwrap_or_default(),
            content: options.content.map(|content| content.0.to_vec()),
            mode: options.mode.into(),
            delete_at: options.delete_at,
            description: Some(self.description.clone().into()),
            conditions: options.all_conditions(),
            rules: rules_to(place.rules),
            lock: lock_to(options.lock),
            protection: options.protection.clone().and_then(protection_to),
            cause: options.cause.clone().map(Into::into),
            first_sent: 0,
        }
    }
}
