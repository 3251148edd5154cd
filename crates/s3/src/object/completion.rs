//! CompleteMultipartUpload: the client's list of parts, compared with the parts that are stored.

use super::header::{invalid, parse_header, text};
use crate::{
    Code, Error, Result, checksum,
    xml::{XmlElement, malformed},
};
use http::HeaderMap;
use md5::{Digest, Md5};
use model::{Checksum, ChecksumAlgorithm, MAX_PARTS, Part, Upload};

/// The minimum size of every part but the last.
pub const MIN_PART_BYTES: u64 = 5 << 20;

/// The value of the parameter `partNumber`.
pub fn part_number(text: &str) -> Result<u32> {
    let number = text.parse().ok().filter(|number| (1..=MAX_PARTS).contains(number));
    number.ok_or_else(|| invalid("partNumber", &format!("a number from 1 to {MAX_PARTS}")))
}

/// The checksum algorithm of an upload's parts.
pub fn algorithm(upload: &Upload) -> ChecksumAlgorithm {
    upload.description.checksum.as_ref().map_or(checksum::DEFAULT, |kind| kind.algorithm)
}

/// A part as the client lists it.
#[derive(Debug)]
pub struct ListedPart<'a> {
    number: u32,
    etag: &'a str,
    element: &'a XmlElement,
}

/// Reads the body. Unknown elements are skipped, since SDKs add new ones.
pub fn parse_parts(root: &XmlElement) -> Result<Vec<ListedPart<'_>>> {
    let mut parts: Vec<ListedPart<'_>> = Vec::new();
    for element in root.named("CompleteMultipartUpload")?.all("Part") {
        let number = element.value_of("PartNumber")?;
        let number = number.ok_or_else(|| malformed("a Part has no PartNumber"))?;
        if parts.last().is_some_and(|before| before.number >= number) {
            let text = "The parts must be listed in ascending order, without duplicates.";
            return Err(Code::InvalidPartOrder.because(text));
        }
        let etag = element.required_text("ETag")?.trim().trim_matches('"');
        parts.push(ListedPart { number, etag, element });
    }
    if parts.is_empty() {
        return Err(malformed("at least one Part is required"));
    }
    Ok(parts)
}

impl ListedPart<'_> {
    /// Finds the part in `stored`, and compares its ETag and checksum. A listed checksum in another algorithm than the
    /// upload's is not compared: it was verified when the part was uploaded, and is not stored.
    fn find(&self, stored: &[Part]) -> Result<Part> {
        let at = stored.binary_search_by_key(&self.number, |part| part.number);
        let part = &stored[at.map_err(|_| self.invalid_part("was not uploaded"))?];
        if !self.etag.eq_ignore_ascii_case(&hex::encode(part.md5)) {
            return Err(self.invalid_part("has a different ETag"));
        }
        if let Some(stored_checksum) = &part.checksum
            && let Some(listed) =
                self.element.text_of(checksum::element(stored_checksum.algorithm))?
            && ![checksum::encode(stored_checksum).as_str(), ""].contains(&listed.trim())
        {
            return Err(self.invalid_part("has a different checksum"));
        }
        Ok(part.clone())
    }

    fn invalid_part(&self, reason: &str) -> Error {
        let text = format!("Part {} {reason}. List the parts, or upload it again.", self.number);
        Code::InvalidPart.because(text).detail("PartNumber", self.number)
    }
}

/// The object that completing an upload creates.
#[derive(Debug)]
pub struct CompletedUpload {
    pub parts: Vec<Part>,
    pub size: u64,
    /// Its ETag: the MD5 of the parts' MD5s, a hyphen, and the number of parts.
    pub etag: String,
    /// Its checksum, unless the client library stored a part without one.
    pub checksum: Option<Checksum>,
}

impl CompletedUpload {
    /// Validates the `listed` parts against the `stored` ones, which are sorted by number. Every part but the last must
    /// have at least `min_bytes`.
    pub fn from_listed_parts(
        upload: &Upload,
        listed: &[ListedPart<'_>],
        stored: &[Part],
        min_bytes: u64,
    ) -> Result<Self> {
        let parts = listed.iter().map(|part| part.find(stored)).collect::<Result<Vec<_>>>()?;
        if let Some(small) = parts.iter().rev().skip(1).rfind(|part| part.size < min_bytes) {
            return Err(Code::EntityTooSmall
                .because(format!("Every part but the last must have at least {min_bytes} bytes."))
                .detail("PartNumber", small.number)
                .detail("ProposedSize", small.size)
                .detail("MinSizeAllowed", min_bytes));
        }
        Ok(Self::from_parts(upload, parts))
    }

    /// Computes the object from these parts, in this order.
    pub fn from_parts(upload: &Upload, parts: Vec<Part>) -> Self {
        let md5 = parts.iter().fold(Md5::new(), |hasher, part| hasher.chain_update(part.md5));
        Self {
            size: parts.iter().map(|part| part.size).sum(),
            etag: format!("{}-{}", hex::encode(md5.finalize()), parts.len()),
            checksum: combine_part_checksums(upload, &parts),
            parts,
        }
    }

    /// Compares the object with the size and the checksum that the request's headers declare.
    pub fn check(&self, headers: &HeaderMap) -> Result<()> {
        let size =
            parse_header(headers, "x-amz-mp-object-size", "a number", |text| text.parse().ok())?;
        if size.is_some_and(|size: u64| size != self.size) {
            let text = format!(
                "The parts have {} bytes, which does not match x-amz-mp-object-size.",
                self.size
            );
            return Err(Code::InvalidRequest.because(text));
        }
        let computed = self.checksum.as_ref();
        if let Some(kind) = text(headers, "x-amz-checksum-type")?
            && !computed.is_some_and(|computed| kind.eq_ignore_ascii_case(checksum::kind(computed)))
        {
            return Err(
                Code::BadDigest.because("The upload was created with a different checksum type.")
            );
        }
        let Some(declared) = checksum::in_headers(headers)? else { return Ok(()) };
        match computed.filter(|computed| computed.algorithm == declared.algorithm) {
            Some(computed) => checksum::compare(&declared, computed),
            None => Err(Code::InvalidRequest.because(
                "The checksum cannot be verified: specify its algorithm in \
                 CreateMultipartUpload.",
            )),
        }
    }
}

fn combine_part_checksums(upload: &Upload, parts: &[Part]) -> Option<Checksum> {
    let algorithm = algorithm(upload);
    let composite = upload.description.checksum.as_ref().is_some_and(|kind| kind.composite);
    let sums = parts.iter().map(|part| {
        let sum = part.checksum.as_ref().filter(|sum| sum.algorithm == algorithm)?;
        Some((sum.value.as_slice(), part.size))
    });
    Some(checksum::combine(algorithm, composite, sums.collect::<Option<Vec<_>>>()?))
}
