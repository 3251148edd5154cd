//! Work on a whole bucket: a snapshot, a purge of old versions, and a recount.
//!
//! Each runs within its request, and can be repeated after an interruption.

use crate::{
    bucket::{Scope, UserBucket},
    failure::{AtField, ConsoleError, Result},
    format::sentence,
    links::Folder,
    markup::{Markup, name, prose},
    navigation::Section,
    notice,
    pages::{components::crumbs, confirm, settings::parse_days},
    reply::{self, HandlerResult},
    request::UserRequest,
};
use askama::Template;
use client::{AccountName, ContainerName};
use model::{Action, Right};
use operate::tasks::{
    TaskContext,
    maintenance::{PurgeBucket, SnapshotBucket, manifests_warning, removed_text},
};
use std::time::Duration;

const PAGE: &str = "maintenance";

#[derive(Template)]
#[template(path = "maintenance.html")]
struct MaintenancePage {
    crumbs: Markup,
    title: Markup,
    action: String,
    reaches_other_accounts: bool,
}

#[derive(Template)]
#[template(
    ext = "html",
    source = r#"The snapshot <a href="{{ link }}">{{ name }}</a> is complete. {{ warning }}"#
)]
struct SnapshotNotice {
    name: Markup,
    link: String,
    warning: String,
}

/// Renders the page.
pub async fn show(request: &UserRequest) -> HandlerResult {
    let folder = request.folder()?.with_prefix("");
    UserBucket::open(request, &folder).await?.require(Action::GetBucketLocation, Scope::Bucket)?;
    let page = MaintenancePage {
        crumbs: crumbs(folder.breadcrumbs()),
        title: name(folder.container.as_str()),
        action: folder.link(PAGE, &[]),
        reaches_other_accounts: request.may(Right::Accounts),
    };
    reply::page(Section::Files, "Maintenance", &page)
}

/// Returns to the page, which shows the result.
fn report(request: &UserRequest, folder: &Folder, result: &Markup) -> HandlerResult {
    reply::redirect(&notice::add(request, &folder.link(PAGE, &[]), result))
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
    let result = match request.text("do") {
        "purge" => return Box::pin(purge(request, &folder)).await,
        "snapshot" => return Box::pin(snapshot(request, &folder)).await,
        "discard" => {
            snapshot_task(&folder, &target(request, &folder)?)
                .discard(&request.task_context())
                .await
                .at("to")?;
            "The interrupted snapshot is deleted."
        }
        "refresh" => {
            request.client().refresh_container(account, container).await?;
            "The objects were counted again."
        }
        "touch" => {
            request.client().touch_container(account, container).await?;
            "The bucket is marked as modified."
        }
        _ => return Err(ConsoleError::invalid("the form has no valid action")),
    };
    request.gateway.invalidate_container(account, container);
    report(request, &folder, &prose(result))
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
    let result = format!("Removed {}.", removed_text(removed.versions, removed.markers));
    report(request, folder, &prose(&result))
}

fn snapshot_task(source: &Folder, target: &Folder) -> SnapshotBucket {
    SnapshotBucket {
        account: source.account.clone(),
        bucket: source.container.clone(),
        to_account: target.account.clone(),
        to_bucket: target.container.clone(),
        lease: None,
    }
}

async fn snapshot(request: &UserRequest, folder: &Folder) -> HandlerResult {
    let target = target(request, folder)?;
    s3::route::check_bucket_name(target.container.as_str()).at("to")?;
    if target.account != folder.account {
        let at_field = |error: ConsoleError| ConsoleError { field: None, ..error }.at("to_account");
        request.require_account(&target.account).await.map_err(at_field)?;
    }
    let task = snapshot_task(folder, &target);
    let client = request.client().with_unique_bucket_names();
    let taken = task.run(&TaskContext { client, ..request.task_context() }).await.at("to")?;
    request.gateway.invalidate_container(&target.account, &target.container);
    let warning = manifests_warning(taken.manifests.unwrap_or_default());
    let result = SnapshotNotice {
        name: name(target.container.as_str()),
        link: target.link("folder", &[]),
        warning: warning.as_deref().map(sentence).unwrap_or_default(),
    };
    report(request, folder, &Markup::of(&result))
}
