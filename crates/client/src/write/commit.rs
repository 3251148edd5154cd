//! The commit that turns durable chunks into a version: the last step of uploads and links.

use crate::{
    Error,
    error::VolumeFailure,
    rpc::{
        container_handle::ContainerHandle,
        metadata::{MetadataRpc, call},
        request_ids::{CallerAttempt, RequestIds},
    },
    write::{
        chunk_map::stage_extents,
        commit_outcome::{abort, commit_or_abort_attempt},
        orphans::OrphanGuard,
    },
};
use model::{
    BlobId, Cause, Condition, ContentId, Description, EncryptionMark, Extent, Hash, Lock,
    MAX_CONDITIONS, MovedFrom, Notes, ObjectName, PolicyName, Precondition, Properties, Protection,
    Version, VersionId,
};
use proto::{
    convert::{conditions_to, id_from, lock_to, properties_to, protection_to, rules_to},
    v1::{self, CommitMode, metadata_client::MetadataClient},
};
use serde::Serialize;
use std::sync::Arc;

/// The default media type of objects.
pub(crate) const DEFAULT_MEDIA_TYPE: &str = "application/octet-stream";

/// The options that uploads and links share.
#[derive(Clone, Default)]
pub(crate) struct CommitOptions {
    pub(crate) content: Option<ContentId>,
    pub(crate) mode: CommitMode,
    pub(crate) description: Option<Description>,
    /// The media type in the flat form, which may include attributes for listings, such as
    /// `;swift_bytes=9`.
    pub(crate) mime_type: Option<String>,
    pub(crate) delete_at: Option<u64>,
    pub(crate) conditions: Vec<Condition>,
    pub(crate) lock: Lock,
    pub(crate) protection: Option<Protection>,
    pub(crate) cause: Option<Cause>,
    pub(crate) caller_attempt: Option<CallerAttempt>,
    /// The object that the commit also deletes, in a rename.
    pub(crate) moved_from: Option<MovedFrom>,
}

impl CommitOptions {
    pub(crate) fn is_encrypted(&self) -> bool {
        self.protection.as_ref().is_some_and(|protection| protection.encryption.is_some())
    }

    /// The encryption mark for the footers of the object's chunks.
    pub(crate) fn encryption_mark(&self) -> EncryptionMark {
        EncryptionMark::new(self.is_encrypted())
    }

    /// Whether a `Commit` request can carry all of these options.
    pub(crate) fn are_plain(&self) -> bool {
        self.description.is_none()
            && self.precondition().is_some()
            && self.lock.is_empty()
            && self.protection.as_ref().is_none_or(Protection::is_empty)
            && self.cause.is_none()
            && self.caller_attempt.is_none()
            && self.moved_from.is_none()
    }

    /// The request IDs of the commit. Those of a rename do not depend on the data, which a retry no longer finds.
    pub(crate) fn request_ids(
        &self,
        handle: &ContainerHandle,
        object: &ObjectName,
        data_inputs: &[&[u8]],
    ) -> RequestIds {
        let id_inputs = if self.moved_from.is_some() { &[] } else { data_inputs };
        RequestIds::new(handle, object, self.caller_attempt, id_inputs)
    }

    /// The conditions as the one precondition of a `Commit` request, if that can express them.
    fn precondition(&self) -> Option<Precondition> {
        match &self.conditions[..] {
            [] => Some(Precondition::None),
            [Condition::Latest(precondition)] => Some(precondition.clone()),
            _ => None,
        }
    }

    /// Rejects out-of-range values before any chunk is written.
    pub(crate) fn check(&self) -> Result<(), Error> {
        let count = self.conditions.len();
        if count > MAX_CONDITIONS {
            let message =
                format!("a request can have at most {MAX_CONDITIONS} conditions, not {count}");
            return Err(Error::invalid(message));
        }
        Ok(self.protection.as_ref().map_or(Ok(()), Protection::check)?)
    }

    /// Merges the separately set media type and properties into the object's metadata.
    pub(crate) fn build_description(&self, properties: Properties) -> Description {
        let separate = Description::from_flat(
            self.mime_type.as_deref().unwrap_or(DEFAULT_MEDIA_TYPE),
            properties,
        );
        let Some(mut description) = self.description.clone() else { return separate };
        if self.mime_type.is_some() || description.media_type.is_empty() {
            description.media_type = separate.media_type;
        }
        if !separate.notes.is_empty() {
            description.notes = separate.notes;
        }
        description.headers.extend(separate.headers);
        description.properties.extend(separate.properties);
        description
    }
}

/// Whether the flat form (a media type and properties) can represent all of this metadata.
fn is_flat(description: &Description) -> bool {
    description.tags.is_empty()
        && description.checksum.is_none()
        && Notes::split(&description.flat_media_type()).1 == description.notes
}

/// A new version whose chunks are durable, or whose bytes are in memory.
#[derive(Clone)]
pub(crate) struct PendingCommit<'a> {
    pub(crate) handle: &'a ContainerHandle,
    /// Distinguishes the container from earlier and later ones with the same name.
    pub(crate) incarnation: u64,
    pub(crate) object: &'a ObjectName,
    pub(crate) options: &'a CommitOptions,
    pub(crate) description: Description,
    /// The prepared blobs: one for each extent, or one for an empty object.
    pub(crate) blobs: &'a [BlobId],
    pub(crate) size: u64,
    pub(crate) hash: Option<Hash>,
    pub(crate) md5: Option<[u8; 16]>,
    /// `None` selects the container's policy. Only a small object may leave it open.
    pub(crate) policy: Option<&'a PolicyName>,
}

/// The version that a call changed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Changed {
    /// The version ID that S3 and Swift clients see. `None` for the null version in a container that shows no version
    /// IDs ([`Versioning::has_ids`](model::Versioning::has_ids)).
    pub id: Option<VersionId>,
    /// The version number.
    pub version: Version,
    /// The time of the change in the metadata log, in microseconds since 1970.
    pub time: u64,
    /// The ETag: the MD5 in hexadecimal, or else the BLAKE3, if either is known.
    pub etag: Option<String>,
    /// The version's size in bytes.
    pub size: u64,
}

impl Changed {
    pub(crate) fn from_response(response: v1::CommitResponse) -> Result<Self, Error> {
        let version = Version(response.version);
        // The response to a plain commit may lack the time. A version's number is the time of its first commit.
        let time = if response.time == 0 { version.0 } else { response.time };
        Ok(Self {
            id: id_from(response.id, version)?,
            version,
            time,
            etag: response.etag,
            size: response.size,
        })
    }
}

/// The result of a commit.
pub(crate) struct CommitOutcome {
    pub(crate) changed: Changed,
    pub(crate) content: ContentId,
    /// The number of chunk losses that the least redundant metachunk survives.
    pub(crate) tolerance: u32,
    /// The number of chunks that were not written, and are queued for repair.
    pub(crate) dropped: u32,
    /// Whether the data was stored inline.
    pub(crate) is_inline: bool,
}

/// The result of a commit, with the policy and the volume failures of its write.
pub(crate) struct WriteOutcome {
    pub(crate) committed: CommitOutcome,
    pub(crate) policy: PolicyName,
    pub(crate) failures: Vec<VolumeFailure>,
}

impl CommitOutcome {
    pub(crate) fn from_response(response: v1::CommitResponse) -> Result<Self, Error> {
        Ok(Self {
            content: ContentId::try_from(&response.content[..])?,
            tolerance: response.tolerance,
            dropped: response.dropped,
            is_inline: response.size > 0 && response.blob == BlobId::NONE.0,
            changed: Changed::from_response(response)?,
        })
    }
}

/// A commit request without its ID. Only `Plain` can append.
#[derive(Clone)]
enum CommitMessage {
    Plain(Box<v1::CommitRequest>),
    Full(Box<v1::StoreObjectRequest>),
}

impl CommitMessage {
    async fn send(
        self,
        request_id: Vec<u8>,
        metadata: Arc<MetadataRpc>,
        handle: &ContainerHandle,
    ) -> Result<v1::CommitResponse, Error> {
        let route = handle.route();
        match self {
            Self::Plain(mut request) => {
                request.request_id = request_id;
                call!(metadata, route, Write, MetadataClient::commit, *request).await
            }
            Self::Full(mut request) => {
                request.request_id = request_id;
                call!(metadata, route, Write, MetadataClient::store_object, *request).await
            }
        }
    }
}

impl PendingCommit<'_> {
    pub(crate) async fn run(
        self,
        extents: Vec<Extent>,
        orphans: &OrphanGuard,
    ) -> Result<CommitOutcome, Error> {
        let ids = self.request_ids();
        self.run_with_ids(&ids, None, extents, orphans).await
    }

    /// Commits with these request IDs. If an inline attempt with the same IDs got no response, `unresolved_since` is
    /// the log time at which it was sent.
    pub(crate) async fn run_with_ids(
        self,
        ids: &RequestIds,
        unresolved_since: Option<u64>,
        extents: Vec<Extent>,
        orphans: &OrphanGuard,
    ) -> Result<CommitOutcome, Error> {
        let (handle, blobs) = (self.handle, self.blobs);
        let is_only_attempt = self.options.caller_attempt.is_none() && unresolved_since.is_none();
        let is_retry = self.options.caller_attempt.is_some_and(|caller| caller.attempt > 1);
        let request = match stage_extents(handle, self.incarnation, extents).await {
            Ok(extents) if is_only_attempt && self.is_plain() => {
                CommitMessage::Plain(Box::new(self.plain_request(extents)))
            }
            Ok(extents) => {
                let first_sent = unresolved_since.unwrap_or(0);
                CommitMessage::Full(Box::new(v1::StoreObjectRequest {
                    first_sent,
                    ..self.full_request(extents)
                }))
            }
            Err(error) => {
                // No request references the chunks. Without the abort, staged pages stay until they expire.
                abort(handle, blobs).await.ok();
                return Err(error);
            }
        };
        let request = &request;
        let send = |metadata: Arc<MetadataRpc>| {
            ids.send(move |id| request.clone().send(id, metadata.clone(), handle))
        };
        let is_own = |response: &v1::CommitResponse| {
            is_only_attempt || blobs.iter().any(|blob| response.blob == blob.0)
        };
        CommitOutcome::from_response(
            commit_or_abort_attempt(handle, blobs, orphans, send, is_own, is_retry).await?,
        )
    }

    pub(crate) fn request_ids(&self) -> RequestIds {
        // With encryption, each attempt stores different bytes, but the MD5 is that of the plaintext.
        let digest: &[u8] = match (&self.md5, &self.hash) {
            (Some(md5), _) => md5,
            (None, Some(hash)) => &hash.0,
            (None, None) => &[],
        };
        let id_inputs = [b"store", digest, &self.size.to_le_bytes()];
        self.options.request_ids(self.handle, self.object, &id_inputs)
    }

    fn is_plain(&self) -> bool {
        // An append is always plain: one with unsupported options was rejected before its upload.
        self.options.mode == CommitMode::Append
            || (self.handle.rules.is_none()
                && self.options.are_plain()
                && is_flat(&self.description))
    }

    fn plain_request(self, extents: Vec<v1::NewExtent>) -> v1::CommitRequest {
        let Self { handle, options, .. } = self;
        v1::CommitRequest {
            request_id: Vec::new(),
            account: handle.account.to_string(),
            container: handle.container.to_string(),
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
            precondition: options.precondition().map(Into::into),
        }
    }

    pub(crate) fn full_request(&self, extents: Vec<v1::NewExtent>) -> v1::StoreObjectRequest {
        let Self { handle, options, .. } = self;
        v1::StoreObjectRequest {
            request_id: Vec::new(),
            account: handle.account.to_string(),
            container: handle.container.to_string(),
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
            conditions: conditions_to(options.conditions.clone()),
            rules: rules_to(handle.rules),
            lock: lock_to(options.lock),
            protection: options.protection.clone().and_then(protection_to),
            cause: options.cause.clone().map(Into::into),
            first_sent: 0,
            moved_from: options.moved_from.clone().map(Into::into),
        }
    }
}
