//! Restoring deleted objects and folders.

use super::{
    round::{self, Outcome, Round},
    summary::{Counted, summary},
};
use crate::{
    bucket::{Scope, UserBucket},
    failure::{ConsoleError, Result},
    links::Folder,
    markup::Markup,
    navigation::Section,
    pages::components::crumbs,
    reply::{self, HandlerResult},
    request::UserRequest,
    selection::Selection,
};
use askama::Template;
use client::{Condition, ErrorKind, ObjectName, types::AuthoredEntry};
use futures::{TryStreamExt, future::join_all};
use model::Action;

/// The number of objects that are restored at a time.
const BATCH: u32 = 32;

const RESTORE: round::Action = round::Action {
    page: "restore",
    fields: &[],
    verb: "Restore",
    ongoing: "Restoring",
    done: "Restored",
    failed: "Still deleted",
    advice: "",
};

#[derive(Template)]
#[template(path = "bulk/restore.html")]
struct RestorePage<'a> {
    crumbs: Markup,
    folder: &'a Folder,
    summary: Markup,
}

/// Asks for confirmation, or runs one round.
pub async fn restore(request: &UserRequest) -> HandlerResult {
    let folder = request.folder()?;
    UserBucket::open(request, &folder).await?.require(Action::PutObject, Scope::Any)?;
    let selection = Selection::of(request)?;
    if !request.query.has("sure") {
        let summary = summary(request, &selection, Counted::Deleted).await?;
        let page = RestorePage { crumbs: crumbs(folder.breadcrumbs()), folder: &folder, summary };
        return reply::page(Section::Files, RESTORE.verb, &page);
    }
    let mut round = Round::begin(request, selection)?;
    while round.continues() {
        let result = Box::pin(restore_batch(request, &folder, &mut round)).await;
        round.end_batch(result)?;
    }
    round.page(request, &RESTORE, None)
}

async fn restore_batch(request: &UserRequest, folder: &Folder, round: &mut Round) -> Result<()> {
    // The user's session may have ended since the last batch.
    request.user.current(&request.gateway).await?;
    let list = round.selection.list(request.client()).deleted(true);
    let batch = round.selection.next_batch(list, BATCH).await?;
    let restores = batch.iter().map(|object| restore_object(request, folder, &object.name));
    let outcomes = join_all(restores).await;
    for (object, outcome) in batch.iter().zip(outcomes) {
        round.record(&object.name, outcome);
    }
    Ok(())
}

/// Makes the version current that was current last, if the object is deleted.
async fn restore_object(
    request: &UserRequest,
    folder: &Folder,
    name: &ObjectName,
) -> Result<Outcome> {
    let Folder { account, container, .. } = folder;
    let client = request.client();
    let list = client.list_objects(account, container).versions(true);
    let mut revisions = list.prefix(name.as_str()).limit(BATCH).entries_with_writers();
    let mut last = None;
    while let Some(AuthoredEntry { entry, timeline, .. }) = revisions.try_next().await?
        && entry.name == *name
    {
        if entry.marker {
            continue;
        }
        if entry.latest {
            return Ok(Outcome::Unchanged);
        }
        last = last.max(Some((timeline.recency(entry.version), entry.version)));
    }
    let Some((_, version)) = last else {
        return Err(ConsoleError::new(ErrorKind::NotFound, "no version of it is left"));
    };
    request.wait_for_rate_limit(account, Some(container)).await?;
    let make_current = client.make_current(account, container, name, version);
    match make_current.condition(Condition::Absent).await {
        Ok(_) => Ok(Outcome::Done),
        // A client has written the object meanwhile.
        Err(error) if error.kind() == ErrorKind::Precondition => Ok(Outcome::Unchanged),
        Err(error) => Err(error.into()),
    }
}
