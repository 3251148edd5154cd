//! Records the changes that a rewind of one access key cannot revert, so that the rewind can report them.
//!
//! Such a rewind undoes what one key did to a container, as far as the versions show it. The *writer* of a change is
//! the sender of its log entry. An entry without a writer, as is every entry below feature level 13, is not recorded.

use super::ApplyContext;
use crate::{
    Date, Fatal,
    kv::{
        self,
        containers::irreversible::{self, ChangeKind, ContainerDeletion, IrreversibleChange},
    },
};
use model::{ContainerId, ObjectName, Versioning, WriterKind};

impl ApplyContext<'_> {
    /// Records a change by the entry's sender.
    pub(crate) fn record_irreversible(
        &mut self,
        container: &ContainerId,
        kind: ChangeKind,
        object: Option<&ObjectName>,
    ) -> Result<(), Fatal> {
        let Some(writer) = self.writer.clone() else { return Ok(()) };
        let change =
            IrreversibleChange { kind, writer, date: self.date(), object: object.cloned() };
        self.add_irreversible(container, change)
    }

    /// Records a change, unless its writer cannot have used the secret of an access key.
    pub(crate) fn add_irreversible(
        &mut self,
        container: &ContainerId,
        change: IrreversibleChange,
    ) -> Result<(), Fatal> {
        if matches!(change.writer.kind(), WriterKind::Cluster | WriterKind::Anonymous) {
            return Ok(());
        }
        let mut changes = irreversible::read(&self.txn, container)?;
        changes.add(change);
        kv::put(&mut self.txn, irreversible::key(container), &changes)
    }

    /// Records that a container leaves a mode of versioning in which overwrites delete noncurrent versions. This one
    /// change stands for all those deletions, which are not recorded singly. A container without versioning needs no
    /// such change, because all of its past counts as lost history.
    pub(crate) fn record_end_of_versioning(
        &mut self,
        container: &ContainerId,
        ended: Versioning,
    ) -> Result<(), Fatal> {
        let was_limited = matches!(ended, Versioning::Newest(_) | Versioning::Paused);
        if self.writer.is_none() || !was_limited {
            return Ok(());
        }
        let kind = ChangeKind::LimitedVersioning;
        let change = IrreversibleChange::by_unknown_writer(kind, self.date());
        self.add_irreversible(container, change)
    }

    /// Removes the recorded changes of a deleted container, and records the date of the deletion instead. All
    /// containers of a slot share one such record, which keeps the latest date.
    pub(crate) fn record_container_deletion(
        &mut self,
        container: &ContainerId,
    ) -> Result<(), Fatal> {
        let changes = irreversible::key(container);
        if self.has(changes.as_bytes())? {
            self.txn.delete(changes.into_bytes());
        }
        if self.writer.is_none() {
            return Ok(());
        }
        let last = irreversible::last_deletion(&self.txn, container)?.unwrap_or(Date::MIN);
        let deletion = ContainerDeletion { date: last.max(self.date()) };
        kv::put(&mut self.txn, irreversible::deletion_key(container), &deletion)
    }
}
