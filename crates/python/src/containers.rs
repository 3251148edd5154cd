//! Calls on a container as a whole.

use crate::{
    arguments::{Arguments, unknown_call_error, with, with_bounds, with_changes},
    error::Result,
};
use client::{Client, Error, ObjectName};
use serde_json::{Value, json};
use std::time::Duration;

pub async fn call(call: &str, client: &Client, arguments: &Arguments) -> Result<Value> {
    let (account, container) = (&arguments.get("account")?, &arguments.get("container")?);
    Ok(match call {
        "create" => {
            let create = client.create_container(account, container);
            json!(with!(create, arguments, properties, policy, versioning, quota).await?)
        }
        "show" => {
            let mut shown = client.show_container(account, container).await?;
            shown.quota = shown.byte_limit();
            json!(shown)
        }
        "update" => {
            let update = with_changes!(client.update_container(account, container), arguments);
            let mut update = with!(update, arguments, versioning);
            // For these two settings `null` means removal, so each is wrapped in a list that is empty for no change.
            if let Some(policy) = arguments.get::<Vec<_>>("policy")?.pop() {
                update = update.policy(policy);
            }
            if let Some(quota) = arguments.get::<Vec<_>>("quota")?.pop() {
                update = update.quota(quota);
            }
            json!(update.await?)
        }
        "delete" => json!(client.delete_container(account, container).await?),
        "touch" => json!(client.touch_container(account, container).await?),
        "refresh" => json!(client.refresh_container(account, container).await?),
        "freeze" => json!(client.freeze_container(account, container).await?),
        "thaw" => json!(client.thaw_container(account, container).await?),
        "flush" => json!(with!(client.flush_container(account, container), arguments, fast).await?),
        "purge" => {
            let mut purge = with!(client.purge_container(account, container), arguments, keep);
            if let Some(name) = arguments.get::<Option<ObjectName>>("name")? {
                purge = purge.object(&name);
            }
            if let Some(seconds) = arguments.get("markers_older_than")? {
                purge = purge.markers_older_than(Duration::from_secs(seconds));
            }
            json!(purge.await?)
        }
        "snapshot" => {
            let to = (arguments.get("to_account")?, arguments.get("to_container")?);
            json!(client.snapshot_container(account, container, &to.0, &to.1).await?)
        }
        "list" => {
            let list = with_bounds!(client.list_objects(account, container), arguments);
            json!(with!(list, arguments, versions, properties, with_deleted).await?)
        }
        "resolve" => {
            json!(client.resolve_content(account, container, &arguments.get("content")?).await?)
        }
        "delete_many" => {
            let names: Vec<ObjectName> = arguments.get("names")?;
            let mut existed = Vec::new();
            for (_, deleted) in client.delete_objects(account, container, names).await? {
                existed.push(match deleted {
                    Ok(_) => true,
                    Err(Error::NoSuchObject(_)) => false,
                    Err(error) => return Err(error.into()),
                });
            }
            json!(existed)
        }
        _ => return Err(unknown_call_error(call)),
    })
}
