//! `cairn object put -r`: a directory's files become objects.

use super::{
    DEFAULT_JOBS, Direction, Outcome, Planned, Report, Tree, hash,
    listed::Listed,
    markers, run_tree,
    stored::Stored,
    target::PARTIAL,
    time::{self, Mtime},
    walk::{Found, Walk},
};
use crate::{
    arguments::PutArgs,
    command::{given, locks, object::Place},
    failure::usage,
    output::{Transfer, Transfers},
};
use anyhow::Context;
use client::{Client, Error, PutObject, Source};
use gateway::media_type;
use model::{AccountName, ContainerName, ObjectEntry, ObjectName, PolicyName, Properties};
use std::{
    fs::{File, Metadata},
    os::unix::fs::{MetadataExt, OpenOptionsExt},
    path::{Path, PathBuf},
    sync::Arc,
};
use tokio::sync::mpsc;

/// Files found ahead of those that are compared.
const FOUND_AHEAD: usize = 1000;

/// The settings and state that all files of an upload share.
struct Up {
    client: Client,
    account: AccountName,
    container: ContainerName,
    policy: Option<PolicyName>,
    mime_type: Option<String>,
    properties: Properties,
    md5: bool,
    autocreate: bool,
    checksum: bool,
    follow: bool,
}

pub async fn run(place: &Place, args: PutArgs) -> anyhow::Result<()> {
    let directory = PathBuf::from(&args.object);
    if directory.is_file() {
        return Err(usage!("{} is a file; leave out -r", directory.display()));
    }
    if locks::of_version(&args.lock, &place.client).await?.is_some() {
        return Err(usage!(
            "-r skips unchanged files and would leave them unlocked: give the container a default \
             retention with `cairn container set --lock`"
        ));
    }
    let properties = given::properties(&args.properties)?;
    if properties.contains_key(time::PROPERTY) {
        return Err(usage!("with -r the property {:?} holds each file's time", time::PROPERTY));
    }
    let prefix = super::prefix(args.tree.prefix.as_deref())?;
    let transfers = Transfers::new(place.output);
    let up = Arc::new(Up {
        client: place.client.clone(),
        account: place.account.clone(),
        container: given::container(&args.container)?,
        policy: args.policy.map(|p| p.parse()).transpose()?,
        mime_type: args.mime_type.map(|m| given::mime_type(&m)).transpose()?,
        properties,
        md5: !args.no_md5,
        autocreate: !args.no_autocreate,
        checksum: args.tree.checksum,
        follow: args.follow_links,
    });
    let tree = Tree {
        direction: Direction::Up,
        account: &place.account,
        container: &up.container,
        directory: &directory,
        jobs: args.tree.jobs.unwrap_or(DEFAULT_JOBS),
        output: place.output,
        transfers: transfers.clone(),
    };
    let walk = Walk::new(&directory, args.follow_links, PARTIAL)?;
    let up = up.clone();
    run_tree(&tree, |planned| plan(up, walk, prefix, transfers, planned)).await
}

/// Compares what is in the directory with what is in the container.
async fn plan(
    up: Arc<Up>,
    walk: Walk,
    prefix: String,
    transfers: Transfers,
    planned: mpsc::Sender<Planned>,
) -> anyhow::Result<()> {
    let (sender, mut found) = mpsc::channel(FOUND_AHEAD);
    let walking = tokio::task::spawn_blocking(move || {
        for found in walk {
            // Nobody waits for more: the command ends.
            if sender.blocking_send(found).is_err() {
                return;
            }
        }
    });
    // A container that does not exist comes to be with the first object.
    let mut listed = Some(Listed::new(&up.client, &up.account, &up.container, &prefix));
    while let Some(found) = found.recv().await {
        let told =
            |path, outcome| Planned::Told(Report { object: None, file: Some(path), outcome });
        let named = |name: String| format!("{prefix}{name}").parse::<ObjectName>();
        let next = match found {
            Found::Other(path, why) => told(path, Outcome::Passed(why)),
            Found::Failed(path, why) => told(path, Outcome::Failed(why)),
            Found::Empty { name, path } => match named(name) {
                Err(error) => told(path, Outcome::Failed(error.into())),
                Ok(object) => match find(&up, &mut listed, &object).await? {
                    Some(_) => told(path, Outcome::Unchanged(0)),
                    None => Planned::Work(Box::pin(up.clone().mark(object, path))),
                },
            },
            Found::File { name, path, size } => match named(name) {
                Err(error) => told(path, Outcome::Failed(error.into())),
                Ok(object) => {
                    let there = find(&up, &mut listed, &object).await?;
                    let transfer = transfers.begin(size);
                    Planned::Work(Box::pin(up.clone().store(object, path, there, transfer)))
                }
            },
        };
        if planned.send(next).await.is_err() {
            break;
        }
    }
    // The walk ends with its receiver.
    drop(found);
    walking.await.context("the directory could not be walked")
}

async fn find(
    up: &Up,
    listed: &mut Option<Listed>,
    object: &ObjectName,
) -> anyhow::Result<Option<ObjectEntry>> {
    let Some(open) = listed else { return Ok(None) };
    match open.find(object.as_str()).await {
        Err(Error::NoSuchContainer(_) | Error::NoSuchAccount(_)) if up.autocreate => {
            *listed = None;
            Ok(None)
        }
        found => Ok(found?),
    }
}

impl Up {
    async fn store(
        self: Arc<Self>,
        object: ObjectName,
        path: PathBuf,
        there: Option<ObjectEntry>,
        transfer: Transfer,
    ) -> Report {
        let outcome = self.outcome(&object, &path, there, transfer).await;
        let outcome = outcome.unwrap_or_else(Outcome::Failed);
        Report { object: Some(object.as_str().to_owned()), file: Some(path), outcome }
    }

    async fn outcome(
        &self,
        object: &ObjectName,
        path: &Path,
        there: Option<ObjectEntry>,
        mut transfer: Transfer,
    ) -> anyhow::Result<Outcome> {
        let (file, seen) = self.open(path).await?;
        if let Some(there) = there
            && !there.drained
            && self.is_same(object, &there, &file, &seen).await?
        {
            return Ok(Outcome::Unchanged(seen.len()));
        }
        let mut properties = self.properties.clone();
        properties.insert(time::PROPERTY.to_owned(), Mtime::of(&seen).to_property());
        let source = Source::opened(file.try_clone()?, seen)?;
        let source = source.watched(move |bytes| transfer.advance(bytes));
        let guessed = || media_type::guess(object.as_str()).to_owned();
        let put = self.put(object, source).properties(properties);
        let put = put.mime_type(self.mime_type.clone().unwrap_or_else(guessed));
        Ok(Outcome::Moved(put.await?.size))
    }

    /// Stores what stands for an empty directory.
    async fn mark(self: Arc<Self>, object: ObjectName, path: PathBuf) -> Report {
        let put = self.put(&object, "".into()).properties(self.properties.clone());
        let outcome = match put.mime_type(markers::MIME_TYPE).await {
            Ok(_) => Outcome::Moved(0),
            Err(error) => Outcome::Failed(error.into()),
        };
        Report { object: Some(object.as_str().to_owned()), file: Some(path), outcome }
    }

    fn put(&self, object: &ObjectName, source: Source) -> PutObject {
        let put = self.client.put_object(&self.account, &self.container, object, source);
        let put = put.autocreate(self.autocreate).md5(self.md5);
        match &self.policy {
            Some(policy) => put.policy(policy.clone()),
            None => put,
        }
    }

    async fn open(&self, path: &Path) -> anyhow::Result<(Arc<File>, Metadata)> {
        use rustix::fs::OFlags;
        // The file may have been replaced by a pipe or a link since it was found.
        let mut flags = OFlags::NONBLOCK;
        if !self.follow {
            flags |= OFlags::NOFOLLOW;
        }
        let (path, flags) = (path.to_path_buf(), flags.bits() as i32);
        let opened = super::blocking(move || {
            let file = File::options().read(true).custom_flags(flags).open(path)?;
            let seen = file.metadata()?;
            Ok((Arc::new(file), seen))
        });
        let (file, seen) = opened.await?;
        anyhow::ensure!(seen.is_file(), "it is no file any more");
        Ok((file, seen))
    }

    /// Whether an object has the content of a file: by its size and time, else by its size and hash.
    async fn is_same(
        &self,
        object: &ObjectName,
        there: &ObjectEntry,
        file: &Arc<File>,
        seen: &Metadata,
    ) -> anyhow::Result<bool> {
        let mtime = Mtime::of(seen);
        let place = (&self.account, &self.container);
        // An object that cannot be read is stored anew.
        let Ok(stored) = Stored::find(&self.client, place, there, false).await else {
            return Ok(false);
        };
        if stored.size != Some(seen.len()) {
            return Ok(false);
        }
        let changed_at = stored.changed;
        if !self.checksum && changed_at.at == mtime && changed_at.is_proof {
            return Ok(true);
        }
        let Some(hash) = stored.hash else { return Ok(false) };
        let file = file.clone();
        let hashing = super::blocking(move || Ok((hash::of(&file)?, file.metadata()?)));
        let (hashed, after) = hashing.await?;
        if hashed.as_bytes() != &hash.0 || changed(seen, &after) {
            return Ok(false);
        }
        let is_better =
            changed_at.at != mtime || (!changed_at.is_proof && mtime.is_settled(Mtime::now()));
        if is_better && stored.elsewhere.is_none() {
            // The next run need not read it: its time is kept, and the object is changed by now.
            let update = self.client.update_object(&self.account, &self.container, object);
            let update = update.version(there.version);
            match update.set(time::PROPERTY, mtime.to_property()).await {
                // Somebody has put another in its place.
                Err(Error::NoSuchObject(_)) => return Ok(false),
                // The version is locked: the next run compares the hashes again.
                Err(error) if error.is_locked() => {}
                done => done?,
            }
        }
        Ok(true)
    }
}

/// Whether a file was written to between two looks at it.
fn changed(before: &Metadata, after: &Metadata) -> bool {
    let of = |m: &Metadata| (m.len(), m.mtime(), m.mtime_nsec(), m.ctime(), m.ctime_nsec());
    of(before) != of(after)
}
