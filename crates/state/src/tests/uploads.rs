//! Multipart uploads: builders for their commands, and their tests.

mod interactions;
mod races;
mod random;
mod reads;
mod repairs;

use super::{
    harness::{TestPartition, blob, container_id, extent},
    objects::{container, object},
};
use crate::{
    AbortUpload, Command, CommandResponse, CommitMode, CompleteUpload, CreateSnapshot,
    CreateUpload, ImportBody, ImportObject, LogTime, RemoveParts, SelectedParts, StorePart,
    kv::RecordKind, read,
};
use model::{
    BlobId, ContentId, Description, Encryption, Grant, Grantee, Hash, JobId, KeyHolder, Lock,
    Permission, Properties, Protection, Rules, Sealed, UploadId, Version, Versioning,
};
use std::collections::BTreeSet;

/// The job that makes the snapshot `a/s`.
pub(super) const JOB: JobId = JobId([5; 16]);

pub(super) fn create() -> CreateUpload {
    CreateUpload {
        container: container(),
        job: None,
        object: object(),
        random: [9; 7],
        initiator: None,
        policy: "EC22".parse().unwrap(),
        description: Description::default(),
        protection: Protection::default(),
        lock: Lock::default(),
        reserved: None,
    }
}

pub(super) fn complete(upload: UploadId, parts: &[(u32, BlobId)]) -> CompleteUpload {
    CompleteUpload {
        container: container(),
        object: object(),
        upload,
        parts: SelectedParts::of(parts.iter().copied()),
        conditions: Vec::new(),
        rules: Rules::S3,
        mode: CommitMode::Create,
        content_id: None,
        etag: format!("e-{}", parts.len()),
        checksum: None,
        delete_at: None,
        cause: None,
        delete_grace: 1000,
        moved_from: None,
    }
}

pub(super) fn abort(upload: UploadId) -> AbortUpload {
    AbortUpload { container: container(), object: object(), upload, reserved: None }
}

pub(super) fn acl_and_encryption(key_holder: KeyHolder) -> Protection {
    let grants = [
        (Grantee::Account("b".parse().unwrap()), Permission::Read),
        (Grantee::AllUsers, Permission::Write),
        (Grantee::AuthenticatedUsers, Permission::ReadAcp),
        (Grantee::LogDelivery, Permission::WriteAcp),
        (Grantee::AllUsers, Permission::FullControl),
    ];
    Protection {
        owner: Some("b".parse().unwrap()),
        grants: Some(grants.map(|(grantee, permission)| Grant { grantee, permission }).into()),
        encryption: Some(Encryption { by: key_holder, key: Sealed(vec![4; 60]) }),
    }
}

pub(super) fn create_snapshot() -> Command {
    Command::CreateSnapshot(CreateSnapshot {
        account: "a".parse().unwrap(),
        container: "s".parse().unwrap(),
        source: container(),
        source_incarnation: 1,
        job: JOB,
        policy: None,
        versioning: Versioning::Suspended,
        quota: Some(1),
        properties: Properties::new(),
    })
}

pub(super) fn create_in_snapshot() -> CreateUpload {
    CreateUpload { container: container_id("a", "s"), job: Some(JOB), ..create() }
}

pub(super) fn import(part: &StorePart) -> Command {
    let parts = SelectedParts::of([(part.number, part.blob)]);
    Command::ImportObject(Box::new(ImportObject {
        container: part.container,
        job: JOB,
        object: object(),
        version: Version(10),
        id: None,
        latest: true,
        current_since: None,
        current_until: None,
        body: ImportBody::Parts { content: ContentId([8; 16]), upload: part.upload, parts },
        created: 1,
        modified: 2,
        policy: "EC22".parse().unwrap(),
        description: Description::default(),
        delete_at: None,
        extras: crate::ImportExtras {
            protection: acl_and_encryption(KeyHolder::Cluster),
            ..Default::default()
        },
    }))
}

impl TestPartition {
    pub(super) fn begin_upload(&mut self, command: CreateUpload) -> UploadId {
        match self.run(command) {
            Ok(CommandResponse::UploadCreated { upload }) => upload,
            other => panic!("{other:?}"),
        }
    }

    /// Builds a `StorePart` for `upload`, which was created by the command `creation`.
    pub(super) fn build_part_for(
        &self,
        creation: CreateUpload,
        upload: UploadId,
        number: u32,
        size: u64,
    ) -> StorePart {
        let blob = blob(&creation.container, self.index as u32 + 1);
        StorePart {
            container: creation.container,
            job: creation.job,
            object: creation.object,
            upload,
            number,
            blob,
            extent: (size > 0).then(|| extent(blob, size, 1, self.time).into()),
            size,
            hash: Hash([7; 32]),
            md5: [3; 16],
            checksum: None,
            salt: None,
            reserved: None,
        }
    }

    pub(super) fn build_part(&self, upload: UploadId, number: u32, size: u64) -> StorePart {
        self.build_part_for(create(), upload, number, size)
    }

    /// An upload with parts of these sizes, numbered from 1.
    pub(super) fn open_upload(&mut self, sizes: &[u64]) -> (UploadId, Vec<(u32, BlobId)>) {
        let upload = self.begin_upload(create());
        let parts = (1..).zip(sizes).map(|(number, size)| {
            let part = self.build_part(upload, number, *size);
            self.run(part.clone()).unwrap();
            (number, part.blob)
        });
        (upload, parts.collect())
    }

    /// Removes all orphan parts that are due, and returns the number of commands that this took.
    fn remove_orphan_parts(&mut self) -> usize {
        let (upto, mut commands) = (self.time, 0);
        while let Some(from) = read::earliest_orphan_due(&self.memory, LogTime::MIN)
            .unwrap()
            .filter(|due| *due <= LogTime::from_micros(upto))
        {
            self.run(RemoveParts { from, upto: LogTime::from_micros(upto) }).unwrap();
            commands += 1;
        }
        commands
    }

    /// The blobs with chunks in the deletion queue.
    fn blobs_queued_for_deletion(&self) -> BTreeSet<BlobId> {
        self.deletions().iter().flat_map(|due| &due.chunks).map(|(_, chunk)| chunk.blob).collect()
    }

    fn has_upload_records(&self) -> bool {
        let kinds =
            [RecordKind::Upload, RecordKind::Part, RecordKind::Layout, RecordKind::Leftover]
                .map(|kind| kind as u8);
        self.memory.0.keys().any(|key| kinds.contains(&key[0]))
    }

    /// The bytes that count against the quota: those of versions, and those of open uploads.
    fn quota_bytes(&self) -> (u64, u64) {
        let info = read::show_container(&self.memory, &container()).unwrap();
        (info.bytes, info.uploading)
    }
}
