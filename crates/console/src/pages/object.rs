//! The object page: preview, metadata, versions and chunks.

mod changes;
mod chunks;
mod versions;

pub use changes::change;

use crate::{
    bucket::{Scope, UserBucket},
    failure::{ConsoleError, Result},
    format::{format_bytes, format_number, timestamp, timestamp_seconds},
    links::Folder,
    markup::{Markup, name, plain_name, prose},
    navigation::Section,
    pages::{components::crumbs, configuration::public},
    reply::{self, HandlerResult},
    request::UserRequest,
    selection::SelectedEntry,
    transfer::download::preview_element,
    view::ToMarkup,
};
use askama::Template;
use chunks::ChunkTable;
use client::{ErrorKind, KeyId, Lock, Object, ObjectName, Which, types::KeyHolder};
use futures::TryStreamExt;
use gateway::{
    objects::{
        address::VersionAddress,
        attributes::{entry, properties},
        reader::{ResolveOptions, ResolvedObject},
    },
    resolve,
};
use model::Action;
use operate::view::Facts;
use versions::{VersionRow, list_versions};

/// The maximum size of a text preview.
const MAX_TEXT_BYTES: u64 = 64 << 10;

/// The maximum size of an image preview.
const MAX_IMAGE_BYTES: u64 = 32 << 20;

#[derive(Template)]
#[template(path = "object.html")]
struct ObjectPage {
    folder: Folder,
    crumbs: Markup,
    title: Markup,
    label: String,
    public: Markup,
    may_delete: bool,
    may_copy: bool,
    may_tag: bool,
    may_lock: bool,
    may_release: bool,
    may_change_versions: bool,
    may_rewind: bool,
    current: Option<CurrentVersion>,
    versions: Vec<VersionRow>,
    older: Option<String>,
}

/// The current version.
struct CurrentVersion {
    download: Option<String>,
    share: String,
    value: String,
    /// The URL for changes to exactly this version.
    action: String,
    preview: Preview,
    facts: Markup,
    tags: Vec<(String, String)>,
    /// Whether the version has a legal hold; `None` if its container has no object lock.
    hold: Option<bool>,
    chunks: Option<ChunkTable>,
}

enum Preview {
    Nothing,
    Media(&'static str),
    Text { text: String, is_cut: bool },
    Unreadable(Markup),
}

/// Renders the page.
pub async fn show(request: &UserRequest) -> HandlerResult {
    let object: ObjectName = request.required("name")?;
    let folder = request.folder()?.parent_of(object.as_str());
    let container = UserBucket::open(request, &folder).await?;
    let address = VersionAddress {
        account: &folder.account,
        container: &folder.container,
        object: &object,
        which: Which::Current,
    };
    let link = |page: &str, more: &[(&str, &str)]| {
        folder.with_prefix("").link(page, &[&[("name", object.as_str())], more].concat())
    };
    let (mut versions, mut older) = (Vec::new(), None);
    if container.versioning.has_ids()
        && container.may(Action::ListBucketVersions, Scope::Listing(object.as_str()))
    {
        let (entries, next) = Box::pin(list_versions(request, address)).await?;
        versions = entries.iter().map(|revision| VersionRow::new(&folder, revision)).collect();
        older = next.map(|version| link("object", &[("before", &version.to_string())]));
    }
    let stored = Box::pin(request.access.reader.head_if_exists(address)).await?;
    let public = public::sign(request, &container, &folder, stored.as_ref()).await?;
    let current = match stored {
        Some(metadata) => Some(
            Box::pin(current_version(request, address, &metadata, container.lock.is_some(), &link))
                .await,
        ),
        None if versions.is_empty() => {
            return Err(ConsoleError::new(
                ErrorKind::NotFound,
                &format!("there is no object {}", plain_name(object.as_str())),
            ));
        }
        None => None,
    };
    let title = &object.as_str()[folder.prefix.len()..];
    let may = |action| container.may(action, Scope::Object(&object, Which::Current));
    let template = ObjectPage {
        crumbs: crumbs(folder.breadcrumbs()),
        title: name(title),
        label: plain_name(title),
        public,
        may_delete: may(Action::DeleteObject),
        may_copy: request.may_write_somewhere(),
        may_tag: may(Action::PutObjectVersionTagging),
        may_lock: may(Action::PutObjectRetention) || may(Action::PutObjectLegalHold),
        may_release: may(Action::PutObjectLegalHold),
        may_change_versions: may(Action::PutObject) || may(Action::DeleteObjectVersion),
        may_rewind: container.versioning.keeps_versions() && may(Action::PutObject),
        current,
        versions,
        older,
        folder: folder.clone(),
    };
    reply::page(Section::Files, title, &template)
}

type LinkBuilder<'a> = &'a (dyn Fn(&str, &[(&str, &str)]) -> String + Sync);

async fn current_version(
    request: &UserRequest,
    address: VersionAddress<'_>,
    object: &Object,
    has_locks: bool,
    link: LinkBuilder<'_>,
) -> CurrentVersion {
    let has_customer_key =
        object.encryption.as_ref().is_some_and(|encryption| encryption.by == KeyHolder::Customer);
    let (preview, chunks) = tokio::join!(
        Box::pin(preview(request, address)),
        Box::pin(ChunkTable::of(request, address, object))
    );
    let preview = match preview {
        _ if has_customer_key => Preview::Nothing,
        Ok(preview) => preview,
        Err(failure) => Preview::Unreadable(prose(&failure.text)),
    };
    CurrentVersion {
        download: (!has_customer_key).then(|| link("download", &[])),
        share: link("share", &[]),
        value: SelectedEntry::Object(address.object.to_string()).form_value(),
        action: link("object", &[("version", &object.entry.version.to_string())]),
        preview,
        facts: facts(object),
        tags: object.description.tags.clone().into_iter().chain([Default::default()]).collect(),
        hold: has_locks.then_some(object.entry.lock.hold),
        chunks,
    }
}

/// Images, audio and video are detected by media type, and text by its bytes.
async fn preview(request: &UserRequest, address: VersionAddress<'_>) -> Result<Preview> {
    let ResolvedObject { object, data, .. } =
        request.access.reader.resolve(address, ResolveOptions::default()).await?;
    match preview_element(object.entry.media_type()) {
        Some("img") if data.size > MAX_IMAGE_BYTES => return Ok(Preview::Nothing),
        Some(element) => return Ok(Preview::Media(element)),
        None => {}
    }
    let Some(source) = data.source.filter(|_| data.size > 0) else {
        return Ok(Preview::Nothing);
    };
    let bytes =
        source.read(0..data.size.min(MAX_TEXT_BYTES))?.try_collect::<Vec<_>>().await?.concat();
    let text = bytes.utf8_chunks().next().map_or("", |chunk| chunk.valid());
    let is_cut = data.size > MAX_TEXT_BYTES;
    // Truncation may split a character.
    let is_text = bytes.len() - text.len() < if is_cut { 4 } else { 1 } && !text.contains('\0');
    Ok(if is_text { Preview::Text { text: text.to_owned(), is_cut } } else { Preview::Nothing })
}

fn facts(object: &Object) -> Markup {
    let (entry, etag) = resolve::logical_entry(&object.entry);
    let Lock { retention, hold } = entry.lock;
    let retention = retention.map(|retention| {
        format!(
            "cannot be deleted before {} ({})",
            timestamp_seconds(retention.until),
            retention.mode
        )
    });
    let encryption = object.encryption.as_ref().map(|encryption| match encryption.by {
        _ if matches!(KeyId::of(encryption), KeyId::Kms { .. }) => "with a KMS key (SSE-KMS)",
        KeyHolder::Cluster => "with a key of the cluster (SSE-S3)",
        KeyHolder::Customer => {
            "with a customer's key (SSE-C): readable only through S3, with that key"
        }
    });
    let mut facts = Facts::default();
    facts
        .add_text(
            "size",
            &format!("{} ({} bytes)", format_bytes(entry.size), format_number(entry.size)),
        )
        .add_text("stored", &timestamp(entry.modified))
        .add_name("type", entry.media_type())
        .add_text(
            "kind",
            &resolve::IndirectKind::of_version(&object.properties)
                .map(|kind| kind.to_string())
                .unwrap_or_default(),
        )
        .add_name("ETag", &etag.unwrap_or_default())
        .add_text("encrypted", encryption.unwrap_or_default())
        .add_text(
            "expires",
            &entry::readable_until(&entry).map(timestamp_seconds).unwrap_or_default(),
        )
        .add_text("lock", &retention.unwrap_or_default())
        .add_text(
            "legal hold",
            if hold { "cannot be deleted until the hold is released" } else { "" },
        );
    let user_metadata = object
        .description
        .properties
        .iter()
        .filter(|(key, _)| !key.starts_with(properties::INTERNAL_PREFIX));
    for (label, (key, value)) in user_metadata
        .map(|pair| ("metadata", pair))
        .chain(object.description.tags.iter().map(|pair| ("tag", pair)))
    {
        facts.add_name(label, &format!("{key} = {value}"));
    }
    facts.markup()
}
