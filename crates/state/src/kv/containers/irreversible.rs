//! The changes to a container that no version shows, and that a rewind of one key must therefore report.

use crate::{
    Date, Fatal, Reserved,
    kv::{Record, RecordKey, RecordKind, get},
};
use kvstore::Read;
use model::{ContainerId, ObjectName, Writer};
use serde::{Deserialize, Serialize};

/// Each permanent deletion rewrites the record, so the record must stay small.
const MAX_CHANGES: usize = 64;

/// The order of the variants is part of the format.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum ChangeKind {
    Deletion,
    EditOfDeletedVersion,
    LimitedVersioning,
    ContainerDeletion,
    SharedUpload,
    Settings,
    ReplicaWrite,
    /// Stands for the changes that no longer fit into the record.
    Evicted,
}

/// A writer's last change of one kind that a rewind cannot revert.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct IrreversibleChange {
    pub(crate) kind: ChangeKind,
    /// The sender of the change.
    pub writer: Writer,
    pub date: Date,
    /// Absent if the change concerns the whole container.
    pub object: Option<ObjectName>,
}

impl IrreversibleChange {
    pub(crate) fn by_unknown_writer(kind: ChangeKind, date: Date) -> Self {
        Self { kind, writer: Writer::unknown(), date, object: None }
    }

    /// What the writer did, as a sentence without its subject.
    pub fn action(&self) -> &'static str {
        match self.kind {
            ChangeKind::Deletion => "deleted versions or delete markers permanently",
            ChangeKind::EditOfDeletedVersion => {
                "changed versions in place that were then deleted permanently"
            }
            ChangeKind::LimitedVersioning => {
                "may have deleted old versions while the bucket did not keep every version"
            }
            ChangeKind::ContainerDeletion => "may have deleted an earlier bucket of this name",
            ChangeKind::SharedUpload => {
                "put parts into, completed or aborted somebody else's multipart uploads"
            }
            ChangeKind::Settings => {
                "changed the bucket's lifecycle rules, default encryption or default retention"
            }
            ChangeKind::ReplicaWrite => "changed objects through replication or an import",
            ChangeKind::Evicted => "made changes whose record was dropped for lack of room",
        }
    }

    /// Whether all that remains of the change is that versions are missing.
    pub fn is_deletion(&self) -> bool {
        matches!(
            self.kind,
            ChangeKind::Deletion
                | ChangeKind::EditOfDeletedVersion
                | ChangeKind::LimitedVersioning
                | ChangeKind::ContainerDeletion
        )
    }
}

#[derive(Default, Serialize, Deserialize)]
pub(crate) struct IrreversibleChanges {
    /// In the order of their dates.
    changes: Vec<IrreversibleChange>,
    /// The latest date of an evicted change.
    evicted: Option<Date>,
    reserved: Option<Reserved>,
}

impl Record for IrreversibleChanges {}

impl IrreversibleChanges {
    pub(crate) fn add(&mut self, new: IrreversibleChange) {
        let is_alike =
            |old: &IrreversibleChange| old.kind == new.kind && old.writer.is_same(&new.writer);
        match self.changes.iter().position(is_alike) {
            Some(index) if self.changes[index].date > new.date => {}
            Some(index) => self.changes[index] = new,
            None => self.changes.push(new),
        }
        self.changes.sort_by_key(|change| change.date);
        if self.changes.len() > MAX_CHANGES {
            let oldest = self.changes.remove(0);
            self.evicted = self.evicted.max(Some(oldest.date));
        }
    }

    pub(crate) fn into_list(mut self) -> Vec<IrreversibleChange> {
        if let Some(date) = self.evicted {
            self.changes.push(IrreversibleChange::by_unknown_writer(ChangeKind::Evicted, date));
        }
        self.changes
    }
}

pub(crate) fn key(container: &ContainerId) -> RecordKey {
    RecordKey::new(RecordKind::IrreversibleChanges).bytes(&container.0)
}

pub(crate) fn read(view: &dyn Read, container: &ContainerId) -> Result<IrreversibleChanges, Fatal> {
    Ok(get(view, key(container).as_bytes())?.unwrap_or_default())
}

/// The last deletion of any container in a slot. A record for each deleted name would have no bound.
#[derive(Serialize, Deserialize)]
pub(crate) struct ContainerDeletion {
    pub(crate) date: Date,
}

impl Record for ContainerDeletion {}

pub(crate) fn deletion_key(container: &ContainerId) -> RecordKey {
    let slot = &container.0[..2];
    RecordKey::new(RecordKind::ContainerDeletion).bytes(slot)
}

pub(crate) fn last_deletion(
    view: &dyn Read,
    container: &ContainerId,
) -> Result<Option<Date>, Fatal> {
    let deletion: Option<ContainerDeletion> = get(view, deletion_key(container).as_bytes())?;
    Ok(deletion.map(|deletion| deletion.date))
}
