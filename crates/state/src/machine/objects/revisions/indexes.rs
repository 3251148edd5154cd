//! The indexes that follow an object's revisions: expiry times, aliases and the replication queue.

use super::{ApplyContext, ObjectAddress, ObjectRevisions, counters::LiveVersion};
use crate::{
    Fatal, UnixSeconds,
    kv::{
        self, IndexEntry,
        objects::expiry,
        replication::{alias, queue},
    },
};
use model::{Version, level};

impl ObjectRevisions<'_> {
    /// Moves the entry of a revision in the expiry index, from the time `before` to the time `after`. `None` means
    /// that the revision has no entry.
    pub(super) fn index_expiry(
        &self,
        cx: &mut ApplyContext,
        version: Version,
        before: Option<UnixSeconds>,
        after: Option<UnixSeconds>,
    ) -> Result<(), Fatal> {
        let ObjectAddress { container, name } = self.object;
        let key = |at| expiry::key(at, container, name.as_str(), version);
        if let Some(before) = before {
            cx.txn.delete(key(before).into_bytes());
        }
        if let Some(after) = after {
            kv::put(&mut cx.txn, key(after), &IndexEntry)?;
        }
        Ok(())
    }

    /// Moves the entry of a revision in the index of aliases. An alias is the revision's version id in the store from
    /// which it was imported.
    pub(super) fn index_alias(
        &mut self,
        cx: &mut ApplyContext,
        version: Version,
        before: Option<&str>,
        after: Option<&str>,
    ) -> Result<(), Fatal> {
        let ObjectAddress { container, name } = self.object;
        if let Some(before) = before {
            cx.txn.delete(alias::key(container, name, before).into_bytes());
        }
        if let Some(after) = after {
            self.container.role.aliases = true;
            kv::put(&mut cx.txn, alias::key(container, name, after), &version)?;
        }
        Ok(())
    }

    /// The current version, if the name is queued for replication.
    pub(super) fn unsent_version(&self, cx: &ApplyContext) -> Result<Option<LiveVersion>, Fatal> {
        let is_recorded =
            self.container.role.rule.is_some() && cx.partition.feature_level >= level::RENAMES;
        let Some(current) = self.counted.filter(|_| is_recorded) else { return Ok(None) };
        let ObjectAddress { container, name } = self.object;
        Ok(queue::pointer(&cx.txn, container, name)?.map(|_| current))
    }

    /// Queues the object for replication because its revision `version` has changed, if the container has a replication
    /// rule.
    pub(super) fn queue_change(
        &mut self,
        cx: &mut ApplyContext,
        version: Version,
    ) -> Result<(), Fatal> {
        let is_replicated = self.container.role.rule.is_some();
        // `queued` is the lowest version that this command has queued. Its entry covers all later versions too.
        let is_already_queued = self.queued.is_some_and(|lowest| lowest <= version);
        if !is_replicated || is_already_queued {
            return Ok(());
        }
        self.queued = Some(version);
        let ObjectAddress { container, name } = self.object;
        let now = cx.log_time();
        let features = cx.features();
        queue::push(&mut cx.txn, (container, name), Some(version), now, cx.index, features)
    }
}
