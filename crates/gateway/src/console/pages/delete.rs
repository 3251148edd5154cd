//! Deleting names, folders and containers: first a question, then rounds of a bounded time.

use crate::{
    console::{
        call::Call,
        failure::{Failure, Result},
        links::{Folder, link},
        names::{Markup, name, prose},
        pages::pieces::crumbs,
        reply::{self, Outcome, Section},
        selection::Chosen,
        words::{count, human, sentence},
    },
    objects::{
        archive::{Archive, Mode},
        delete::delete_many,
    },
};
use askama::Template;
use client::{Container, ErrorKind, ListedName, ObjectName, Version, Versioning, Which};
use model::Right;
use std::{collections::VecDeque, time::Duration};
use tokio::time::Instant;

/// One request deletes for so long.
const ROUND: Duration = Duration::from_secs(10);

/// Names in one call.
const BATCH: u32 = 1000;

/// The same where each takes several calls.
const ARCHIVE_BATCH: u32 = 50;

#[derive(Template)]
#[template(path = "delete.html")]
struct Deletion {
    crumbs: Markup,
    action: String,
    back: String,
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
    /// Some are gone, and more are to come.
    Round {
        gone: String,
    },
    /// The work has ended, and some were refused.
    Refused {
        gone: String,
        kept: String,
        why: Markup,
    },
}

/// The state that a round hands to the next.
struct Sweep<'a> {
    call: &'a Call,
    container: Container,
    /// Whether the container goes too. It is then swept twice: for its versions, and for its delete markers.
    /// Those stay if a version does, which would otherwise be seen again.
    is_whole: bool,
    chosen: VecDeque<Chosen>,
    /// The last entry that was done in the first of the chosen.
    after: (String, Option<Version>),
    gone: u64,
    kept: u64,
    why: String,
}

/// Asks, or deletes for a round.
pub async fn delete(call: &Call) -> Outcome {
    call.need(Right::Write)?;
    let (folder, is_whole) = (call.folder()?, call.query.has("whole"));
    let container = call.container(&folder).await?;
    let mut sweep = Sweep {
        chosen: match is_whole && !call.query.has("chosen") {
            true => vec![Chosen::Folder(String::new()); 2].into(),
            false => Chosen::all(call)?.into(),
        },
        after: (call.text("after").to_owned(), call.optional("version")?.map(Version)),
        gone: call.optional("gone")?.unwrap_or(0),
        kept: call.optional("kept")?.unwrap_or(0),
        why: call.text("why").to_owned(),
        call,
        container,
        is_whole,
    };
    if !call.query.has("sure") {
        return sweep.page(&folder, sweep.question(&folder), &[("sure", "yes")]);
    }
    if is_whole
        && contents(&sweep.container).is_some()
        && call.text("typed") != folder.container.as_str()
    {
        return Err(Failure::invalid("that is not the container's name, so nothing was deleted"));
    }
    let end = Instant::now() + ROUND;
    while !sweep.chosen.is_empty() && Instant::now() < end {
        Box::pin(sweep.step()).await?;
    }
    sweep.finish(&folder).await
}

/// All that goes with a container; none if it is empty.
fn contents(container: &Container) -> Option<String> {
    let Container { objects, bytes, uploading, .. } = *container;
    let open = (uploading > 0).then(|| format!(", and open uploads of {}", human(uploading)));
    (objects > 0 || uploading > 0).then(|| {
        format!("{}, {}{}", count(objects, "object"), human(bytes), open.unwrap_or_default())
    })
}

/// The fate of deleted objects.
fn effect(container: &Container) -> &'static str {
    match (Archive::of(container).map(|archive| archive.mode), container.versioning) {
        (Some(Mode::Stack), _) => {
            "That cannot be undone. Swift keeps an archive of this container: where that has an older \
             version, it takes the object's place, and the name stays."
        }
        (Some(Mode::History), _) => "Swift keeps an archive of this container: they move there.",
        (None, Versioning::Unlimited | Versioning::Keep(_) | Versioning::Newest(2..)) => {
            "The container keeps their versions: tick “deleted ones too” to find them again."
        }
        (None, _) => "That cannot be undone.",
    }
}

impl Sweep<'_> {
    fn question(&self, folder: &Folder) -> Stage {
        if self.is_whole {
            let contents = contents(&self.container);
            return Stage::Container { name: name(folder.container.as_str()), contents };
        }
        let shown = |it: &Chosen| {
            (
                name(it.name().strip_prefix(&folder.prefix).unwrap_or(it.name())),
                matches!(it, Chosen::Folder(_)),
            )
        };
        Stage::Names {
            names: self.chosen.iter().map(shown).collect(),
            effect: effect(&self.container),
        }
    }

    /// Deletes a page of the first folder, or else the objects before it.
    async fn step(&mut self) -> Result<()> {
        let is_second = self.is_whole && self.chosen.len() == 1;
        if is_second && self.kept > 0 {
            self.chosen.clear();
        }
        let most = if Archive::of(&self.container).is_some() { ARCHIVE_BATCH } else { BATCH };
        let mut batch: Vec<(ObjectName, Which)> = Vec::new();
        while let Some(Chosen::Object(name)) =
            self.chosen.front().filter(|_| batch.len() < most as usize)
        {
            batch.push((name.parse()?, Which::Current));
            self.chosen.pop_front();
        }
        if let (true, Some(Chosen::Folder(prefix))) = (batch.is_empty(), self.chosen.front()) {
            let list =
                self.call.client().list_objects(&self.container.account, &self.container.name);
            let page = list
                .prefix(prefix)
                .versions(self.is_whole)
                .resume(self.after.clone())
                .limit(most)
                .await?;
            let entries = page.items.into_iter().filter_map(ListedName::entry);
            let entries = entries.filter(|it| !self.is_whole || it.marker == is_second);
            batch.extend(entries.map(|it| (it.name, self.is_whole.then_some(it.version).into())));
            if page.next.is_none() {
                self.chosen.pop_front();
            }
            self.after = page.next.unwrap_or_default();
        }
        if batch.is_empty() {
            return Ok(());
        }
        for outcome in
            delete_many(&self.call.writer(&self.container)?, &self.container, batch).await?
        {
            match outcome {
                Ok(_) => self.gone = self.gone.saturating_add(1),
                Err(error) if error.is_absent() => {}
                Err(error) if error.kind() == ErrorKind::Indeterminate => return Err(error.into()),
                Err(error) => {
                    (self.kept, self.why) = (self.kept.saturating_add(1), error.to_string())
                }
            }
        }
        Ok(())
    }

    async fn finish(&self, folder: &Folder) -> Outcome {
        let gone = count(self.gone, "object");
        if !self.chosen.is_empty() {
            let numbers = [Some(self.gone), Some(self.kept), self.after.1.map(|version| version.0)];
            let [so_far, kept, version] =
                numbers.map(|it| it.map(|it| it.to_string()).unwrap_or_default());
            let state = [
                ("sure", "yes"),
                ("typed", self.call.text("typed")),
                ("after", &self.after.0),
                ("version", &version),
                ("gone", &so_far),
                ("kept", &kept),
                ("why", &self.why),
            ];
            return self.page(folder, Stage::Round { gone }, &state);
        }
        if self.kept > 0 {
            let (kept, why) = (count(self.kept, "object"), prose(&sentence(&self.why)));
            return self.page(folder, Stage::Refused { gone, kept, why }, &[]);
        }
        if !self.is_whole {
            return reply::see(&folder.link("folder", &[]));
        }
        self.call.client().delete_container(&folder.account, &folder.container).await?;
        self.call.gateway.forget_bucket(&folder.account, &folder.container);
        reply::see(&link("files", &[("account", folder.account.as_str())]))
    }

    fn page(&self, folder: &Folder, stage: Stage, state: &[(&str, &str)]) -> Outcome {
        let whole = [("whole", if self.is_whole { "yes" } else { "" })];
        let deletion = Deletion {
            crumbs: crumbs(folder.levels()),
            action: folder.link("delete", &[&whole, state].concat()),
            back: folder.link("folder", &[]),
            values: self.chosen.iter().map(Chosen::value).collect(),
            stage,
        };
        reply::page(Section::Files, "Delete", &deletion)
    }
}
