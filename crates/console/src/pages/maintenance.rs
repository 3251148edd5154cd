//! Work on a whole bucket: a snapshot, a purge of old versions, and a recount.
//!
//! Each runs within its request, and can be repeated after an interruption. The result travels in the URL of a
//! redirect, so a reload repeats nothing.

use crate::{
    bucket::{Scope, UserBucket},
    failure::{AtField, ConsoleError, Result},
    format::sentence,
    links::Folder,
    markup::{Markup, name},
    navigation::Section,
    pages::{components::crumbs, confirm, settings::parse_days},
    reply::{self, HandlerResult},
    request::UserRequest,
};
use askama::Template;
use client::{AccountName, ContainerName};
use model::{Action, Right};
use operate::tasks::{
    TaskContext,
    maintenance::{PurgeBucket, SnapshotBucket, discard_snapshot, manifests_warning, removed_text},
};
use std::time::Duration;

const PAGE: &str = "maintenance";

#[derive(Template)]
#[template(path = "maintenance.html")]
struct MaintenancePage {
    crumbs: Markup,
    title: Markup,
    action: String,
    /// The result of the last form.
    status: Option<String>,
    /// The name and the URL of a new snapshot.
    snapshot: Option<(Markup, String)>,
    reaches_other_accounts: bool,
}

/// Renders the page.
pub async fn show(request: &UserRequest) -> HandlerResult {
    let folder = request.folder()?.with_prefix("");
    UserBucket::open(request, &folder).await?.require(Action::GetBucketLocation, Scope::Bucket)?;
    let mut snapshot = None;
    if request.text("done") == "snapshot" {
        let target = target(request, &folder)?;
        UserBucket::open(request, &target).await?;
        snapshot = Some((name(target.container.as_str()), target.link("folder", &[])));
    }
    let page = MaintenancePage {
        crumbs: crumbs(folder.breadcrumbs()),
        title: name(folder.container.as_str()),
        action: folder.link(PAGE, &[]),
        status: status(request)?.as_deref().map(sentence),
        snapshot,
        reaches_other_accounts: request.may(Right::Accounts),
    };
    reply::page(Section::Files, "Maintenance", &page)
}

fn status(request: &UserRequest) -> Result<Option<String>> {
    let count = |field| request.optional::<u64>(field).map(Option::unwrap_or_default);
    Ok(match request.text("done") {
        "purge" => Some(format!("removed {}", removed_text(count("versions")?, count("markers")?))),
        "snapshot" => manifests_warning(count("manifests")?),
        "discard" => Some("the interrupted snapshot is deleted".to_owned()),
        "refresh" => Some("the objects were counted again".to_owned()),
        "touch" => Some("the bucket is marked as modified".to_owned()),
        _ => None,
    })
}

/// The bucket of a snapshot.
fn target(request: &UserRequest, source: &Folder) -> Result<Folder> {
    let account = request.optional::<AccountName>("to_account")?;
    Ok(Folder {
        account: account.unwrap_or_else(|| source.account.clone()),
        container: request.required::<ContainerName>("to")?,
        prefix: String::new(),
    })
}

/// Runs the task of a form.
pub async fn run(request: &UserRequest) -> HandlerResult {
    let folder = request.folder()?.with_prefix("");
    let Folder { account, container, .. } = &folder;
    UserBucket::open(request, &folder).await?;
    request.wait_for_rate_limit(account, Some(container)).await?;
    let action = request.text("do");
    match action {
        "purge" => return Box::pin(purge(request, &folder)).await,
        "snapshot" => return Box::pin(snapshot(request, &folder)).await,
        "discard" => {
            let target = target(request, &folder)?;
            discard_snapshot(&request.task_context(), &target.account, &target.container)
                .await
                .at("to")?;
        }
        "refresh" => {
            request.client().refresh_container(account, container).await?;
        }
        "touch" => request.client().touch_container(account, container).await?,
        _ => return Err(ConsoleError::invalid("the form has no valid action")),
    }
    request.gateway.invalidate_container(account, container);
    reply::redirect(&folder.link(PAGE, &[("done", action)]))
}

async fn purge(request: &UserRequest, folder: &Folder) -> HandlerResult {
    let days = request.query.non_empty("days").map(parse_days).transpose().at("days")?;
    let task = PurgeBucket {
        account: folder.account.clone(),
        bucket: folder.container.clone(),
        keep: request.optional("keep")?,
        markers_older_than: days.map(|days| Duration::from_hours(24) * days.get()),
    };
    if !confirm::is_confirmed(request) {
        return confirm::ask(request, folder, PAGE, task.question());
    }
    let removed = task.run(&request.task_context()).await;
    request.gateway.invalidate_container(&folder.account, &folder.container);
    let removed = removed?;
    reply::redirect(&folder.link(
        PAGE,
        &[
            ("done", "purge"),
            ("versions", &removed.versions.to_string()),
            ("markers", &removed.markers.to_string()),
        ],
    ))
}

async fn snapshot(request: &UserRequest, folder: &Folder) -> HandlerResult {
    let target = target(request, folder)?;
    s3::route::check_bucket_name(target.container.as_str()).at("to")?;
    if target.account != folder.account {
        let at_field = |error: ConsoleError| ConsoleError { field: None, ..error }.at("to_account");
        request.require_account(&target.account).await.map_err(at_field)?;
    }
    let task = SnapshotBucket {
        account: folder.account.clone(),
        bucket: folder.container.clone(),
        to_account: target.account.clone(),
        to_bucket: target.container.clone(),
        lease: None,
    };
    let client = request.client().with_unique_bucket_names();
    let taken = task.run(&TaskContext { client, ..request.task_context() }).await.at("to")?;
    request.gateway.invalidate_container(&target.account, &target.container);
    reply::redirect(&folder.link(
        PAGE,
        &[
            ("done", "snapshot"),
            ("to_account", target.account.as_str()),
            ("to", target.container.as_str()),
            ("manifests", &taken.manifests.unwrap_or_default().to_string()),
        ],
    ))
}
