//! `cairn object save -r`: objects become the files of a directory.

use super::{
    DEFAULT_JOBS, Direction, Outcome, Planned, Report, Tree, hash,
    listed::Listed,
    markers, run_tree,
    stored::Stored,
    target::{Below, Target, There, set_mtime},
    time::{Changed, Mtime},
};
use crate::{
    arguments::GetArgs,
    command::{given, object::Place},
    failure::usage,
    output::{Transfer, Transfers},
};
use anyhow::Context;
use bytes::Bytes;
use client::{Client, Error, SparseFile};
use futures::{StreamExt, TryStreamExt, stream::BoxStream};
use gateway::whole::{self, Kind, Unreadable};
use model::{AccountName, ContainerName, ErrorKind, ObjectEntry};
use std::{fs::File, path::PathBuf, sync::Arc};
use tokio::sync::mpsc;

/// What all objects have in common.
struct Down {
    client: Client,
    account: AccountName,
    container: ContainerName,
    checksum: bool,
    target: Arc<Target>,
}

pub async fn run(place: &Place, args: GetArgs) -> anyhow::Result<()> {
    let directory = PathBuf::from(&args.object);
    if directory.is_file() {
        return Err(usage!("{} is a file; name a directory", directory.display()));
    }
    let container = given::container(&args.container)?;
    let prefix = super::prefix(args.tree.prefix.as_deref())?;
    // Nothing is created for a container that is not there.
    let mut listed = Listed::new(&place.client, &place.account, &container, &prefix);
    let first = listed.next().await?;
    let opened = directory.clone();
    let target = Arc::new(super::blocking(move || Target::open(&opened)).await?);
    let transfers = Transfers::new(place.output);
    let tree = Tree {
        direction: Direction::Down,
        account: &place.account,
        container: &container,
        directory: &directory,
        jobs: args.tree.jobs.unwrap_or(DEFAULT_JOBS),
        output: place.output,
        transfers: transfers.clone(),
    };
    let down = Arc::new(Down {
        client: place.client.clone(),
        account: place.account.clone(),
        container: container.clone(),
        checksum: args.tree.checksum,
        target: target.clone(),
    });
    let done =
        run_tree(&tree, |planned| plan(down, first, listed, prefix, transfers, planned)).await;
    super::blocking(move || target.finish()).await?;
    done
}

async fn plan(
    down: Arc<Down>,
    first: Option<ObjectEntry>,
    mut listed: Listed,
    prefix: String,
    transfers: Transfers,
    planned: mpsc::Sender<Planned>,
) -> anyhow::Result<()> {
    let mut clashes = Clashes::default();
    let mut next = first;
    while let Some(entry) = next {
        let name = entry.name.as_str().strip_prefix(&prefix).unwrap_or_default();
        let is_directory = markers::is_directory(&entry);
        let clash = clashes.with(name, !is_directory);
        let path = if is_directory { name.strip_suffix('/').unwrap_or(name) } else { name };
        let told = |outcome| {
            let object = Some(entry.name.as_str().to_owned());
            Planned::Told(Report { object, file: None, outcome })
        };
        let refused = |why: &str| told(Outcome::Failed(anyhow::anyhow!("{why}")));
        let plan = if is_directory && (path.is_empty() || clash.is_some()) {
            told(Outcome::Passed("it marks a directory"))
        } else if entry.drained {
            told(Outcome::Passed("it was drained: its bytes are gone"))
        } else if let Some(file) = clash {
            refused(&format!("{file} is an object too, so it cannot be a directory"))
        } else {
            match Below::parse(path) {
                Err(why) => refused(why),
                Ok(below) if is_directory => {
                    Planned::Work(Box::pin(down.clone().make_directory(entry, below)))
                }
                Ok(below) => {
                    let transfer = transfers.begin(whole::listed(&entry).0.size);
                    Planned::Work(Box::pin(down.clone().fetch(entry, below, transfer)))
                }
            }
        };
        if planned.send(plan).await.is_err() {
            break;
        }
        next = listed.next().await?;
    }
    Ok(())
}

/// Whether an object is not there any more.
fn is_gone(error: &anyhow::Error) -> bool {
    matches!(error.downcast_ref::<Error>(), Some(Error::NoSuchObject(_)))
        || error.downcast_ref::<Unreadable>().is_some_and(|e| e.kind() == ErrorKind::NotFound)
}

/// Names of files so far that the next ones may begin with.
#[derive(Default)]
struct Clashes(Vec<String>);

impl Clashes {
    /// Takes in the next name of a listing, of a file or of a directory; the name of a file, if
    /// there was one, that would have to be a directory for it.
    fn with(&mut self, name: &str, is_file: bool) -> Option<String> {
        // All names that begin with a name follow it closely.
        while self.0.last().is_some_and(|last| !name.starts_with(last.as_str())) {
            self.0.pop();
        }
        let within = |file: &&String| name[file.len()..].starts_with('/');
        let clash = self.0.iter().find(within).cloned();
        if is_file {
            self.0.push(name.to_owned());
        }
        clash
    }
}

impl Down {
    async fn make_directory(self: Arc<Self>, entry: ObjectEntry, below: Below) -> Report {
        let file = self.target.path_of(&below);
        let target = self.target.clone();
        let outcome = match super::blocking(move || target.make_directory(below)).await {
            Ok(true) => Outcome::Moved(0),
            Ok(false) => Outcome::Unchanged(0),
            Err(error) => Outcome::Failed(error),
        };
        Report { object: Some(entry.name.as_str().to_owned()), file: Some(file), outcome }
    }

    async fn fetch(
        self: Arc<Self>,
        entry: ObjectEntry,
        below: Below,
        transfer: Transfer,
    ) -> Report {
        let object = entry.name.as_str().to_owned();
        let file = self.target.path_of(&below);
        let outcome = match self.outcome(entry, below, transfer).await {
            Ok(outcome) => outcome,
            Err(error) if is_gone(&error) => Outcome::Passed("it was deleted meanwhile"),
            Err(error) => Outcome::Failed(error),
        };
        Report { object: Some(object), file: Some(file), outcome }
    }

    async fn outcome(
        &self,
        entry: ObjectEntry,
        below: Below,
        mut transfer: Transfer,
    ) -> anyhow::Result<Outcome> {
        let place = (&self.account, &self.container);
        let stored = Stored::find(&self.client, place, &entry, true).await?;
        let (target, looked) = (self.target.clone(), below.clone());
        match super::blocking(move || target.look(&looked)).await? {
            There::Nothing => {}
            There::Other => anyhow::bail!("what has its name here is no file, and stays"),
            There::File(file) => {
                if let Some(bytes) = self.is_same(&stored, file).await? {
                    return Ok(Outcome::Unchanged(bytes));
                }
            }
        }
        let (mut parts, mtime): (BoxStream<'_, anyhow::Result<Bytes>>, _) = match stored.elsewhere {
            Some(whole) => {
                let all = 0..whole.size.unwrap_or(u64::MAX);
                (whole.read(vec![all]).err_into().boxed(), stored.changed.at)
            }
            None => {
                let get = self.client.get_object(&self.account, &self.container, &entry.name);
                let download = get.await?;
                let object = download.object();
                let is_itself = Kind::of(&object.entry, &object.properties).is_none();
                anyhow::ensure!(is_itself, "it was replaced meanwhile; save it again");
                let changed = Changed::of(&object.entry, Some(&object.properties));
                (download.err_into().boxed(), changed.at)
            }
        };
        let target = self.target.clone();
        let (file, partial) = super::blocking(move || Ok(target.create()?)).await?;
        let mut writer = SparseFile::new(file);
        let mut bytes = 0;
        while let Some(part) = parts.next().await {
            let part = part?;
            writer.write(&part).await.context("it cannot be written")?;
            bytes += part.len() as u64;
            transfer.advance(part.len() as u64);
        }
        let file = writer.finish().await.context("it cannot be written")?;
        let target = self.target.clone();
        let placed = super::blocking(move || target.place(&file, partial, &below, mtime));
        placed.await.context("it cannot be written")?;
        Ok(Outcome::Moved(bytes))
    }

    /// The bytes of a file that has the content of an object: by its size and time, else by its size
    /// and hash.
    async fn is_same(&self, stored: &Stored, file: File) -> anyhow::Result<Option<u64>> {
        let seen = file.metadata()?;
        if stored.size != Some(seen.len()) {
            return Ok(None);
        }
        let changed = stored.changed;
        if !self.checksum && changed.is_proof && Mtime::of(&seen) == changed.at {
            return Ok(stored.size);
        }
        let Some(hash) = stored.hash else { return Ok(None) };
        super::blocking(move || {
            let same = hash::of(&file)?.as_bytes() == &hash.0;
            if same && Mtime::of(&file.metadata()?) == Mtime::of(&seen) {
                // The next run need not read it. A file of somebody else keeps its time.
                let _ = set_mtime(&file, changed.at);
            }
            Ok(same.then_some(seen.len()))
        })
        .await
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_that_must_be_file_and_directory_is_found() {
        let mut names = ["a", "a-", "a/b", "a/b/c", "a/d", "b", "b/", "c!", "c/x", "c/x/y", "c/xy"];
        names.sort();
        let told = |directory: &str| -> Vec<_> {
            let mut clashes = Clashes::default();
            let told = names.iter().filter_map(|n| Some((*n, clashes.with(n, *n != directory)?)));
            told.collect()
        };
        let expected = [("a/b", "a"), ("a/b/c", "a"), ("a/d", "a"), ("b/", "b"), ("c/x/y", "c/x")];
        let expected = expected.map(|(name, file)| (name, file.to_owned()));
        assert_eq!(told(""), expected);
        assert_eq!(told("c/x"), expected[..4]);
        assert_eq!(told("a"), [&[("a/b/c", "a/b".to_owned())], &expected[3..]].concat());
    }
}
