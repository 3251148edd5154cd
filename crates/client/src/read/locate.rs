//! Fetches the metadata of a revision (a version or a delete marker), and the location of its data.

use crate::{
    ByteRange, Error,
    read::small::SmallLocation,
    rpc::{
        capabilities::volumes_with_capabilities, chunk_servers::VolumeRef,
        container_handle::ContainerHandle, metadata::call,
    },
};
use model::{Object, ObjectName, SmallPlace, Which};
use proto::{
    convert::rules_to,
    v1::{self, metadata_client::MetadataClient},
};
use tokio::time::Instant;

/// The information that a caller needs if the object is small. Other objects always come with their chunk maps.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum LocateMode {
    /// Chunks of the object's own: the server first moves the data out of the metadata or its pack.
    OwnChunks,
    /// Access to the data: the inline data itself, or the pack's chunk map with read capabilities.
    Data,
    /// Only the data's location, including its pack if it has one.
    LocationOnly,
    /// Like `LocationOnly`, plus the states of the pack's chunks that hold the data.
    ChunkStates,
}

/// A revision's metadata, and the location of its data.
#[derive(Clone)]
pub(crate) struct LocatedRevision {
    /// The metadata. It has no extents if the object is small or multipart. Its size is that of the stored data.
    pub(crate) object: Object,
    pub(crate) volumes: Vec<VolumeRef>,
    /// The location of the data, if it is inline or packed.
    pub(crate) small: Option<SmallLocation>,
    /// The stored bytes that encryption has added.
    pub(crate) overhead: u64,
    /// Whether the object has tags that a policy hides.
    pub(crate) hides_tags: bool,
}

impl LocatedRevision {
    pub(crate) fn from_response(
        response: v1::LocateResponse,
        sent_at: Instant,
    ) -> Result<Self, Error> {
        let missing_object_error = || Error::internal("the locate response lacks the object");
        let (issued, seconds) = (response.capabilities, response.capability_seconds);
        Ok(Self {
            overhead: response.overhead,
            hides_tags: response.hides_tags,
            object: response.object.ok_or_else(missing_object_error)?.try_into()?,
            volumes: volumes_with_capabilities(response.volumes, issued, seconds, sent_at),
            small: response.small.map(SmallLocation::from_message).transpose()?,
        })
    }

    /// The size that users see.
    pub(crate) fn clear_size(&self) -> u64 {
        self.object.entry.size.saturating_sub(self.overhead)
    }

    pub(crate) fn small_place(&self) -> Option<SmallPlace> {
        self.small.as_ref().map(|small| small.place)
    }
}

pub(crate) fn base_request(
    handle: &ContainerHandle,
    object: &ObjectName,
    which: Which,
) -> v1::LocateRequest {
    v1::LocateRequest {
        account: handle.account.to_string(),
        container: handle.container.to_string(),
        object: object.to_string(),
        version: which.number().map(|v| v.0),
        null: which == Which::Null,
        rules: rules_to(handle.rules),
        markers: false,
        pages: true,
        cipher_text: true,
        small: true,
        place_only: true,
        verify: false,
        read_hint: None,
        as_of: None,
    }
}

/// Fetches a revision's metadata without its chunk maps. With `markers`, returns the delete marker of a deleted object.
pub(crate) async fn fetch_metadata(
    handle: &ContainerHandle,
    object: &ObjectName,
    which: Which,
    markers: bool,
) -> Result<Object, Error> {
    let request = v1::LocateRequest { markers, ..base_request(handle, object, which) };
    let (metadata, route) = (&handle.metadata, handle.route());
    let response = call!(metadata, route, Read, MetadataClient::show_object, request).await?;
    Ok(response.try_into()?)
}

/// The description of a version as the metadata node sends it, with the fields that [`Object`] lacks.
pub async fn fetch_shown(
    handle: &ContainerHandle,
    object: &ObjectName,
    which: Which,
) -> Result<v1::Object, Error> {
    let request = base_request(handle, object, which);
    let metadata = &handle.metadata;
    call!(metadata, handle.route(), Read, MetadataClient::show_object, request).await
}

/// A version with the tags, ACL, metadata and expiry that it had at a date; `None` unless a later change recorded them.
pub async fn fetch_as_of(
    handle: &ContainerHandle,
    object: &ObjectName,
    which: Which,
    date: u64,
) -> Result<Option<Object>, Error> {
    let request = v1::LocateRequest { as_of: Some(date), ..base_request(handle, object, which) };
    let metadata = &handle.metadata;
    let shown: v1::Object =
        call!(metadata, handle.route(), Read, MetadataClient::show_object, request).await?;
    if !shown.is_as_of {
        return Ok(None);
    }
    Ok(Some(shown.try_into()?))
}

/// Locates a revision. The metadata node counts no download.
pub(crate) async fn locate_revision(
    handle: &ContainerHandle,
    object: &ObjectName,
    which: Which,
    mode: LocateMode,
) -> Result<LocatedRevision, Error> {
    locate_with_hint(handle, object, which, mode, Some(v1::ReadHint { skip: 0, max: 0 })).await
}

/// How much of an object the ranges cover; `None` for all of it.
pub(crate) fn read_hint(ranges: &[ByteRange]) -> Option<v1::ReadHint> {
    let max_length = |range: &ByteRange| match *range {
        ByteRange::Span { first, last } => last.saturating_add(1).saturating_sub(first),
        ByteRange::From(_) => u64::MAX,
        ByteRange::Last(count) => count,
    };
    let skip = match ranges {
        [] => return None,
        [ByteRange::From(first) | ByteRange::Span { first, .. }] => *first,
        _ => 0,
    };
    Some(v1::ReadHint { skip, max: ranges.iter().map(max_length).fold(0, u64::saturating_add) })
}

/// Locates a revision. The metadata node counts the bytes of `read_hint` as a user's download.
pub(crate) async fn locate_with_hint(
    handle: &ContainerHandle,
    object: &ObjectName,
    which: Which,
    mode: LocateMode,
    read_hint: Option<v1::ReadHint>,
) -> Result<LocatedRevision, Error> {
    let (small, verify) = (mode != LocateMode::OwnChunks, mode == LocateMode::ChunkStates);
    let place_only = verify || mode == LocateMode::LocationOnly;
    let request = v1::LocateRequest {
        small,
        place_only,
        verify,
        read_hint,
        ..base_request(handle, object, which)
    };
    let (metadata, route, sent_at) = (&handle.metadata, handle.route(), Instant::now());
    let response = call!(metadata, route, Read, MetadataClient::locate, request).await?;
    LocatedRevision::from_response(response, sent_at)
}

/// Returns a version and its volumes. A small object is first moved into chunks of its own.
pub(crate) async fn locate_own_chunks(
    handle: &ContainerHandle,
    object: &ObjectName,
    which: Which,
) -> Result<(Object, Vec<VolumeRef>), Error> {
    let located = locate_revision(handle, object, which, LocateMode::OwnChunks).await?;
    Ok((located.object, located.volumes))
}
