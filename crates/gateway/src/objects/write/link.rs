//! Copies by hard links, which share the source's stored data. A digest that the copy needs and the source lacks is
//! computed by reading the data once.
//!
//! Each function returns `None` if it has stored nothing, and the caller must write the data instead.

use crate::objects::{
    address::VersionAddress, archive::ArchivingOverwrite, cluster_access::ClusterAccess,
    encryption, error::Error, readable_data::ReadableData, reader::ResolvedObject,
    write::VersionDraft, write_context::requested,
};
use boxed::boxed;
use client::{
    Checksum, ChecksumAlgorithm, Container, Description, Error as ClientError, Object, Part,
    Upload,
    types::{Protection, Subject, VersionId},
};
use futures::TryStreamExt;
use s3::{checksum::ChecksumHasher, object::completion};
use std::ops::Range;

/// An object with more appended extents is written again, which merges them: a link would take a file for each of their
/// chunks, and stay near the limit of extents.
const MAX_APPENDED_EXTENTS: usize = 100;

/// A version that shares the data of its source.
pub struct LinkedCopy {
    pub id: Option<VersionId>,
    /// The time of the commit, in microseconds since 1970.
    pub time: u64,
    /// `None` for a multipart object, whose link has the source's parts and ETag.
    pub md5: Option<[u8; 16]>,
    pub checksum: Option<Checksum>,
}

/// Links an object under its own storage policy. The link has the source's checksum, unless `algorithm` asks for one of
/// the whole data.
///
/// # Errors
/// A condition fails, or the source cannot be read.
#[boxed]
pub async fn object(
    access: &ClusterAccess,
    container: &Container,
    address: VersionAddress<'_>,
    source: &ResolvedObject,
    draft: VersionDraft,
    algorithm: Option<ChecksumAlgorithm>,
) -> Result<Option<LinkedCopy>, Error> {
    let Object { entry, encryption: sealed, .. } = &source.object;
    // A Swift large object has no data of its own.
    let Some(opened) = &source.opened else { return Ok(None) };
    let has_many_appends =
        entry.md5.is_none() && source.object.extents().len() > MAX_APPENDED_EXTENTS;
    let has_same_key = encryption::can_link(sealed.as_ref(), draft.key.as_ref());
    if has_many_appends || !has_same_key {
        return Ok(None);
    }
    let wanted = WantedDigests {
        md5: entry.md5.is_none() && entry.parts.is_none(),
        checksum: algorithm.filter(|algorithm| !is_of_whole(entry.checksum.as_ref(), *algorithm)),
    };
    let computed = wanted.compute(access, &source.data, 0..source.data.size).await?;
    let customer_key = draft.key.as_ref().and_then(|key| key.customer);
    let computed_md5 = computed.md5.map(|md5| customer_key.map_or(md5, |key| key.stored_md5(md5)));
    let md5 = entry.md5.or(computed_md5);
    let checksum = computed.checksum.or_else(|| entry.checksum.clone());

    let overwrite = ArchivingOverwrite::begin(access, container, address).await?;
    let from = &source.full_name;
    let mut link = access
        .within_quotas()
        .link_object(&from.account, &from.container, &from.object)
        .version(entry.version)
        .to(address.account, address.container, address.object)
        .opened_source(opened, md5)
        .autocreate(false)
        .description(Description { checksum: checksum.clone(), ..draft.description })
        .protection(Protection { encryption: sealed.clone(), ..draft.protection })
        .lock(draft.lock)
        .delete_at(draft.delete_at);
    if overwrite.is_some() {
        link = link.keep_latest();
    }
    let Some(linked) = unless_writable(requested!(link, draft.context).await)? else {
        return Ok(None);
    };
    if let Some(overwrite) = overwrite {
        overwrite.finish(access, address, linked.version, linked.id).await;
    }
    Ok(Some(LinkedCopy { id: linked.id, time: linked.time, md5, checksum }))
}

/// Links a range of an object as a part, if the range is one stored part or a whole object with the upload's policy, and
/// neither side is encrypted.
///
/// # Errors
/// The caller may not write, or the source cannot be read.
#[boxed]
pub async fn part(
    access: &ClusterAccess,
    container: &Container,
    upload: &Upload,
    number: u32,
    source: &ResolvedObject,
    range: Range<u64>,
) -> Result<Option<Part>, Error> {
    let is_encrypted = upload.protection.encryption.is_some();
    let Some(opened) = source.opened.as_ref().filter(|_| !is_encrypted) else { return Ok(None) };
    let found = unless_writable(opened.linkable_part(range.clone()).await)?;
    let Some(mut data) = found.flatten() else { return Ok(None) };
    let classes = access.gateway.storage_classes().await?;
    if classes.goals.resolve(data.policy()) != classes.goals.resolve(&upload.policy) {
        return Ok(None);
    }
    let algorithm = completion::algorithm(upload);
    let wanted = WantedDigests {
        md5: data.md5.is_none(),
        checksum: (!is_of_whole(data.checksum.as_ref(), algorithm)).then_some(algorithm),
    };
    let computed = wanted.compute(access, &source.data, range).await?;
    data.md5 = computed.md5.or(data.md5);
    data.checksum = computed.checksum.or(data.checksum);
    let client = access.within_quotas();
    let link = client.link_part(&container.account, &container.name, upload, number, data);
    unless_writable(link.await)
}

/// Turns an error into `None` if the link had no effect, and a write of the same data may still succeed.
fn unless_writable<T>(outcome: Result<T, ClientError>) -> Result<Option<T>, Error> {
    match outcome {
        Ok(value) => Ok(Some(value)),
        // The source was overwritten or lacks a chunk, but may still be readable.
        Err(
            ClientError::NoSuchObject(_)
            | ClientError::Unavailable(_)
            | ClientError::BelowQuorum { .. }
            | ClientError::Conflict(_),
        ) => Ok(None),
        // Linked parts count against the quota beside the data that they replace, and a write counts only the difference.
        Err(ClientError::Exhausted(_)) => Ok(None),
        // Somebody aborted the upload of a multipart link.
        Err(ClientError::NoSuchUpload(_)) => Ok(None),
        // The source's code is below the cluster's minimum parity.
        Err(ClientError::Invalid(error)) if error.subject == Subject::Policy => Ok(None),
        Err(error) => Err(error.into()),
    }
}

/// Whether `stored` is the checksum in `algorithm` of the data itself, and not of its parts' checksums.
fn is_of_whole(stored: Option<&Checksum>, algorithm: ChecksumAlgorithm) -> bool {
    stored.is_some_and(|stored| stored.algorithm == algorithm && !stored.composite)
}

/// The digests that a link needs, and that are not stored.
struct WantedDigests {
    md5: bool,
    checksum: Option<ChecksumAlgorithm>,
}

#[derive(Default)]
struct ComputedDigests {
    md5: Option<[u8; 16]>,
    checksum: Option<Checksum>,
}

impl WantedDigests {
    /// Reads the range, unless nothing is wanted.
    async fn compute(
        self,
        access: &ClusterAccess,
        data: &ReadableData,
        range: Range<u64>,
    ) -> Result<ComputedDigests, Error> {
        if !self.md5 && self.checksum.is_none() {
            return Ok(ComputedDigests::default());
        }
        let mut md5 = self.md5.then(|| access.client().hashers().md5());
        let mut checksum = self.checksum.map(ChecksumHasher::new);
        if let Some(source) = data.source.as_ref().filter(|_| !range.is_empty()) {
            let mut stream = source.read(range)?;
            while let Some(bytes) = stream.try_next().await? {
                if let Some(checksum) = &mut checksum {
                    checksum.update(&bytes);
                }
                if let Some(md5) = &mut md5 {
                    md5.update(bytes).await;
                }
            }
        }
        let md5 = match md5 {
            Some(md5) => Some(md5.finish().await),
            None => None,
        };
        Ok(ComputedDigests { md5, checksum: checksum.map(ChecksumHasher::finish) })
    }
}
