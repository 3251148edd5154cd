//! Finds what remains of a key's changes after the pass over the objects.

use super::{
    by_key::KeyDecision,
    history::{Histories, History},
    logins::LoginChanges,
    object::ObjectRewind,
    report::{IrreversibleChange, RewindReport},
};
use client::{Error, ListObjects};
use model::{AccessKeyId, Writer, WriterKind};
use proto::v1;

const WRITTEN_AGAIN: &str =
    "the key wrote or deleted the object: disable the key, and run the rewind again";
const EDITED_AGAIN: &str =
    "the key changed its tags or ACL: disable the key, and run the rewind again";
const OLD_VERSION_EDITED: &str = "the key changed an old version in place";
const UNKNOWN_WRITER: &str = "a change has no known writer";

/// Lists the objects again after a rewind that left nothing unresolved. The condition of a write misses changes in
/// place, and the key may have changed objects that the first listing had passed.
pub(super) async fn find_concurrent_changes(
    rewind: &ObjectRewind<'_>,
    listing: ListObjects,
    report: &mut RewindReport,
) -> Result<(), Error> {
    let mut histories =
        Histories::new(rewind.client, rewind.container, listing, rewind.to, rewind.key);
    while let Some(history) = histories.next().await? {
        if report.continue_after.as_ref().is_some_and(|last| history.name > *last) {
            break;
        }
        if let Some(reason) = remaining_change(rewind, &history).await? {
            report.record_concurrent(history.name, reason);
        }
    }
    Ok(())
}

async fn remaining_change(
    rewind: &ObjectRewind<'_>,
    history: &History,
) -> Result<Option<&'static str>, Error> {
    let Some(by_key) = &history.by_key else { return Ok(None) };
    Ok(match by_key.decide() {
        KeyDecision::Fail(reason) => Some(reason),
        _ if !by_key.resets.is_empty() => Some(EDITED_AGAIN),
        _ if by_key.edited_noncurrent.is_some() => Some(OLD_VERSION_EDITED),
        _ if by_key.is_unattributed => Some(UNKNOWN_WRITER),
        KeyDecision::Revert { .. } => {
            let is_harmless =
                rewind.has_no_effect(history.current.as_ref(), by_key.target()).await?;
            (!is_harmless).then_some(WRITTEN_AGAIN)
        }
        KeyDecision::Untouched | KeyDecision::Keep(_) => None,
    })
}

/// Selects the recorded changes since the time `to` that are the key's, or may be.
pub(super) fn irreversible_changes(
    recorded: Vec<v1::IrreversibleChange>,
    key: &AccessKeyId,
    to: u64,
    logins: &LoginChanges,
) -> Vec<IrreversibleChange> {
    let mut selected = Vec::new();
    for change in recorded.into_iter().filter(|change| change.date > to) {
        let writer = Writer::from_encoded(&change.writer);
        let subject = if writer.key() == Some(key.as_str()) {
            "the key".to_owned()
        } else if writer.kind() == WriterKind::Unknown {
            "an unknown writer".to_owned()
        } else if logins.may_hold_key(&writer) {
            format!("a login of {writer}")
        } else {
            continue;
        };
        selected.push(IrreversibleChange {
            reason: format!("{subject} {}", change.action),
            last_date: Some(change.date),
            last_object: change.object.and_then(|name| name.parse().ok()),
            is_deletion: change.is_deletion,
        });
    }
    selected
}
