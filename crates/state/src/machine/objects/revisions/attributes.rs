//! Keeps the tags, ACL, metadata and expiry that a change in place replaces, so that a rewind can restore them.

use super::{ApplyContext, ObjectRevisions};
use crate::{
    Date, Fatal,
    kv::{
        objects::metadata::{self, Attributes, DatedAttributes},
        properties,
    },
};
use model::Version;

/// The limits of a version's earlier attributes. Every read of the version decodes them.
const MAX_EARLIER: usize = 8;
const MAX_EARLIER_BYTES: usize = 16 << 10;

impl ObjectRevisions<'_> {
    /// The attributes of a version until now, for [`Self::record_attributes`]. `None` if none are recorded.
    pub(crate) fn attributes(
        &self,
        cx: &ApplyContext,
        version: Version,
    ) -> Result<Option<DatedAttributes>, Fatal> {
        if !self.has_timelines(cx) {
            return Ok(None);
        }
        let found = self.find(cx, version)?.filter(|(_, record)| !record.is_marker());
        let Some((_, record)) = found else { return Ok(None) };
        let key = properties::object_key(self.object.container, self.object.name, version);
        let (description, access) = metadata::read_all(&cx.txn, &key, &record)?;
        let attributes =
            Attributes { description, grants: access.grants, delete_at: record.delete_at };
        let since = Date::from_micros(record.last_edit());
        Ok(Some(DatedAttributes { since, until: cx.date(), attributes }))
    }

    /// Records whether a command has changed a version's attributes, and keeps the former ones if the container keeps
    /// versions.
    pub(crate) fn record_attributes(
        &mut self,
        cx: &mut ApplyContext,
        version: Version,
        before: Option<DatedAttributes>,
    ) -> Result<(), Fatal> {
        let Some(before) = before else { return Ok(()) };
        let Some(after) = self.attributes(cx, version)? else { return Ok(()) };
        let Some((_, mut record)) = self.find(cx, version)? else { return Ok(()) };
        let is_changed = after.attributes != before.attributes;
        if !is_changed && record.timeline.edited.is_some() {
            return Ok(());
        }
        let edited = if is_changed { before.until } else { before.since };
        record.timeline.edited = Some(edited.as_micros());
        if is_changed && self.container.versioning.has_ids() {
            // A rewind begins at the container's last change, and its undo returns to that time.
            self.modifies = true;
            let key = properties::object_key(self.object.container, self.object.name, version);
            let (description, mut access) = metadata::read_all(&cx.txn, &key, &record)?;
            keep(&mut access.earlier, before);
            // Without links, the metadata would be written in format 1.
            record.links.get_or_insert_default();
            metadata::write(&mut cx.txn, key, &mut record, description, access)?;
        }
        self.change(cx, (version, record), None)
    }
}

/// Adds attributes within the limits. Those that lasted the shortest time go first, so that a burst of changes does not
/// displace the state before it.
fn keep(earlier: &mut Vec<DatedAttributes>, new: DatedAttributes) {
    let bytes =
        |dated: &DatedAttributes| postcard::serialized_size(dated).unwrap_or(MAX_EARLIER_BYTES);
    if bytes(&new) > MAX_EARLIER_BYTES {
        return;
    }
    earlier.push(new);
    while earlier.len() > MAX_EARLIER
        || earlier.iter().map(bytes).sum::<usize>() > MAX_EARLIER_BYTES
    {
        // The oldest attributes always stay, however young the version was at its first change.
        let duration = |index: &usize| earlier[*index].until.since(earlier[*index].since);
        let shortest = (1..earlier.len()).min_by_key(duration).unwrap_or(0);
        earlier.remove(shortest);
    }
}
