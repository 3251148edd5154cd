//! Calls on accounts.

use crate::{
    arguments::{Arguments, unknown_call_error, with, with_bounds, with_changes},
    error::Result,
};
use client::Client;
use serde_json::{Value, json};

/// The calls that are not specific to one account.
pub async fn call_without_account(
    call: &str,
    client: &Client,
    arguments: &Arguments,
) -> Result<Value> {
    Ok(match call {
        "list" => json!(client.list_accounts().await?),
        "own" => {
            let account = client.default_account().await?;
            json!({"account": account, "user": client.logged_in_user().map(|user| user.name)})
        }
        "resolve" => json!(client.resolve_container(&arguments.get("id")?).await?),
        _ => return Err(unknown_call_error(call)),
    })
}

/// The calls on the account that the arguments name.
pub async fn call_on_account(call: &str, client: &Client, arguments: &Arguments) -> Result<Value> {
    let account = &arguments.get("account")?;
    Ok(match call {
        "create" => json!(with!(client.create_account(account), arguments, properties).await?),
        "show" => json!(client.show_account(account).await?),
        "update" => json!(with_changes!(client.update_account(account), arguments).await?),
        "delete" => json!(client.delete_account(account).await?),
        "refresh" => json!(client.refresh_account(account).await?),
        "flush" => json!(client.flush_account(account).await?),
        "list" => json!(with_bounds!(client.list_containers(account), arguments).await?),
        _ => return Err(unknown_call_error(call)),
    })
}
