//! Renders the warnings about undelivered events as text.

use super::{Note, note};
use crate::{
    MAX_ACCOUNT_EVENTS,
    words::{format_count, format_number},
};
use model::{AccountName, ContainerName};

const LABEL: &str = "events";

pub fn failing(account: &AccountName, bucket: &ContainerName, waiting: u64, dropped: u64) -> Note {
    let mut text = format!(
        "a webhook of {account}/{bucket} fails, with {} undelivered",
        format_count(waiting, "event")
    );
    if dropped > 0 {
        text += &format!(" and {} dropped", format_number(dropped));
    }
    let step = format!(
        "repair the webhook, which the gateway's log names; once it has failed for an hour and the \
         account has {} undelivered events, its oldest are dropped",
        format_number(MAX_ACCOUNT_EVENTS)
    );
    note(LABEL, text, step)
}

pub fn behind(account: &AccountName, bucket: &ContainerName, waiting: u64) -> Note {
    let text = format!("{account}/{bucket} has {} undelivered", format_count(waiting, "event"));
    let step = format!(
        "check that its webhook keeps up, and that a gateway serves S3; once the account has {} \
         undelivered events, the bucket's writes wait for the webhook",
        format_number(MAX_ACCOUNT_EVENTS)
    );
    note(LABEL, text, step)
}
