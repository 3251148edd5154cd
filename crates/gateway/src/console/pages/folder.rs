//! One page of a folder's listing. It offers no sorting or search, because both would read the whole container.

use crate::{
    console::{
        bucket::{PUT_OBJECT, Scope, UserBucket},
        failure::Result,
        format::{format_bytes, format_count, timestamp},
        links::Folder,
        markup::{Markup, name, plain_name},
        pages::{
            components::{UploadForm, crumbs},
            files::PAGE_SIZE,
        },
        reply::{self, HandlerResult, Section},
        request::UserRequest,
        selection::SelectedEntry,
    },
    objects::resolve,
};
use askama::Template;
use client::{Error, ListedName, ObjectEntry, Upload, UploadsQuery};
use http::StatusCode;

/// The maximum number of incomplete multipart uploads listed.
const MAX_INCOMPLETE_UPLOADS: u32 = 20;

#[derive(Template)]
#[template(path = "folder.html")]
struct FolderPage<'a> {
    folder: &'a Folder,
    crumbs: Markup,
    title: Markup,
    /// The bucket's totals, if the user may list all of it.
    contents: Option<String>,
    /// Whether the user may not list the folder. An upload or a subfolder may still be allowed.
    is_unlisted: bool,
    is_replica: bool,
    may_delete: bool,
    uploads: Option<Markup>,
    incomplete: Vec<IncompleteUpload>,
    begin: &'a str,
    keeps_versions: bool,
    with_deleted: bool,
    rows: Vec<EntryRow>,
    next: Option<String>,
    /// The form value that selects the whole folder.
    all: String,
}

struct EntryRow {
    name: Markup,
    label: String,
    value: String,
    link: String,
    is_folder: bool,
    size: String,
    changed: String,
}

/// An incomplete multipart upload.
struct IncompleteUpload {
    name: Markup,
    state: String,
    abort: String,
}

/// Renders the page.
pub async fn show(request: &UserRequest) -> HandlerResult {
    let (folder, name_prefix, with_deleted) =
        (request.folder()?, request.text("begin"), request.query.has("deleted"));
    let list = request.client().list_objects(&folder.account, &folder.container);
    let list = list
        .prefix([&folder.prefix, name_prefix].concat())
        .delimiter("/")
        .with_deleted(with_deleted);
    let container = UserBucket::open(request, &folder).await?;
    let list = list.marker(request.text("after")).limit(PAGE_SIZE);
    let (items, next, is_unlisted) = match list.await {
        Err(Error::Denied(_)) => (Vec::new(), None, true),
        page => page.map(|page| (page.items, page.next, false))?,
    };
    let (may_upload, mut incomplete) = (container.may(PUT_OBJECT, Scope::Any), Vec::new());
    if may_upload && container.may("s3:ListBucketMultipartUploads", Scope::Listing(&folder.prefix))
    {
        incomplete = Box::pin(incomplete_uploads(request, &folder)).await?;
    }
    let mut parents = folder.breadcrumbs();
    let title = parents.pop().unwrap_or_default().0;
    let deleted = if with_deleted { "on" } else { "" };
    let listing = FolderPage {
        folder: &folder,
        crumbs: crumbs(parents),
        title: name(title),
        contents: container.may("s3:ListBucket", Scope::Listing("")).then(|| {
            format!(
                "{}, {}",
                format_count(container.live_objects, "object"),
                format_bytes(container.live_bytes)
            )
        }),
        is_unlisted,
        is_replica: container.role.replica,
        may_delete: container.may("s3:DeleteObject", Scope::Any),
        uploads: may_upload.then(|| UploadForm::for_folder(&folder, false)),
        incomplete,
        begin: name_prefix,
        keeps_versions: container.versioning.has_ids(),
        with_deleted,
        rows: items.iter().map(|item| row(&folder, item)).collect(),
        next: next.map(|(after, _)| {
            folder
                .link("folder", &[("begin", name_prefix), ("deleted", deleted), ("after", &after)])
        }),
        all: SelectedEntry::Folder(folder.prefix.clone()).form_value(),
    };
    let status = if is_unlisted { StatusCode::FORBIDDEN } else { StatusCode::OK };
    Ok(reply::page(Section::Files, title, &listing)?.with_status(status))
}

fn row(folder: &Folder, item: &ListedName<ObjectEntry>) -> EntryRow {
    let (selected, link, size, changed) = match item {
        ListedName::Prefix(prefix) => (
            SelectedEntry::Folder(prefix.clone()),
            folder.with_prefix(prefix).link("folder", &[]),
            "folder".to_owned(),
            String::new(),
        ),
        ListedName::Entry(entry) => {
            let size = if entry.marker {
                "deleted".to_owned()
            } else {
                format_bytes(resolve::logical_entry(entry).0.size)
            };
            let link = folder.with_prefix("").link("object", &[("name", entry.name.as_str())]);
            (SelectedEntry::Object(entry.name.to_string()), link, size, timestamp(entry.modified))
        }
    };
    let relative_name = selected.name().strip_prefix(&folder.prefix).unwrap_or(selected.name());
    let is_folder = matches!(selected, SelectedEntry::Folder(_));
    EntryRow {
        name: name(relative_name),
        label: plain_name(relative_name),
        value: selected.form_value(),
        link,
        is_folder,
        size,
        changed,
    }
}

async fn incomplete_uploads(
    request: &UserRequest,
    folder: &Folder,
) -> Result<Vec<IncompleteUpload>> {
    let query = UploadsQuery {
        prefix: folder.prefix.clone(),
        limit: MAX_INCOMPLETE_UPLOADS,
        ..UploadsQuery::default()
    };
    let page = request.client().list_uploads(&folder.account, &folder.container, query).await?;
    let row = |Upload { object, id, bytes, created, .. }: Upload| IncompleteUpload {
        name: name(object.as_str().strip_prefix(&folder.prefix).unwrap_or(object.as_str())),
        state: format!("{}, started {}", format_bytes(bytes), timestamp(created)),
        abort: folder
            .link("upload-abort", &[("name", object.as_str()), ("upload", &id.to_string())]),
    };
    Ok(page.items.into_iter().filter_map(ListedName::entry).map(row).collect())
}

/// Redirects to a filtered listing or a subfolder. A GET form would lose the folder, or alter line breaks in it.
pub async fn filter(request: &UserRequest) -> HandlerResult {
    let mut folder = request.folder()?;
    if let Some(subfolder) = request.query.non_empty("subfolder") {
        folder.prefix.extend([subfolder.trim_matches('/'), "/"]);
    }
    reply::redirect(
        &folder.link(
            "folder",
            &[("begin", request.text("begin")), ("deleted", request.text("deleted"))],
        ),
    )
}
