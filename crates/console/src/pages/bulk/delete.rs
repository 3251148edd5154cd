//! Deleting objects, folders and containers.

use super::{
    round::{self, Outcome, Round},
    summary::{Counted, summary},
};
use crate::{
    bucket::{Scope, UserBucket},
    failure::{ConsoleError, Result},
    format::{format_bytes, format_count},
    links::{FROM_PAGE, Folder, link},
    markup::{Markup, name},
    navigation::Section,
    pages::components::crumbs,
    reply::{self, HandlerResult},
    request::UserRequest,
    selection::{SelectedEntry, SelectedObject, Selection},
};
use askama::Template;
use client::{Container, ErrorKind, ObjectName, Versioning, Which};
use gateway::objects::{
    address::VersionAddress,
    archive::{ArchiveMode, VersionArchive},
    audit_trail::selected_version,
    delete::{self, delete_many},
};
use model::Action;
use operate::tasks::{Task, buckets::DeleteBucket};

/// The batch size.
const BATCH: u32 = 1000;

/// The batch size with an archive, where each deletion needs several calls.
const ARCHIVE_BATCH: u32 = 50;

const DELETE: round::Action = round::Action {
    page: "delete",
    fields: &["whole", "typed"],
    verb: "Delete",
    ongoing: "Deleting",
    done: "Deleted",
    failed: "Still there",
    advice: "",
};

const DELETE_CONTAINER: round::Action = round::Action {
    advice: "If the newer versions of an object were deleted, a locked older version may now be the current one.",
    ..DELETE
};

#[derive(Template)]
#[template(path = "bulk/delete.html")]
struct DeletePage {
    crumbs: Markup,
    action: String,
    back: String,
    question: Question,
}

enum Question {
    Names {
        summary: Markup,
        effect: &'static str,
    },
    Container {
        name: Markup,
        contents: Option<String>,
        /// The URL of the question. A mistyped name leads back to it.
        own_link: String,
    },
}

struct Deletion<'a> {
    request: &'a UserRequest,
    container: UserBucket<'a>,
    /// Whether the container is deleted too. That needs two passes over it: the first deletes the versions, and the
    /// second the delete markers. If a version cannot be deleted, the markers are kept, so that the version does not
    /// become current again.
    deletes_container: bool,
}

/// Asks for confirmation.
pub async fn ask(request: &UserRequest) -> HandlerResult {
    let folder = request.folder()?;
    let deletion = Deletion::open(request, &folder).await?;
    let (question, whole) = if deletion.deletes_container {
        let question = Question::Container {
            name: name(folder.container.as_str()),
            contents: contents(&deletion.container),
            own_link: folder.link("delete", &[("whole", "yes")]),
        };
        (question, "yes")
    } else {
        let summary = summary(request, &Selection::of(request)?, Counted::Current).await?;
        (Question::Names { summary, effect: effect(&deletion.container) }, "")
    };
    let page = DeletePage {
        crumbs: crumbs(folder.breadcrumbs()),
        action: folder.link("delete", &[("whole", whole), ("sure", "yes")]),
        back: folder.link("folder", &[]),
        question,
    };
    reply::page(Section::Files, DELETE.verb, &page)
}

/// Asks for confirmation, or runs one round.
pub async fn delete(request: &UserRequest) -> HandlerResult {
    if !request.query.has("sure") {
        return Box::pin(ask(request)).await;
    }
    let folder = request.folder()?;
    let mut deletion = Deletion::open(request, &folder).await?;
    let mut round = Round::begin(request, deletion.confirmed_selection(&folder)?)?;
    while round.continues() {
        let result = Box::pin(deletion.step(&mut round)).await;
        round.end_batch(result)?;
    }
    match (round.has_succeeded(), deletion.deletes_container) {
        (true, true) => delete_container(request, &folder).await,
        (false, true) => round.page(request, &DELETE_CONTAINER, None),
        (true, false) if round.selection.has_only_objects() => {
            reply::redirect(&folder.link("folder", &[]))
        }
        (_, false) => round.page(request, &DELETE, None),
    }
}

async fn delete_container(request: &UserRequest, folder: &Folder) -> HandlerResult {
    request.wait_for_rate_limit(&folder.account, None).await?;
    let task =
        DeleteBucket { account: Some(folder.account.clone()), bucket: folder.container.clone() };
    Box::pin(task.run(&request.task_context())).await?;
    request.gateway.invalidate_bucket(&folder.account, &folder.container);
    reply::redirect(&link("files", &[("account", folder.account.as_str())]))
}

/// A summary of a container's contents; `None` if it is empty.
fn contents(container: &Container) -> Option<String> {
    let Container { objects, bytes, uploading, .. } = *container;
    let uploads =
        (uploading > 0).then(|| format!(", and incomplete uploads of {}", format_bytes(uploading)));
    (objects > 0 || uploading > 0).then(|| {
        format!(
            "{}, {}{}",
            format_count(objects, "object"),
            format_bytes(bytes),
            uploads.unwrap_or_default()
        )
    })
}

/// Describes to the user what happens to deleted objects.
fn effect(container: &Container) -> &'static str {
    match (VersionArchive::of(container).map(|archive| archive.mode), container.versioning) {
        (Some(ArchiveMode::Stack), _) => {
            "This cannot be undone. The bucket has a Swift archive: if that holds an older \
             version of an object, that version is restored under the same name."
        }
        (Some(ArchiveMode::History), _) => {
            "The bucket has a Swift archive: the objects are moved there."
        }
        (None, Versioning::Unlimited | Versioning::Keep(_) | Versioning::Newest(2..)) => {
            "The bucket keeps their versions: select “Show deleted” to find them again."
        }
        (None, _) => "This cannot be undone.",
    }
}

impl<'a> Deletion<'a> {
    async fn open(request: &'a UserRequest, folder: &Folder) -> Result<Self> {
        let deletes_container = request.query.has("whole");
        let container = UserBucket::open(request, folder).await?;
        match deletes_container {
            true => container.require(Action::DeleteBucket, Scope::Bucket)?,
            false => container.require(Action::DeleteObject, Scope::Any)?,
        }
        Ok(Self { request, container, deletes_container })
    }

    fn confirmed_selection(&self, folder: &Folder) -> Result<Selection> {
        if !self.deletes_container {
            return Selection::of(self.request);
        }
        if contents(&self.container).is_some()
            && self.request.text("typed") != folder.container.as_str()
        {
            let text = "the name that you typed is not the bucket's name, so nothing was deleted";
            return Err(ConsoleError::invalid(text).at("typed"));
        }
        // Without a listing, only an empty container can be deleted.
        let may_list = self.container.may(Action::ListBucketVersions, Scope::Listing(""));
        let passes = if may_list { 2 } else { 0 };
        Ok(Selection::new(folder.clone(), vec![SelectedEntry::Folder(String::new()); passes]))
    }

    /// Deletes one batch.
    async fn step(&mut self, round: &mut Round) -> Result<()> {
        let batch = self.next_batch(round).await?;
        if batch.is_empty() {
            return Ok(());
        }
        // The user's rights or the bucket's archive may have changed since the last batch.
        self.container = UserBucket::open(self.request, &round.selection.folder).await?;
        self.request
            .wait_for_rate_limit(&self.container.account, Some(&self.container.name))
            .await?;
        let outcomes = Box::pin(self.delete_batch(batch.clone())).await?;
        for ((name, _), outcome) in batch.iter().zip(outcomes) {
            let outcome = match outcome {
                Err(error) if error.kind == ErrorKind::NotFound => Ok(Outcome::Unchanged),
                outcome => outcome.map(|()| Outcome::Done),
            };
            round.record(name, outcome);
        }
        Ok(())
    }

    async fn next_batch(&self, round: &mut Round) -> Result<Vec<(ObjectName, Which)>> {
        let is_marker_pass = self.deletes_container && round.selection.cursor.index == 1;
        if is_marker_pass && round.has_failures() {
            round.selection.skip_entry();
        }
        let limit =
            if VersionArchive::of(&self.container).is_some() { ARCHIVE_BATCH } else { BATCH };
        let list = round.selection.list(self.request.client()).versions(self.deletes_container);
        let mut batch = Vec::new();
        for SelectedObject { name, listed, .. } in round.selection.next_batch(list, limit).await? {
            match listed.filter(|_| self.deletes_container) {
                None => batch.push((name, Which::Current)),
                Some(entry) if entry.marker != is_marker_pass => {}
                Some(entry) => match self.container.check_version_deletion(&name) {
                    Ok(()) => batch.push((name, Which::Number(entry.version))),
                    Err(error) => round.record(&name, Err(error)),
                },
            }
        }
        Ok(batch)
    }

    async fn delete_batch(&self, batch: Vec<(ObjectName, Which)>) -> Result<Vec<Result<()>>> {
        let (bucket, access) = (&self.container, &self.request.access);
        if VersionArchive::of(bucket).is_none() {
            let outcomes = delete_many(access, bucket, batch).await?.into_iter();
            return Ok(outcomes.map(|outcome| outcome.map(drop).map_err(Into::into)).collect());
        }
        // An archive needs the gateway's rights.
        let (access, mut outcomes) = (access.as_gateway(), Vec::new());
        for (name, which) in batch {
            let action = if which == Which::Current {
                Action::DeleteObject
            } else {
                Action::DeleteObjectVersion
            };
            let mut outcome = bucket.require(action, Scope::Object(&name, which));
            if outcome.is_ok() {
                let address = VersionAddress {
                    account: &bucket.account,
                    container: &bucket.name,
                    object: &name,
                    which,
                };
                let removal = delete::delete(&access, bucket, address, None).await;
                outcome = removal.map(drop).map_err(Into::into);
                bucket.audit(
                    action,
                    (Some(&name), selected_version(which)),
                    outcome.as_ref().err(),
                );
            }
            outcomes.push(outcome);
        }
        Ok(outcomes)
    }
}
