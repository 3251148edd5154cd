//! Copies and moves between two URLs, of one object or of a folder.

use super::{
    copy::{self, CopyOptions},
    folder,
    location::ObjectUrl,
    rename,
    report::{Change, FolderReport, Outcome, Verb},
};
use crate::{
    command::data::object::{Exclusions, ObjectContext},
    failure::usage,
};
use client::Error;
use futures::{StreamExt, TryStreamExt, stream};
use model::{Condition, Object, ObjectEntry};

/// The default number of objects in progress. They mostly wait for commits, which concurrent ones share.
const DEFAULT_JOBS: u16 = 8;

#[derive(Clone, Copy)]
pub enum Operation {
    Copy,
    Move { overwrite: bool },
}

/// A copy or a move within the store.
#[derive(Clone, Copy)]
pub struct StoreTransfer<'a> {
    pub context: &'a ObjectContext,
    pub operation: Operation,
    pub dry_run: bool,
}

impl StoreTransfer<'_> {
    pub async fn object(&self, from: &ObjectUrl, to: &ObjectUrl) -> anyhow::Result<()> {
        match self.apply(from, to, false).await {
            Ok(_) => Ok(self.change(from, to).show(self.context.output)?),
            Err(error) => Err(self.explain(from, to, error).await),
        }
    }

    /// Transfers the contents of the folder `from` into the folder `to`.
    pub async fn folder(
        &self,
        (from, to): (&ObjectUrl, &ObjectUrl),
        exclusions: &Exclusions,
        jobs: Option<u16>,
    ) -> anyhow::Result<()> {
        if from.contains(to) {
            return Err(usage!("the target {to} is within the source {from}: choose another one"));
        }
        let mut report = FolderReport::new(self.verb(), self.dry_run, self.context.output);
        let jobs = jobs.unwrap_or(DEFAULT_JOBS).into();
        let ending = self.pages((from, to), exclusions, jobs, &mut report).await;
        match report.finish(ending) {
            Ok(()) => Ok(()),
            Err(error) => Err(self.explain(from, to, error).await),
        }
    }

    async fn pages(
        &self,
        (from, to): (&ObjectUrl, &ObjectUrl),
        exclusions: &Exclusions,
        jobs: usize,
        report: &mut FolderReport,
    ) -> anyhow::Result<()> {
        let mut pages = folder::pages(folder::listing(self.context, from), from, exclusions);
        while let Some(page) = pages.try_next().await? {
            let work = Vec::from_iter(page.iter().map(|entry| {
                let bytes = folder::size_of_entry(entry);
                let mut progress = report.progress.begin(bytes);
                async move {
                    let name = from.relative(&entry.name);
                    let (source, target) = (from.join(name), to.join(name));
                    let mut transfer = *self;
                    if folder::may_serve_excluded(entry, exclusions) {
                        transfer.operation = Operation::Copy;
                    }
                    let result = Box::pin(transfer.entry(from, entry, &source, &target)).await;
                    progress.advance(bytes);
                    (self.change(&source, &target), bytes, result)
                }
            }));
            let mut results = stream::iter(work).buffer_unordered(jobs);
            while let Some((change, bytes, result)) = results.next().await {
                report.record(change, bytes, result)?;
            }
        }
        if report.is_empty() { Err(folder::nothing_matches(from)) } else { Ok(()) }
    }

    /// Transfers one listed object of the folder `source_folder`.
    async fn entry(
        &self,
        source_folder: &ObjectUrl,
        entry: &ObjectEntry,
        from: &ObjectUrl,
        to: &ObjectUrl,
    ) -> anyhow::Result<Outcome> {
        // Such a target could replace another source, and a repeated command would take it for one.
        if source_folder.contains(to) {
            anyhow::bail!("its target {to} is within the source: go through another folder");
        }
        if to.key.is_empty() && entry.size == 0 {
            return self.folder_marker(from, entry).await;
        }
        self.apply(from, to, true).await
    }

    /// The empty object that stands for the source folder needs no copy if the target is a whole bucket.
    async fn folder_marker(&self, url: &ObjectUrl, entry: &ObjectEntry) -> anyhow::Result<Outcome> {
        if self.verb() == Verb::Copy {
            return Ok(Outcome::Unchanged);
        }
        if !self.dry_run {
            let ObjectContext { client, account, .. } = self.context;
            let removal = client.remove_object(account, &url.bucket, &entry.name);
            removal.condition(Condition::Size(0)).await?;
        }
        Ok(Outcome::Changed)
    }

    async fn apply(
        &self,
        from: &ObjectUrl,
        to: &ObjectUrl,
        skips_equal: bool,
    ) -> anyhow::Result<Outcome> {
        let context = self.context;
        match self.operation {
            Operation::Move { overwrite } if self.dry_run => {
                let source = copy::show(context, from).await?;
                rename::target_conditions(context, &source, to, overwrite).await?;
            }
            Operation::Move { overwrite } => {
                rename::move_object(context, from, to, overwrite).await?;
            }
            Operation::Copy => {
                let source = copy::show(context, from).await?;
                let target = copy::show_target(context, to).await?;
                let is_current = |target: Object| {
                    copy::is_copy_of(&target, &source) && target.entry.delete_at.is_none()
                };
                if skips_equal && target.is_some_and(is_current) {
                    return Ok(Outcome::Unchanged);
                }
                if !self.dry_run {
                    copy::copy_object(context, (from, &source), to, CopyOptions::default()).await?;
                }
            }
        }
        Ok(Outcome::Changed)
    }

    fn verb(&self) -> Verb {
        match self.operation {
            Operation::Copy => Verb::Copy,
            Operation::Move { .. } => Verb::Move,
        }
    }

    fn change(&self, from: &ObjectUrl, to: &ObjectUrl) -> Change {
        Change::new(self.verb(), from, self.dry_run).with_target(to)
    }

    /// Explains an error for the side that it concerns.
    async fn explain(
        &self,
        from: &ObjectUrl,
        to: &ObjectUrl,
        error: anyhow::Error,
    ) -> anyhow::Error {
        let ObjectContext { client, account, .. } = self.context;
        let lacks_target = matches!(error.downcast_ref(), Some(Error::NoSuchContainer(_)))
            && matches!(
                client.show_container(account, &to.bucket).await,
                Err(Error::NoSuchContainer(_))
            );
        folder::explain(self.context, if lacks_target { to } else { from }, error).await
    }
}
