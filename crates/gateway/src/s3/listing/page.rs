//! Builds an S3 listing page from the pages that the metadata nodes return, and writes the elements common to all
//! entries.

use crate::{
    objects::cluster_access::ClusterAccess,
    s3::{bucket_lookup::S3Bucket, call::S3Call, error::Result, listing::metadata, response},
};
use client::{ListedName, ObjectEntry, Version};
use s3::{listing::S3ListParams, storage_class::StorageClasses, time, xml::XmlWriter};
use std::sync::Arc;

/// The name and version after which a page begins.
pub type ListMarker = (String, Option<Version>);

/// A page of a listing.
pub struct S3ListPage<'a> {
    /// The request's parameters.
    pub params: S3ListParams<'a>,
    /// Entries and common prefixes.
    pub items: Vec<ListedName<ObjectEntry>>,
    truncated: bool,
    bucket: &'a S3Bucket,
    classes: Arc<StorageClasses>,
}

impl<'a> S3ListPage<'a> {
    /// Reads current versions, or all `versions`, until the page is full or the listing ends.
    pub async fn read(
        call: &'a S3Call,
        access: &ClusterAccess,
        bucket: &'a S3Bucket,
        marker: ListMarker,
        versions: bool,
    ) -> Result<Self> {
        let params = S3ListParams::parse(&call.query, "max-keys")?;
        let with_metadata = metadata::is_requested(call);
        // The metadata nodes limit the bytes of a page. With object metadata, the first non-empty page is returned as
        // it is, to keep that limit.
        let min_items = if with_metadata { 1 } else { params.limit as usize };
        let mut items = Vec::new();
        let mut next = (params.limit > 0).then(|| params.start(marker));
        while let Some(marker) = next.take_if(|_| items.len() < min_items) {
            let list = access.client().list_objects(bucket.account(), bucket.name());
            let list = list.prefix(params.prefix).delimiter(params.delimiter).versions(versions);
            let list = list.properties(with_metadata).tags(with_metadata);
            let page = list.resume(marker).limit(params.limit - items.len() as u32).await?;
            items.extend(page.items);
            next = page.next;
        }
        for item in items.iter_mut().filter(|_| with_metadata) {
            if let ListedName::Entry(entry) = item {
                metadata::withhold(call, bucket, entry);
            }
            // Yield: a thousand evaluations of a long policy must not block other requests.
            tokio::task::coop::consume_budget().await;
        }
        let classes = call.gateway.storage_classes().await?;
        Ok(Self { params, items, truncated: next.is_some(), bucket, classes })
    }

    /// The last item, if more follow.
    pub fn next_marker(&self) -> Option<(&str, Option<Version>)> {
        Some(match self.items.last().filter(|_| self.truncated)? {
            ListedName::Entry(entry) => (entry.name.as_str(), Some(entry.version)),
            ListedName::Prefix(prefix) => (prefix, None),
        })
    }

    /// Starts the response.
    pub fn begin(&self, root: &'static str, prefix: &str) -> XmlWriter {
        let mut xml = XmlWriter::new(root);
        xml.text("Name", self.bucket.name()).text("Prefix", prefix);
        xml.text("MaxKeys", self.params.limit).text("IsTruncated", self.truncated);
        self.params.echo(&mut xml);
        xml
    }

    /// Finishes the response: each entry by `write`, then the common prefixes.
    pub fn finish(
        &self,
        mut xml: XmlWriter,
        write: impl Fn(&mut XmlWriter, &ObjectEntry),
    ) -> String {
        let mut prefixes = Vec::new();
        for item in &self.items {
            match item {
                ListedName::Entry(entry) => write(&mut xml, entry),
                ListedName::Prefix(prefix) => prefixes.push(prefix),
            }
        }
        for prefix in prefixes {
            self.params.common_prefix(&mut xml, prefix);
        }
        xml.finish()
    }

    /// Writes the elements of an entry.
    pub fn write_entry(&self, xml: &mut XmlWriter, entry: &ObjectEntry, with_owner: bool) {
        xml.text("Key", self.params.encode(entry.name.as_str()));
        xml.text("LastModified", time::iso(time::seconds(entry.modified)));
        if !entry.marker {
            let class =
                self.classes.class_of(&entry.policy, entry.created, self.bucket.storage_policy());
            xml.text("ETag", format_args!("\"{}\"", response::etag(entry)));
            xml.text("Size", entry.notes.bytes.unwrap_or(entry.size)).text("StorageClass", class);
        }
        if let Some(checksum) = &entry.checksum {
            xml.text("ChecksumAlgorithm", s3::checksum::name(checksum.algorithm));
            xml.text("ChecksumType", s3::checksum::kind(checksum));
        }
        metadata::write(xml, entry);
        if with_owner {
            xml.account(
                "Owner",
                self.bucket.settings.owner(self.bucket.account(), entry.owner.as_ref()),
            );
        }
    }
}
