//! Code that exists only for clients of earlier releases.

pub(crate) mod part_links;
pub(crate) mod rejected_requests;

/// Whether the sender of a call runs a release from before this feature level. A sender names the highest level that it
/// knows in a header, which the oldest releases lack.
pub(crate) fn predates(headers: &tonic::metadata::MetadataMap, level: u32) -> bool {
    let header = headers.get(proto::LEVEL_HEADER);
    let known = header.and_then(|value| value.to_str().ok()?.parse::<u32>().ok());
    known.is_none_or(|known| known < level)
}
