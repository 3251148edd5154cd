//! Asking the metadata for a revision and the place of its content.

use crate::{
    Error, VolumeRef, capabilities::volumes_with_capabilities, container::Place, level::REVISIONS,
    metadata::ask, small::Small,
};
use model::{Object, ObjectName, SmallPlace, Which};
use proto::{
    convert::rules_to,
    v1::{self, metadata_client::MetadataClient},
};
use tokio::time::Instant;

/// The answer that a caller needs about a small content. Other contents come with their chunks.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Want {
    /// Chunks of its own, which it is given first.
    Chunks,
    /// Its bytes, or a pack that the caller can read.
    Bytes,
    /// Its place, and its pack if it has one.
    Place,
    /// Also the states of the pack's chunks that hold it.
    States,
}

/// A revision that was located.
#[derive(Clone)]
pub(crate) struct Found {
    /// Without extents if its content is small or made of parts.
    pub(crate) object: Object,
    pub(crate) volumes: Vec<VolumeRef>,
    pub(crate) small: Option<Small>,
}

impl Found {
    pub(crate) fn of(answer: v1::LocateResponse, asked: Instant) -> Result<Self, Error> {
        let lacks = || Error::internal("an object was located without being described");
        let (given, seconds) = (answer.capabilities, answer.capability_seconds);
        Ok(Self {
            object: answer.object.ok_or_else(lacks)?.try_into()?,
            volumes: volumes_with_capabilities(answer.volumes, given, seconds, asked),
            small: answer.small.map(Small::of).transpose()?,
        })
    }

    pub(crate) fn small_place(&self) -> Option<SmallPlace> {
        self.small.as_ref().map(|small| small.place)
    }
}

fn request(place: &Place, object: &ObjectName, which: Which) -> v1::LocateRequest {
    v1::LocateRequest {
        account: place.account.to_string(),
        container: place.container.to_string(),
        object: object.to_string(),
        version: which.number().map(|v| v.0),
        null: which == Which::Null,
        rules: rules_to(place.rules),
        markers: false,
        pages: true,
        cipher_text: true,
        small: true,
        place_only: true,
        verify: false,
    }
}

/// A revision of an object without its chunk tables. With `markers`, a delete marker is found in
/// place of the current version.
pub(crate) async fn show(
    place: &Place,
    object: &ObjectName,
    which: Which,
    markers: bool,
) -> Result<Object, Error> {
    let request = v1::LocateRequest { markers, ..request(place, object, which) };
    let (metadata, route) = (&place.metadata, place.route());
    let answer = if request.null || markers {
        ask!(metadata, route, Read, MetadataClient::show_revision, request, REVISIONS).await?
    } else {
        ask!(metadata, route, Read, MetadataClient::show_object, request).await?
    };
    Ok(answer.try_into()?)
}

/// Locates a revision.
pub(crate) async fn find(
    place: &Place,
    object: &ObjectName,
    which: Which,
    want: Want,
) -> Result<Found, Error> {
    let (small, verify) = (want != Want::Chunks, want == Want::States);
    let place_only = verify || want == Want::Place;
    let request = v1::LocateRequest { small, place_only, verify, ..request(place, object, which) };
    let (metadata, route, asked) = (&place.metadata, place.route(), Instant::now());
    let answer = if request.null {
        ask!(metadata, route, Read, MetadataClient::locate_revision, request, REVISIONS).await?
    } else {
        ask!(metadata, route, Read, MetadataClient::locate, request).await?
    };
    Found::of(answer, asked)
}

/// A version with chunks of its own, and its volumes.
pub(crate) async fn locate(
    place: &Place,
    object: &ObjectName,
    which: Which,
) -> Result<(Object, Vec<VolumeRef>), Error> {
    let found = find(place, object, which, Want::Chunks).await?;
    Ok((found.object, found.volumes))
}
