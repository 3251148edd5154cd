//! Copying, moving and renaming: the form, and its rounds.

mod survey;
mod targets;
mod transfer;

use super::{
    round::{self, Round},
    summary::{Counted, summary},
};
use crate::{
    bucket::{Scope, UserBucket},
    failure::{AtField, ConsoleError, Result},
    links::{Folder, last_segment, parse_folder_path},
    markup::Markup,
    navigation::Section,
    pages::{components::crumbs, files::PAGE_SIZE},
    reply::{self, HandlerResult},
    request::UserRequest,
    selection::{SelectedEntry, Selection},
};
use askama::Template;
use client::{ErrorKind, ListedName};
use model::Action;
use targets::TargetNames;
use transfer::{IfExists, Transfer};

const COPY: round::Action = round::Action {
    page: "copy",
    fields: &["to_container", "to_prefix", "to_name", "taken"],
    verb: "Copy",
    ongoing: "Copying",
    done: "Copied",
    failed: "Not copied",
    advice: "To try these again, repeat the copy. Finished copies are not made twice.",
};

const MOVE: round::Action = round::Action {
    page: "move",
    verb: "Move",
    ongoing: "Moving",
    done: "Moved",
    failed: "Not moved",
    advice: "To try these again, repeat the move.",
    ..COPY
};

const RENAME: round::Action = round::Action {
    page: "rename",
    verb: "Rename",
    ongoing: "Renaming",
    done: "Renamed",
    failed: "Not renamed",
    advice: "To try these again, rename the old folder once more, and skip the files that exist.",
    ..COPY
};

#[derive(Clone, Copy, PartialEq, Eq)]
enum Operation {
    Copy,
    Move,
    /// A move that changes only the last segment of one name.
    Rename,
}

impl Operation {
    fn action(self) -> &'static round::Action {
        match self {
            Self::Copy => &COPY,
            Self::Move => &MOVE,
            Self::Rename => &RENAME,
        }
    }
}

#[derive(Template)]
#[template(path = "bulk/copy.html")]
struct CopyPage<'a> {
    crumbs: Markup,
    action: &'static round::Action,
    folder: &'a Folder,
    summary: Markup,
    is_rename: bool,
    /// The last segment of the selected name, if there is only one.
    old_name: Option<&'a str>,
    is_search: bool,
    /// Whether a move leaves old versions behind.
    leaves_versions: bool,
    /// Suggestions for the target.
    containers: Vec<String>,
}

/// Asks for the target of a copy, or runs one round.
pub async fn copy(request: &UserRequest) -> HandlerResult {
    Box::pin(ask_or_run(request, Operation::Copy)).await
}

/// Asks for the target of a move, or runs one round.
pub async fn move_to(request: &UserRequest) -> HandlerResult {
    Box::pin(ask_or_run(request, Operation::Move)).await
}

/// Asks for a new name, or runs one round.
pub async fn rename(request: &UserRequest) -> HandlerResult {
    Box::pin(ask_or_run(request, Operation::Rename)).await
}

async fn ask_or_run(request: &UserRequest, operation: Operation) -> HandlerResult {
    let source = UserBucket::open(request, &request.folder()?).await?;
    if operation != Operation::Copy {
        require_change(&source, Action::DeleteObject)?;
    }
    let selection = Selection::of(request)?;
    if operation == Operation::Rename && only_name(&selection).is_none() {
        return Err(ConsoleError::invalid("select one file or folder to rename"));
    }
    if !request.query.has("sure") {
        return ask(request, operation, &source, &selection).await;
    }
    match Box::pin(run(request, operation, &source, selection.clone())).await {
        Ok(reply) => Ok(reply),
        // The form has no URL from which it could be rendered again.
        Err(error) => match ask(request, operation, &source, &selection).await {
            Ok(form) => Ok(form.with_status(error.presentation().0).with_refusal(error)),
            Err(_) => Err(error),
        },
    }
}

fn require_change(bucket: &UserBucket<'_>, action: Action) -> Result<()> {
    bucket.require(action, Scope::Any)?;
    let obstacle = if bucket.role.replica {
        "is a read-only replica"
    } else if bucket.needs_gateway() {
        "has a Swift archive, which a move or a copy would bypass: download and upload the files"
    } else {
        return Ok(());
    };
    Err(ConsoleError::new(ErrorKind::Conflict, &format!("bucket {} {obstacle}", bucket.name)))
}

fn only_name(selection: &Selection) -> Option<&str> {
    match &selection.entries[..] {
        [entry] => entry.name(),
        _ => None,
    }
}

async fn ask(
    request: &UserRequest,
    operation: Operation,
    source: &UserBucket<'_>,
    selection: &Selection,
) -> HandlerResult {
    let folder = &selection.folder;
    let is_rename = operation == Operation::Rename;
    let page = CopyPage {
        crumbs: crumbs(folder.breadcrumbs()),
        action: operation.action(),
        folder,
        summary: summary(request, selection, Counted::Current).await?,
        is_rename,
        old_name: only_name(selection).map(|name| last_segment(name).trim_end_matches('/')),
        is_search: selection.entries.iter().any(|entry| entry.name().is_none()),
        leaves_versions: operation != Operation::Copy && source.versioning.keeps_versions(),
        containers: if is_rename { Vec::new() } else { container_names(request, folder).await },
    };
    reply::page(Section::Files, operation.action().verb, &page)
}

/// The account's first buckets, or none if the user cannot list them.
async fn container_names(request: &UserRequest, folder: &Folder) -> Vec<String> {
    if !request.may_list_buckets(&folder.account) {
        return Vec::new();
    }
    let page = request.client().list_containers(&folder.account).limit(PAGE_SIZE).await;
    let items = page.map(|page| page.items).unwrap_or_default();
    items.into_iter().filter_map(ListedName::entry).map(|entry| entry.name.to_string()).collect()
}

async fn run(
    request: &UserRequest,
    operation: Operation,
    source: &UserBucket<'_>,
    selection: Selection,
) -> HandlerResult {
    let target_folder = target_folder(request, operation, &selection)?;
    let target = UserBucket::open(request, &target_folder).await.at("to_container")?;
    require_change(&target, Action::PutObject).at("to_container")?;
    let new_name = new_name(request, operation, &selection)?;
    let field = if operation == Operation::Rename { "to_name" } else { "to_prefix" };
    let is_single_object = matches!(selection.entries[..], [SelectedEntry::Object(_)]);
    let transfer = Transfer {
        request,
        source,
        target: &target,
        names: TargetNames::new(&selection, &target_folder, new_name).at(field)?,
        is_move: operation != Operation::Copy,
        if_exists: IfExists::parse(request.text("taken")).at("taken")?,
        is_single_object,
    };
    let back = selection.folder.link("folder", &[]);
    let mut round = Round::begin(request, selection)?;
    // A later round finds the targets of the earlier ones.
    if round.selection.is_at_start() {
        let bucket = request.client().container(&target.account, &target.name);
        transfer.names.check_clashes(&bucket, transfer.is_move).await.at(field)?;
        if operation == Operation::Rename && transfer.if_exists == IfExists::Fail {
            transfer.names.check_no_merge(&bucket).await.at(field)?;
        }
    }
    while round.continues() {
        let result = Box::pin(transfer.step(&mut round)).await;
        round.end_batch(result)?;
    }
    match operation {
        Operation::Rename if is_single_object && round.has_changed_all() => reply::redirect(&back),
        Operation::Rename => round.page(request, operation.action(), None),
        _ => round.page(request, operation.action(), Some(&target_folder)),
    }
}

fn target_folder(
    request: &UserRequest,
    operation: Operation,
    selection: &Selection,
) -> Result<Folder> {
    let folder = &selection.folder;
    if let (Operation::Rename, Some(name)) = (operation, only_name(selection)) {
        return Ok(folder.with_prefix(&name[..name.len() - last_segment(name).len()]));
    }
    let container = request.optional("to_container")?.unwrap_or_else(|| folder.container.clone());
    let prefix = match request.query.get("to_prefix") {
        Some(typed) if ["", "/"].contains(&typed.trim()) => String::new(),
        // The field starts with the folder's own prefix, without its line breaks. That may have any segments.
        Some(typed) if typed != folder.prefix.replace(['\r', '\n'], "") => {
            parse_folder_path(typed).at("to_prefix")?
        }
        _ => folder.prefix.clone(),
    };
    Ok(Folder { account: folder.account.clone(), container, prefix })
}

/// The new last segment of the selected name, without a slash.
fn new_name<'a>(
    request: &'a UserRequest,
    operation: Operation,
    selection: &Selection,
) -> Result<Option<&'a str>> {
    let name = request.text("to_name").trim().trim_end_matches('/');
    let problem = match name {
        "" if operation != Operation::Rename => return Ok(None),
        "" | "." | ".." => "enter a name other than `.` or `..`",
        _ if name.contains('/') => "a name has no slash: to choose another folder, use Move",
        _ if only_name(selection).is_none() => "only one file or folder can get a new name",
        _ => return Ok(Some(name)),
    };
    Err(ConsoleError::invalid(problem).at("to_name"))
}
