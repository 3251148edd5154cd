//! Changes to one version: making it current, deleting it, and setting its tags or lock.

use crate::{
    console::{
        failure::{ConsoleError, Result},
        links::Folder,
        reply::{self, HandlerResult},
        request::UserRequest,
    },
    objects::{address::VersionAddress, delete::delete, resolve::IndirectKind},
};
use client::{
    DescriptionChanges, LockMode, LockObject, ObjectName, Retention, Tags, Version, Which,
};
use jiff::{civil::Date, tz::TimeZone};
use model::Right;
use s3::{query::escape, settings::tags};

/// Performs the action of the button that was pressed.
pub async fn change(request: &UserRequest) -> HandlerResult {
    let (folder, object, version) = (
        request.folder()?,
        request.required::<ObjectName>("name")?,
        Version(request.required("version")?),
    );
    let (client, Folder { account, container, .. }) = (request.client(), &folder);
    let address =
        VersionAddress { account, container, object: &object, which: Which::Number(version) };
    let mut next = folder.link("object", &[("name", object.as_str())]);
    request.wait_for_rate_limit(account, Some(container)).await?;
    match request.text("do") {
        "current" => drop(client.make_current(account, container, &object, version).await?),
        "remove" => {
            Box::pin(delete(&request.access, &request.container(&folder).await?, address, None))
                .await?;
            let remaining = client
                .list_objects(account, container)
                .versions(true)
                .prefix(object.as_str())
                .limit(1)
                .await?;
            if remaining
                .items
                .into_iter()
                .filter_map(|item| item.entry())
                .all(|entry| entry.name != object)
            {
                next = folder.parent_of(object.as_str()).link("folder", &[]);
            }
        }
        "tags" => {
            let changes = DescriptionChanges {
                tags: Some(form_tags(request)?),
                ..DescriptionChanges::default()
            };
            client.describe_object(account, container, &object, changes).version(version).await?;
        }
        "hold" => drop(lock_request(request, address).await?.hold(true).await?),
        "release" => drop(
            client.lock_object(account, container, &object).version(version).hold(false).await?,
        ),
        "retain" => {
            let lock = lock_request(request, address).await?.retention(Some(retention(request)?));
            if request.may(Right::Manage) { lock.bypass_governance() } else { lock }.await?;
        }
        _ => return Err(ConsoleError::invalid("the form has no valid action")),
    }
    reply::redirect(&next)
}

/// The form's tags, validated as for S3. Rows without a key are ignored.
fn form_tags(request: &UserRequest) -> Result<Tags> {
    let rows =
        request.query.all("tag").zip(request.query.all("value")).filter(|(key, _)| !key.is_empty());
    let rows: Vec<_> =
        rows.map(|(key, value)| format!("{}={}", escape(key), escape(value))).collect();
    Ok(tags::from_header(&rows.join("&"))?)
}

async fn lock_request(request: &UserRequest, address: VersionAddress<'_>) -> Result<LockObject> {
    let object = Box::pin(request.access.reader.head(address)).await?;
    match IndirectKind::of(&object.entry, &object.properties) {
        Some(kind) => {
            Err(ConsoleError::invalid(format!("a lock would not protect the data of a {kind}")))
        }
        None => Ok(request
            .client()
            .lock_object(address.account, address.container, address.object)
            .which(address.which)),
    }
}

/// The form's retention, which lasts until the start of a day in UTC.
fn retention(request: &UserRequest) -> Result<Retention> {
    let until = request
        .required::<Date>("until")?
        .to_zoned(TimeZone::UTC)
        .map_err(ConsoleError::invalid)?;
    let until = u64::try_from(until.timestamp().as_second())
        .ok()
        .filter(|until| *until > request.gateway.env.now_seconds());
    let mode = if request.text("mode") == "compliance" {
        LockMode::Compliance
    } else {
        LockMode::Governance
    };
    let until = until.ok_or_else(|| ConsoleError::invalid("the date must be in the future"))?;
    Ok(Retention { mode, until }.check_typed(request.gateway.env.now_seconds())?)
}
