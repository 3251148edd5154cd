//! Salvages objects that are missing from the backup: copies them into a container, under the names in their
//! chunks' footers.

mod ciphertext;
mod denies;
mod destination;
mod encrypted;

use crate::{
    Notes, orphan_blob,
    segments::{Segment, group_by_object},
};
use boxed::boxed;
use ciphertext::looks_random;
use client::{Client, Error, Remains, SealingKey, Source};
use destination::Destinations;
use diagnosis::words;
use encrypted::{EncryptedSalvage, Salvaged, StoredStream};
use futures::{StreamExt, TryStreamExt, stream};
use logging::printable;
use model::{
    AccountName, BlobId, ClusterMap, ContainerName, DocumentKind, EncryptionMark, Label,
    ObjectName, Properties,
};
use serde::Serialize;

/// Maximum length of an object's name, in bytes.
const MAX_NAME_BYTES: usize = 1024;

/// The property of copies that may be ciphertext.
const MAYBE_ENCRYPTED_PROPERTY: (&str, &str) = ("recovery", "may-be-encrypted");

/// The name suffix of a copy that is almost certainly ciphertext.
const ENCRYPTED_SUFFIX: &str = ".encrypted";

/// What a salvage has copied, and what it could not.
#[derive(Default, Serialize)]
pub struct SalvageSummary {
    /// The account of `--account`, or else `default`. It always gets a bucket.
    account: String,
    /// The name of the buckets that hold the copies.
    container: String,
    /// The accounts that have such a bucket.
    accounts: Vec<AccountName>,
    /// Those whose bucket has a policy that denies reads.
    restricted: Vec<AccountName>,
    /// The disabled KMS keys that stand in for keys that the backup lacks, as `ACCOUNT:NAME`.
    stand_in_keys: Vec<String>,
    /// Copies that read as plaintext.
    objects: u64,
    bytes: u64,
    /// Objects of which too few chunks remain, such as aborted uploads.
    incomplete: u64,
    /// Objects that could not be copied.
    failed: u64,
    /// The names of encrypted objects whose keys were in the lost metadata.
    encrypted: Vec<ObjectName>,
    /// The names of copies that need a customer's key or Vault.
    sealed: Vec<ObjectName>,
    /// The names of copies that may be encrypted.
    unverified: Vec<ObjectName>,
}

/// An object that is missing from the backup.
struct OrphanObject<'a> {
    account: &'a AccountName,
    container: &'a ContainerName,
    object: &'a ObjectName,
    mark: EncryptionMark,
    media_type: Option<&'a str>,
}

struct SalvageTask<'a> {
    client: &'a Client,
    container: &'a ContainerName,
    destinations: Destinations<'a>,
    note: Notes<'a>,
    encrypted: EncryptedSalvage<'a>,
    summary: SalvageSummary,
}

/// Copies the objects into a new bucket `container` of their accounts, or of `collector`.
#[boxed]
pub async fn claim(
    client: &Client,
    secret: SealingKey,
    collector: Option<&AccountName>,
    container: &ContainerName,
    note: Notes<'_>,
) -> Result<SalvageSummary, Error> {
    let (cluster, map) = (client.cluster(), client.cluster().map().await?);
    let mut orphan_blobs = Vec::new();
    for partition in &map.partitions {
        let mut from = Some(BlobId::NONE);
        while let Some(blob) = from {
            let (page, next) = cluster.unclaimed(partition.id, blob).await?;
            orphan_blobs.extend(page);
            from = next;
        }
    }
    let account = collector.cloned().map_or_else(|| "default".parse(), Ok)?;
    let mut destinations = Destinations::new(client, container, collector);
    destinations.create(&account).await?;
    let summary = SalvageSummary {
        account: account.to_string(),
        container: container.to_string(),
        ..SalvageSummary::default()
    };
    let encrypted = EncryptedSalvage {
        client,
        container,
        secret,
        master_key: Default::default(),
        restored: cluster.recovery().await?.map_or(0, |report| report.restored),
        stand_in_keys: Default::default(),
    };
    let mut task = SalvageTask { client, container, destinations, note, encrypted, summary };
    let objects = group_by_object(orphan_blobs);
    for (index, segments) in objects.iter().enumerate() {
        if index % 1000 == 999 {
            note(&format!("copied {index} of {} objects", objects.len()));
        }
        if let Err(error) = Box::pin(task.salvage_object(&map, segments)).await {
            task.summary.failed += 1;
            note(&format!("{}: {error}", printable(segments[0].blob.label.object.as_str())));
        }
    }
    task.summary.accounts = task.destinations.accounts();
    task.summary.restricted.extend(task.destinations.restricted);
    task.summary.stand_in_keys.extend(task.encrypted.stand_in_keys);
    Ok(task.summary)
}

impl SalvageSummary {
    /// Why the salvage counts as failed, if it does.
    pub fn failure(&self) -> Option<String> {
        if self.failed > 0 {
            return Some(format!(
                "{} could not be copied: fix the cause, and claim into another bucket",
                words::format_count(self.failed, "object")
            ));
        }
        (!self.encrypted.is_empty()).then(|| {
            format!(
                "{} cannot be recovered, because the keys were in the lost metadata: restore a newer backup, \
                 or have the owners upload the objects again",
                words::format_count(self.encrypted.len() as u64, "encrypted object")
            )
        })
    }

    /// The summary for people.
    pub fn text(&self) -> String {
        let Self { objects, bytes, incomplete, encrypted, sealed, unverified, .. } = self;
        let accounts = |names: &[AccountName]| {
            let noun = if names.len() == 1 { "account" } else { "accounts" };
            let names = Vec::from_iter(names.iter().map(AccountName::as_str));
            format!("{noun} {}", printable(&names.join(", ")))
        };
        let mut text = format!(
            "claimed {}, {}, into bucket {} of {}; {incomplete} incomplete\n",
            words::format_count(*objects, "object"),
            words::format_bytes(*bytes),
            printable(&self.container),
            accounts(&self.accounts)
        );
        if !self.restricted.is_empty() {
            text += &format!(
                "in {}, policies deny reads of the originals, so the new bucket's policy denies the \
                 copies: an admin of the account can change that policy\n",
                accounts(&self.restricted)
            );
        }
        for key in self.stand_in_keys.iter().map(|key| printable(key)) {
            text += &format!(
                "the backup lacks a KMS key, so its objects are under the disabled key {key}: deny it to \
                 the users who must not read them, then run `cairn kms enable {key}`\n"
            );
        }
        let lists = [
            (encrypted, "encrypted, and lost without their keys"),
            (sealed, "copied unverified, and readable through S3 with the SSE-C or Vault key"),
            (
                unverified,
                "copied, but possibly encrypted: an older release did not record encryption",
            ),
        ];
        for (names, heading) in lists.into_iter().filter(|(names, _)| !names.is_empty()) {
            text += &format!("{} {heading}:\n", names.len());
            text.extend(names.iter().map(|name| format!("  {}\n", printable(name.as_str()))));
        }
        text
    }
}

impl SalvageTask<'_> {
    async fn salvage_object(
        &mut self,
        map: &ClusterMap,
        segments: &[Segment],
    ) -> Result<(), Error> {
        if !segments.iter().all(Segment::is_readable) {
            self.summary.incomplete += 1;
            return Ok(());
        }
        let addresses =
            map.volumes.iter().map(|volume| (volume.id, volume.address.clone())).collect();
        let Remains { label, extent } = &segments[0].blob;
        let read = || orphan_blob::read(self.client, segments, &addresses);
        let mut marks = segments.iter().map(|segment| segment.blob.label.encryption());
        let mut mark =
            marks.find(|mark| *mark != EncryptionMark::Unknown).unwrap_or(EncryptionMark::Unknown);
        if extent.blob.is_pack() {
            let pack = read().try_collect::<Vec<_>>().await?;
            return self.salvage_pack(pack.concat().into(), mark).await;
        }
        if mark == EncryptionMark::Unknown {
            let start = Box::pin(read()).try_next().await?;
            mark = guess_mark(&start.unwrap_or_default());
        }
        let (bytes, length) = (read(), segments.iter().map(Segment::length).sum());
        let Label { account, container, object, .. } = label;
        let orphan = OrphanObject { account, container, object, mark, media_type: None };
        if mark != EncryptionMark::Encrypted {
            return self.store(orphan, Source::stream(bytes).sized(length)).await;
        }
        let part_of = |segment: &Segment| segment.blob.label.part_number().unwrap_or(0);
        let mut streams = Vec::new();
        for run in segments.chunk_by(|a, b| part_of(a) == part_of(b)) {
            let read = || orphan_blob::read(self.client, run, &addresses).boxed();
            let header = cipher::parse_header(&read().try_next().await?.unwrap_or_default());
            let (part, length) = (part_of(&run[0]), run.iter().map(Segment::length).sum());
            streams.push(StoredStream { part, length, header, bytes: read() });
        }
        self.store_encrypted(orphan, streams).await
    }

    /// Salvages the objects of a pack, except those that the backup already has.
    async fn salvage_pack(
        &mut self,
        pack: bytes::Bytes,
        pack_mark: EncryptionMark,
    ) -> Result<(), Error> {
        for entry in packer::format::directory(&pack)? {
            let (account, container, object) = (&entry.account, &entry.container, &entry.object);
            match self.client.show_object(account, container, object).version(entry.version).await {
                Ok(_) => continue,
                Err(error) if error.kind() == model::ErrorKind::NotFound => {}
                Err(error) => return Err(error),
            }
            let bytes = pack.slice(entry.offset as usize..(entry.offset + entry.size) as usize);
            if blake3::hash(&bytes) != entry.hash.0 {
                self.summary.failed += 1;
                (self.note)(&format!("{} is damaged", printable(object.as_str())));
                continue;
            }
            let mark = match pack_mark {
                EncryptionMark::Unknown => guess_mark(&bytes),
                _ => EncryptionMark::new(entry.media_type == packer::format::ENCRYPTED),
            };
            let media_type = Some(entry.media_type.as_str());
            let orphan = OrphanObject { account, container, object, mark, media_type };
            if mark == EncryptionMark::Encrypted {
                let (header, bytes) =
                    (cipher::parse_header(&bytes), stream::iter([Ok(bytes)]).boxed());
                let stream = StoredStream { part: 0, length: entry.size, header, bytes };
                self.store_encrypted(orphan, vec![stream]).await?;
            } else if let Err(error) = self.store(orphan, bytes.into()).await {
                // The other objects may belong to other accounts.
                self.summary.failed += 1;
                (self.note)(&format!("{}: {error}", printable(object.as_str())));
            }
        }
        Ok(())
    }

    /// Copies an object that is marked as encrypted. A failure does not stop the rest of the object's pack.
    async fn store_encrypted(
        &mut self,
        orphan: OrphanObject<'_>,
        streams: Vec<StoredStream>,
    ) -> Result<(), Error> {
        let name = orphan.name("")?;
        let has_kms_key = streams.iter().any(StoredStream::has_kms_key);
        let copy = async {
            let account =
                self.destinations.prepare(orphan.account, orphan.container, has_kms_key).await?;
            self.encrypted.copy(&account, &name, streams).await
        };
        let copied = Box::pin(copy).await;
        match copied {
            Ok(Salvaged::Decrypted(size)) => {
                self.summary.objects += 1;
                self.summary.bytes += size;
            }
            Ok(Salvaged::Sealed) => self.summary.sealed.push(name),
            Ok(Salvaged::Lost) => self.summary.encrypted.push(name),
            Ok(Salvaged::Incomplete) => {
                self.summary.incomplete += 1;
                (self.note)(&format!(
                    "{}: {}",
                    printable(name.as_str()),
                    cipher::InvalidCiphertext
                ));
            }
            Err(error) => {
                self.summary.failed += 1;
                (self.note)(&format!("{}: {error}", printable(name.as_str())));
            }
        }
        Ok(())
    }

    /// Copies a plain or unmarked object. An unmarked object is copied even if it seems encrypted, because its chunks
    /// may hold the only plaintext copy.
    async fn store(&mut self, orphan: OrphanObject<'_>, source: Source) -> Result<(), Error> {
        let is_unknown = orphan.mark == EncryptionMark::Unknown;
        let is_encrypted = is_unknown && self.encrypts_by_default(&orphan).await?;
        let name = orphan.name("")?;
        if is_encrypted {
            self.summary.encrypted.push(name.clone());
        }
        let target = orphan.name(if is_encrypted { ENCRYPTED_SUFFIX } else { "" })?;
        let account = self.destinations.prepare(orphan.account, orphan.container, false).await?;
        let mut put = self.client.put_object(&account, self.container, &target, source);
        if let Some(media_type) = orphan.media_type {
            put = put.mime_type(media_type);
        }
        if is_unknown {
            put = put.properties(Properties::from([(
                MAYBE_ENCRYPTED_PROPERTY.0.into(),
                MAYBE_ENCRYPTED_PROPERTY.1.into(),
            )]));
        }
        let size = put.await?.size;
        if !is_unknown {
            self.summary.objects += 1;
            self.summary.bytes += size;
        } else if !is_encrypted {
            self.summary.unverified.push(name);
        }
        Ok(())
    }

    /// Whether the object's container had default encryption at the time of the backup.
    async fn encrypts_by_default(&self, orphan: &OrphanObject<'_>) -> Result<bool, Error> {
        match self.client.show_container(orphan.account, orphan.container).await {
            Ok(container) => Ok(container.documents.contains_key(&DocumentKind::Encryption)),
            Err(error) if error.kind() == model::ErrorKind::NotFound => Ok(false),
            Err(error) => Err(error),
        }
    }
}

/// Guesses the encryption mark of unmarked data from its first bytes.
fn guess_mark(start: &[u8]) -> EncryptionMark {
    if looks_random(start) { EncryptionMark::Unknown } else { EncryptionMark::Plain }
}

impl OrphanObject<'_> {
    /// The name of the copy. A name that is too long loses its end, but not the suffix.
    fn name(&self, suffix: &str) -> Result<ObjectName, model::Error> {
        let name = format!("{}/{}/{}", self.account, self.container, self.object);
        format!("{}{suffix}", &name[..name.floor_char_boundary(MAX_NAME_BYTES - suffix.len())])
            .parse()
    }
}
