//! The console's logouts and share links.

use crate::{
    Failure,
    kv::{
        self,
        admin::console::{self, Logouts, ShareLinkRecord},
    },
    read::cursor::all_records,
};
use kvstore::Read;
use model::{
    IdentityName,
    iam::{ConsoleLogin, ShareLink},
};

/// Whether a login has ended with a logout.
pub fn is_logged_out(view: &dyn Read, login: &ConsoleLogin) -> Result<bool, Failure> {
    let logouts: Option<Logouts> =
        kv::get(view, console::logouts_key(&login.principal).as_bytes())?;
    Ok(logouts.is_some_and(|logouts| logouts.contains(login)))
}

/// The share links of a user or IAM role, or the one with an id. They may have expired.
pub fn share_links(
    view: &dyn Read,
    principal: &IdentityName,
    id: Option<&str>,
) -> Result<Vec<ShareLink>, Failure> {
    let records: Vec<ShareLinkRecord> = match id {
        Some(id) => Vec::from_iter(kv::get(view, console::link_key(principal, id).as_bytes())?),
        None => all_records(view, &console::links_of(principal))?,
    };
    Ok(records.into_iter().map(|record| record.0).collect())
}
