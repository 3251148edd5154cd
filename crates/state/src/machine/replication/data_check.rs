//! The data check of a comparison. A *comparison* of a replication source with its target normally reads only metadata.
//! Its `DataCheck` records how many versions had their data read too, and whether each side's list of lost objects was
//! consulted.

use super::rule;
use crate::{
    CommandResponse, SetReplication,
    error::ApplyError,
    kv::{self, replication::source},
    machine::ApplyContext,
};
use model::{ContainerId, DataCheck, JobId, ReplicationAction};

/// Starts a comparison that reads all data.
pub(crate) fn request(
    cx: &mut ApplyContext,
    id: &ContainerId,
    incarnation: u64,
) -> Result<CommandResponse, ApplyError> {
    let verify = SetReplication { container: *id, incarnation, action: ReplicationAction::Verify };
    let response = rule::set(cx, &verify)?;
    let mut record: source::SourceRecord = kv::required(&cx.txn, &source::key(id))?;
    let check = DataCheck {
        // A comparison's number is the log index of its start.
        number: cx.index,
        reads_data: true,
        ..Default::default()
    };
    record.data_check = Some((check, None));
    kv::put(&mut cx.txn, source::key(id), &record)?;
    Ok(response)
}

/// Adds to what the running comparison has checked. The report of a comparison that was replaced is ignored.
pub(crate) fn record(
    cx: &mut ApplyContext,
    id: &ContainerId,
    holder: JobId,
    added: &DataCheck,
) -> Result<CommandResponse, ApplyError> {
    let mut record = source::running(&cx.txn, id, Some(holder))?;
    let is_running =
        record.comparison.as_ref().is_some_and(|comparison| comparison.number == added.number);
    if !is_running {
        return Ok(CommandResponse::Done);
    }
    // The stored totals may still be those of an earlier comparison.
    let mut check = match record.data_check {
        Some((check, _)) if check.number == added.number => check,
        _ => DataCheck::default(),
    };
    check.number = added.number;
    check.versions_read = check.versions_read.saturating_add(added.versions_read);
    check.source_losses |= added.source_losses;
    check.target_losses |= added.target_losses;
    record.data_check = Some((check, None));
    kv::put(&mut cx.txn, source::key(id), &record)?;
    Ok(CommandResponse::Done)
}
