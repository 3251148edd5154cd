//! One page of a folder's listing.

mod listing;
mod view;

use crate::{
    bucket::{Scope, UserBucket},
    failure::{AtField, ConsoleError, Result},
    format::{format_bytes, format_count, timestamp},
    links::Folder,
    markup::{Markup, name, plain_name, prose},
    navigation::Section,
    pages::components::{UploadForm, crumbs},
    reply::{self, HandlerResult},
    request::UserRequest,
    selection::SelectedEntry,
    transfer::upload,
};
use askama::Template;
use client::{
    Error, ErrorKind, ListedName, ObjectName, Source, Upload, UploadsQuery, requests::FolderSizes,
};
use http::StatusCode;
use listing::{Entry, FolderListing};
use model::Action;
use view::{FolderView, Order};

/// The maximum number of versions that are read for the sizes of folders.
const MAX_MEASURED_VERSIONS: u64 = 100_000;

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
    may_restore: bool,
    uploads: Option<Markup>,
    incomplete: Vec<IncompleteUpload>,
    view: FolderView<'a>,
    orders: Vec<OrderOption>,
    keeps_versions: bool,
    /// The folder's totals, if the user has asked for sizes.
    sizes: Option<Markup>,
    rows: Vec<EntryRow>,
    listing: FolderListing,
    /// The form values that select the whole folder, or all matches of a search.
    all: Vec<String>,
}

struct OrderOption {
    value: &'static str,
    label: &'static str,
    is_selected: bool,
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
    let folder = request.folder()?;
    let view = FolderView::of(request)?;
    let container = UserBucket::open(request, &folder).await?;
    let client = request.client();
    let mut sizes = None;
    if view.with_sizes {
        let limit = Some(MAX_MEASURED_VERSIONS);
        sizes = Some(
            client.folder_sizes(&folder.account, &folder.container, &folder.prefix, limit).await?,
        );
    }
    let listed = Box::pin(listing::read(client, &folder, &view, sizes.as_ref())).await;
    let is_unlisted = matches!(listed, Err(Error::Denied(_)));
    let listing = if is_unlisted { FolderListing::default() } else { listed? };
    let (may_upload, mut incomplete) = (container.may(Action::PutObject, Scope::Any), Vec::new());
    if may_upload
        && container.may(Action::ListBucketMultipartUploads, Scope::Listing(&folder.prefix))
    {
        incomplete = Box::pin(incomplete_uploads(request, &folder)).await?;
    }
    let mut parents = folder.breadcrumbs();
    let title = parents.pop().unwrap_or_default().0;
    let option = |order: Order| OrderOption {
        value: order.value(),
        label: order.label(),
        is_selected: order == view.order,
    };
    let rows = listing.entries.iter().map(|entry| row(&folder, &view, entry, sizes.as_ref()));
    let page = FolderPage {
        folder: &folder,
        crumbs: crumbs(parents),
        title: name(title),
        contents: container.may(Action::ListBucket, Scope::Listing("")).then(|| {
            format!(
                "{}, {}",
                format_count(container.live_objects, "object"),
                format_bytes(container.live_bytes)
            )
        }),
        is_unlisted,
        is_replica: container.role.replica,
        may_delete: container.may(Action::DeleteObject, Scope::Any),
        may_restore: may_upload && view.with_deleted,
        uploads: may_upload.then(|| UploadForm::for_folder(&folder, false)),
        incomplete,
        view,
        orders: Order::ALL.map(option).into(),
        keeps_versions: container.versioning.has_ids(),
        sizes: sizes.as_ref().map(describe_sizes),
        rows: rows.collect(),
        all: select_all(&folder, &view, &listing),
        listing,
    };
    let status = if is_unlisted { StatusCode::FORBIDDEN } else { StatusCode::OK };
    Ok(reply::page(Section::Files, title, &page)?.with_status(status))
}

/// A search selects nothing unless all its matches are on the page.
fn select_all(folder: &Folder, view: &FolderView<'_>, listing: &FolderListing) -> Vec<String> {
    if view.search_text().is_empty() {
        return vec![SelectedEntry::Folder(folder.prefix.clone()).form_value()];
    }
    let is_first_page = view.after.is_empty() && view.skip == 0;
    if !is_first_page || listing.next.is_some() || listing.rest.is_some() {
        return Vec::new();
    }
    let existing = listing.entries.iter().filter(|entry| entry.is_folder || entry.size.is_some());
    existing.map(|entry| entry.selected().form_value()).collect()
}

fn describe_sizes(sizes: &FolderSizes) -> Markup {
    let total = &sizes.total;
    let bound = if sizes.is_complete { "" } else { "at least " };
    let objects = format_count(total.current_objects, "current object");
    let mut text =
        format!("This folder has {bound}{} in {objects}", format_bytes(total.current_bytes));
    if total.old_versions > 0 {
        let versions = format_count(total.old_versions, "old version");
        text += &format!(", and {bound}{} in {versions}", format_bytes(total.old_bytes));
    }
    text += ". A subfolder's size includes its old versions.";
    if !sizes.is_complete {
        let limit = format_count(MAX_MEASURED_VERSIONS, "version");
        text += &format!(" The count stopped after {limit}; `cairn bucket du BUCKET` counts all.");
    }
    if sizes.folder_count > sizes.folders.len() as u64 {
        text += " Only the largest subfolders have a size.";
    }
    prose(&text)
}

fn row(
    folder: &Folder,
    view: &FolderView<'_>,
    entry: &Entry,
    sizes: Option<&FolderSizes>,
) -> EntryRow {
    let link = if entry.is_folder {
        view.subfolder_link(&folder.with_prefix(&entry.name))
    } else {
        folder.with_prefix("").link("object", &[("name", entry.name.as_str())])
    };
    let is_lower_bound = entry.is_folder && sizes.is_some_and(|sizes| !sizes.is_complete);
    let size = match entry.size {
        Some(bytes) if is_lower_bound => format!("at least {}", format_bytes(bytes)),
        Some(bytes) => format_bytes(bytes),
        None if entry.is_folder => "folder".to_owned(),
        None => "deleted".to_owned(),
    };
    let relative_name = entry.name.strip_prefix(&folder.prefix).unwrap_or(&entry.name);
    EntryRow {
        name: name(relative_name),
        label: plain_name(relative_name),
        value: entry.selected().form_value(),
        link,
        is_folder: entry.is_folder,
        size,
        changed: entry.modified.map(timestamp).unwrap_or_default(),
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
        // After the redirect, an error would no longer find its form.
        folder.prefix.parse::<ObjectName>().at("subfolder")?;
    }
    reply::redirect(&FolderView::of(request)?.link(&folder))
}

/// Creates a subfolder, and opens it. As in other S3 tools, an empty object whose name ends with a slash stands for it.
pub async fn create(request: &UserRequest) -> HandlerResult {
    let mut folder = request.folder()?;
    let subfolder = request.text("subfolder").trim().trim_matches('/');
    if subfolder.split('/').any(|segment| ["", ".", ".."].contains(&segment)) {
        return Err(ConsoleError::invalid("a folder needs a name other than `.` or `..`"));
    }
    folder.prefix.extend([subfolder, "/"]);
    let object: ObjectName = folder.prefix.parse()?;
    let bucket = UserBucket::open(request, &folder).await?;
    let empty = (Source::from(""), Some(0));
    match Box::pin(upload::store(request, &bucket, &object, empty, false)).await {
        Err(error) if error.kind != ErrorKind::AlreadyExists => Err(error),
        _ => reply::redirect(&folder.link("folder", &[])),
    }
}
