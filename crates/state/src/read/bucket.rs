//! Claims of bucket names, and documents of containers.

use crate::{
    Failure,
    kv::{self, bucket, container, document::Document},
};
use model::{Claim, ContainerId, ContainerName, DocumentKind};
use store::Read;

/// The claim of a bucket name.
pub fn claim(view: &dyn Read, name: &ContainerName) -> Result<Option<Claim>, Failure> {
    Ok(kv::get(view, bucket::key(name).as_bytes())?)
}

/// Revision and bytes of a document. A missing container is *not found*.
pub fn document(
    view: &dyn Read,
    id: &ContainerId,
    kind: DocumentKind,
) -> Result<Option<(u64, Vec<u8>)>, Failure> {
    let revision = container::existing(view, id)?.documents.get(&kind).copied();
    let found: Option<Document> = kv::get(view, kv::document::key(id, kind).as_bytes())?;
    Ok(revision.zip(found.map(|document| document.0)))
}
