//! Keeps clients of release 0.2 from corrupting the link of a multipart object.
//!
//! A link copies the chunks of an object part by part. If a chunk is missing, such a client locates the part again, and
//! copies the remaining chunks without checking that they belong to the same blob. If the part was re-encoded
//! meanwhile, the link would mix the chunks of two codes.
//!
//! The second lookup is easy to recognize: in no other call does that client ask for the chunk map of a single part.

use model::{Error, ErrorKind, Subject, level};
use state::read::{LocatedPart, PartRange};
use tonic::Request;

pub(crate) fn predates_reencoding<T>(request: &Request<T>) -> bool {
    super::predates(request.metadata(), level::REENCODING)
}

/// Rejects an older client's second lookup of a re-encoded part.
pub(crate) fn check_part_lookup(requested: &PartRange, parts: &[LocatedPart]) -> Result<(), Error> {
    let PartRange::Ordinals(ordinals) = requested else { return Ok(()) };
    let [LocatedPart { part, extent: Some(extent), .. }] = parts else { return Ok(()) };
    let is_reencoded = extent.blob != part.blob;
    if ordinals.len() == 1 && is_reencoded {
        let why = "the object may have been re-encoded while it was linked: try again, or use \
                   the release that the cluster runs";
        return Err(Error::new(ErrorKind::Conflict, Subject::Object, why));
    }
    Ok(())
}
