//! The settings of a container.

use crate::{
    console::{
        call::Call,
        failure::{Failure, Result},
        links::Folder,
        names::{Markup, name},
        pages::pieces::{Facts, crumbs},
        reply::{self, Outcome, Section},
        words::{count, human, moment},
    },
    objects::{authority::Authority, bucket::check_no_archive, quota},
};
use askama::Template;
use client::{Container, DocumentKind, ErrorKind, Versioning};
use model::Right;
use s3::settings::Document;
use serde_json::json;
use std::num::NonZeroU32;

const GIB: f64 = (1u64 << 30) as f64;

/// The documents that the page has: field, heading, kind.
const DOCUMENTS: [(&str, &str, DocumentKind); 3] = [
    ("policy", "Bucket policy (JSON)", DocumentKind::Policy),
    ("lifecycle", "Lifecycle rules (XML)", DocumentKind::Lifecycle),
    ("cors", "CORS (XML)", DocumentKind::Cors),
];

#[derive(Template)]
#[template(path = "settings.html")]
struct Settings {
    folder: Folder,
    crumbs: Markup,
    title: Markup,
    facts: Markup,
    may_write: bool,
    /// The words of each, and whether it is the present one.
    versionings: Vec<(String, bool)>,
    quota: String,
    policies: Vec<(String, bool)>,
    /// Only for users who may manage the account.
    documents: Vec<Text>,
}

struct Text {
    field: &'static str,
    heading: &'static str,
    text: String,
}

fn words(versioning: Versioning) -> String {
    match versioning {
        Versioning::Suspended => "a write replaces the object".to_owned(),
        Versioning::Disabled => "an object cannot be overwritten".to_owned(),
        Versioning::Unlimited => "every version is kept".to_owned(),
        Versioning::Paused => "old versions stay, new ones are not kept".to_owned(),
        Versioning::Keep(most) => format!("kept until a purge leaves {most}"),
        Versioning::Newest(most) => format!("the newest {most} are kept"),
    }
}

/// The choices of a container. Their words are the values of the field.
fn versionings(container: &Container) -> Vec<Versioning> {
    let off =
        if container.versioning.has_ids() { Versioning::Paused } else { Versioning::Suspended };
    let mut all = vec![off, Versioning::Unlimited, Versioning::Newest(3), Versioning::Newest(10)];
    if !all.contains(&container.versioning) {
        all.push(container.versioning);
    }
    all
}

/// The page.
pub async fn show(call: &Call) -> Outcome {
    let folder = call.folder()?.at("");
    let container = call.container(&folder).await?;
    let (settings, map) =
        (Box::pin(call.gateway.settings(&container)).await?, call.gateway.map().await?);
    let policy = container.policy.as_ref();
    let mut facts = Facts::default();
    facts
        .say("created", &moment(container.created))
        .say(
            "with versions",
            &format!("{}, {}", count(container.objects, "object"), human(container.bytes)),
        )
        .say("versions", &words(container.versioning))
        .say("quota", &container.quota.map_or("none".to_owned(), human))
        .name(
            "most bytes (Swift)",
            container.properties.get(quota::BYTES).map_or("", String::as_str),
        )
        .name(
            "most objects (Swift)",
            container.properties.get(quota::COUNT).map_or("", String::as_str),
        )
        .name("storage policy", policy.unwrap_or(&map.default_policy).as_str())
        .say("locks", if container.lock.is_some() { "objects can be locked" } else { "" })
        .say("public through S3", if settings.is_public() { "yes" } else { "no" });

    let text = |(field, heading, kind): (_, _, DocumentKind)| {
        let stored =
            container.documents.get(&kind).map(|_| settings.show(kind, &container.account));
        Text {
            field,
            heading,
            text: stored.map(|it| it.unwrap_or_else(|why| why.message.into())).unwrap_or_default(),
        }
    };
    let shown = Settings {
        crumbs: crumbs(folder.levels()),
        title: name(folder.container.as_str()),
        facts: facts.markup(),
        may_write: call.may(Right::Write),
        versionings: versionings(&container)
            .into_iter()
            .map(|it| (words(it), it == container.versioning))
            .collect(),
        quota: container.quota.map(|bytes| (bytes as f64 / GIB).to_string()).unwrap_or_default(),
        policies: map
            .policies
            .iter()
            .map(|it| (it.name.to_string(), Some(&it.name) == policy))
            .collect(),
        documents: DOCUMENTS.into_iter().filter(|_| call.may(Right::Manage)).map(text).collect(),
        folder,
    };
    reply::page(Section::Files, "Settings", &shown)
}

/// Changes one setting.
pub async fn change(call: &Call) -> Outcome {
    let folder = call.folder()?;
    let container = call.container(&folder).await?;
    let update = call.client().update_container(&folder.account, &folder.container);
    let changed = async {
        let update = match call.text("do") {
            "versions" => {
                check_no_archive(&container)?;
                let chosen = versionings(&container)
                    .into_iter()
                    .find(|it| words(*it) == call.text("versions"));
                update.versioning(chosen.ok_or_else(overtaken)?)
            }
            "quota" => update.quota(call.optional("quota")?.map(quota).transpose()?),
            "storage" => update.policy(call.optional("storage")?),
            "public" if container.documents.contains_key(&DocumentKind::Policy) => {
                return Err(overtaken());
            }
            "expire" if container.documents.contains_key(&DocumentKind::Lifecycle) => {
                return Err(overtaken());
            }
            "public" => {
                return put(call, &container, DocumentKind::Policy, &public(&container)?).await;
            }
            "expire" => {
                return put(
                    call,
                    &container,
                    DocumentKind::Lifecycle,
                    &expiry(call.parsed("days")?),
                )
                .await;
            }
            other => {
                let found = DOCUMENTS.into_iter().find(|(field, ..)| *field == other);
                let (.., kind) =
                    found.ok_or_else(|| Failure::invalid("the form names no setting"))?;
                return put(call, &container, kind, call.text("text").trim()).await;
            }
        };
        Ok(update.await?)
    };
    let changed = Box::pin(changed).await;
    call.gateway.forget_container(&folder.account, &folder.container);
    changed.and_then(|()| reply::see(&folder.link("settings", &[])))
}

fn overtaken() -> Failure {
    Failure::new(ErrorKind::Conflict, "the setting was changed since the page was loaded")
}

fn quota(gibibytes: f64) -> Result<u64> {
    let bytes = Some(gibibytes * GIB).filter(|bytes| (1.0..i64::MAX as f64).contains(bytes));
    Ok(bytes
        .ok_or_else(|| Failure::invalid("a quota is above 0; an empty field removes it"))?
        .round() as u64)
}

fn public(container: &Container) -> Result<String> {
    // In other names, characters like `*` would be patterns.
    s3::route::check_bucket_name(container.name.as_str())?;
    let objects = format!("arn:aws:s3:::{}/*", container.name);
    let statement = json!({ "Effect": "Allow", "Principal": "*", "Action": "s3:GetObject", "Resource": objects });
    Ok(format!("{:#}", json!({ "Version": "2012-10-17", "Statement": [statement] })))
}

fn expiry(days: NonZeroU32) -> String {
    format!(
        "<LifecycleConfiguration><Rule><ID>expiry</ID><Filter/><Status>Enabled</Status>\
         <Expiration><Days>{days}</Days></Expiration></Rule></LifecycleConfiguration>"
    )
}

/// Stores a document, or removes it for an empty text. The store takes documents only from gateways, and
/// has checked the user's account when it showed the container.
async fn put(call: &Call, container: &Container, kind: DocumentKind, text: &str) -> Result<()> {
    call.need(Right::Manage)?;
    let own = Authority::of_gateway(&call.gateway);
    if text.is_empty() {
        return Ok(own.client().put_document(container, kind, None).await?);
    }
    let document = Document::parse(kind, text.as_bytes(), &container.account)?;
    own.put_document(container, &*call.gateway.settings(container).await?, &document).await
}
