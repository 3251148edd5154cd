//! Deleting objects, folders and containers: a confirmation, then time-limited rounds of one request each.

use crate::{
    bucket::{Scope, UserBucket},
    failure::{ConsoleError, Result},
    format::{format_bytes, format_count, sentence},
    links::{FROM_PAGE, Folder, link},
    markup::{Markup, name, prose},
    navigation::Section,
    pages::components::crumbs,
    reply::{self, HandlerResult},
    request::UserRequest,
    selection::{ROUND_DURATION, SelectedEntry},
};
use askama::Template;
use client::{Container, ErrorKind, ListedName, ObjectName, Version, Versioning, Which};
use gateway::objects::{
    address::VersionAddress,
    archive::{ArchiveMode, VersionArchive},
    audit_trail::selected_version,
    delete::{self, delete_many},
};
use model::Action;
use std::collections::VecDeque;
use tokio::time::Instant;

/// The batch size.
const BATCH: u32 = 1000;

/// The batch size with an archive, where each deletion needs several calls.
const ARCHIVE_BATCH: u32 = 50;

#[derive(Template)]
#[template(path = "delete.html")]
struct DeletePage {
    crumbs: Markup,
    action: String,
    back: String,
    /// The URL of the question about a whole container. A mistyped name leads back to it.
    question: Option<String>,
    values: Vec<String>,
    stage: Stage,
}

enum Stage {
    Names {
        names: Vec<(Markup, bool)>,
        effect: &'static str,
    },
    Container {
        name: Markup,
        contents: Option<String>,
    },
    /// A round has finished, and more remain.
    Round {
        deleted: String,
    },
    /// All rounds have finished, but some deletions failed.
    Incomplete {
        deleted: String,
        remaining: String,
        error: Markup,
    },
}

/// The progress of a deletion, which each round passes to the next.
struct DeleteProgress<'a> {
    request: &'a UserRequest,
    container: UserBucket<'a>,
    /// Whether the container is deleted too. That needs two passes over it: the first deletes the versions, and the
    /// second the delete markers. If a version cannot be deleted, the markers are kept, so that the version does not
    /// become current again.
    deletes_container: bool,
    selection: VecDeque<SelectedEntry>,
    /// The listing marker within the first selected folder.
    after: (String, Option<Version>),
    deleted: u64,
    failed: u64,
    last_error: String,
}

/// Asks for confirmation.
pub async fn ask(request: &UserRequest) -> HandlerResult {
    ask_or_delete(request, false).await
}

/// Asks for confirmation, or runs one round.
pub async fn delete(request: &UserRequest) -> HandlerResult {
    ask_or_delete(request, request.query.has("sure")).await
}

async fn ask_or_delete(request: &UserRequest, is_confirmed: bool) -> HandlerResult {
    let (folder, deletes_container) = (request.folder()?, request.query.has("whole"));
    let container = UserBucket::open(request, &folder).await?;
    match deletes_container {
        true => container.require(Action::DeleteBucket, Scope::Bucket)?,
        false => container.require(Action::DeleteObject, Scope::Any)?,
    }
    let mut progress = DeleteProgress {
        selection: match deletes_container && !request.query.has("chosen") {
            // Without a listing, only an empty container can be deleted.
            true if !container.may(Action::ListBucketVersions, Scope::Listing("")) => {
                VecDeque::new()
            }
            // The root folder is selected twice, once for each pass.
            true => vec![SelectedEntry::Folder(String::new()); 2].into(),
            false => SelectedEntry::from_request(request)?.into(),
        },
        after: (request.text("after").to_owned(), request.optional("version")?.map(Version)),
        deleted: request.optional("gone")?.unwrap_or(0),
        failed: request.optional("kept")?.unwrap_or(0),
        last_error: request.text("why").to_owned(),
        request,
        container,
        deletes_container,
    };
    if !is_confirmed {
        return progress.page(&folder, progress.confirmation(&folder), &[("sure", "yes")]);
    }
    if deletes_container
        && contents(&progress.container).is_some()
        && request.text("typed") != folder.container.as_str()
    {
        return Err(ConsoleError::invalid(
            "the name that you typed is not the bucket's name, so nothing was deleted",
        )
        .at("typed"));
    }
    let deadline = Instant::now() + ROUND_DURATION;
    while !progress.selection.is_empty() && Instant::now() < deadline {
        Box::pin(progress.step()).await?;
        if !progress.selection.is_empty() {
            progress.container = UserBucket::open(request, &folder).await?;
        }
    }
    progress.finish(&folder).await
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

impl DeleteProgress<'_> {
    fn confirmation(&self, folder: &Folder) -> Stage {
        if self.deletes_container {
            let contents = contents(&self.container);
            return Stage::Container { name: name(folder.container.as_str()), contents };
        }
        Stage::Names {
            names: self.selection.iter().map(|entry| entry.label(folder)).collect(),
            effect: effect(&self.container),
        }
    }

    /// Deletes one batch: the leading selected objects, or else a page of the first selected folder.
    async fn step(&mut self) -> Result<()> {
        let is_marker_pass = self.deletes_container && self.selection.len() == 1;
        if is_marker_pass && self.failed > 0 {
            self.selection.clear();
        }
        let batch_size =
            if VersionArchive::of(&self.container).is_some() { ARCHIVE_BATCH } else { BATCH };
        let mut batch: Vec<(ObjectName, Which)> = Vec::new();
        while let Some(SelectedEntry::Object(name)) =
            self.selection.front().filter(|_| batch.len() < batch_size as usize)
        {
            batch.push((name.parse()?, Which::Current));
            self.selection.pop_front();
        }
        if let (true, Some(SelectedEntry::Folder(prefix))) =
            (batch.is_empty(), self.selection.front())
        {
            let list =
                self.request.client().list_objects(&self.container.account, &self.container.name);
            let page = list
                .prefix(prefix)
                .versions(self.deletes_container)
                .resume(self.after.clone())
                .limit(batch_size)
                .await?;
            let entries = page.items.into_iter().filter_map(ListedName::entry);
            let entries =
                entries.filter(|entry| !self.deletes_container || entry.marker == is_marker_pass);
            batch.extend(
                entries.map(|entry| {
                    (entry.name, self.deletes_container.then_some(entry.version).into())
                }),
            );
            if page.next.is_none() {
                self.selection.pop_front();
            }
            self.after = page.next.unwrap_or_default();
        }
        if self.deletes_container {
            batch.retain(|(name, _)| {
                let Err(error) = self.container.check_version_deletion(name) else { return true };
                (self.failed, self.last_error) = (self.failed.saturating_add(1), error.text);
                false
            });
        }
        if batch.is_empty() {
            return Ok(());
        }
        self.request
            .wait_for_rate_limit(&self.container.account, Some(&self.container.name))
            .await?;
        for outcome in Box::pin(self.delete_batch(batch)).await? {
            match outcome {
                Ok(()) => self.deleted = self.deleted.saturating_add(1),
                Err(error) if error.kind == ErrorKind::NotFound => {}
                Err(error) if error.kind == ErrorKind::Indeterminate => return Err(error),
                Err(error) => {
                    (self.failed, self.last_error) = (self.failed.saturating_add(1), error.text)
                }
            }
        }
        Ok(())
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

    async fn finish(&self, folder: &Folder) -> HandlerResult {
        let deleted = format_count(self.deleted, "object");
        if !self.selection.is_empty() {
            let numbers =
                [Some(self.deleted), Some(self.failed), self.after.1.map(|version| version.0)];
            let [deleted_count, failed_count, version] =
                numbers.map(|number| number.map(|number| number.to_string()).unwrap_or_default());
            let state = [
                ("sure", "yes"),
                ("typed", self.request.text("typed")),
                ("after", &self.after.0),
                ("version", &version),
                ("gone", &deleted_count),
                ("kept", &failed_count),
                ("why", &self.last_error),
            ];
            return self.page(folder, Stage::Round { deleted }, &state);
        }
        if self.failed > 0 {
            let (remaining, error) =
                (format_count(self.failed, "object"), prose(&sentence(&self.last_error)));
            return self.page(folder, Stage::Incomplete { deleted, remaining, error }, &[]);
        }
        if !self.deletes_container {
            return reply::redirect(&folder.link("folder", &[]));
        }
        self.request.wait_for_rate_limit(&folder.account, None).await?;
        self.request.client().delete_container(&folder.account, &folder.container).await?;
        self.request.gateway.invalidate_bucket(&folder.account, &folder.container);
        reply::redirect(&link("files", &[("account", folder.account.as_str())]))
    }

    fn page(&self, folder: &Folder, stage: Stage, state: &[(&str, &str)]) -> HandlerResult {
        let whole = [("whole", if self.deletes_container { "yes" } else { "" })];
        let deletion = DeletePage {
            crumbs: crumbs(folder.breadcrumbs()),
            action: folder.link("delete", &[&whole, state].concat()),
            back: folder.link("folder", &[]),
            question: self.deletes_container.then(|| folder.link("delete", &whole)),
            values: self.selection.iter().map(SelectedEntry::form_value).collect(),
            stage,
        };
        reply::page(Section::Files, "Delete", &deletion)
    }
}
