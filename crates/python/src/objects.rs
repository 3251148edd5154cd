//! Calls on one object.

use crate::{
    arguments::{Arguments, unknown_call_error, with, with_changes},
    error::{BindingError, Result},
};
use client::{
    AccountName, Client, Condition, ContainerName, Description, Error, GetObject, KeyId, Object,
    ObjectName, Overwrite, PutObject, Source, requests::TrustLevel, types::Timings,
};
use serde_json::{Value, json};
use std::path::PathBuf;

fn names(arguments: &Arguments) -> Result<(AccountName, ContainerName, ObjectName)> {
    Ok((arguments.get("account")?, arguments.get("container")?, arguments.get("name")?))
}

pub async fn call(call: &str, client: &Client, arguments: &Arguments) -> Result<Value> {
    let (account, container, name) = &names(arguments)?;
    Ok(match call {
        "show" => {
            let show = client.show_object(account, container, name);
            object_json(&with!(show, arguments, version, markers).await?)
        }
        "update" => {
            let update = with_changes!(client.update_object(account, container, name), arguments);
            json!(with!(update, arguments, version, mime_type: String).await?)
        }
        "delete" => {
            json!(with!(client.delete_object(account, container, name), arguments, version).await?)
        }
        "rename" => {
            let overwrite = match arguments.get("overwrite")? {
                true => Overwrite::Always,
                false => Overwrite::Never,
            };
            let rename = client
                .rename_object(account, container, name, &arguments.get("to_name")?)
                .to_container(&arguments.get("to_account")?, &arguments.get("to_container")?);
            json!(rename.overwrite(overwrite).await?.version)
        }
        "touch" => {
            json!(with!(client.touch_object(account, container, name), arguments, version).await?)
        }
        "drain" => {
            json!(with!(client.drain_object(account, container, name), arguments, version).await?)
        }
        "truncate" => {
            let truncate = client.truncate_object(account, container, name, arguments.get("size")?);
            json!(with!(truncate, arguments, version).await?)
        }
        "change_policy" => {
            let change = client.change_policy(account, container, name, arguments.get("policy")?);
            let change = change.wait(arguments.timeout("wait")?.unwrap_or_default());
            json!(with!(change, arguments, version).await?)
        }
        "head" => {
            let trust = match arguments.get::<String>("trust")?.as_str() {
                "metadata" => TrustLevel::Metadata,
                "readable" => TrustLevel::Readable,
                "complete" => TrustLevel::Complete,
                other => {
                    let message =
                        format!("trust must be metadata, readable or complete, not {other}");
                    return Err(BindingError::invalid(message));
                }
            };
            let head = client.head_object(account, container, name).trust(trust);
            json!(with!(head, arguments, version).await?)
        }
        "place" => {
            let place = client.place_of_object(account, container, name);
            let placed = with!(place, arguments, version, ask_servers).await?;
            let own_chunks = placed.located.chunks.iter().filter(|_| placed.small.is_none());
            let chunks = Vec::from_iter(own_chunks.map(|chunk| {
                let mut json = json!(chunk);
                json["metachunk"] = json!(chunk.name.metachunk);
                json
            }));
            json!({ "object": object_json(&placed.located.object), "chunks": chunks })
        }
        "link" => {
            let link = with!(client.link_object(account, container, name), arguments, version).to(
                &arguments.get("to_account")?,
                &arguments.get("to_container")?,
                &arguments.get("to_name")?,
            );
            let link = link.delete_at(arguments.get("delete_at")?);
            json!(with!(link, arguments, content, replace_properties, autocreate).await?)
        }
        _ => return Err(unknown_call_error(call)),
    })
}

/// The calls that read or write a local file.
pub async fn call_with_file(
    call: &str,
    client: &Client,
    arguments: &Arguments,
    path: PathBuf,
) -> Result<Value> {
    match call {
        "put" => {
            let put = put(client, arguments, Source::file(path).await?)?;
            run_upload(put, arguments.get("if_absent")?).await
        }
        "get" => {
            let download = get(client, arguments)?.await?;
            let object = object_json(download.object());
            download.to_file(path).await?;
            Ok(object)
        }
        _ => Err(unknown_call_error(call)),
    }
}

pub fn get(client: &Client, arguments: &Arguments) -> Result<GetObject> {
    let (account, container, name) = &names(arguments)?;
    Ok(with!(client.get_object(account, container, name), arguments, version))
}

pub fn put(client: &Client, arguments: &Arguments, source: Source) -> Result<PutObject> {
    let (account, container, name) = &names(arguments)?;
    let mut put = match arguments.get("append")? {
        Some(true) => client.append_object(account, container, name, source),
        _ => client.put_object(account, container, name, source),
    };
    let (headers, tags): (Option<_>, Option<_>) =
        (arguments.get("headers")?, arguments.get("tags")?);
    if headers.is_some() || tags.is_some() {
        put = put.description(Description {
            headers: headers.unwrap_or_default(),
            tags: tags.unwrap_or_default(),
            ..Description::default()
        });
    }
    if let Some(true) = arguments.get("encrypt")? {
        put = put.encrypt();
    }
    if let Some(precondition) = arguments.get("precondition")? {
        put = put.condition(Condition::Latest(precondition));
    }
    if let Some(size) = arguments.get("if_size")? {
        put = put.condition(Condition::Size(size));
    }
    Ok(with!(
        put, arguments,
        mime_type: String, expect_etag: String, kms_key: String,
        properties, policy, md5, autocreate, content, delete_at
    ))
}

/// Runs an upload, and adds the duration of each stage to its result.
pub async fn run_upload(put: PutObject, if_absent: bool) -> Result<Value> {
    let timings = Timings::default();
    let stored = put.timings(&timings).await.map_err(|error| match error {
        Error::Precondition(_) if if_absent => BindingError::ObjectExists(error),
        _ => error.into(),
    })?;
    let mut stored = json!(stored);
    let stages = timings.stages();
    let seconds = |stage: Option<std::time::Duration>| stage.unwrap_or_default().as_secs_f64();
    stored["seconds"] = json!({
        "resolve": seconds(stages.resolve),
        "prepare": seconds(stages.prepare),
        "upload": seconds(stages.upload),
        "commit": seconds(stages.commit),
    });
    Ok(stored)
}

/// An object's listing entry as JSON, with the metadata that listings lack.
pub fn object_json(object: &Object) -> Value {
    let mut object_json = json!(object.entry);
    object_json["properties"] = json!(object.properties);
    object_json["headers"] = json!(object.description.headers);
    object_json["tags"] = json!(object.description.tags);
    object_json["method"] = json!(object.method);
    object_json["encrypted"] = json!(object.encryption.is_some());
    let key = object.encryption.as_ref().map(KeyId::of);
    object_json["has_kms_key"] = json!(matches!(key, Some(KeyId::Kms { .. })));
    object_json
}
