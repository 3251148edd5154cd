//! Records who takes part in an upload besides its creator.
//!
//! A rewind of one access key cannot separate the work of several writers of one upload, so such an upload is recorded
//! as an irreversible change. In the upload's `Authorship`, `writer` is the creator and `edit` the last other writer.

use crate::{
    Fatal,
    kv::{
        self,
        containers::irreversible::ChangeKind,
        multipart::upload::{self, UploadRecord},
    },
    machine::ApplyContext,
};
use model::{Authorship, ContainerId, ObjectName, UploadId, WriterKind};

/// Records that the entry's sender stores a part of an open upload, completes the upload or aborts it. Returns the
/// upload's writers, unless the sender is the only one.
pub(super) fn record_sender(
    cx: &mut ApplyContext,
    container: &ContainerId,
    object: &ObjectName,
    id: &UploadId,
) -> Result<Option<Authorship>, Fatal> {
    let Some(sender) = cx.writer.clone() else { return Ok(None) };
    let key = upload::key(container, object.as_str(), id);
    let mut record: UploadRecord = kv::required(&cx.txn, &key)?;
    let writers = record.writers.get_or_insert_with(Authorship::unknown);
    // Two unknown writers compare as the same, but need not be.
    let is_creator = writers.writer.is_same(&sender) && sender.kind() != WriterKind::Unknown;
    if is_creator && writers.edit.is_none() {
        return Ok(None);
    }
    if !is_creator {
        writers.record_edit(sender, cx.date().as_micros());
        kv::put(&mut cx.txn, key, &record)?;
    }
    cx.record_irreversible(container, ChangeKind::SharedUpload, Some(object))?;
    Ok(record.writers)
}
