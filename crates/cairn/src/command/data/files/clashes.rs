//! A file and a folder with one name in a bucket, such as `docs` and `docs/a`. A download cannot restore both.
//!
//! The target of one file, and a target folder, are refused. Within a folder everything is transferred, as by an upload,
//! because a backup must have the new data. Each clash then fails the command. None of this needs a right: what the
//! caller may not list is not checked.

use super::{folder, location::ObjectUrl};
use crate::{
    command::data::object::{Exclusions, ObjectContext, is_directory_marker, tree::ObjectCursor},
    failure::{ErrorReport, Exit},
    output::Output,
};
use client::Error;
use futures::{StreamExt, TryStreamExt};
use model::{ErrorKind, ListedName, ObjectEntry, ObjectName, Subject};
use std::collections::BTreeSet;

/// Fails if a new object or folder would clash with another. `moved` is an object that the command takes away.
pub async fn refuse(
    context: &ObjectContext,
    target: &ObjectUrl,
    moved: Option<&ObjectUrl>,
) -> anyhow::Result<()> {
    for key in rivals(&target.key) {
        let rival = ObjectUrl { bucket: target.bucket.clone(), key };
        if !exists(context, &rival, moved).await? || exists(context, target, None).await? {
            continue;
        }
        let problem = match rival.is_folder() {
            true => format!("{target} is a folder: end the target with a slash"),
            false => format!("{rival} is an object, and no folder: delete it first"),
        };
        let message = format!(
            "{problem}, or choose another name. A download cannot restore a file and a folder of \
             one name"
        );
        return Err(model::Error::new(ErrorKind::AlreadyExists, Subject::Object, message).into());
    }
    Ok(())
}

/// The objects and folders of a target that clash with those of a source.
#[must_use]
pub struct Clashes(BTreeSet<String>);

impl Clashes {
    /// Call this before the transfer. `is_removed` tells the objects in `to` that the command deletes.
    pub async fn find(
        context: &ObjectContext,
        (from, to): (&ObjectUrl, &ObjectUrl),
        exclusions: &Exclusions,
        is_removed: &(dyn Fn(&ObjectName) -> bool + Sync),
    ) -> anyhow::Result<Self> {
        refuse(context, to, None).await?;
        if !exists(context, to, None).await? {
            return Ok(Self(BTreeSet::new()));
        }
        Ok(Self(unless_hidden(search(context, (from, to), exclusions, is_removed).await)?))
    }

    /// Names the clashes, after a transfer that has ended like this.
    pub fn report(self, ending: anyhow::Result<()>, output: Output) -> anyhow::Result<Exit> {
        for url in &self.0 {
            output.failure(&ErrorReport::from(anyhow::anyhow!(
                "the bucket has a file and a folder named {url}, and a download cannot restore \
                 both: rename or delete one of them"
            )));
        }
        ending?;
        Ok(if self.0.is_empty() { Exit::Ok } else { Exit::Failure })
    }
}

async fn search(
    context: &ObjectContext,
    (from, to): (&ObjectUrl, &ObjectUrl),
    exclusions: &Exclusions,
    is_removed: &(dyn Fn(&ObjectName) -> bool + Sync),
) -> Result<BTreeSet<String>, Error> {
    let mut clashes = BTreeSet::new();
    let mut pages = folder::pages(folder::listing(context, from), from, exclusions);
    while let Some(page) = pages.try_next().await? {
        let names = BTreeSet::from_iter(page.iter().flat_map(|entry| {
            let name = from.relative(&entry.name);
            // A marker of Swift has no slash at its end.
            rivals(&if is_directory_marker(entry) { format!("{name}/") } else { name.to_owned() })
        }));
        let targets = ObjectCursor::new(&context.client, &context.account, &to.bucket, &to.key);
        let mut targets = targets.without_properties();
        for name in names {
            let rival = to.join(&name);
            // If the source has both, the target is merely its copy.
            if remains(&mut targets, &rival, is_removed).await?
                && !exists(context, &from.join(&name), None).await?
            {
                clashes.insert(rival.to_string().trim_end_matches('/').to_owned());
            }
        }
    }
    Ok(clashes)
}

/// The keys that clash with this one: each of its folders as a file, and a file's own name as a folder.
fn rivals(key: &str) -> Vec<String> {
    let is_file = |key: &&str| !key.is_empty() && !key.ends_with('/');
    let folders = key.match_indices('/').map(|(end, _)| &key[..end]);
    let mut rivals = Vec::from_iter(folders.filter(is_file).map(str::to_owned));
    if is_file(&key) {
        rivals.push(format!("{key}/"));
    }
    rivals
}

/// Whether an entry is the file of this URL, or in its folder.
fn belongs_to(entry: &ObjectEntry, url: &ObjectUrl) -> bool {
    match url.is_folder() {
        true => entry.name.as_str().starts_with(&url.key),
        false => entry.name.as_str() == url.key && !is_directory_marker(entry),
    }
}

/// Whether the file or the folder exists, apart from the object `except`.
async fn exists(
    context: &ObjectContext,
    url: &ObjectUrl,
    except: Option<&ObjectUrl>,
) -> Result<bool, Error> {
    let listing = folder::listing(context, url).limit(2);
    let first: Result<Vec<ObjectEntry>, Error> = if url.is_folder() {
        listing.entries().take(2).try_collect().await
    } else {
        // A file comes first. Further pages might pass any number of deleted names.
        let page = listing.page().await;
        page.map(|page| page.items.into_iter().filter_map(ListedName::entry).collect())
    };
    let except = except.filter(|it| it.bucket == url.bucket).map(|it| it.key.as_str());
    let counts =
        |entry: &ObjectEntry| belongs_to(entry, url) && Some(entry.name.as_str()) != except;
    Ok(unless_hidden(first)?.iter().any(counts))
}

/// Whether the file or the folder has an object that is not removed. Call it with ascending URLs.
async fn remains(
    objects: &mut ObjectCursor,
    url: &ObjectUrl,
    is_removed: &(dyn Fn(&ObjectName) -> bool + Sync),
) -> Result<bool, Error> {
    if url.object().is_err() {
        return Ok(false);
    }
    while let Some(entry) = objects.seek(&url.key).await?.filter(|it| belongs_to(it, url)) {
        if !is_removed(&entry.name) {
            return Ok(true);
        }
        objects.next().await?;
    }
    Ok(false)
}

/// The transfer itself reports a missing bucket or an invalid name, in better words.
fn unless_hidden<T: Default>(listed: Result<T, Error>) -> Result<T, Error> {
    use ErrorKind::{Denied, Invalid, NotFound};
    match listed {
        Err(error) if matches!(error.kind(), Denied | Invalid | NotFound) => Ok(T::default()),
        listed => listed,
    }
}
