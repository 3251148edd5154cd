//! Copies and moves between two URLs, of one object or of a folder.

use super::{
    folder,
    location::ObjectUrl,
    report::{Change, FolderReport, Outcome, Verb},
};
use crate::{
    command::data::object::{Exclusions, ObjectContext},
    failure::usage,
};
use client::{Error, InContainer, Overwrite, requests::FolderTransfer};
use futures::{StreamExt, TryStreamExt, stream};
use model::ObjectEntry;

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
    /// Before a move, check the source with [`client::requests::References`].
    pub async fn object(&self, from: &ObjectUrl, to: &ObjectUrl) -> anyhow::Result<()> {
        match self.apply(from, to).await {
            Ok(()) => Ok(self.change(from, to).show(self.context.output)?),
            Err(error) => Err(self.explain(from, to, error).await),
        }
    }

    /// Transfers the contents of the folder `from` into the folder `to`. `afterwards` adds to the report, unless the
    /// transfer was cut short.
    pub async fn folder(
        &self,
        (from, to): (&ObjectUrl, &ObjectUrl),
        exclusions: &Exclusions,
        jobs: Option<u16>,
        afterwards: impl AsyncFnOnce(&mut FolderReport) -> anyhow::Result<()>,
    ) -> anyhow::Result<()> {
        let transfer =
            FolderTransfer::new(&self.bucket(from), &from.key, &self.bucket(to), &to.key)
                .map_err(|error| usage!("{error}"))?
                .overwrite(self.overwrite())
                .dry_run(self.dry_run);
        let mut report = FolderReport::new(self.verb(), self.dry_run, self.context.output);
        let jobs = jobs.map_or(FolderTransfer::JOBS, usize::from);
        let mut ending = self.pages(&transfer, (from, to), exclusions, jobs, &mut report).await;
        if ending.is_ok() {
            ending = afterwards(&mut report).await;
        }
        match report.finish(ending) {
            Ok(()) => Ok(()),
            Err(error) => Err(self.explain(from, to, error).await),
        }
    }

    async fn pages(
        &self,
        transfer: &FolderTransfer,
        (from, to): (&ObjectUrl, &ObjectUrl),
        exclusions: &Exclusions,
        jobs: usize,
        report: &mut FolderReport,
    ) -> anyhow::Result<()> {
        let mut pages = folder::pages(transfer.list(), from, exclusions);
        while let Some(page) = pages.try_next().await? {
            let work = Vec::from_iter(page.iter().map(|entry| {
                let bytes = folder::size_of_entry(entry);
                let mut progress = report.progress.begin(bytes);
                async move {
                    let name = from.relative(&entry.name);
                    let (source, target) = (from.join(name), to.join(name));
                    let result = self.entry(transfer, from, entry, exclusions).await;
                    progress.advance(bytes);
                    let result = result.map_err(|error| self.advise(error, &target));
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

    async fn entry(
        &self,
        transfer: &FolderTransfer,
        from: &ObjectUrl,
        entry: &ObjectEntry,
        exclusions: &Exclusions,
    ) -> Result<Outcome, Error> {
        let is_move = self.verb() == Verb::Move;
        if is_move && !folder::serves_excluded(self.context, from, entry, exclusions).await? {
            return transfer.move_entry(entry).await.map(|()| Outcome::Changed);
        }
        // The folder's marker that a move leaves for excluded files is copied as `cp` would, but has not moved.
        let is_copied = transfer.clone().overwrite(Overwrite::Always).copy_entry(entry).await?;
        Ok(if is_copied && !is_move { Outcome::Changed } else { Outcome::Unchanged })
    }

    async fn apply(&self, from: &ObjectUrl, to: &ObjectUrl) -> anyhow::Result<()> {
        let (bucket, account) = (self.bucket(from), &self.context.account);
        let (source, target) = (from.object()?, to.object()?);
        let copy = bucket.copy_object(&source, &target);
        let copy = copy.to_container(account, &to.bucket).overwrite(self.overwrite());
        let rename = bucket.rename_object(&source, &target).references_checked();
        let rename = rename.to_container(account, &to.bucket).overwrite(self.overwrite());
        let failures = match self.operation {
            Operation::Copy if self.dry_run => copy.check().await.map(|()| Vec::new()),
            Operation::Copy => copy.await.map(|copied| copied.failures),
            Operation::Move { .. } if self.dry_run => rename.check().await.map(|()| Vec::new()),
            Operation::Move { .. } => rename.await.map(|copied| copied.failures),
        };
        for failure in failures.map_err(|error| self.advise(error, to))? {
            self.context.output.note(&format!("note: {failure}"));
        }
        Ok(())
    }

    fn bucket(&self, url: &ObjectUrl) -> InContainer {
        self.context.client.container(&self.context.account, &url.bucket)
    }

    fn overwrite(&self) -> Overwrite {
        match self.operation {
            Operation::Copy | Operation::Move { overwrite: true } => Overwrite::Always,
            Operation::Move { overwrite: false } => Overwrite::IfEqual,
        }
    }

    /// Names the option that replaces a target which is in the way.
    fn advise(&self, error: Error, target: &ObjectUrl) -> anyhow::Error {
        match error {
            Error::AlreadyExists(error) if self.overwrite() == Overwrite::IfEqual => {
                let message = format!("{target} exists: add --overwrite to replace it");
                model::Error::new(error.kind, error.subject, message).into()
            }
            error => error.into(),
        }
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
