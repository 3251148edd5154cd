//! Parsing the volume and the chunk from a request.

use super::{ChunkHttpError, response};
use http::{HeaderMap, Uri};
use model::{ChunkName, VolumeId};

/// A chunk on a volume.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct ChunkTarget {
    pub(super) volume: VolumeId,
    pub(super) chunk: ChunkName,
}

impl ChunkTarget {
    /// Parses `/v1/volumes/{id}/chunks/{name}`. Only the canonical form is accepted: no escapes, empty segments,
    /// leading zeros or query.
    pub(super) fn parse(uri: &Uri) -> Result<Self, ChunkHttpError> {
        let invalid = || ChunkHttpError::invalid("the path must be /v1/volumes/{id}/chunks/{name}");
        if uri.query().is_some() {
            return Err(invalid());
        }
        let rest = uri.path().strip_prefix("/v1/volumes/").ok_or_else(invalid)?;
        let (volume, chunk) = rest.split_once("/chunks/").ok_or_else(invalid)?;
        let id: VolumeId = volume.parse().map_err(|_| invalid())?;
        if id.to_string() != volume {
            return Err(invalid());
        }
        Ok(Self { volume: id, chunk: chunk.parse()? })
    }
}

/// The new name of a copy.
pub(super) fn destination(headers: &HeaderMap) -> Result<ChunkName, ChunkHttpError> {
    let to = response::header_text(headers, &response::DESTINATION)?;
    let to = to.ok_or_else(|| ChunkHttpError::invalid("COPY needs the header `destination`"))?;
    Ok(to.parse()?)
}

#[cfg(test)]
mod tests {
    use super::*;

    const NAME: &str = "000102030405060708090a0b0c0d0e0f.7.11.0123456789abcdef";

    #[test]
    fn only_canonical_paths_are_accepted() {
        let good: Uri = format!("/v1/volumes/12/chunks/{NAME}").parse().unwrap();
        let target = ChunkTarget::parse(&good).unwrap();
        assert_eq!((target.volume.0, target.chunk.to_string()), (12, NAME.to_owned()));
        for bad in [
            "/".to_owned(),
            "/v1/volumes/12/chunks/".into(),
            "/v1/volumes/12/chunks/..".into(),
            "/v1/volumes/12/chunks/%2e%2e%2fvolume.json".into(),
            "/v1/volumes/12/chunks/../../volume.json".into(),
            format!("/v1/volumes/12/chunks/{NAME}/"),
            format!("/v1/volumes/12/chunks/{NAME}?a"),
            format!("/v1/volumes/12//chunks/{NAME}"),
            format!("/v1/volumes/012/chunks/{NAME}"),
            format!("/v1/volumes/+12/chunks/{NAME}"),
            format!("/v1/volumes/-1/chunks/{NAME}"),
            format!("/v1/volumes/4294967296/chunks/{NAME}"),
            format!("/v1/volumes//chunks/{NAME}"),
            format!("/v2/volumes/12/chunks/{NAME}"),
            format!("//v1/volumes/12/chunks/{NAME}"),
            format!("/v1/volumes/12/chunks/{}", NAME.to_uppercase()),
            format!("/v1/volumes/12/chunks/{}", "0".repeat(60_000)),
        ] {
            let uri: Uri = bad.parse().unwrap();
            assert!(ChunkTarget::parse(&uri).is_err(), "{bad}");
        }
    }

    proptest::proptest! {
        #[test]
        fn no_path_panics(path in "/[ -~]{0,120}") {
            if let Ok(uri) = path.parse::<Uri>() {
                let _ = ChunkTarget::parse(&uri);
            }
        }
    }
}
