//! CompleteMultipartUpload: the client's list of parts, compared with the parts that are stored.

use super::header::{invalid, parsed, text};
use crate::{
    Code, Error, Result, checksum,
    xml::{Element, malformed},
};
use http::HeaderMap;
use md5::{Digest, Md5};
use model::{Checksum, ChecksumAlgorithm, MAX_PARTS, Part, Upload};

/// The fewest bytes of every part but the last.
pub const LEAST_PART_BYTES: u64 = 5 << 20;

/// The value of the parameter `partNumber`.
pub fn part_number(text: &str) -> Result<u32> {
    let number = text.parse().ok().filter(|number| (1..=MAX_PARTS).contains(number));
    number.ok_or_else(|| invalid("partNumber", &format!("a number from 1 to {MAX_PARTS}")))
}

/// The algorithm of the checksums that the parts of an upload keep.
pub fn algorithm(upload: &Upload) -> ChecksumAlgorithm {
    upload.description.checksum.as_ref().map_or(checksum::DEFAULT, |kind| kind.algorithm)
}

/// A part as the client lists it.
#[derive(Debug)]
pub struct Listed<'a> {
    number: u32,
    etag: &'a str,
    element: &'a Element,
}

/// Reads the body. Unknown elements are skipped, since SDKs add new ones.
pub fn listed(root: &Element) -> Result<Vec<Listed<'_>>> {
    let mut parts: Vec<Listed<'_>> = Vec::new();
    for element in root.named("CompleteMultipartUpload")?.all("Part") {
        let number = element.value_of("PartNumber")?;
        let number = number.ok_or_else(|| malformed("a Part lacks its PartNumber"))?;
        if parts.last().is_some_and(|before| before.number >= number) {
            let text = "The parts must be listed by ascending number, each of them once.";
            return Err(Code::InvalidPartOrder.because(text));
        }
        let etag = element.required_text("ETag")?.trim().trim_matches('"');
        parts.push(Listed { number, etag, element });
    }
    if parts.is_empty() {
        return Err(malformed("an upload is completed with one Part at least"));
    }
    Ok(parts)
}

impl Listed<'_> {
    /// The part among those that are `stored`. A listed checksum of another algorithm than the
    /// upload's was verified when the part came, and is not kept.
    fn find(&self, stored: &[Part]) -> Result<Part> {
        let at = stored.binary_search_by_key(&self.number, |part| part.number);
        let part = &stored[at.map_err(|_| self.refusal("was not uploaded"))?];
        if !self.etag.eq_ignore_ascii_case(&hex::encode(part.md5)) {
            return Err(self.refusal("has another entity tag"));
        }
        if let Some(kept) = &part.checksum
            && let Some(listed) = self.element.text_of(checksum::element(kept.algorithm))?
            && ![checksum::encode(kept).as_str(), ""].contains(&listed.trim())
        {
            return Err(self.refusal("has another checksum"));
        }
        Ok(part.clone())
    }

    fn refusal(&self, why: &str) -> Error {
        let text = format!("Part {} {why}. List the parts, or upload it again.", self.number);
        Code::InvalidPart.because(text).detail("PartNumber", self.number)
    }
}

/// The object that an upload becomes.
#[derive(Debug)]
pub struct Completion {
    /// Its parts.
    pub parts: Vec<Part>,
    /// Its bytes.
    pub size: u64,
    /// Its entity tag: the MD5 of the parts' MD5s, and their number.
    pub etag: String,
    /// Its checksum, unless a part was stored without one, by the client library.
    pub checksum: Option<Checksum>,
}

impl Completion {
    /// Of the `listed` ones among the `stored` parts, which are in the order of their numbers. All
    /// but the last need `least` bytes.
    pub fn of(upload: &Upload, listed: &[Listed<'_>], stored: &[Part], least: u64) -> Result<Self> {
        let parts = listed.iter().map(|it| it.find(stored)).collect::<Result<Vec<_>>>()?;
        if let Some(small) = parts.iter().rev().skip(1).rfind(|it| it.size < least) {
            return Err(Code::EntityTooSmall
                .because(format!("Every part but the last must have {least} bytes at least."))
                .detail("PartNumber", small.number)
                .detail("ProposedSize", small.size)
                .detail("MinSizeAllowed", least));
        }
        Ok(Self::of_parts(upload, parts))
    }

    /// Of these parts, in this order.
    pub fn of_parts(upload: &Upload, parts: Vec<Part>) -> Self {
        let md5 = parts.iter().fold(Md5::new(), |all, part| all.chain_update(part.md5));
        Self {
            size: parts.iter().map(|part| part.size).sum(),
            etag: format!("{}-{}", hex::encode(md5.finalize()), parts.len()),
            checksum: combined(upload, &parts),
            parts,
        }
    }

    /// Compares the object with the size and the checksum that the request's headers announce.
    pub fn check(&self, headers: &HeaderMap) -> Result<()> {
        let size = parsed(headers, "x-amz-mp-object-size", "a number", |it| it.parse().ok())?;
        if size.is_some_and(|size: u64| size != self.size) {
            let text = format!("The parts have {} bytes, not x-amz-mp-object-size.", self.size);
            return Err(Code::InvalidRequest.because(text));
        }
        let own = self.checksum.as_ref();
        if let Some(kind) = text(headers, "x-amz-checksum-type")?
            && !own.is_some_and(|own| kind.eq_ignore_ascii_case(checksum::kind(own)))
        {
            return Err(Code::BadDigest.because("The upload was begun with another checksum type."));
        }
        let Some(announced) = checksum::in_headers(headers)? else { return Ok(()) };
        match own.filter(|own| own.algorithm == announced.algorithm) {
            Some(own) => checksum::compare(&announced, own),
            None => Err(Code::InvalidRequest.because(
                "The checksum cannot be verified: name its algorithm when the upload is begun.",
            )),
        }
    }
}

fn combined(upload: &Upload, parts: &[Part]) -> Option<Checksum> {
    let algorithm = algorithm(upload);
    let composite = upload.description.checksum.as_ref().is_some_and(|kind| kind.composite);
    let sums = parts.iter().map(|part| {
        let sum = part.checksum.as_ref().filter(|sum| sum.algorithm == algorithm)?;
        Some((sum.value.as_slice(), part.size))
    });
    Some(checksum::combine(algorithm, composite, sums.collect::<Option<Vec<_>>>()?))
}
