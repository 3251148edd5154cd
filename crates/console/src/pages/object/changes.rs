//! Changes to one version: making it current, deleting it, and setting its tags or lock.

use crate::{
    bucket::{Scope, UserBucket},
    failure::{AtField, ConsoleError, Result},
    links::Folder,
    reply::{self, HandlerResult},
    request::UserRequest,
};
use client::{
    DescriptionChanges, LockMode, ObjectName, Retention, Tags, Version, Which, requests::LockObject,
};
use gateway::{
    objects::{address::VersionAddress, delete::delete},
    resolve::IndirectKind,
};
use jiff::{civil::Date, tz::TimeZone};
use model::Action;
use s3::{query::escape, settings::tags};

/// The actions behind the buttons. The metadata nodes decide which of them a change needs.
const ACTIONS: [Action; 6] = [
    Action::PutObject,
    Action::DeleteObjectVersion,
    Action::PutObjectVersionTagging,
    Action::DeleteObjectVersionTagging,
    Action::PutObjectRetention,
    Action::PutObjectLegalHold,
];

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
    let bucket = UserBucket::open(request, &folder).await?;
    if ACTIONS.iter().any(|action| bucket.may(*action, Scope::Any)) {
        request.wait_for_rate_limit(account, Some(container)).await?;
    }
    match request.text("do") {
        "current" => drop(client.make_current(account, container, &object, version).await?),
        "remove" => {
            bucket.check_version_deletion(&object)?;
            Box::pin(delete(&request.access, &bucket, address, None)).await?;
            let list =
                client.list_objects(account, container).versions(true).prefix(object.as_str());
            let mut remaining = Vec::new();
            if bucket.may(Action::ListBucketVersions, Scope::Listing(object.as_str())) {
                remaining = list.limit(1).await?.items;
            }
            if remaining
                .into_iter()
                .filter_map(|item| item.entry())
                .all(|entry| entry.name != object)
            {
                next = folder.parent_of(object.as_str()).link("folder", &[]);
            }
        }
        "tags" => {
            let (tags, access) = (form_tags(request)?, request.access.as_gateway());
            let current = VersionAddress { which: Which::Current, ..address };
            if let Some(current) = Box::pin(access.reader.head_if_exists(current)).await?
                && current.entry.version == version
            {
                bucket.check_tagging(&current, &tags)?;
            }
            let changes = DescriptionChanges { tags: Some(tags), ..DescriptionChanges::default() };
            client
                .set_object_metadata(account, container, &object, changes)
                .version(version)
                .await?;
        }
        "hold" => drop(lock_request(request, address).await?.hold(true).await?),
        "release" => drop(
            client.lock_object(account, container, &object).version(version).hold(false).await?,
        ),
        "retain" => {
            let lock = lock_request(request, address)
                .await?
                .retention(Some(retention(request).at("until")?));
            let may_bypass = bucket
                .may(Action::BypassGovernanceRetention, Scope::Object(&object, address.which));
            if may_bypass { lock.bypass_governance() } else { lock }.await.at("until")?;
        }
        _ => return Err(ConsoleError::invalid("the form has no valid action")),
    }
    reply::redirect(&next)
}

/// The form's tags, validated as for S3. Rows without a key are ignored.
fn form_tags(request: &UserRequest) -> Result<Tags> {
    let rows = request.query.all("tag").zip(request.query.all("value")).enumerate();
    let (mut header, mut all) = (String::new(), Tags::new());
    // Each key and each value is checked as it is added, so that an error has its field.
    for (row, (key, value)) in rows.filter(|(_, (key, _))| !key.is_empty()) {
        let separator = if header.is_empty() { "" } else { "&" };
        for (field, text) in
            [("tag", format!("{separator}{}=", escape(key))), ("value", escape(value).into_owned())]
        {
            header += &text;
            all = tags::from_header(&header)
                .map_err(|error| ConsoleError::from(error).at_row(field, row))?;
        }
    }
    Ok(all)
}

async fn lock_request(request: &UserRequest, address: VersionAddress<'_>) -> Result<LockObject> {
    // A lock needs no right to read.
    let object = Box::pin(request.access.as_gateway().reader.head_if_exists(address)).await?;
    match object.and_then(|object| IndirectKind::of(&object.entry, &object.properties)) {
        Some(kind) => {
            // Only a user who may read the object learns its kind.
            Box::pin(request.access.reader.head(address)).await?;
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
        .to_zoned_datetime(TimeZone::UTC)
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
