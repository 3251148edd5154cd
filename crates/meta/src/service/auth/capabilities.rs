//! Issues capabilities: the signed, expiring permissions to read or write the chunks of one blob on one volume. The
//! calling handler must have authorized the request.

use crate::{node::chunk_rpc::volume_refs, service::Services, storage::fence};
use model::{BlobId, Class, ContainerId, Error, ErrorKind, Extent, Method, Subject, VolumeId};
use proto::v1;
use std::collections::BTreeSet;
use transport::{ANY_VOLUME, Verbs, denied};

/// What an uploading client may do with its chunks. It needs GET to write a metachunk again on other volumes. Each
/// deletion also needs the consent of [`Services::release_chunk`].
const WRITER_VERBS: Verbs = Verbs::PUT.and(Verbs::GET).and(Verbs::DELETE);

/// What a client that makes a server-side copy may do with the chunks of that copy.
const COPIER_VERBS: Verbs = Verbs::COPY.and(Verbs::DELETE);

/// The code and the volume class that a blob keeps, even if its policy is redefined during the upload.
pub(crate) struct UploadTerms {
    pub(crate) method: Method,
    pub(crate) class: Option<Class>,
}

impl UploadTerms {
    fn encode(&self) -> String {
        match &self.class {
            Some(class) => format!("{} {class}", self.method),
            None => self.method.to_string(),
        }
    }

    fn decode(bytes: &[u8]) -> Option<Self> {
        let mut words = str::from_utf8(bytes).ok()?.split(' ');
        let method = words.next()?.parse().ok()?;
        let class = match words.next() {
            Some(class) => Some(class.parse().ok()?),
            None => None,
        };
        Some(Self { method, class })
    }
}

impl Services {
    /// The lifetime of a new capability, in seconds.
    pub(crate) fn capability_seconds(&self) -> u32 {
        let seconds = self.node.config.capability_lifetime.as_secs();
        u32::try_from(seconds).unwrap_or(u32::MAX)
    }

    /// Capabilities to write the chunks of a blob on these volumes.
    pub(crate) fn write_capabilities(
        &self,
        blob: &BlobId,
        volumes: impl Iterator<Item = VolumeId>,
    ) -> Vec<v1::Capability> {
        self.mint_capabilities(volumes.map(|volume| (*blob, volume)), WRITER_VERBS)
    }

    /// Capabilities to create the chunks of these blobs as copies, on any volume where the caller can read the source.
    pub(crate) fn copy_capabilities(&self, blobs: &[BlobId]) -> Vec<v1::Capability> {
        self.mint_capabilities(blobs.iter().map(|blob| (*blob, ANY_VOLUME)), COPIER_VERBS)
    }

    /// The volumes of some extents, and the capabilities to read their chunks.
    pub(crate) fn read_access_to<'a>(
        &self,
        extents: impl Iterator<Item = &'a Extent>,
    ) -> Result<(Vec<v1::VolumeRef>, Vec<v1::Capability>), Error> {
        let mut chunks = Vec::new();
        for extent in extents {
            if extent.is_compressed() && !self.reads_compressed {
                return Err(Error::invalid(
                    "the object is stored compressed, and this program is too old to read it: \
                     build it with the library of the cluster's release, or use the S3 API",
                ));
            }
            chunks.extend(extent.chunks().map(|(volume, _)| (extent.blob, volume)));
        }
        let map = self.node.registry.map()?;
        let volumes =
            volume_refs(&map, &self.node.registry.sleep, chunks.iter().map(|(_, volume)| *volume))?;
        Ok((volumes, self.mint_capabilities(chunks.into_iter(), Verbs::GET)))
    }

    fn mint_capabilities(
        &self,
        chunks: impl Iterator<Item = (BlobId, VolumeId)>,
        verbs: Verbs,
    ) -> Vec<v1::Capability> {
        let key = &self.node.keys.capabilities;
        let expires = self.node.expiry(self.node.config.capability_lifetime);
        let chunks: BTreeSet<_> = chunks.collect();
        chunks
            .into_iter()
            .map(|(blob, volume)| v1::Capability {
                blob: blob.0.to_vec(),
                volume: volume.0,
                proof: key.mint(&blob, volume, verbs, expires).as_bytes().to_vec(),
            })
            .collect()
    }

    /// A proof that a blob was prepared for this container, so that nobody gets capabilities for
    /// the chunks of another user's upload.
    pub(crate) fn upload_proof(
        &self,
        blob: &BlobId,
        container: &ContainerId,
        incarnation: u64,
        terms: &UploadTerms,
    ) -> Vec<u8> {
        let terms = terms.encode();
        self.node.keys.capabilities.vouch_with_terms(blob, container, incarnation, terms.as_bytes())
    }

    /// Rejects a blob that was not prepared for this container, or is already committed: after the commit, the writer
    /// may no longer change the chunks. Returns the terms of the proof, if it has any.
    pub(crate) fn check_upload(
        &self,
        view: &dyn kvstore::Read,
        blob: &BlobId,
        container: &model::Container,
        proof: &[u8],
    ) -> Result<Option<UploadTerms>, Error> {
        let keys = &self.node.keys.capabilities;
        let terms = keys
            .vouched_terms(proof, blob, &container.id, container.incarnation)
            .ok_or_else(denied)?;
        let owner = state::read::blob_owner(view, blob).map_err(fence::read_error)?;
        if owner.is_some() {
            let why = "the upload is already committed, and cannot be continued";
            return Err(Error::new(ErrorKind::Conflict, Subject::Object, why));
        }
        Ok(UploadTerms::decode(terms))
    }
}
