//! MinIO's listings with `metadata=true`, which `mc find` and `mc mirror --preserve` read.

use crate::{
    objects::internal_metadata,
    s3::{bucket_lookup::S3Bucket, call::S3Call},
};
use client::{Header, ObjectEntry, Which};
use s3::{
    access::{AccessRequest, ObjectFacts},
    operation::Operation,
    query::escape,
    xml::{XmlWriter, lossy},
};

/// Whether a listing requests metadata and tags.
pub fn is_requested(call: &S3Call) -> bool {
    call.query.get("metadata").is_some_and(|text| text.eq_ignore_ascii_case("true"))
}

/// Removes the metadata and tags that the caller may not read. Listing entries carry no ACL, so an object's
/// grants do not count.
pub fn withhold(call: &S3Call, bucket: &S3Bucket, entry: &mut ObjectEntry) {
    let by_version = call.route.operation == Operation::ListObjectVersions;
    let which = if by_version { Which::Number(entry.version) } else { Which::Current };
    let facts = ObjectFacts {
        owner: entry.owner.as_ref(),
        tags: entry.tags.as_ref(),
        ..ObjectFacts::default()
    };
    let [may_read, may_read_tags] =
        [Operation::GetObject, Operation::GetObjectTagging].map(|operation| {
            let request = call.access_request(
                bucket,
                operation.action(by_version),
                Some(&entry.name),
                Some(facts),
            );
            !entry.marker
                && call.authorize_request(bucket, &AccessRequest { which, ..request }).is_ok()
        });
    entry.properties.take_if(|_| !may_read);
    entry.tags.take_if(|_| !may_read_tags);
}

/// Writes the metadata and the tags that an entry has.
pub fn write(xml: &mut XmlWriter, entry: &ObjectEntry) {
    if let Some(properties) = &entry.properties {
        xml.element("UserMetadata", |xml| {
            xml.text("content-type", lossy(entry.media_type()));
            for (key, text) in properties {
                if let Some(name) = element_name(key) {
                    xml.text(&name, lossy(text));
                }
            }
        });
    }
    if let Some(tags) = entry.tags.as_ref().filter(|tags| !tags.is_empty()) {
        let pairs = tags.iter().map(|(key, value)| format!("{}={}", escape(key), escape(value)));
        xml.text("UserTags", pairs.collect::<Vec<_>>().join("&"));
    }
}

/// The XML element name for a metadata key: its header name, capitalized as in Go for user metadata. `None`
/// if the header cannot be an element.
fn element_name(key: &str) -> Option<String> {
    if internal_metadata::is_internal(key) {
        let (_, name) = key.split_once(':')?;
        return Header::ALL.iter().any(|header| header.name() == name).then(|| name.to_owned());
    }
    let mut name = "X-Amz-Meta-".to_owned();
    for character in key.chars() {
        if !character.is_ascii_alphanumeric() && !"-_.".contains(character) {
            return None;
        }
        name.push(match name.ends_with('-') {
            true => character.to_ascii_uppercase(),
            false => character.to_ascii_lowercase(),
        });
    }
    Some(name)
}
