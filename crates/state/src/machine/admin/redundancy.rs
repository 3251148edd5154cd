//! The cluster's minimum parity.

use super::cluster;
use crate::{
    CommandResponse,
    error::ApplyError,
    kv::{self, admin::goal},
    machine::ApplyContext,
    read,
};

pub(crate) fn set_min_parity(
    cx: &mut ApplyContext,
    parity: u8,
) -> Result<CommandResponse, ApplyError> {
    let record = cluster::existing(cx)?;
    kv::put(&mut cx.txn, goal::min_parity_key(), &goal::MinParity(parity))?;
    cluster::check_min_parity(cx, &record.default_policy)?;
    // Such a goal would go on converting data.
    for goal in read::goals(&cx.txn)?.goals {
        cluster::check_min_parity(cx, &goal.policy)?;
    }
    cluster::save_changed(cx, record)?;
    Ok(CommandResponse::Done)
}
