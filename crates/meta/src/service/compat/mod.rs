//! Code that exists only for clients of earlier releases.

pub(crate) mod part_links;
pub(crate) mod rejected_requests;

/// Whether the release of a call's sender does not know a feature level.
pub(crate) fn predates(headers: &tonic::metadata::MetadataMap, level: u32) -> bool {
    let header = headers.get(proto::LEVEL_HEADER);
    let known = header.and_then(|value| value.to_str().ok()?.parse::<u32>().ok());
    known.is_none_or(|known| known < level)
}
