//! A file and a folder with one name in a bucket, such as `docs` and `docs/a`. A download cannot restore both.
//!
//! The target of one file, and a target folder, are refused. Within a folder everything is transferred, as by an upload,
//! because a backup must have the new data. Each clash then fails the command. None of this needs a right: what the
//! caller may not list is not checked.

use super::{folder, location::ObjectUrl};
use crate::{
    command::data::object::{Exclusions, ObjectContext},
    failure::{ErrorReport, Exit},
    output::Output,
};
use client::Error;
use futures::TryStreamExt;
use model::{ErrorKind, ObjectName, Subject};
use std::collections::BTreeSet;

/// Fails if a new object or folder would clash with another. `moved` is an object that the command takes away.
pub async fn refuse(
    context: &ObjectContext,
    target: &ObjectUrl,
    moved: Option<&ObjectUrl>,
) -> anyhow::Result<()> {
    let moved = moved.filter(|it| it.bucket == target.bucket).map(|it| it.key.as_str());
    let bucket = context.client.container(&context.account, &target.bucket);
    let Some(key) = bucket.rival_of(&target.key, moved).await? else { return Ok(()) };
    let rival = ObjectUrl { bucket: target.bucket.clone(), key };
    let problem = match rival.is_folder() {
        true => format!("{target} is a folder: end the target with a slash"),
        false => format!("{rival} is an object, and no folder: delete it first"),
    };
    let message = format!(
        "{problem}, or choose another name. A download cannot restore a file and a folder of one \
         name"
    );
    Err(model::Error::new(ErrorKind::AlreadyExists, Subject::Object, message).into())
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
        use ErrorKind::{Denied, Invalid, NotFound};
        refuse(context, to, None).await?;
        match search(context, (from, to), exclusions, is_removed).await {
            // The transfer itself reports a missing bucket or an invalid name, in better words.
            Err(error) if matches!(error.kind(), Denied | Invalid | NotFound) => {
                Ok(Self(BTreeSet::new()))
            }
            found => Ok(Self(found?)),
        }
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
    let bucket = |url: &ObjectUrl| context.client.container(&context.account, &url.bucket);
    let (source, target) = (bucket(from), bucket(to));
    let mut clashes = BTreeSet::new();
    if !target.has_file_or_folder(&to.key).await? {
        return Ok(clashes);
    }
    let mut pages = folder::pages(folder::listing(context, from), from, exclusions);
    while let Some(page) = pages.try_next().await? {
        for key in target.clashes_within(&to.key, &source, &from.key, &page, is_removed).await? {
            clashes.insert(ObjectUrl { bucket: to.bucket.clone(), key }.to_string());
        }
    }
    Ok(clashes)
}
