//! The script's uploads. It asks before each file, then sends it whole or in parts.

use crate::{
    console::{
        call::Call,
        failure::{Failure, Result},
        links::Folder,
        reply::{self, Outcome},
    },
    http::media_type,
    objects::{
        encryption::DataKey,
        error::Error,
        inflow, parts,
        place::Place,
        properties, quota,
        request::Request,
        write::{self, Upload},
    },
};
use client::{
    Condition, Container, Description, ErrorKind, KeyHolder, ListedName, MAX_PARTS, ObjectName,
    PartsPage, Protection, Source, UploadsQuery, Which,
};
use http::StatusCode;
use model::Right;
use s3::object::completion::Completion;
use serde_json::{Value, json};

/// The bytes of a part, and of the largest file that goes whole. A broken connection costs that much.
const PART_BYTES: u64 = 64 << 20;

/// The property by which an open upload knows its file again: size, time of the last change, and user.
const FILE: &str = "console-file";

/// Copies of one name that "keep both" numbers.
const MOST_COPIES: u32 = 100;

/// Open uploads of one name that are looked at.
const MOST_OPEN: u32 = 100;

fn answer(value: &Value) -> Outcome {
    Ok(reply::json(StatusCode::OK, value).into())
}

/// Tells whether a name is taken, and how the file is to be sent.
pub async fn begin(call: &Call) -> Outcome {
    let (folder, size) = (call.folder()?, call.parsed::<u64>("size")?);
    let container = destination(call, &folder).await?;
    let Some(name) = free_name(call, &folder).await? else {
        return answer(&json!({ "exists": true }));
    };
    if let Some(refusal) =
        container.frozen.refusal(&container.name, call.gateway.seams.now_micros())
    {
        return Err(refusal.into());
    }
    if size <= PART_BYTES {
        Box::pin(quota::check(&call.authority, &container.account, &container, Some(size))).await?;
        return answer(&json!({ "name": name }));
    }
    let file = format!("{size}-{}-{}", call.parsed::<i64>("modified")?, call.user.name);
    let (id, stored) = match left_over(call, &container, &name, &file).await? {
        Some(page) => (page.upload.id, page.parts.iter().map(|part| part.number).collect()),
        None => {
            let mut description = description(&name);
            description.properties.insert(properties::own_key(FILE), file);
            let mut protection = Protection::default();
            if call.gateway.settings(&container).await?.encrypts_by_default() {
                let key = DataKey::random(&call.gateway.seams);
                protection.encryption = Some(key.seal_for_cluster(&call.gateway).await?);
            }
            let create = call.client().create_upload(&folder.account, &folder.container, &name);
            (create.description(description).protection(protection).await?, Vec::new())
        }
    };
    answer(
        &json!({ "name": name, "upload": id.to_string(), "part_bytes": part_bytes(size), "stored": stored }),
    )
}

/// The container that files go to. The page of an empty store has it made.
pub async fn destination(call: &Call, folder: &Folder) -> Result<Container> {
    call.need(Right::Write)?;
    match call.container(folder).await {
        Err(failure) if failure.kind == ErrorKind::NotFound && call.query.has("create") => {
            call.client().create_container(&folder.account, &folder.container).await?;
            call.container(folder).await
        }
        found => found,
    }
}

/// The name that the file gets; none if the user must be asked.
async fn free_name(call: &Call, folder: &Folder) -> Result<Option<ObjectName>> {
    let wanted: ObjectName = call.parsed("name")?;
    let copies = match call.text("taken") {
        "replace" => return Ok(Some(wanted)),
        "both" => MOST_COPIES,
        _ => 1,
    };
    for copy in 1..=copies {
        let name = numbered(wanted.as_str(), copy).parse()?;
        if Box::pin(call.authority.reader.there(place(folder, &name))).await?.is_none() {
            return Ok(Some(name));
        }
    }
    match copies {
        1 => Ok(None),
        _ => Err(Failure::invalid(format!("the name has {MOST_COPIES} copies: rename the file"))),
    }
}

/// `a/b (2).txt`
fn numbered(name: &str, copy: u32) -> String {
    let leaf = name.rfind('/').map_or(0, |slash| slash + 1);
    let dot = name.rfind('.').filter(|dot| *dot > leaf).unwrap_or(name.len());
    if copy == 1 { name.to_owned() } else { format!("{} ({copy}){}", &name[..dot], &name[dot..]) }
}

/// An upload of the same file that this user has left.
async fn left_over(
    call: &Call,
    container: &Container,
    name: &ObjectName,
    file: &str,
) -> Result<Option<PartsPage>> {
    let query =
        UploadsQuery { prefix: name.to_string(), limit: MOST_OPEN, ..UploadsQuery::default() };
    let page = call.client().list_uploads(&container.account, &container.name, query).await?;
    let uploads = page.items.into_iter().filter_map(ListedName::entry);
    for upload in uploads.filter(|it| it.object == *name) {
        let page = Box::pin(parts::all(&call.authority, container, &upload)).await?;
        if properties::own(&page.upload.description.properties, FILE) == Some(file) {
            return Ok(Some(page));
        }
    }
    Ok(None)
}

fn part_bytes(size: u64) -> u64 {
    PART_BYTES.max(size.div_ceil(MAX_PARTS.into()))
}

fn description(name: &ObjectName) -> Description {
    Description {
        media_type: media_type::guess(name.as_str()).to_owned(),
        ..Description::default()
    }
}

fn place<'a>(folder: &'a Folder, object: &'a ObjectName) -> Place<'a> {
    Place { account: &folder.account, container: &folder.container, object, which: Which::Current }
}

/// Stores a file; without the wish to replace, only if its name is free.
pub async fn store(
    call: &Call,
    container: &Container,
    name: &ObjectName,
    (source, bytes): (Source, Option<u64>),
    replaces: bool,
) -> Result<()> {
    let (description, condition) = (description(name), (!replaces).then_some(Condition::Absent));
    let upload = Upload { source, bytes, etag: None, description, delete_at: None, condition };
    let place = Place {
        account: &container.account,
        container: &container.name,
        object: name,
        which: Which::Current,
    };
    Box::pin(write::store(&call.writer(container)?, container, place, upload))
        .await
        .map_err(|it| refusal(it, replaces))?;
    Ok(())
}

/// A name that is taken has the kind `AlreadyExists`.
fn refusal(error: Error, replaces: bool) -> Failure {
    match &error {
        Error::Store(store) if !replaces && store.kind() == ErrorKind::Precondition => {
            Failure::new(ErrorKind::AlreadyExists, &error)
        }
        _ if replaces && error.kind() == ErrorKind::AlreadyExists => {
            Failure::new(ErrorKind::Conflict, &error)
        }
        _ => error.into(),
    }
}

/// Another writer may have taken the name since the script asked.
fn stored(outcome: Result<()>) -> Outcome {
    match outcome {
        Err(Failure { kind: ErrorKind::AlreadyExists, .. }) => answer(&json!({ "exists": true })),
        outcome => outcome.and_then(|()| answer(&json!({}))),
    }
}

/// Stores the body as an object.
pub async fn whole(call: &mut Call) -> Outcome {
    let content = (call.body.source(), Some(call.parsed("size")?));
    let container = destination(call, &call.folder()?).await?;
    stored(
        store(call, &container, &call.parsed("name")?, content, call.text("taken") == "replace")
            .await,
    )
}

/// The upload that a request names, with the size of its file.
async fn open(call: &Call) -> Result<(Container, client::Upload, u64)> {
    let container = destination(call, &call.folder()?).await?;
    let (name, id) = (call.parsed("name")?, call.parsed("upload")?);
    let upload = call
        .client()
        .list_parts(&container.account, &container.name, &name, id, 0, 0)
        .await?
        .upload;
    let file = properties::own(&upload.description.properties, FILE);
    let size = file.and_then(|file| file.split('-').next()?.parse().ok());
    Ok((
        container,
        upload,
        size.ok_or_else(|| Failure::invalid("another program began this upload"))?,
    ))
}

/// Stores the body as a part.
pub async fn part(call: &mut Call) -> Outcome {
    let (source, number) = (call.body.source(), call.parsed::<u32>("part")?);
    let (container, upload, size) = open(call).await?;
    let start =
        u64::from(number).checked_sub(1).and_then(|before| before.checked_mul(part_bytes(size)));
    let start = start
        .filter(|start| *start < size)
        .ok_or_else(|| Failure::invalid("the file has no such part"))?;
    let key = match upload.protection.encryption.as_ref().filter(|it| it.by == KeyHolder::Cluster) {
        Some(sealed) => Some(DataKey::of_cluster(&call.gateway, sealed).await?),
        None => None,
    };
    let (content, verify) =
        ((source, Some(part_bytes(size).min(size - start))), inflow::expecting(None));
    Box::pin(parts::put(
        &call.writer(&container)?,
        &container,
        (&upload, number),
        key.as_ref(),
        content,
        verify,
    ))
    .await?;
    answer(&json!({}))
}

/// Makes the object of an upload that has all its parts.
pub async fn complete(call: &Call) -> Outcome {
    let (container, upload, size) = open(call).await?;
    let PartsPage { upload, parts, .. } =
        Box::pin(parts::all(&call.authority, &container, &upload)).await?;
    let completion = Completion::of_parts(&upload, parts);
    if completion.size != size {
        return Err(Failure::invalid("parts of the file are missing: choose it again"));
    }
    let replaces = call.text("taken") == "replace";
    let conditions = Vec::from_iter((!replaces).then_some(Condition::Absent));
    let request = Request { conditions, ..Request::default() };
    let completed = Box::pin(parts::complete(
        &call.writer(&container)?,
        &container,
        &upload,
        &completion,
        request,
    ))
    .await;
    let overtaken = || Failure::new(ErrorKind::Unavailable, "a part was sent again meanwhile");
    stored(
        completed
            .map_err(|it| refusal(it, replaces))
            .and_then(|changed| changed.map(drop).ok_or_else(overtaken)),
    )
}

/// Gives an upload up.
pub async fn abort(call: &Call) -> Outcome {
    let (folder, name, id) = (call.folder()?, call.parsed("name")?, call.parsed("upload")?);
    call.client().abort_upload(&folder.account, &folder.container, &name, id).await?;
    reply::see(&folder.link("folder", &[]))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_copy_keeps_its_ending() {
        let names = ["a.b/c.txt", "a.b/c", "a/.profile"];
        assert_eq!(names.map(|name| numbered(name, 1)), names);
        assert_eq!(
            names.map(|name| numbered(name, 2)),
            ["a.b/c (2).txt", "a.b/c (2)", "a/.profile (2)"]
        );
    }

    #[test]
    fn every_file_fits_into_the_parts_that_there_are() {
        for size in [PART_BYTES + 1, PART_BYTES * 10_000 + 1, u64::MAX] {
            assert!(size.div_ceil(part_bytes(size)) <= MAX_PARTS.into());
        }
    }
}
