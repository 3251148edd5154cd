//! A scan of a data partition for everything of the directory that its records name.

use crate::{
    Failure, Fatal,
    kv::{
        self, RecordKind,
        chunks::{chunk_map, deletion::DeletionRecord, rebuild::RebuildRecord},
        containers::container::ContainerRecord,
        key::{KeyParser, RecordKey},
        multipart::{part::PartRecord, upload::UploadRecord},
        objects::{
            metadata,
            transition::TransitionRecord,
            version::{ExtentRecord, VersionBody, VersionRecord},
        },
        packs::pack::PackRecord,
    },
};
use cipher::KeyId;
use kvstore::Read;
use model::{ContainerId, Encryption, KeyHolder, KmsKey, Metachunk, Method, PolicyName, VolumeId};
use std::collections::{BTreeMap, BTreeSet};

/// The kinds of records that name a volume, a policy or a key.
const KINDS: [RecordKind; 10] = [
    RecordKind::Container,
    RecordKind::Head,
    RecordKind::ObjectProperties,
    RecordKind::ChunkPage,
    RecordKind::Upload,
    RecordKind::Part,
    RecordKind::Pack,
    RecordKind::Deletion,
    RecordKind::Rebuild,
    RecordKind::Transition,
];

/// A native client can label its chunks with any name of a policy, so those names need a bound.
const MAX_CODES: usize = 1000;

/// What a data partition needs of the directory.
#[derive(Debug, Default)]
pub struct References {
    /// The volumes in chunk maps.
    pub volumes: BTreeSet<VolumeId>,
    /// The volumes of chunks that wait for their deletion, or were being rebuilt.
    pub queued_volumes: BTreeSet<VolumeId>,
    /// The policies that a metadata node has looked up: of containers, uploads, transitions, inline data and packs.
    pub policies: BTreeSet<PolicyName>,
    /// The code with the most parity that is stored under each name.
    pub codes: BTreeMap<PolicyName, StoredCode>,
    /// The data keys that the master key seals without a KMS key.
    pub master_key: KeyUse,
    /// By the number of the account and of the key.
    pub kms_keys: BTreeMap<(u64, u32), KeyUse>,
}

/// How an extent is stored.
#[derive(Debug, Clone)]
pub struct StoredCode {
    pub method: Method,
    pub chunk_blocks: u32,
    /// The volumes of its first metachunk.
    pub volumes: Vec<VolumeId>,
}

/// The versions and open uploads under a key.
#[derive(Debug, Clone, Default)]
pub struct KeyUse {
    /// Their number, by version of the key.
    pub objects: BTreeMap<u32, u64>,
    /// The container of one of them.
    pub example: Option<ContainerId>,
}

impl KeyUse {
    /// Adds the use in another partition.
    pub fn merge(&mut self, other: &Self) {
        for (version, objects) in &other.objects {
            *self.objects.entry(*version).or_default() += objects;
        }
        self.example = self.example.or(other.example);
    }
}

/// Reads the whole partition.
pub fn references(view: &dyn Read) -> Result<References, Failure> {
    let mut found = References::default();
    for kind in KINDS {
        for pair in kv::scan(view, &RecordKey::new(kind)) {
            let (key, value) = pair?;
            found.add_record(view, kind, &key, &value)?;
        }
    }
    Ok(found)
}

impl References {
    fn add_record(
        &mut self,
        view: &dyn Read,
        kind: RecordKind,
        key: &[u8],
        value: &[u8],
    ) -> Result<(), Fatal> {
        match kind {
            RecordKind::Container => {
                self.policies.extend(kv::decode::<ContainerRecord>(key, value)?.policy);
            }
            RecordKind::Head => {
                let version: VersionRecord = kv::decode(key, value)?;
                for extent in version.extents() {
                    self.add_extent(view, extent)?;
                }
                if let VersionBody::Waiting { .. } = version.body {
                    self.policies.insert(version.policy);
                }
            }
            RecordKind::ObjectProperties => {
                self.add_key(key, metadata::decode_access(key, value)?.encryption)?;
            }
            RecordKind::ChunkPage => self.add_volumes(&chunk_map::decode_page(key, value)?),
            RecordKind::Upload => {
                let upload: UploadRecord = kv::decode(key, value)?;
                self.policies.insert(upload.policy);
                self.add_key(key, upload.protection.encryption)?;
            }
            RecordKind::Part => {
                if let Some(extent) = kv::decode::<PartRecord>(key, value)?.extent {
                    self.add_extent(view, &extent)?;
                }
            }
            RecordKind::Pack => {
                let extent = kv::decode::<PackRecord>(key, value)?.extent;
                self.add_extent(view, &extent)?;
                self.policies.insert(extent.policy);
            }
            RecordKind::Deletion => {
                let deletion: DeletionRecord = kv::decode(key, value)?;
                self.queued_volumes.extend(deletion.chunks().map(|(volume, _)| volume));
            }
            RecordKind::Rebuild => {
                self.queued_volumes.insert(kv::decode::<RebuildRecord>(key, value)?.volume);
            }
            RecordKind::Transition => {
                self.policies.insert(kv::decode::<TransitionRecord>(key, value)?.policy);
            }
            _ => {}
        }
        Ok(())
    }

    /// The pages of a long chunk map are records of their own.
    fn add_extent(&mut self, view: &dyn Read, extent: &ExtentRecord) -> Result<(), Fatal> {
        self.add_volumes(&extent.inline);
        let is_best = match self.codes.get(&extent.policy) {
            Some(code) => extent.method.parity() > code.method.parity(),
            None => self.codes.len() < MAX_CODES,
        };
        if is_best && let Some(first) = chunk_map::read_metachunk(view, extent, 0)? {
            let volumes = first.volumes.into_iter().flatten().collect();
            let code =
                StoredCode { method: extent.method, chunk_blocks: extent.chunk_blocks, volumes };
            self.codes.insert(extent.policy.clone(), code);
        }
        Ok(())
    }

    fn add_volumes(&mut self, metachunks: &[Metachunk]) {
        for metachunk in metachunks {
            self.volumes.extend(metachunk.volumes.iter().flatten());
        }
    }

    /// `record` is a key that begins with a container's id.
    fn add_key(&mut self, record: &[u8], sealed: Option<Encryption>) -> Result<(), Fatal> {
        let Some(sealed) = sealed else { return Ok(()) };
        let (key_use, version) = match KeyId::of(&sealed) {
            KeyId::Kms { account, number, version } => {
                // A native client can store any bytes as a sealed key. No key ever has such an id.
                let is_possible = (1..=KmsKey::MAX_KEYS).contains(&number)
                    && (1..=KmsKey::MAX_VERSIONS).contains(&(version as usize));
                if !is_possible {
                    return Ok(());
                }
                (self.kms_keys.entry((account, number)).or_default(), version)
            }
            _ if sealed.by == KeyHolder::Customer => return Ok(()),
            _ => (&mut self.master_key, 1),
        };
        let container = KeyParser::of(record).fixed().ok_or_else(|| kv::malformed_key(record))?;
        key_use.example.get_or_insert(ContainerId(container));
        *key_use.objects.entry(version).or_default() += 1;
        Ok(())
    }
}
