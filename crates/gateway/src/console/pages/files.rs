//! The containers of an account, and the first page of an empty store.

use crate::console::{
    call::Call,
    failure::Result,
    links::{Folder, link},
    names::{Markup, name, prose},
    pages::pieces::{Facts, Uploads},
    picture::{Cell, is_one_disk},
    reply::{self, Outcome, Section},
    words::{grouped, human},
};
use askama::Template;
use client::{AccountName, ContainerEntry, Error, ListedName, Topic, advice};
use futures::{StreamExt, TryStreamExt};
use model::Right;

/// Names on a page.
pub const PAGE: u32 = 200;

/// The container that takes the first files of an account.
const FIRST: &str = "files";

#[derive(Template)]
#[template(path = "files.html")]
struct Files {
    account: Markup,
    action: String,
    may_write: bool,
    rows: Vec<Row>,
    next: Option<String>,
    /// Only for users who belong to no account.
    accounts: Option<Vec<(Markup, String)>>,
    /// Only for an account without containers.
    start: Option<Start>,
}

struct Row {
    name: Markup,
    link: String,
    objects: String,
    size: String,
}

struct Start {
    uploads: Markup,
    endpoints: Markup,
    safety: Option<Safety>,
}

struct Safety {
    cells: Vec<Cell>,
    verdict: Markup,
    is_one_disk: bool,
}

/// A page of containers.
pub async fn show(call: &Call) -> Outcome {
    call.need(Right::Read)?;
    let (account, after) = (call.account()?, call.text("after"));
    let (items, next) =
        match call.client().list_containers(&account).marker(after).limit(PAGE).await {
            Err(Error::NoSuchAccount(_)) => (Vec::new(), None),
            page => page.map(|page| (page.items, page.next))?,
        };
    let row = |entry: ContainerEntry| Row {
        name: name(entry.name.as_str()),
        objects: grouped(entry.live_objects),
        size: human(entry.bytes),
        link: root(&account, entry.name).link("folder", &[]),
    };
    let rows: Vec<_> = items.into_iter().filter_map(ListedName::entry).map(row).collect();
    let page = |after: &str| link("files", &[("account", account.as_str()), ("after", after)]);
    let mut files = Files {
        account: name(account.as_str()),
        action: page(""),
        may_write: call.may(Right::Write),
        next: next.map(|(after, _)| page(&after)),
        accounts: None,
        start: None,
        rows,
    };
    if files.rows.is_empty() && after.is_empty() && files.may_write {
        files.start = Some(start(call, &root(&account, FIRST.parse()?)).await);
    }
    if call.may(Right::Accounts) {
        files.accounts = Some(accounts(call).await?);
    }
    reply::page(Section::Files, "Files", &files)
}

fn root(account: &AccountName, container: client::ContainerName) -> Folder {
    Folder { account: account.clone(), container, prefix: String::new() }
}

async fn accounts(call: &Call) -> Result<Vec<(Markup, String)>> {
    let first = call.client().all_accounts().take(PAGE as usize);
    let entry = |account: AccountName| {
        (name(account.as_str()), link("files", &[("account", account.as_str())]))
    };
    Ok(first.map_ok(entry).try_collect().await?)
}

async fn start(call: &Call, folder: &Folder) -> Start {
    let mut endpoints = Facts::default();
    endpoints.name("S3", &call.s3_url().unwrap_or_default());
    endpoints.name("Swift", &call.swift_url().map(|url| url + "/auth/v1.0").unwrap_or_default());
    let safety = call.look().await.ok().map(|look| {
        let volumes = look.survey.map.volumes.iter().filter(|volume| volume.exists());
        Safety {
            is_one_disk: is_one_disk(&look.survey.map.volumes),
            cells: volumes.take(PAGE as usize).map(Cell::of).collect(),
            verdict: prose(&advice(Topic::Health(&look.health)).verdict),
        }
    });
    Start { uploads: Uploads::to(folder, true), endpoints: endpoints.markup(), safety }
}

/// Makes a container.
pub async fn create(call: &Call) -> Outcome {
    let folder = root(&call.account()?, call.text("container").trim().parse()?);
    // Other names could be neither shared nor reached by S3.
    s3::route::check_bucket_name(folder.container.as_str())?;
    call.client().create_container(&folder.account, &folder.container).await?;
    reply::see(&folder.link("folder", &[]))
}
