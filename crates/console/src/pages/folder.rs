//! One page of a folder's listing.

mod listing;
mod view;

use crate::{
    bucket::{Scope, UserBucket},
    failure::{AtField, Result},
    format::{format_bytes, format_count, format_number, timestamp},
    links::{Folder, parse_folder_path},
    markup::{Markup, name, plain_name, prose},
    navigation::Section,
    pages::{
        components::{UploadForm, crumbs},
        configuration::public,
    },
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
use listing::{Entry, FolderListing, FolderReader};
use model::Action;
use view::{FolderView, MAX_SORTED_ROWS, ORDERS, Order, Position};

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
    public: Markup,
    /// The bucket's totals, if the user may list all of it.
    contents: Option<String>,
    /// Whether the user may not list the folder. An upload or a subfolder may still be allowed.
    is_unlisted: bool,
    is_replica: bool,
    may_delete: bool,
    may_restore: bool,
    may_copy: bool,
    uploads: Option<Markup>,
    incomplete: Vec<IncompleteUpload>,
    view: &'a FolderView,
    orders: [OrderOption; ORDERS.len()],
    keeps_versions: bool,
    /// The folder's totals, if the user has asked for sizes.
    sizes: Option<Markup>,
    rows: Vec<EntryRow>,
    listing: FolderListing,
    /// How much of the folder a search or an order has seen.
    coverage: Option<Markup>,
    /// The form value that selects the whole folder, or all matches of a search.
    all: Option<String>,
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
    let reader = FolderReader { client, folder: &folder, view: &view, sizes: sizes.as_ref() };
    let partial = request.json("partial")?.unwrap_or_default();
    let listed = Box::pin(reader.read(Position::of(request)?, partial)).await;
    // A search for tags needs more rights than the listing, and their error says which.
    let is_unlisted = matches!(listed, Err(Error::Denied(_))) && view.search.filter.tags.is_empty();
    let listing = if is_unlisted { FolderListing::default() } else { listed? };
    let (may_upload, mut incomplete) = (container.may(Action::PutObject, Scope::Any), Vec::new());
    if may_upload
        && container.may(Action::ListBucketMultipartUploads, Scope::Listing(&folder.prefix))
    {
        incomplete = Box::pin(incomplete_uploads(request, &folder)).await?;
    }
    let mut parents = folder.breadcrumbs();
    let title = parents.pop().unwrap_or_default().0;
    let option =
        |(order, value, label)| OrderOption { value, label, is_selected: order == view.order };
    let rows = listing.entries.iter().map(|entry| row(&folder, &view, entry, sizes.as_ref()));
    let page = FolderPage {
        folder: &folder,
        crumbs: crumbs(parents),
        title: name(title),
        public: public::sign(request, &container, &folder, None).await?,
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
        may_copy: request.may_write_somewhere(),
        uploads: may_upload.then(|| UploadForm::for_folder(&folder, false)),
        incomplete,
        view: &view,
        orders: ORDERS.map(option),
        keeps_versions: container.versioning.has_ids(),
        sizes: sizes.as_ref().map(describe_sizes),
        rows: rows.collect(),
        coverage: describe_coverage(&folder, &view, &listing),
        all: select_all(&folder, &view, &listing),
        listing,
    };
    let status = if is_unlisted { StatusCode::FORBIDDEN } else { StatusCode::OK };
    Ok(reply::page(Section::Files, title, &page)?.with_status(status))
}

fn select_all(folder: &Folder, view: &FolderView, listing: &FolderListing) -> Option<String> {
    if view.search.is_empty() {
        return Some(SelectedEntry::Folder(folder.prefix.clone()).form_value());
    }
    let matches = SelectedEntry::Matches(Box::new(view.search.clone()));
    (!listing.entries.is_empty()).then(|| matches.form_value())
}

fn describe_coverage(
    folder: &Folder,
    view: &FolderView,
    listing: &FolderListing,
) -> Option<Markup> {
    let is_sorted = matches!(view.order, Order::By(_));
    let is_search = !view.search.is_empty();
    let is_only_page = listing.previous.is_none() && listing.next.is_none();
    let text = if let Some(stop) = &listing.stop {
        let name = plain_name(folder.relative(&stop.marker));
        match (is_sorted, is_search) {
            (true, _) => format!("This order covers only the names up to {name} so far."),
            (false, true) => format!("The search stopped at {name}. More files may match."),
            (false, false) => format!("The listing stopped at {name}. More files may follow."),
        }
    } else if listing.is_cut {
        let rows = format_number(MAX_SORTED_ROWS as u64);
        format!("An order ends after {rows} rows. To see others, filter by size or date.")
    } else if is_search && is_only_page {
        let files = format_count(listing.entries.len() as u64, "file");
        format!("Found: {files}. The search covered this folder and all its subfolders.")
    } else if is_search && is_sorted {
        "The order covers all matches in this folder and its subfolders.".to_owned()
    } else if is_sorted {
        "The order covers this whole folder. To include the files in subfolders, search for *."
            .to_owned()
    } else if is_search && listing.next.is_none() {
        "The search has reached the last name.".to_owned()
    } else {
        return None;
    };
    Some(prose(&text))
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

fn row(folder: &Folder, view: &FolderView, entry: &Entry, sizes: Option<&FolderSizes>) -> EntryRow {
    let link = if entry.is_folder {
        view.link_without_search(&folder.with_prefix(&entry.name))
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
    let relative_name = folder.relative(&entry.name);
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
        name: name(folder.relative(object.as_str())),
        state: format!("{}, started {}", format_bytes(bytes), timestamp(created)),
        abort: folder
            .link("upload-abort", &[("name", object.as_str()), ("upload", &id.to_string())]),
    };
    Ok(page.items.into_iter().filter_map(ListedName::entry).map(row).collect())
}

/// Redirects to a filtered listing or a subfolder. A GET form would lose the folder, or alter line breaks in it.
pub async fn filter(request: &UserRequest) -> HandlerResult {
    // The rows of an unfinished order do not fit into a URL.
    if request.query.has("partial") {
        return Box::pin(show(request)).await;
    }
    let mut folder = request.folder()?;
    if let Some(subfolder) = request.query.non_empty("subfolder") {
        folder.prefix.extend([subfolder.trim_matches('/'), "/"]);
        // After the redirect, an error would no longer find its form.
        folder.prefix.parse::<ObjectName>().at("subfolder")?;
    }
    reply::redirect(&FolderView::of(request)?.link(&folder, Position::START))
}

/// Creates a subfolder, and opens it. As in other S3 tools, an empty object whose name ends with a slash stands for it.
pub async fn create(request: &UserRequest) -> HandlerResult {
    let mut folder = request.folder()?;
    folder.prefix += &parse_folder_path(request.text("subfolder"))?;
    let object: ObjectName = folder.prefix.parse()?;
    let bucket = UserBucket::open(request, &folder).await?;
    let empty = (Source::from(""), Some(0));
    match Box::pin(upload::store(request, &bucket, &object, empty, false)).await {
        Err(error) if error.kind != ErrorKind::AlreadyExists => Err(error),
        _ => reply::redirect(&folder.link("folder", &[])),
    }
}
