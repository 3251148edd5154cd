//! The headers of a copied version, and whether the target's current version equals it.

use crate::bucket::target::Source;
use client::{Header, Object, ObjectEntry, Tags, types::ContainerId};
use gateway::{http::headers, objects::attributes::s3_headers};
use http::HeaderMap;
use s3::{object::encryption::SSE_S3_HEADER, query::escape};

/// The source's ETag, for targets that compute another. Only the response to a PUT shows whether a target does, so
/// every version gets this header.
const SOURCE_ETAG: &str = "x-amz-meta-cairn-etag";

/// The bucket that wrote the version, a dash, and the version's modification time there.
const ORIGIN: &str = "x-amz-meta-cairn-source";

/// In the order in which they give way to the user's metadata.
const ADDED: [&str; 2] = [SOURCE_ETAG, ORIGIN];

const USER_PREFIX: &str = "x-amz-meta-";
/// The header with the tags of a new object.
pub const TAGS: &str = "x-amz-tagging";

/// S3's limit of user metadata. MinIO counts the prefixes too.
const MAX_USER_BYTES: usize = 2048;

/// The fields of a [`RemoteConfig`](gateway::RemoteConfig) that select headers.
#[derive(Clone, Copy)]
pub struct CopyOptions {
    /// Whether tags are sent.
    pub tags: bool,
    /// Whether the target must encrypt what is encrypted here.
    pub encrypt: bool,
}

/// What the target has under a name.
pub enum TargetObject {
    /// Nothing.
    Missing,
    /// A delete marker.
    Deleted,
    /// A current version with these headers.
    Present(HeaderMap),
}

/// The headers that store a version's metadata and tags.
pub fn headers_for(
    source: &Source,
    options: CopyOptions,
    object: &Object,
    storage_class: Option<&str>,
) -> HeaderMap {
    let mut all = HeaderMap::new();
    s3_headers::write_headers(&mut all, &object.description);
    headers::set(&mut all, SOURCE_ETAG, &s3_headers::etag(&object.entry));
    headers::set(&mut all, ORIGIN, &format!("{}{}", origin_prefix(source), object.entry.modified));
    for added in ADDED {
        let user = all.iter().filter(|(name, _)| name.as_str().starts_with(USER_PREFIX));
        let bytes: usize = user.map(|(name, value)| name.as_str().len() + value.len()).sum();
        if bytes > MAX_USER_BYTES {
            all.remove(added);
        }
    }
    let tags = if options.tags { tags_header(&object.description.tags) } else { String::new() };
    let encrypts = options.encrypt && object.encryption.is_some();
    let optional = [
        (TAGS, &*tags),
        (SSE_S3_HEADER, if encrypts { "AES256" } else { "" }),
        ("x-amz-storage-class", storage_class.unwrap_or_default()),
    ];
    for (name, text) in optional.into_iter().filter(|(_, text)| !text.is_empty()) {
        headers::set(&mut all, name, text);
    }
    all
}

/// Derived from names alone, so a bucket that is rebuilt after a disaster continues its copy.
fn origin_prefix(source: &Source) -> String {
    hex::encode(&ContainerId::of(&source.account, &source.container).0[..8]) + "-"
}

fn tags_header(tags: &Tags) -> String {
    let pairs = tags.iter().map(|(key, value)| format!("{}={}", escape(key), escape(value)));
    Vec::from_iter(pairs).join("&")
}

fn value<'a>(headers: &'a HeaderMap, name: &str) -> &'a [u8] {
    headers.get(name).map(|value| value.as_bytes().trim_ascii()).unwrap_or_default()
}

impl TargetObject {
    /// The target after a version was stored with these headers.
    pub fn stored(entry: &ObjectEntry, mut sent: HeaderMap) -> Self {
        sent.insert("content-length", entry.size.into());
        headers::set(&mut sent, "etag", &s3_headers::etag(entry));
        Self::Present(sent)
    }

    /// If `source` wrote the current version, the modification time that it had there.
    pub fn copied_from(&self, source: &Source) -> Option<u64> {
        let Self::Present(head) = self else { return None };
        head.get(ORIGIN)?.to_str().ok()?.strip_prefix(&origin_prefix(source))?.parse().ok()
    }

    /// Whether the copy of another bucket wrote the current version.
    pub fn has_other_source(&self, source: &Source) -> bool {
        matches!(self, Self::Present(head) if head.contains_key(ORIGIN))
            && self.copied_from(source).is_none()
    }

    /// Whether the target has a version's size and ETag, or a delete marker for a delete marker.
    pub fn has_data_of(&self, entry: &ObjectEntry) -> bool {
        match self {
            Self::Present(head) => {
                !entry.marker && has_data(head, entry.size, &s3_headers::etag(entry))
            }
            Self::Deleted => entry.marker,
            Self::Missing => false,
        }
    }

    /// Whether the target has the metadata that `wanted` would store, and is encrypted if `wanted` asks for that.
    pub fn has_metadata(&self, wanted: &HeaderMap) -> bool {
        let Self::Present(head) = self else { return false };
        let all = head.keys().chain(wanted.keys()).map(|name| name.as_str());
        let user = all.filter(|name| name.starts_with(USER_PREFIX) && !ADDED.contains(name));
        let mut names = user.chain(["content-type"]);
        let is_equal = |name: &str| value(head, name) == value(wanted, name);
        names.all(is_equal)
            && Header::ALL.iter().all(|header| is_equal(header.name()))
            && (head.contains_key(SSE_S3_HEADER) || !wanted.contains_key(SSE_S3_HEADER))
    }

    /// Whether the target is known to have these tags. A HEAD only tells whether there are any.
    pub fn has_tags(&self, tags: &Tags) -> bool {
        let Self::Present(head) = self else { return false };
        matches!(value(head, "x-amz-tagging-count"), b"" | b"0")
            && value(head, TAGS) == tags_header(tags).as_bytes()
    }
}

fn has_data(head: &HeaderMap, size: u64, etag: &str) -> bool {
    let theirs = str::from_utf8(value(head, "etag")).unwrap_or_default().trim_matches('"');
    // Metadata can outlive the data, so it never overrules two different MD5s of as many parts.
    let are_md5s = etag.get(32..).is_some_and(|parts| theirs.get(32..) == Some(parts))
        && !head.contains_key(SSE_S3_HEADER);
    value(head, "content-length") == size.to_string().as_bytes()
        && (theirs.eq_ignore_ascii_case(etag)
            || !are_md5s && value(head, SOURCE_ETAG) == etag.as_bytes())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_recorded_etag_counts_only_where_etags_cannot_match() {
        let (md5, other) = (&*"a".repeat(32), &*"b".repeat(32));
        let (parts, other_parts) = (&*format!("{md5}-2"), &*format!("{other}-2"));
        let (plain, encrypted) = (("server", "s"), (SSE_S3_HEADER, "aws:kms"));
        for (source, target, recorded, extra, is_equal) in [
            (md5, md5, "", plain, true),
            (md5, other, md5, plain, false),
            (parts, other_parts, parts, plain, false),
            (parts, other, parts, plain, true),
            (md5, other, md5, encrypted, true),
            (md5, other, "", encrypted, false),
            ("c-0", other, "c-0", plain, true),
            ("c-0", other, "d-0", plain, false),
        ] {
            let pairs = [("content-length", "1"), ("etag", target), (SOURCE_ETAG, recorded), extra];
            let mut head = HeaderMap::new();
            for (name, text) in pairs {
                headers::set(&mut head, name, text);
            }
            assert_eq!(has_data(&head, 1, source), is_equal, "{source} {head:?}");
            assert!(!has_data(&head, 2, source));
        }
    }
}
