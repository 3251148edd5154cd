//! Finds what can be salvaged, and what the metadata has under the same names. It keeps no data of objects.

use super::{
    Listed, ObjectPath, Reason,
    ciphertext::looks_random,
    copy::read_stored,
    found::{Data, Found, UploadKey, is_manifest, uploads_in},
};
use crate::{
    Notes,
    orphan_blob::{self, Addresses},
    steps::Progress,
};
use bytes::Bytes;
use client::{Client, Error};
use diagnosis::words::format_count;
use futures::{TryStreamExt, future::try_join_all};
use model::{
    BlobId, ClusterMap, ContainerId, EncryptionMark, ErrorKind, ListedName, Losses, ObjectEntry,
    PartitionId, Remains, Slot, Upload, UploadsQuery, Version,
};
use operator::{ClientExt, LostEntry};
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

/// The number of names that are looked up or written concurrently.
pub const CONCURRENT_NAMES: usize = 8;

/// The progress is noted after this many names. A multiple of [`CONCURRENT_NAMES`].
pub const NAMES_PER_NOTE: usize = 1000;

/// How much of an object is read to recognize ciphertext or a manifest.
const SNIFFED_BYTES: u64 = 16 << 10;

/// No stored manifest of a Swift large object is longer.
const MAX_MANIFEST_BYTES: u64 = 13 << 20;

/// The times of one partition's restore, in microseconds since 1970.
#[derive(Clone, Copy, Default)]
pub struct RestoreTimes {
    /// The restored state ends at this time; 0 if no time tells which uploads it lacks.
    pub state: u64,
    /// The log time of the restore.
    pub restored: u64,
}

/// One object name.
pub struct History {
    pub path: ObjectPath,
    pub times: RestoreTimes,
    /// The uploads that the metadata lacks, the oldest first.
    pub found: Vec<Found>,
    /// The versions and delete markers that the metadata has, the newest first.
    pub revisions: Vec<ObjectEntry>,
    /// Those of the versions that cannot be read.
    pub unreadable: BTreeSet<Version>,
}

/// All that can be salvaged.
pub struct Survey {
    /// In the order of their names.
    pub histories: Vec<History>,
    /// The packs that cannot be read, and the damaged objects of other packs.
    pub unread: Vec<Listed>,
    /// The versions that cannot be read, under any name. Empty unless copies were found.
    pub lost: BTreeSet<(ObjectPath, Version)>,
    pub addresses: Addresses,
}

pub async fn survey(
    client: &Client,
    progress: &Progress,
    note: Notes<'_>,
) -> Result<Survey, Error> {
    let cluster = client.cluster();
    let map = cluster.map().await?;
    let addresses: Addresses =
        map.volumes.iter().map(|volume| (volume.id, volume.address.clone())).collect();
    let mut times = BTreeMap::<PartitionId, RestoreTimes>::new();
    let mut blobs = Vec::new();
    for partition in &map.partitions {
        let recovery = cluster.restore_of(partition.id).await?.unwrap_or_default();
        times.insert(
            partition.id,
            RestoreTimes { state: recovery.backup, restored: recovery.began },
        );
        let mut from = Some(BlobId::NONE);
        while let Some(blob) = from {
            let (page, next) = cluster.salvageable(partition.id, blob).await?;
            let before = blobs.len();
            blobs.extend(page);
            if before / NAMES_PER_NOTE < blobs.len() / NAMES_PER_NOTE {
                note(&format!("found {}", format_count(blobs.len() as u64, "unclaimed blob")));
            }
            from = next;
        }
    }
    let (packs, blobs): (Vec<_>, Vec<_>) =
        blobs.into_iter().partition(|blob: &Remains| blob.extent.blob.is_pack());
    let mut found = uploads_in(blobs);
    name_containers_of_copies(client, &mut found).await?;
    let mut unread = Vec::new();
    for (index, pack) in packs.iter().enumerate() {
        if index % 100 == 99 {
            note(&format!("read {index} of {} packs", packs.len()));
        }
        match read_pack(client, pack, &addresses).await {
            Ok(objects) => found.extend(objects),
            Err(error) => unread.push(unread_pack(pack, &error)),
        }
    }
    let mut histories = by_name(found, &map, &times);
    let lost = note_unreadable(client, progress, &map, &mut histories).await?;
    let total = histories.len();
    for (index, batch) in histories.chunks_mut(CONCURRENT_NAMES).enumerate() {
        let done = index * CONCURRENT_NAMES;
        if done > 0 && done.is_multiple_of(NAMES_PER_NOTE) {
            note(&format!("looked up {done} of {total} names"));
        }
        let mut lookups = Vec::new();
        for history in batch {
            lookups.push(Box::pin(history.look_up(client, &addresses)));
        }
        try_join_all(lookups).await?;
    }
    histories.retain(|history| !history.found.is_empty());
    Ok(Survey { histories, unread, lost, addresses })
}

/// Notes the versions in the plan of `drop-lost`. They cannot be read, so they make no other data needless. Returns
/// [`Survey::lost`].
async fn note_unreadable(
    client: &Client,
    progress: &Progress,
    map: &ClusterMap,
    histories: &mut [History],
) -> Result<BTreeSet<(ObjectPath, Version)>, Error> {
    let mut lost = BTreeSet::new();
    let can_ask = progress.next_step().is_some_and(|step| !step.awaits_search());
    if !can_ask || histories.is_empty() {
        return Ok(lost);
    }
    let has_copies = histories.iter().flat_map(|it| &it.found).any(|it| it.copies.is_some());
    let cluster = client.cluster();
    for partition in &map.partitions {
        let mut next = Some((BlobId::NONE, Losses::None));
        while let Some(from) = next {
            let page = cluster.drop_lost(partition.id, from, true, false).await?;
            for LostEntry { account, container, object, version, .. } in page.entries {
                let path = ObjectPath { account, container, object };
                if let Ok(index) = histories.binary_search_by(|history| history.path.cmp(&path)) {
                    histories[index].unreadable.extend(version);
                }
                if has_copies && let Some(version) = version {
                    lost.insert((path, version));
                }
            }
            next = page.next;
        }
    }
    Ok(lost)
}

fn by_name(
    found: Vec<Found>,
    map: &ClusterMap,
    times: &BTreeMap<PartitionId, RestoreTimes>,
) -> Vec<History> {
    let mut names = BTreeMap::<ObjectPath, Vec<Found>>::new();
    for upload in found {
        names.entry(upload.path.clone()).or_default().push(upload);
    }
    let mut histories = Vec::new();
    for (path, mut found) in names {
        found.sort_by_key(|upload| (upload.time, upload.flaw.is_some()));
        // Compaction and unpacking leave a version in several blobs.
        let mut whole = BTreeSet::new();
        found.retain(|upload| match upload.flaw {
            _ if upload.copies.is_some() => true,
            None => whole.insert(upload.id),
            // Appended data that was re-encoded has the version of the data that it extends.
            Some(Reason::Piece) => true,
            Some(_) => !whole.contains(&upload.id),
        });
        let slot = ContainerId::of(&path.account, &path.container).slot();
        let times = times.get(&map.slots.partition_of(slot)).copied().unwrap_or_default();
        histories.push(History {
            path,
            times,
            found,
            revisions: Vec::new(),
            unreadable: BTreeSet::new(),
        });
    }
    histories
}

/// The id of a link's blob has the slot of its container, which few other containers share.
async fn name_containers_of_copies(client: &Client, found: &mut [Found]) -> Result<(), Error> {
    if found.iter().all(|upload| upload.copies.is_none()) {
        return Ok(());
    }
    let mut containers = BTreeSet::new();
    for Found { path, .. } in found.iter() {
        containers.insert((path.account.clone(), path.container.clone()));
    }
    for account in client.all_accounts().try_collect::<Vec<_>>().await? {
        let mut entries = client.list_containers(&account).entries();
        while let Some(entry) = entries.try_next().await? {
            containers.insert((account.clone(), entry.name));
        }
    }
    let mut by_slot = BTreeMap::<Slot, Vec<String>>::new();
    for (account, container) in containers {
        let slot = ContainerId::of(&account, &container).slot();
        by_slot.entry(slot).or_default().push(format!("{account}/{container}"));
    }
    for copies in found.iter_mut().filter_map(|upload| upload.copies.as_mut()) {
        copies.containers = by_slot.get(&copies.slot).cloned().unwrap_or_default();
    }
    Ok(())
}

/// The objects of a pack. Each was committed before it was packed.
async fn read_pack(
    client: &Client,
    Remains { label, extent }: &Remains,
    addresses: &Addresses,
) -> Result<Vec<Found>, model::Error> {
    if extent.metachunks.is_empty() {
        return Err(model::Error::new(ErrorKind::Corrupt, model::Subject::Chunk, "too few chunks"));
    }
    let pieces = orphan_blob::read_range(client, extent, 0..extent.length(), addresses);
    let bytes = pieces.try_collect::<Vec<Bytes>>().await?.concat();
    let pack = Arc::new(extent.clone());
    let mut found = Vec::new();
    for entry in packer::format::directory(&bytes)? {
        let range = entry.offset..entry.offset + entry.size;
        let data = &bytes[range.start as usize..range.end as usize];
        let mark = match label.encryption() {
            EncryptionMark::Unknown => guess_mark(data),
            _ => EncryptionMark::new(entry.media_type == packer::format::ENCRYPTED),
        };
        let flaw = if blake3::hash(data) == entry.hash.0 {
            is_manifest(data).then_some(Reason::Manifest)
        } else {
            Some(Reason::Unreadable)
        };
        found.push(Found {
            path: ObjectPath {
                account: entry.account,
                container: entry.container,
                object: entry.object,
            },
            id: UploadKey::Version(entry.version),
            time: entry.version.0,
            flaw,
            is_unmarked: false,
            is_open: false,
            copies: None,
            mark,
            data: Data::Packed { pack: pack.clone(), range, media_type: entry.media_type },
        });
    }
    Ok(found)
}

fn unread_pack(pack: &Remains, error: &model::Error) -> Listed {
    let model::Label { account, container, object, .. } = pack.label.clone();
    Listed {
        path: ObjectPath { account, container, object },
        reason: if error.kind == ErrorKind::Corrupt { Reason::Unreadable } else { Reason::Failed },
        bytes: pack.extent.length(),
        time: pack.label.upload_time().unwrap_or(0),
        detail: Some(format!("a pack of small objects: {error}")),
    }
}

/// Guesses the encryption mark of unmarked data from its first bytes.
fn guess_mark(start: &[u8]) -> EncryptionMark {
    if looks_random(start) { EncryptionMark::Unknown } else { EncryptionMark::Plain }
}

impl History {
    /// Whether an upload ended before the restored state. That state may have forgotten its deletion, or may have been
    /// rolled back past it and have run on. So this is only a doubt, and never a reason to give the data up.
    pub fn is_earlier(&self, found: &Found) -> bool {
        found.time > 0 && found.time <= self.times.state
    }

    /// Why an upload may not belong into its bucket.
    pub fn doubt_about(&self, found: &Found) -> Option<Reason> {
        found.flaw.or(self.is_earlier(found).then_some(Reason::Earlier))
    }

    /// The versions that can be read, the newest first.
    pub fn readable(&self) -> impl Iterator<Item = &ObjectEntry> {
        let is_readable =
            |entry: &&ObjectEntry| !entry.marker && !self.unreadable.contains(&entry.version);
        self.revisions.iter().filter(is_readable)
    }

    /// Reads what the metadata knows of the name, and judges the uploads by that.
    async fn look_up(&mut self, client: &Client, addresses: &Addresses) -> Result<(), Error> {
        self.revisions = or_empty(revisions_of(client, &self.path).await)?;
        let has_parts = self.found.iter().any(|found| matches!(found.id, UploadKey::Multipart(_)));
        if has_parts {
            let open = or_empty(open_uploads_of(client, &self.path).await)?;
            self.compare_parts(&open);
        }
        self.judge_by_revisions();
        for found in &mut self.found {
            sniff(client, found, addresses).await;
        }
        Ok(())
    }

    fn compare_parts(&mut self, open: &[Upload]) {
        for found in self.found.iter_mut().filter(|found| found.copies.is_none()) {
            let UploadKey::Multipart(id) = found.id else { continue };
            let Some(upload) = open.iter().find(|upload| upload.id.0[2..12] == id) else {
                continue;
            };
            found.is_open = true;
            if found.flaw == Some(Reason::Multipart) && found.parts() < upload.parts as usize {
                found.flaw = Some(Reason::Gap);
            }
        }
    }

    /// Drops what is no loss, and adds the doubts that depend on the other uploads of the name.
    pub fn judge_by_revisions(&mut self) {
        let Self { found, revisions, times, unreadable, .. } = self;
        found.iter_mut().for_each(Found::separate_piece);
        found.retain(|upload| {
            if upload.copies.is_some() {
                return true;
            }
            if let Some(entry) = revisions.iter().find(|entry| upload.is_committed_as(entry)) {
                // Whole data that the search could not adopt may be all that is left of its version.
                let is_blob = matches!(upload.data, Data::Segments(_));
                return upload.flaw.is_none() && (is_blob || unreadable.contains(&entry.version));
            }
            if upload.time < times.restored || matches!(upload.id, UploadKey::Version(_)) {
                return true;
            }
            // The upload still runs, or has failed.
            let is_partial = upload.flaw.is_some_and(Reason::is_incomplete);
            !(upload.is_open || is_partial)
        });
        let mut sizes = BTreeSet::new();
        let mut has_predecessor = false;
        for upload in found.iter_mut().filter(|upload| upload.copies.is_none()) {
            let is_blob = matches!(upload.id, UploadKey::Blob(_));
            has_predecessor |=
                revisions.iter().any(|entry| !entry.marker && entry.version.0 < upload.time);
            let is_repeated = !sizes.insert(upload.size());
            let is_after_restore = is_blob && upload.time >= times.restored;
            if is_after_restore && is_repeated {
                upload.flaw = Some(Reason::MaybeRepeated);
            } else if is_after_restore && upload.flaw.is_none() {
                upload.flaw = Some(Reason::AfterRestore);
            } else if upload.flaw.is_none() && is_blob && upload.is_unmarked && has_predecessor {
                upload.flaw = Some(Reason::MaybeAppended);
            }
            has_predecessor = true;
        }
    }
}

/// Judges by its first bytes what the footers of an upload cannot show. If they are unreadable, copying will say so.
async fn sniff(client: &Client, found: &mut Found, addresses: &Addresses) {
    let may_be_manifest = found.flaw.is_none()
        && found.mark == EncryptionMark::Plain
        && found.size() <= MAX_MANIFEST_BYTES;
    let is_unmarked = found.mark == EncryptionMark::Unknown;
    let is_readable_blob =
        matches!(found.data, Data::Segments(_)) && found.flaw != Some(Reason::Unreadable);
    if !is_readable_blob || !(may_be_manifest || is_unmarked) {
        return;
    }
    let mut pieces = read_stored(client, &found.data, addresses, Some(SNIFFED_BYTES));
    let Ok(Some(start)) = pieces.try_next().await else { return };
    if is_unmarked {
        found.mark = guess_mark(&start);
    }
    if is_manifest(&start) {
        found.flaw = Some(Reason::Manifest);
    }
}

async fn revisions_of(client: &Client, path: &ObjectPath) -> Result<Vec<ObjectEntry>, Error> {
    let listing = client.list_objects(&path.account, &path.container);
    let mut entries = listing.prefix(path.object.as_str()).versions(true).limit(32).entries();
    let mut revisions = Vec::new();
    while let Some(entry) = entries.try_next().await?.filter(|entry| entry.name == path.object) {
        revisions.push(entry);
    }
    Ok(revisions)
}

async fn open_uploads_of(client: &Client, path: &ObjectPath) -> Result<Vec<Upload>, Error> {
    let prefix = path.object.to_string();
    let mut query = UploadsQuery { prefix, limit: 100, ..UploadsQuery::default() };
    let mut uploads = Vec::new();
    loop {
        let page = client.list_uploads(&path.account, &path.container, query.clone()).await?;
        let entries = page.items.into_iter().filter_map(ListedName::entry);
        uploads.extend(entries.filter(|upload| upload.object == path.object));
        match page.next {
            Some(next) if next.0 == query.prefix => (query.marker, query.marker_upload) = next,
            _ => return Ok(uploads),
        }
    }
}

/// A container that the metadata lacks holds nothing.
fn or_empty<T>(listed: Result<Vec<T>, Error>) -> Result<Vec<T>, Error> {
    match listed {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(Vec::new()),
        listed => listed,
    }
}
