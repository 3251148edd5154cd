//! What a client finds in a cluster: every version with its bytes, and the resources of the record.

use super::record::{BucketPath, ObjectPath, Record, Resource, Write};
use bytes::Bytes;
use client::{Client, Error, ListedName, ObjectEntry, UploadsQuery, Version, types::DocumentKind};
use futures::{
    TryStreamExt,
    future::{join_all, try_join_all},
};
use operator::ClientExt;
use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
};

/// What a read of a version returns.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Content {
    /// These bytes.
    Bytes(Bytes),
    /// The version is a delete marker.
    Marker,
    /// This error.
    Unreadable(String),
}

/// A listed version or delete marker.
#[derive(Debug, Clone)]
pub struct Found {
    /// Its number.
    pub version: Version,
    /// Whether a read without a version returns it.
    pub is_current: bool,
    /// Whether it has a retention or a legal hold.
    pub is_locked: bool,
    /// Its data.
    pub content: Content,
}

impl Found {
    /// Whether this version of the write's object is that write.
    pub fn is(&self, write: &Write) -> bool {
        match (&self.content, &write.bytes) {
            (Content::Bytes(found), Some(written)) => found == written,
            (Content::Marker, None) => write.version == Some(self.version),
            _ => false,
        }
    }

    /// The number of the write that this version of `path` is.
    pub fn number(&self, record: &Record, path: &ObjectPath) -> Option<usize> {
        record.writes.iter().position(|write| write.path == *path && self.is(write))
    }
}

impl fmt::Display for Found {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "version {}, locked: {}, ", self.version, self.is_locked)?;
        match &self.content {
            Content::Bytes(bytes) => write!(f, "{} bytes", bytes.len()),
            Content::Marker => write!(f, "a delete marker"),
            Content::Unreadable(error) => write!(f, "unreadable: {error}"),
        }
    }
}

/// The contents of a cluster.
#[derive(Default)]
pub struct Inventory {
    /// The versions of each object, newest first.
    pub objects: BTreeMap<ObjectPath, Vec<Found>>,
    /// The resources that exist.
    pub resources: BTreeSet<Resource>,
}

impl Inventory {
    /// Lists the directory, and lists and reads these buckets.
    pub async fn take(client: &Client, buckets: &BTreeSet<BucketPath>) -> Result<Self, Error> {
        let of_buckets = buckets.iter().map(|bucket| Self::of_bucket(client, bucket));
        let (of_buckets, mut all) =
            futures::try_join!(try_join_all(of_buckets), Self::of_directory(client))?;
        for part in of_buckets {
            all.objects.extend(part.objects);
            all.resources.extend(part.resources);
        }
        Ok(all)
    }

    /// The versions of an object, newest first.
    pub fn versions(&self, path: &ObjectPath) -> &[Found] {
        self.objects.get(path).map_or(&[], Vec::as_slice)
    }

    /// The readable version that is a write.
    pub fn find(&self, write: &Write) -> Option<&Found> {
        self.versions(&write.path).iter().find(|found| found.is(write))
    }

    /// Every version, with its object.
    pub fn all(&self) -> impl Iterator<Item = (&ObjectPath, &Found)> {
        self.objects.iter().flat_map(|(path, all)| all.iter().map(move |found| (path, found)))
    }

    async fn of_directory(client: &Client) -> Result<Self, Error> {
        let mut resources = BTreeSet::new();
        for user in client.users().list(None).await? {
            resources.insert(Resource::User(user.name));
        }
        for key in client.access_keys().list(None).await? {
            resources.insert(Resource::AccessKey(key.user));
        }
        for policy in &client.cluster().map().await?.policies {
            resources.insert(Resource::StoragePolicy(policy.name.clone()));
        }
        Ok(Self { resources, ..Self::default() })
    }

    async fn of_bucket(client: &Client, bucket: &BucketPath) -> Result<Self, Error> {
        let BucketPath { account, name } = bucket;
        let mut inventory = Self::default();
        let container = match client.show_container(account, name).await {
            Err(Error::NoSuchContainer(_) | Error::NoSuchAccount(_)) => return Ok(inventory),
            container => container?,
        };
        inventory.resources.insert(Resource::Bucket(bucket.clone()));
        if container.documents.contains_key(&DocumentKind::Policy) {
            inventory.resources.insert(Resource::BucketPolicy(bucket.clone()));
        }
        let path = |name| ObjectPath { bucket: bucket.clone(), name };
        let query = UploadsQuery { limit: 1000, ..UploadsQuery::default() };
        let uploads = client.list_uploads(account, name, query).await?.items;
        for upload in uploads.into_iter().filter_map(ListedName::entry) {
            inventory.resources.insert(Resource::OpenUpload(path(upload.object), upload.id));
        }
        let listing = client.list_objects(account, name).versions(true);
        let entries: Vec<ObjectEntry> = listing.entries().try_collect().await?;
        let contents = join_all(entries.iter().map(|entry| read(client, bucket, entry))).await;
        for (entry, content) in entries.into_iter().zip(contents) {
            let found = Found {
                version: entry.version,
                is_current: entry.latest,
                is_locked: !entry.lock.is_empty(),
                content,
            };
            inventory.objects.entry(path(entry.name)).or_default().push(found);
        }
        Ok(inventory)
    }
}

async fn read(client: &Client, bucket: &BucketPath, entry: &ObjectEntry) -> Content {
    if entry.marker {
        return Content::Marker;
    }
    let get = client.get_object(&bucket.account, &bucket.name, &entry.name).version(entry.version);
    match async { get.await?.bytes().await }.await {
        Ok(bytes) => Content::Bytes(bytes),
        Err(error) => Content::Unreadable(error.to_string()),
    }
}
