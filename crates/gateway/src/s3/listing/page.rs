//! A page of S3 from pages of the store, and the elements that all its entries have.

use crate::{
    objects::authority::Authority,
    s3::{buckets::Bucket, call::Call, refusal::Result, reply},
};
use client::{ClusterMap, ListedName, ObjectEntry, Version};
use s3::{listing::Wanted, time, xml::Writer};
use std::sync::Arc;

/// A name, and the version of it, behind which a page begins.
pub type Marker = (String, Option<Version>);

/// A page of a listing.
pub struct Page<'a> {
    /// The request's parameters.
    pub wanted: Wanted<'a>,
    /// Entries and common prefixes.
    pub items: Vec<ListedName<ObjectEntry>>,
    truncated: bool,
    bucket: &'a Bucket,
    map: Arc<ClusterMap>,
}

impl<'a> Page<'a> {
    /// Reads current versions, or all `versions`, until the page is full or the listing ends.
    pub async fn read(
        call: &'a Call,
        authority: &Authority,
        bucket: &'a Bucket,
        marker: Marker,
        versions: bool,
    ) -> Result<Self> {
        let wanted = Wanted::of(&call.query, "max-keys")?;
        let mut items = Vec::new();
        let mut next = (wanted.limit > 0).then_some(marker);
        while let Some(marker) = next.take_if(|_| items.len() < wanted.limit as usize) {
            let list = authority.client().list_objects(bucket.account(), bucket.name());
            let list = list.prefix(wanted.prefix).delimiter(wanted.delimiter).versions(versions);
            let page = list.resume(marker).limit(wanted.limit - items.len() as u32).await?;
            items.extend(page.items);
            next = page.next;
        }
        let map = call.gateway.map().await?;
        Ok(Self { wanted, items, truncated: next.is_some(), bucket, map })
    }

    /// The last item, if more follow.
    pub fn next(&self) -> Option<(&str, Option<Version>)> {
        Some(match self.items.last().filter(|_| self.truncated)? {
            ListedName::Entry(entry) => (entry.name.as_str(), Some(entry.version)),
            ListedName::Prefix(prefix) => (prefix, None),
        })
    }

    /// Begins the answer.
    pub fn begin(&self, root: &'static str, prefix: &str) -> Writer {
        let mut xml = Writer::new(root);
        xml.text("Name", self.bucket.name()).text("Prefix", prefix);
        xml.text("MaxKeys", self.wanted.limit).text("IsTruncated", self.truncated);
        self.wanted.repeat(&mut xml);
        xml
    }

    /// Ends the answer: each entry by `write`, then the common prefixes.
    pub fn finish(&self, mut xml: Writer, write: impl Fn(&mut Writer, &ObjectEntry)) -> String {
        let mut prefixes = Vec::new();
        for item in &self.items {
            match item {
                ListedName::Entry(entry) => write(&mut xml, entry),
                ListedName::Prefix(prefix) => prefixes.push(prefix),
            }
        }
        for prefix in prefixes {
            self.wanted.common_prefix(&mut xml, prefix);
        }
        xml.finish()
    }

    /// Writes the elements of an entry.
    pub fn describe(&self, xml: &mut Writer, entry: &ObjectEntry, with_owner: bool) {
        xml.text("Key", self.wanted.shown(entry.name.as_str()));
        xml.text("LastModified", time::iso(time::seconds(entry.modified)));
        if !entry.marker {
            let class = reply::storage_class(&entry.policy, &self.bucket.container, &self.map);
            xml.text("ETag", format_args!("\"{}\"", reply::etag(entry)));
            xml.text("Size", entry.notes.bytes.unwrap_or(entry.size)).text("StorageClass", class);
        }
        if let Some(checksum) = &entry.checksum {
            xml.text("ChecksumAlgorithm", s3::checksum::name(checksum.algorithm));
            xml.text("ChecksumType", s3::checksum::kind(checksum));
        }
        if with_owner {
            xml.account(
                "Owner",
                self.bucket.settings.owner(self.bucket.account(), entry.owner.as_ref()),
            );
        }
    }
}
