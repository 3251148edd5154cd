//! Calls about one object.

use crate::{
    arguments::{Arguments, unknown, with, with_changes},
    error::{Failure, Result},
};
use client::{
    AccountName, Client, ContainerName, Description, GetObject, Object, ObjectName, PutObject,
    Source, Timings, TrustLevel,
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
            described(&with!(show, arguments, version, markers).await?)
        }
        "update" => {
            let update = with_changes!(client.update_object(account, container, name), arguments);
            json!(with!(update, arguments, version, mime_type: String).await?)
        }
        "delete" => {
            json!(with!(client.delete_object(account, container, name), arguments, version).await?)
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
        "head" => {
            let trust = match arguments.get::<String>("trust")?.as_str() {
                "metadata" => TrustLevel::Metadata,
                "readable" => TrustLevel::Readable,
                "complete" => TrustLevel::Complete,
                other => {
                    let message = format!("trust is metadata, readable or complete, not {other}");
                    return Err(Failure::invalid(message));
                }
            };
            let head = client.head_object(account, container, name).trust(trust);
            json!(with!(head, arguments, version).await?)
        }
        "place" => {
            let place = client.place_of_object(account, container, name);
            let placed = with!(place, arguments, version, ask_servers).await?;
            let own = placed.located.chunks.iter().filter(|_| placed.small.is_none());
            let chunks = Vec::from_iter(own.map(|chunk| {
                let mut json = json!(chunk);
                json["metachunk"] = json!(chunk.name.metachunk);
                json
            }));
            json!({ "object": described(&placed.located.object), "chunks": chunks })
        }
        "link" => {
            let link = with!(client.link_object(account, container, name), arguments, version).to(
                &arguments.get("to_account")?,
                &arguments.get("to_container")?,
                &arguments.get("to_name")?,
            );
            json!(with!(link, arguments, content, replace_properties, autocreate).await?)
        }
        _ => return Err(unknown(call)),
    })
}

/// The calls that read or write a local file.
pub async fn with_file(
    call: &str,
    client: &Client,
    arguments: &Arguments,
    path: PathBuf,
) -> Result<Value> {
    match call {
        "put" => stored(put(client, arguments, Source::file(path).await?)?).await,
        "get" => {
            let download = get(client, arguments)?.await?;
            let object = described(download.object());
            download.to_file(path).await?;
            Ok(object)
        }
        _ => Err(unknown(call)),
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
    Ok(with!(
        put, arguments,
        mime_type: String, expect_etag: String,
        properties, policy, md5, autocreate, content, precondition, delete_at
    ))
}

/// Runs an upload. The answer has the time of each stage too.
pub async fn stored(put: PutObject) -> Result<Value> {
    let timings = Timings::default();
    let mut stored = json!(put.timings(&timings).await?);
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

/// An object as a listing has it, and the parts of its description that listings lack.
pub fn described(object: &Object) -> Value {
    let mut described = json!(object.entry);
    described["properties"] = json!(object.properties);
    described["headers"] = json!(object.description.headers);
    described["tags"] = json!(object.description.tags);
    described["method"] = json!(object.method);
    described
}
