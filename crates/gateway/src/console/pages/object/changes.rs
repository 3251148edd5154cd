//! Changes of one version: current, removed, tags, lock.

use crate::{
    console::{
        call::Call,
        failure::{Failure, Result},
        links::Folder,
        reply::{self, Outcome},
    },
    objects::{delete::delete, place::Place, whole::Kind},
};
use client::{
    DescriptionChanges, LockMode, LockObject, ObjectName, Retention, Tags, Version, Which,
};
use jiff::{civil::Date, tz::TimeZone};
use model::Right;
use s3::{query::escape, settings::tags};

/// Carries out the button that was pressed.
pub async fn change(call: &Call) -> Outcome {
    let (folder, object, version) =
        (call.folder()?, call.parsed::<ObjectName>("name")?, Version(call.parsed("version")?));
    let (client, Folder { account, container, .. }) = (call.client(), &folder);
    let place = Place { account, container, object: &object, which: Which::Number(version) };
    let mut next = folder.link("object", &[("name", object.as_str())]);
    match call.text("do") {
        "current" => drop(client.make_current(account, container, &object, version).await?),
        "remove" => {
            Box::pin(delete(&call.authority, &call.container(&folder).await?, place, None)).await?;
            let rest = client
                .list_objects(account, container)
                .versions(true)
                .prefix(object.as_str())
                .limit(1)
                .await?;
            if rest.items.into_iter().filter_map(|it| it.entry()).all(|it| it.name != object) {
                next = folder.around(object.as_str()).link("folder", &[]);
            }
        }
        "tags" => {
            let changes =
                DescriptionChanges { tags: Some(tags_of(call)?), ..DescriptionChanges::default() };
            client.describe_object(account, container, &object, changes).version(version).await?;
        }
        "hold" => drop(lock(call, place).await?.hold(true).await?),
        "release" => drop(
            client.lock_object(account, container, &object).version(version).hold(false).await?,
        ),
        "retain" => {
            let lock = lock(call, place).await?.retention(Some(retention(call)?));
            if call.may(Right::Manage) { lock.bypass_governance() } else { lock }.await?;
        }
        _ => return Err(Failure::invalid("the form names no change")),
    }
    reply::see(&next)
}

/// They are checked as for S3. A row without a key is left out.
fn tags_of(call: &Call) -> Result<Tags> {
    let rows =
        call.query.all("tag").zip(call.query.all("value")).filter(|(key, _)| !key.is_empty());
    let rows: Vec<_> =
        rows.map(|(key, value)| format!("{}={}", escape(key), escape(value))).collect();
    Ok(tags::from_header(&rows.join("&"))?)
}

async fn lock(call: &Call, place: Place<'_>) -> Result<LockObject> {
    let object = Box::pin(call.authority.reader.head(place)).await?;
    match Kind::of(&object.entry, &object.properties) {
        Some(kind) => {
            Err(Failure::invalid(format!("a lock would not protect the content of a {kind}")))
        }
        None => Ok(call
            .client()
            .lock_object(place.account, place.container, place.object)
            .which(place.which)),
    }
}

/// Until the start of a day in UTC.
fn retention(call: &Call) -> Result<Retention> {
    let until = call.parsed::<Date>("until")?.to_zoned(TimeZone::UTC).map_err(Failure::invalid)?;
    let until = u64::try_from(until.timestamp().as_second())
        .ok()
        .filter(|it| *it > call.gateway.seams.now_seconds());
    let mode =
        if call.text("mode") == "compliance" { LockMode::Compliance } else { LockMode::Governance };
    Ok(Retention {
        mode,
        until: until.ok_or_else(|| Failure::invalid("the day must be in the future"))?,
    })
}
