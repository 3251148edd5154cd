//! Keeps clients of release 0.2 from corrupting the link of a multipart object.
//!
//! After a missing chunk, such a client locates the part again, and copies the remaining positions without comparing
//! blobs. If the part was re-encoded meanwhile, the link would mix the chunks of two codes. That lookup is the client's
//! only one for a single position with chunk maps.

use model::{Error, ErrorKind, Subject, level};
use state::read::{LocatedPart, PartRange};
use tonic::Request;

pub(crate) fn predates_reencoding<T>(request: &Request<T>) -> bool {
    super::predates(request.metadata(), level::REENCODING)
}

/// Rejects an older client's second lookup of a re-encoded part.
pub(crate) fn check_part_lookup(requested: &PartRange, parts: &[LocatedPart]) -> Result<(), Error> {
    match (requested, parts) {
        (PartRange::Ordinals(ordinals), [LocatedPart { part, extent: Some(extent), .. }])
            if ordinals.len() == 1 && extent.blob != part.blob =>
        {
            let why = "the object may have been re-encoded while it was linked: try again, or use \
                       the release that the cluster runs";
            Err(Error::new(ErrorKind::Conflict, Subject::Object, why))
        }
        _ => Ok(()),
    }
}
