//! Records which of an account's ACL entries and temp URL keys both sites have had, so that a former source can tell its
//! unsent revocations from its successor's new grants.

use client::{AccountName, Client, Error, Properties};
use model::sites::SHARED_GRANTS;
use s3::settings::mirror::revoked::{self, GrantIds};

/// The ids that are recorded in an account's properties.
pub fn recorded(properties: &Properties) -> GrantIds {
    let text = properties.get(SHARED_GRANTS).map_or("", String::as_str);
    text.split(',').filter_map(|id| hex::decode(id).ok()?.try_into().ok()).collect()
}

/// The recorded grants that the account no longer has.
pub fn revoked_ids(properties: &Properties) -> GrantIds {
    &recorded(properties) - &revoked::of_properties(properties)
}

/// The value of the property with these ids.
pub fn encode(ids: &GrantIds) -> String {
    Vec::from_iter(ids.iter().map(hex::encode)).join(",")
}

/// Replaces the ids of an account that has these `properties`.
pub async fn record(
    client: &Client,
    account: &AccountName,
    properties: &Properties,
    ids: &GrantIds,
) -> Result<(), Error> {
    if recorded(properties) == *ids {
        return Ok(());
    }
    let update = client.update_account(account);
    if ids.is_empty() {
        update.remove(SHARED_GRANTS).await
    } else {
        update.set_all(Properties::from([(SHARED_GRANTS.to_owned(), encode(ids))])).await
    }
}

/// The properties that the other site gets.
pub fn without_record(mut properties: Properties) -> Properties {
    properties.remove(SHARED_GRANTS);
    properties
}
