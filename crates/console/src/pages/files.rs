//! The buckets of an account, or the welcome page if it has none.

use crate::{
    failure::{AtField, ConsoleError, Result},
    format::{format_bytes, format_number},
    links::{Folder, link},
    markup::{Markup, name},
    navigation::Section,
    pages::components::UploadForm,
    reply::{self, HandlerResult},
    request::UserRequest,
    sign::sign,
    view::ToMarkup,
};
use askama::Template;
use client::{AccountName, ContainerEntry, Error, ErrorKind, ListedName};
use futures::{StreamExt, TryStreamExt, stream};
use gateway::public_apis;
use model::{AccountNumber, Right};
use operate::view::Facts;

/// The number of names per page.
pub const PAGE_SIZE: u32 = 200;

/// The number of buckets that a page looks up at a time.
const CONCURRENT_LOOKUPS: usize = 16;

/// The container that is created for an account's first upload.
const FIRST_CONTAINER: &str = "files";

#[derive(Template)]
#[template(path = "files.html")]
struct FilesPage {
    account: Markup,
    action: String,
    /// Whether to offer a new bucket. Policies can only be asked once it has a name.
    may_create: bool,
    /// Whether the user may not list the buckets.
    is_unlisted: bool,
    rows: Vec<ContainerRow>,
    next: Option<String>,
    /// The list of all accounts; `None` for users who belong to an account.
    accounts: Option<Vec<(Markup, String)>>,
    /// The welcome section; `None` if the account has containers.
    start: Option<WelcomeSection>,
}

struct ContainerRow {
    name: Markup,
    link: String,
    objects: String,
    size: String,
    is_public: bool,
}

struct WelcomeSection {
    container: String,
    uploads: Markup,
    endpoints: Markup,
    safety: Option<SafetyPanel>,
}

struct SafetyPanel {
    sign: Markup,
    meaning: &'static str,
}

/// Renders a page of containers.
pub async fn show(request: &UserRequest) -> HandlerResult {
    let (account, after) = (request.account()?, request.text("after"));
    request.require_account(&account).await?;
    let is_unlisted = account == request.own_account()? && !request.may_list_buckets(&account);
    let list = request.client().list_containers(&account).marker(after).limit(PAGE_SIZE);
    let (items, next) = if is_unlisted {
        (Vec::new(), None)
    } else {
        match list.await {
            Err(Error::NoSuchAccount(_)) => (Vec::new(), None),
            page => page.map(|page| (page.items, page.next))?,
        }
    };
    let entries = items.into_iter().filter_map(ListedName::entry);
    let rows: Vec<_> = entries.map(|entry| Box::pin(row(request, &account, entry))).collect();
    let rows: Vec<_> = stream::iter(rows).buffered(CONCURRENT_LOOKUPS).try_collect().await?;
    let page = |after: &str| link("files", &[("account", account.as_str()), ("after", after)]);
    let mut files = FilesPage {
        account: name(account.as_str()),
        action: page(""),
        may_create: request.may_write_somewhere(),
        is_unlisted,
        next: next.map(|(after, _)| page(&after)),
        accounts: None,
        start: None,
        rows,
    };
    if files.rows.is_empty() && after.is_empty() && !is_unlisted && request.may(Right::Write) {
        let folder = Box::pin(first_folder(request, &account)).await?;
        files.start = Some(welcome_section(request, &folder).await);
    }
    if request.may(Right::Accounts) {
        files.accounts = Some(accounts(request).await?);
    }
    reply::page(Section::Files, "Files", &files)
}

async fn row(
    request: &UserRequest,
    account: &AccountName,
    entry: ContainerEntry,
) -> Result<ContainerRow> {
    let mut is_public = false;
    if let Some(container) = request.gateway.container_uncached(account, &entry.name).await? {
        let settings = request.gateway.settings(&container).await?;
        is_public = !public_apis(&container, &settings).is_empty();
    }
    Ok(ContainerRow {
        name: name(entry.name.as_str()),
        objects: format_number(entry.live_objects),
        size: format_bytes(entry.live_bytes),
        link: root_folder(account, entry.name).link("folder", &[]),
        is_public,
    })
}

fn root_folder(account: &AccountName, container: client::ContainerName) -> Folder {
    Folder { account: account.clone(), container, prefix: String::new() }
}

/// Where an account's first upload goes. If another account has the usual name, it gets the account's number.
async fn first_folder(request: &UserRequest, account: &AccountName) -> Result<Folder> {
    let mut container: client::ContainerName = FIRST_CONTAINER.parse()?;
    let existing = request.gateway.bucket_by_name(&container).await?;
    if existing.is_some_and(|bucket| bucket.account != *account) {
        container = format!("{container}-{}", AccountNumber::of(account)).parse()?;
    }
    Ok(root_folder(account, container))
}

async fn accounts(request: &UserRequest) -> Result<Vec<(Markup, String)>> {
    let first = request.client().all_accounts().take(PAGE_SIZE as usize);
    let entry = |account: AccountName| {
        (name(account.as_str()), link("files", &[("account", account.as_str())]))
    };
    Ok(first.map_ok(entry).try_collect().await?)
}

async fn welcome_section(request: &UserRequest, folder: &Folder) -> WelcomeSection {
    let mut endpoints = Facts::default();
    endpoints.add_name("S3", &request.s3_url().unwrap_or_default());
    endpoints
        .add_name("Swift", &request.swift_url().map(|url| url + "/auth/v1.0").unwrap_or_default());
    let snapshot =
        if request.may_see_cluster() { request.cluster_snapshot().await.ok() } else { None };
    let safety = snapshot.map(|snapshot| {
        let headline = snapshot.safety.headline();
        SafetyPanel { sign: sign(&headline), meaning: headline.meaning }
    });
    WelcomeSection {
        container: folder.container.to_string(),
        uploads: UploadForm::for_folder(folder, true),
        endpoints: endpoints.markup(),
        safety,
    }
}

/// Creates a container.
pub async fn create(request: &UserRequest) -> HandlerResult {
    let folder = root_folder(&request.account()?, request.text("container").trim().parse()?);
    if !request.create_container(&folder).await.at("container")? {
        let text = format!(
            "the bucket {} exists already: open it, or choose another name",
            folder.container
        );
        return Err(ConsoleError::new(ErrorKind::AlreadyExists, &text).at("container"));
    }
    reply::redirect(&folder.link("folder", &[]))
}
