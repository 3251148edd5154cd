//! One object: its content, description, versions and chunks.

mod changes;
mod chunks;

pub use changes::change;

use crate::{
    console::{
        call::Call,
        failure::{Failure, Result},
        links::Folder,
        names::{Markup, name, prose, spelled},
        pages::pieces::{Facts, crumbs},
        reply::{self, Outcome, Section},
        selection::Chosen,
        transfer::download::element,
        words::{grouped, human, moment, second},
    },
    objects::{
        entry,
        place::Place,
        properties,
        reader::{Found, How},
        whole,
    },
};
use askama::Template;
use chunks::Chunks;
use client::{
    ErrorKind, KeyHolder, ListedName, Lock, Object, ObjectEntry, ObjectName, Version, Which,
};
use futures::TryStreamExt;
use model::Right;

/// So much of a text is shown.
const TEXT_BYTES: u64 = 64 << 10;

/// A larger image is not fetched for the page.
const IMAGE_BYTES: u64 = 32 << 20;

/// Versions on a page.
const MOST_VERSIONS: u32 = 50;

#[derive(Template)]
#[template(path = "object.html")]
struct Shown {
    folder: Folder,
    crumbs: Markup,
    title: Markup,
    label: String,
    may_write: bool,
    may_manage: bool,
    current: Option<Current>,
    versions: Vec<Revision>,
    older: Option<String>,
}

/// The version that readers get.
struct Current {
    download: Option<String>,
    share: String,
    value: String,
    /// The address of changes to this very version.
    action: String,
    preview: Preview,
    facts: Markup,
    tags: Vec<(String, String)>,
    /// Whether it has a legal hold, if its container has locks.
    hold: Option<bool>,
    chunks: Option<Chunks>,
}

enum Preview {
    Nothing,
    Media(&'static str),
    Text { text: String, is_cut: bool },
    Unreadable(Markup),
}

struct Revision {
    time: String,
    size: String,
    is_current: bool,
    download: Option<String>,
    action: String,
}

/// The page.
pub async fn show(call: &Call) -> Outcome {
    let object: ObjectName = call.parsed("name")?;
    let folder = call.folder()?.around(object.as_str());
    let container = call.container(&folder).await?;
    let place = Place {
        account: &folder.account,
        container: &folder.container,
        object: &object,
        which: Which::Current,
    };
    let link = |page: &str, more: &[(&str, &str)]| {
        folder.at("").link(page, &[&[("name", object.as_str())], more].concat())
    };
    let (mut versions, mut older) = (Vec::new(), None);
    if container.versioning.has_ids() {
        let revision = |entry: &ObjectEntry| {
            let version = [("version", &*entry.version.to_string())];
            Revision {
                time: moment(entry.modified),
                size: if entry.marker {
                    "deleted".to_owned()
                } else {
                    human(whole::listed(entry).0.size)
                },
                is_current: entry.latest,
                download: (!entry.marker).then(|| link("download", &version)),
                action: link("object", &version),
            }
        };
        let (entries, next) = Box::pin(revisions(call, place)).await?;
        versions = entries.iter().map(revision).collect();
        older = next.map(|version| link("object", &[("before", &version.to_string())]));
    }
    let current = match Box::pin(call.authority.reader.there(place)).await? {
        Some(found) => {
            Some(Box::pin(current(call, place, &found, container.lock.is_some(), &link)).await)
        }
        None if versions.is_empty() => {
            return Err(Failure::new(
                ErrorKind::NotFound,
                &format!("there is no object {}", spelled(object.as_str())),
            ));
        }
        None => None,
    };
    let title = &object.as_str()[folder.prefix.len()..];
    let shown = Shown {
        crumbs: crumbs(folder.levels()),
        title: name(title),
        label: spelled(title),
        may_write: call.may(Right::Write),
        may_manage: call.may(Right::Manage),
        current,
        versions,
        older,
        folder: folder.clone(),
    };
    reply::page(Section::Files, title, &shown)
}

/// A page of the object's revisions, and the version before which the next one begins.
async fn revisions(call: &Call, place: Place<'_>) -> Result<(Vec<ObjectEntry>, Option<Version>)> {
    let list = call.client().list_objects(place.account, place.container).versions(true);
    let mut list = list.prefix(place.object.as_str()).limit(MOST_VERSIONS);
    if let Some(before) = call.optional("before")? {
        list = list.resume((place.object.to_string(), Some(Version(before))));
    }
    let page = list.await?;
    let next = page
        .next
        .filter(|(name, _)| name == place.object.as_str())
        .and_then(|(_, version)| version);
    let entries = page.items.into_iter().filter_map(ListedName::entry);
    Ok((entries.filter(|entry| entry.name == *place.object).collect(), next))
}

type Link<'a> = &'a (dyn Fn(&str, &[(&str, &str)]) -> String + Sync);

async fn current(
    call: &Call,
    place: Place<'_>,
    object: &Object,
    has_locks: bool,
    link: Link<'_>,
) -> Current {
    let is_sealed = object.encryption.as_ref().is_some_and(|it| it.by == KeyHolder::Customer);
    let (preview, chunks) =
        tokio::join!(Box::pin(preview(call, place)), Box::pin(Chunks::of(call, place, object)));
    let preview = match preview {
        _ if is_sealed => Preview::Nothing,
        Ok(preview) => preview,
        Err(failure) => Preview::Unreadable(prose(&failure.text)),
    };
    Current {
        download: (!is_sealed).then(|| link("download", &[])),
        share: link("share", &[]),
        value: Chosen::Object(place.object.to_string()).value(),
        action: link("object", &[("version", &object.entry.version.to_string())]),
        preview,
        facts: facts(object),
        tags: object.description.tags.clone().into_iter().chain([Default::default()]).collect(),
        hold: has_locks.then_some(object.entry.lock.hold),
        chunks,
    }
}

/// Images, sound and film are told by their media type, and text by its bytes.
async fn preview(call: &Call, place: Place<'_>) -> Result<Preview> {
    let Found { object, content, .. } = call.authority.reader.find(place, How::default()).await?;
    match element(object.entry.media_type()) {
        Some("img") if content.size > IMAGE_BYTES => return Ok(Preview::Nothing),
        Some(element) => return Ok(Preview::Media(element)),
        None => {}
    }
    let Some(origin) = content.origin.filter(|_| content.size > 0) else {
        return Ok(Preview::Nothing);
    };
    let bytes =
        origin.read(0..content.size.min(TEXT_BYTES))?.try_collect::<Vec<_>>().await?.concat();
    let text = bytes.utf8_chunks().next().map_or("", |chunk| chunk.valid());
    let is_cut = content.size > TEXT_BYTES;
    // The cut may go through a character.
    let is_text = bytes.len() - text.len() < if is_cut { 4 } else { 1 } && !text.contains('\0');
    Ok(if is_text { Preview::Text { text: text.to_owned(), is_cut } } else { Preview::Nothing })
}

fn facts(object: &Object) -> Markup {
    let (entry, etag) = whole::listed(&object.entry);
    let Lock { retention, hold } = entry.lock;
    let retention =
        retention.map(|it| format!("cannot be deleted before {} ({})", second(it.until), it.mode));
    let encryption = object.encryption.as_ref().map(|it| match it.by {
        KeyHolder::Cluster => "with a key of the cluster",
        KeyHolder::Customer => "with a customer's key: only S3 opens it, with that key",
    });
    let mut facts = Facts::default();
    facts
        .say("size", &format!("{} ({} bytes)", human(entry.size), grouped(entry.size)))
        .say("stored", &moment(entry.modified))
        .name("type", entry.media_type())
        .say(
            "kind",
            &whole::Kind::of_version(&object.properties)
                .map(|it| it.to_string())
                .unwrap_or_default(),
        )
        .name("entity tag", &etag.unwrap_or_default())
        .say("encrypted", encryption.unwrap_or_default())
        .say("expires", &entry::readable_until(&entry).map(second).unwrap_or_default())
        .say("lock", &retention.unwrap_or_default())
        .say("legal hold", if hold { "it cannot be deleted while the hold stands" } else { "" });
    let own =
        object.description.properties.iter().filter(|(key, _)| !key.starts_with(properties::OWN));
    for (label, (key, value)) in
        own.map(|it| ("property", it)).chain(object.description.tags.iter().map(|it| ("tag", it)))
    {
        facts.name(label, &format!("{key} = {value}"));
    }
    facts.markup()
}
