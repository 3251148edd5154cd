//! Suspends users and accounts.

use super::{cluster, user};
use crate::{
    CommandResponse, SetSuspended, SuspensionTarget,
    error::ApplyError,
    kv::{self, admin::suspension},
    machine::ApplyContext,
};

pub(crate) fn set(
    cx: &mut ApplyContext,
    command: &SetSuspended,
) -> Result<CommandResponse, ApplyError> {
    cluster::existing(cx)?;
    let key = match &command.target {
        SuspensionTarget::Account(account) => suspension::account_key(account),
        SuspensionTarget::Grants(account) => suspension::grants_key(account),
        SuspensionTarget::User(name) => {
            let record = user::existing(cx, name)?;
            if command.suspended {
                user::check_not_last_operator(cx, name, &record)?;
            }
            suspension::user_key(name)
        }
    };
    let mut record = suspension::read(&cx.txn, &key)?;
    if record.is_suspended == command.suspended {
        return Ok(CommandResponse::Done);
    }
    record.is_suspended = command.suspended;
    if command.suspended {
        record.count += 1;
        record.index = cx.index;
    }
    kv::put(&mut cx.txn, key, &record)?;
    Ok(CommandResponse::Done)
}
