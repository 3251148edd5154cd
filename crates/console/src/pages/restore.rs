//! Restoring deleted objects and folders: a confirmation, then time-limited rounds of one request each.

use crate::{
    bucket::{Scope, UserBucket},
    failure::{ConsoleError, Result},
    format::{format_count, sentence},
    links::Folder,
    markup::{Markup, prose},
    navigation::Section,
    pages::components::crumbs,
    reply::{self, HandlerResult},
    request::UserRequest,
    selection::{ROUND_DURATION, SelectedEntry},
};
use askama::Template;
use client::{Condition, ErrorKind, ListedName, ObjectName, types::AuthoredEntry};
use futures::{TryStreamExt, future::join_all};
use model::Action;
use std::collections::VecDeque;
use tokio::time::Instant;

/// The number of objects that are restored at a time.
const BATCH: u32 = 32;

#[derive(Template)]
#[template(path = "restore.html")]
struct RestorePage {
    crumbs: Markup,
    action: String,
    back: String,
    values: Vec<String>,
    stage: Stage,
}

enum Stage {
    Names {
        names: Vec<(Markup, bool)>,
    },
    /// A round has finished, and more remain.
    Round {
        restored: String,
    },
    /// `failure` has the number of objects that are still deleted, and the last error.
    Done {
        restored: String,
        failure: Option<(String, Markup)>,
    },
}

/// The progress of a restore, which each round passes to the next.
struct RestoreProgress<'a> {
    request: &'a UserRequest,
    folder: Folder,
    selection: VecDeque<SelectedEntry>,
    /// The listing marker within the first selected folder.
    after: String,
    restored: u64,
    failed: u64,
    last_error: String,
}

/// Asks for confirmation, or runs one round.
pub async fn restore(request: &UserRequest) -> HandlerResult {
    let folder = request.folder()?;
    UserBucket::open(request, &folder).await?.require(Action::PutObject, Scope::Any)?;
    let mut progress = RestoreProgress {
        selection: SelectedEntry::from_request(request)?.into(),
        after: request.text("after").to_owned(),
        restored: request.optional("restored")?.unwrap_or(0),
        failed: request.optional("failed")?.unwrap_or(0),
        last_error: request.text("why").to_owned(),
        request,
        folder,
    };
    if !request.query.has("sure") {
        let names = progress.selection.iter().map(|entry| entry.label(&progress.folder)).collect();
        return progress.page(Stage::Names { names });
    }
    let deadline = Instant::now() + ROUND_DURATION;
    while !progress.selection.is_empty() && Instant::now() < deadline {
        Box::pin(progress.step()).await?;
    }
    progress.page(progress.stage())
}

impl RestoreProgress<'_> {
    /// Restores one batch.
    async fn step(&mut self) -> Result<()> {
        // The user's session may have ended since the last batch.
        self.request.user.current(&self.request.gateway).await?;
        let names = self.next_batch().await?;
        let outcomes = join_all(names.iter().map(|name| self.restore_object(name))).await;
        for outcome in outcomes {
            match outcome {
                Ok(true) => self.restored = self.restored.saturating_add(1),
                Ok(false) => {}
                Err(error) if error.kind == ErrorKind::Indeterminate => return Err(error),
                Err(error) => {
                    self.failed = self.failed.saturating_add(1);
                    self.last_error = error.text;
                }
            }
        }
        Ok(())
    }

    /// The first selected object, or a page of the deleted names in the first selected folder.
    async fn next_batch(&mut self) -> Result<Vec<ObjectName>> {
        let prefix = match self.selection.pop_front() {
            Some(SelectedEntry::Folder(prefix)) => prefix,
            Some(SelectedEntry::Object(name)) => return Ok(vec![name.parse()?]),
            None => return Ok(Vec::new()),
        };
        let list = self.request.client().list_objects(&self.folder.account, &self.folder.container);
        let list = list.prefix(prefix.as_str()).marker(self.after.as_str());
        let page = list.deleted(true).limit(BATCH).page().await?;
        if page.next.is_some() {
            self.selection.push_front(SelectedEntry::Folder(prefix));
        }
        self.after = page.next.unwrap_or_default().0;
        Ok(page.items.into_iter().filter_map(ListedName::entry).map(|entry| entry.name).collect())
    }

    /// Makes the version current that was current last. Returns false if the object is not deleted.
    async fn restore_object(&self, name: &ObjectName) -> Result<bool> {
        let Folder { account, container, .. } = &self.folder;
        let client = self.request.client();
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
                return Ok(false);
            }
            last = last.max(Some((timeline.recency(entry.version), entry.version)));
        }
        let Some((_, version)) = last else {
            let text = format!("{name} cannot be restored, because no version of it is left");
            return Err(ConsoleError::new(ErrorKind::NotFound, &text));
        };
        self.request.wait_for_rate_limit(account, Some(container)).await?;
        let make_current = client.make_current(account, container, name, version);
        match make_current.condition(Condition::Absent).await {
            Ok(_) => Ok(true),
            // A client has written the object meanwhile.
            Err(error) if error.kind() == ErrorKind::Precondition => Ok(false),
            Err(error) => Err(error.into()),
        }
    }

    fn stage(&self) -> Stage {
        let restored = format_count(self.restored, "object");
        if !self.selection.is_empty() {
            return Stage::Round { restored };
        }
        let failure = (self.failed > 0)
            .then(|| (format_count(self.failed, "object"), prose(&sentence(&self.last_error))));
        Stage::Done { restored, failure }
    }

    fn page(&self, stage: Stage) -> HandlerResult {
        let [restored, failed] = [self.restored, self.failed].map(|count| count.to_string());
        let state = [
            ("sure", "yes"),
            ("after", self.after.as_str()),
            ("restored", restored.as_str()),
            ("failed", failed.as_str()),
            ("why", self.last_error.as_str()),
        ];
        let page = RestorePage {
            crumbs: crumbs(self.folder.breadcrumbs()),
            action: self.folder.link("restore", &state),
            back: self.folder.link("folder", &[]),
            values: self.selection.iter().map(SelectedEntry::form_value).collect(),
            stage,
        };
        reply::page(Section::Files, "Restore", &page)
    }
}
