//! Version IDs. They have Swift's format, `1795283017.12345`, so each works in both protocols.

use crate::{Code, Result};
use model::{Version, VersionId, Which};

/// The id as clients see it.
pub fn text(id: VersionId) -> String {
    let VersionId::Number(Version(micros)) = id else { return "null".to_owned() };
    let mut text = format!("{:010}.{:06}", micros / 1_000_000, micros % 1_000_000);
    if text.ends_with('0') {
        text.pop();
    }
    text
}

/// The version that a request selects: by its ID, or the current one without an ID.
pub fn parse(id: Option<&str>) -> Result<Which> {
    match id {
        None => Ok(Which::Current),
        Some("null") => Ok(Which::Null),
        Some(id) => number(id).map(Which::Number).ok_or_else(|| {
            let error = Code::InvalidArgument.because("Invalid version id specified.");
            error.detail("ArgumentName", "versionId")
        }),
    }
}

/// The number that an ID spells, if any.
pub fn number(id: &str) -> Option<Version> {
    let (seconds, fraction) = id.split_once('.')?;
    let version = Version(format!("{seconds}{fraction:0<6}").parse().ok()?);
    // One spelling only: policies compare ids as text.
    (text(VersionId::Number(version)) == id).then_some(version)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_id_has_one_spelling() {
        let version = Version(1_795_283_017_123_400);
        assert_eq!(text(VersionId::Number(version)), "1795283017.12340");
        assert_eq!(parse(Some("1795283017.12340")), Ok(Which::Number(version)));
        for id in ["", "x", "1795283017.1234", "+1795283017.12340", "1795283017.123400"] {
            assert_eq!(parse(Some(id)).unwrap_err().code, Code::InvalidArgument, "{id}");
        }
    }
}
