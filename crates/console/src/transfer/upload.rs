//! Uploads by the script, which calls `begin` for each file and then sends it whole or as a multipart upload.

use crate::{
    bucket::{Scope, UserBucket},
    failure::{ConsoleError, Result},
    links::Folder,
    reply::{self, HandlerResult},
    request::UserRequest,
};
use client::{
    Condition, Container, Description, ErrorKind, ListedName, ObjectName, Source, UploadsQuery,
    Which,
    types::{MAX_PARTS, PartsPage, Protection, VersionId},
};
use gateway::{
    media_type,
    objects::{
        address::VersionAddress,
        attributes::properties,
        error::Error,
        kms::KeyUse,
        write::{self, ObjectUpload, data_stream, multipart},
        write_context::ChangeContext,
    },
};
use http::StatusCode;
use model::Action;
use s3::object::completion::CompletedUpload;
use serde_json::{Value, json};

/// The minimum part size, and the largest file sent in one request. A broken connection loses one part.
const PART_BYTES: u64 = 64 << 20;

/// The property that matches an incomplete upload to its file: size, modification time and user.
const FILE_PROPERTY: &str = "console-file";

/// The maximum number of copies of a name that "keep both" creates.
const MAX_COPIES: u32 = 100;

/// The maximum number of incomplete uploads searched for one to resume.
const MAX_INCOMPLETE_UPLOADS: u32 = 100;

fn json_reply(value: &Value) -> HandlerResult {
    Ok(reply::json(StatusCode::OK, value).into())
}

/// Reports whether the name exists, and how to send the file.
pub async fn begin(request: &UserRequest) -> HandlerResult {
    let (folder, size) = (request.folder()?, request.required::<u64>("size")?);
    let container = destination(request, &folder).await?;
    let Some(name) = free_name(request, &container).await? else {
        return json_reply(&json!({ "exists": true }));
    };
    // A snapshot's lease ends in log time, so only the metadata nodes can judge it.
    if let Some(rejection) = container.frozen.refusal(&container.name, u64::MAX) {
        return Err(rejection.into());
    }
    if size <= PART_BYTES {
        return json_reply(&json!({ "name": name }));
    }
    let file = format!("{size}-{}-{}", request.required::<i64>("modified")?, request.user.name);
    let (id, stored_parts) = match find_resumable(request, &container, &name, &file).await? {
        Some(page) => (page.upload.id, page.parts.iter().map(|part| part.number).collect()),
        None => {
            // Parts count in full until the upload is completed.
            container.check_room(size, 0)?;
            let mut description = new_metadata(&name);
            description.properties.insert(properties::internal_key(FILE_PROPERTY), file);
            let key = request.gateway.default_key(&container, Some(&name)).await?;
            let encryption = key.map(|key| key.generate(&request.gateway.env));
            let protection = Protection { encryption, ..Protection::default() };
            let create = request.client().create_upload(&folder.account, &folder.container, &name);
            (create.description(description).protection(protection).await?, Vec::new())
        }
    };
    json_reply(
        &json!({ "name": name, "upload": id.to_string(), "part_bytes": part_bytes(size), "stored": stored_parts }),
    )
}

/// The destination container. Uploads from an empty account's start page create it.
pub async fn destination<'a>(request: &'a UserRequest, folder: &Folder) -> Result<UserBucket<'a>> {
    let bucket = match UserBucket::open(request, folder).await {
        Err(failure) if failure.kind == ErrorKind::NotFound && request.query.has("create") => {
            request.create_container(folder).await?;
            UserBucket::open(request, folder).await?
        }
        result => result?,
    };
    // A denial should name the object, if the request does.
    if !bucket.may(Action::PutObject, Scope::Any) {
        let name = request.optional::<ObjectName>("name")?;
        bucket.require(Action::PutObject, name.as_ref().map_or(Scope::Any, Scope::NewObject))?;
    }
    Ok(bucket)
}

/// Chooses and authorizes the object name for a file; `None` if the name exists and the user must decide.
async fn free_name(request: &UserRequest, bucket: &UserBucket<'_>) -> Result<Option<ObjectName>> {
    let requested: ObjectName = request.required("name")?;
    let copies = match request.text("taken") {
        "replace" => return bucket.upload_access(&requested, true).map(|_| Some(requested)),
        "both" => MAX_COPIES,
        _ => 1,
    };
    for copy in 1..=copies {
        let name = numbered(requested.as_str(), copy).parse()?;
        // The conditional write would tell the user as much.
        let reader = bucket.upload_access(&name, false)?.as_gateway().reader;
        if Box::pin(reader.head_if_exists(current_address(bucket, &name))).await?.is_none() {
            return Ok(Some(name));
        }
    }
    match copies {
        1 => Ok(None),
        _ => Err(ConsoleError::invalid(format!(
            "{MAX_COPIES} copies with this name already exist: rename the file"
        ))),
    }
}

/// Adds a copy number to a name, as in `a/b (2).txt`.
fn numbered(name: &str, copy: u32) -> String {
    let leaf = name.rfind('/').map_or(0, |slash| slash + 1);
    let dot = name.rfind('.').filter(|dot| *dot > leaf).unwrap_or(name.len());
    if copy == 1 { name.to_owned() } else { format!("{} ({copy}){}", &name[..dot], &name[dot..]) }
}

/// This user's incomplete upload of the same file, if any. The right to upload suffices for that.
async fn find_resumable(
    request: &UserRequest,
    container: &Container,
    name: &ObjectName,
    file: &str,
) -> Result<Option<PartsPage>> {
    let query = UploadsQuery {
        prefix: name.to_string(),
        limit: MAX_INCOMPLETE_UPLOADS,
        ..UploadsQuery::default()
    };
    let access = request.access.as_gateway();
    let page = access.client().list_uploads(&container.account, &container.name, query).await?;
    let uploads = page.items.into_iter().filter_map(ListedName::entry);
    for upload in uploads.filter(|upload| upload.object == *name) {
        let page = Box::pin(multipart::list_all_parts(&access, container, &upload)).await?;
        if properties::internal(&page.upload.description.properties, FILE_PROPERTY) == Some(file) {
            return Ok(Some(page));
        }
    }
    Ok(None)
}

fn part_bytes(size: u64) -> u64 {
    PART_BYTES.max(size.div_ceil(MAX_PARTS.into()))
}

fn new_metadata(name: &ObjectName) -> Description {
    Description {
        media_type: media_type::guess(name.as_str()).to_owned(),
        ..Description::default()
    }
}

fn current_address<'a>(container: &'a Container, object: &'a ObjectName) -> VersionAddress<'a> {
    VersionAddress {
        account: &container.account,
        container: &container.name,
        object,
        which: Which::Current,
    }
}

/// Stores a file. Unless `replaces`, the name must not exist.
pub async fn store(
    request: &UserRequest,
    container: &UserBucket<'_>,
    name: &ObjectName,
    (source, bytes): (Source, Option<u64>),
    replaces: bool,
) -> Result<()> {
    let access = container.upload_access(name, replaces)?;
    request.count_transfer(&container.account, &container.name, Some(name));
    request.wait_for_rate_limit(&container.account, Some(&container.name)).await?;
    let (description, condition) = (new_metadata(name), (!replaces).then_some(Condition::Absent));
    let upload = ObjectUpload {
        source,
        length: bytes,
        etag: None,
        description,
        delete_at: None,
        lock: client::Lock::default(),
        condition,
    };
    let stored =
        Box::pin(write::store(&access, container, current_address(container, name), upload)).await;
    audited(
        container,
        name,
        stored.map(|stored| stored.id).map_err(|error| write_failure(error, replaces)),
    )
}

/// Writes the audit line of an upload, unless the metadata nodes do.
fn audited(
    bucket: &UserBucket<'_>,
    name: &ObjectName,
    stored: Result<Option<VersionId>>,
) -> Result<()> {
    if bucket.needs_gateway() {
        let version = stored.as_ref().ok().and_then(|id| id.map(s3::version::text));
        bucket.audit(Action::PutObject, (Some(name), version), stored.as_ref().err());
    }
    stored.map(drop)
}

/// Converts a write error, so that only a name conflict has the kind `AlreadyExists`.
fn write_failure(error: Error, replaces: bool) -> ConsoleError {
    match &error {
        Error::Client(store) if !replaces && store.kind() == ErrorKind::Precondition => {
            ConsoleError::new(ErrorKind::AlreadyExists, &error)
        }
        _ if replaces && error.kind() == ErrorKind::AlreadyExists => {
            ConsoleError::new(ErrorKind::Conflict, &error)
        }
        _ => error.into(),
    }
}

/// Responds to a finished write. Another writer may have created the name since `begin`.
fn write_reply(outcome: Result<()>) -> HandlerResult {
    match outcome {
        Err(ConsoleError { kind: ErrorKind::AlreadyExists, .. }) => {
            json_reply(&json!({ "exists": true }))
        }
        outcome => outcome.and_then(|()| json_reply(&json!({}))),
    }
}

/// Stores the body as an object.
pub async fn single_request(request: &mut UserRequest) -> HandlerResult {
    let payload = (request.body.source(), Some(request.required("size")?));
    let container = destination(request, &request.folder()?).await?;
    write_reply(
        store(
            request,
            &container,
            &request.required("name")?,
            payload,
            request.text("taken") == "replace",
        )
        .await,
    )
}

/// Looks up the request's multipart upload, and the size of its file.
async fn find_upload(request: &UserRequest) -> Result<(UserBucket<'_>, client::Upload, u64)> {
    let container = destination(request, &request.folder()?).await?;
    request.wait_for_rate_limit(&container.account, Some(&container.name)).await?;
    let (name, id) = (request.required("name")?, request.required("upload")?);
    request.count_transfer(&container.account, &container.name, Some(&name));
    let upload = request
        .access
        .as_gateway()
        .client()
        .list_parts(&container.account, &container.name, &name, id, 0, 0)
        .await?
        .upload;
    let file = properties::internal(&upload.description.properties, FILE_PROPERTY);
    let size = file.and_then(|file| file.split('-').next()?.parse().ok());
    Ok((
        container,
        upload,
        size.ok_or_else(|| ConsoleError::invalid("this upload was not started by the console"))?,
    ))
}

/// Stores the body as a part.
pub async fn part(request: &mut UserRequest) -> HandlerResult {
    let (source, number) = (request.body.source(), request.required::<u32>("part")?);
    let (container, upload, size) = find_upload(request).await?;
    // The precondition comes with the completion, which is decided again.
    let access = container.upload_access(&upload.object, false)?;
    let start =
        u64::from(number).checked_sub(1).and_then(|before| before.checked_mul(part_bytes(size)));
    let start = start
        .filter(|start| *start < size)
        .ok_or_else(|| ConsoleError::invalid("the file has no such part"))?;
    let key_use = KeyUse::encrypt(&container.account, &container.name, Some(&upload.object));
    let key = match &upload.protection.encryption {
        Some(sealed) => Some(request.gateway.open_data_key(sealed, key_use).await?),
        None => None,
    };
    let (payload, verify) =
        ((source, Some(part_bytes(size).min(size - start))), data_stream::expect_md5(None));
    Box::pin(multipart::put(&access, &container, (&upload, number), key.as_ref(), payload, verify))
        .await?;
    json_reply(&json!({}))
}

/// Completes a multipart upload.
pub async fn complete(request: &UserRequest) -> HandlerResult {
    let (container, upload, size) = find_upload(request).await?;
    let replaces = request.text("taken") == "replace";
    let access = container.upload_access(&upload.object, replaces)?;
    let PartsPage { upload, parts, .. } =
        Box::pin(multipart::list_all_parts(&access.as_gateway(), &container, &upload)).await?;
    let completion = CompletedUpload::from_parts(&upload, parts);
    if completion.size != size {
        return Err(ConsoleError::invalid("parts of the file are missing: choose the file again"));
    }
    let conditions = Vec::from_iter((!replaces).then_some(Condition::Absent));
    let context = ChangeContext { conditions, ..ChangeContext::default() };
    let completed =
        Box::pin(multipart::complete(&access, &container, &upload, &completion, context)).await;
    let part_changed =
        || ConsoleError::new(ErrorKind::Unavailable, "a part was sent again meanwhile");
    let stored = completed
        .map_err(|error| write_failure(error, replaces))
        .and_then(|changed| Ok(changed.ok_or_else(part_changed)?.id));
    write_reply(audited(&container, &upload.object, stored))
}

/// Aborts a multipart upload.
pub async fn abort(request: &UserRequest) -> HandlerResult {
    let (folder, name, id) =
        (request.folder()?, request.required("name")?, request.required("upload")?);
    request.client().abort_upload(&folder.account, &folder.container, &name, id).await?;
    reply::redirect(&folder.link("folder", &[]))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn copy_keeps_its_extension() {
        let names = ["a.b/c.txt", "a.b/c", "a/.profile"];
        assert_eq!(names.map(|name| numbered(name, 1)), names);
        assert_eq!(
            names.map(|name| numbered(name, 2)),
            ["a.b/c (2).txt", "a.b/c (2)", "a/.profile (2)"]
        );
    }

    #[test]
    fn every_file_fits_the_part_limit() {
        for size in [PART_BYTES + 1, PART_BYTES * 10_000 + 1, u64::MAX] {
            assert!(size.div_ceil(part_bytes(size)) <= MAX_PARTS.into());
        }
    }
}
