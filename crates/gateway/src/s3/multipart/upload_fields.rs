//! Multipart upload attributes that several responses include.

use crate::{
    http::headers,
    s3::{
        bucket_lookup::S3Bucket,
        object::{class, fields},
    },
};
use client::{Checksum, ObjectName, Part, Upload, UserName};
use http::HeaderMap;
use s3::{checksum, storage_class::StorageClasses, time, xml::XmlWriter};

/// Writes the elements that both listings have for an upload.
pub fn write_upload(
    xml: &mut XmlWriter,
    upload: &Upload,
    bucket: &S3Bucket,
    classes: &StorageClasses,
) {
    let owner = bucket.settings.owner(bucket.account(), upload.protection.owner.as_ref());
    let initiator = upload.initiator.as_ref().and_then(UserName::account).unwrap_or(owner);
    xml.text("UploadId", upload.id).account("Initiator", initiator).account("Owner", owner);
    let class = classes.class_of(&upload.policy, upload.created, bucket.storage_policy());
    xml.text("StorageClass", class::or_requested(class, &upload.description));
    if let Some(kind) = &upload.description.checksum {
        xml.text("ChecksumAlgorithm", checksum::name(kind.algorithm));
        xml.text("ChecksumType", checksum::kind(kind));
    }
}

/// Sets the `x-amz-abort-*` headers if a lifecycle rule will abort the upload.
pub fn set_abort_headers(
    headers: &mut HeaderMap,
    bucket: &S3Bucket,
    key: &ObjectName,
    created: u64,
) {
    let rules = bucket.settings.lifecycle.as_ref();
    if let Some((date, rule)) = rules.and_then(|rules| rules.abort_headers(key.as_str(), created)) {
        headers::set(headers, "x-amz-abort-date", &date);
        headers::set(headers, "x-amz-abort-rule-id", &rule);
    }
}

/// The checksum of a part, if the client chose an algorithm for the upload.
pub fn chosen_checksum<'a>(upload: &Upload, part: &'a Part) -> Option<&'a Checksum> {
    part.checksum.as_ref().filter(|_| upload.description.checksum.is_some())
}

/// Writes the elements of a part that ListParts and UploadPartCopy share.
pub fn write_part(xml: &mut XmlWriter, upload: &Upload, part: &Part) {
    xml.text("LastModified", time::iso(time::seconds(part.time)));
    xml.text("ETag", fields::quoted(&hex::encode(part.md5)));
    fields::write_checksum(xml, chosen_checksum(upload, part), None);
}
