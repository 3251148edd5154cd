//! The values of an upload that several answers show.

use crate::{
    http::headers,
    s3::{buckets::Bucket, object::shown, reply},
};
use client::{Checksum, ClusterMap, ObjectName, Part, Upload, UserName};
use http::HeaderMap;
use s3::{checksum, time, xml::Writer};

/// Writes the elements that both listings have for an upload.
pub fn describe(xml: &mut Writer, upload: &Upload, bucket: &Bucket, map: &ClusterMap) {
    let owner = bucket.settings.owner(bucket.account(), upload.protection.owner.as_ref());
    let initiator = upload.initiator.as_ref().and_then(UserName::account).unwrap_or(owner);
    xml.text("UploadId", upload.id).account("Initiator", initiator).account("Owner", owner);
    xml.text("StorageClass", reply::storage_class(&upload.policy, &bucket.container, map));
    if let Some(kind) = &upload.description.checksum {
        xml.text("ChecksumAlgorithm", checksum::name(kind.algorithm));
        xml.text("ChecksumType", checksum::kind(kind));
    }
}

/// Tells when the bucket's rules abort an upload that was `created` then, if they do.
pub fn set_abort(headers: &mut HeaderMap, bucket: &Bucket, key: &ObjectName, created: u64) {
    let rules = bucket.settings.lifecycle.as_ref();
    if let Some((date, rule)) = rules.and_then(|rules| rules.abort(key.as_str(), created)) {
        headers::set(headers, "x-amz-abort-date", &date);
        headers::set(headers, "x-amz-abort-rule-id", &rule);
    }
}

/// The checksum of a part, if the client chose an algorithm for the upload.
pub fn chosen_checksum<'a>(upload: &Upload, part: &'a Part) -> Option<&'a Checksum> {
    part.checksum.as_ref().filter(|_| upload.description.checksum.is_some())
}

/// Writes the elements that listings and the answer to a copy have for a part.
pub fn describe_part(xml: &mut Writer, upload: &Upload, part: &Part) {
    xml.text("LastModified", time::iso(time::seconds(part.time)));
    xml.text("ETag", shown::quoted(&hex::encode(part.md5)));
    shown::write_checksum(xml, chosen_checksum(upload, part), None);
}
