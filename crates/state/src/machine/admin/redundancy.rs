//! The cluster's minimum parity.

use super::cluster;
use crate::{
    CommandResponse,
    error::ApplyError,
    kv::{self, admin::goal},
    machine::ApplyContext,
    read,
};

/// Rejected if the default policy or the policy of a goal has less parity.
pub(crate) fn set_min_parity(
    cx: &mut ApplyContext,
    parity: u8,
) -> Result<CommandResponse, ApplyError> {
    let record = cluster::existing(cx)?;
    // The checks read the stored minimum. A rejection rolls this write back.
    kv::put(&mut cx.txn, goal::min_parity_key(), &goal::MinParity(parity))?;
    cluster::check_min_parity(cx, &record.default_policy)?;
    // A goal below the minimum would go on converting data to its code.
    for goal in read::goals(&cx.txn)?.goals {
        cluster::check_min_parity(cx, &goal.policy)?;
    }
    cluster::save_changed(cx, record)?;
    Ok(CommandResponse::Done)
}
