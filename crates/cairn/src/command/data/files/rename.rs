//! Moves one object: copies it, and then deletes the source unless that has changed.

use super::{
    copy::{self, Copied, CopyOptions},
    location::ObjectUrl,
};
use crate::command::data::object::ObjectContext;
use anyhow::Context;
use client::Error;
use model::{Condition, ErrorKind, Object, Subject, level};

/// How often a move starts again because its source has changed.
const MAX_ATTEMPTS: usize = 4;

/// Moves an object. After a failure, the source still exists.
pub async fn move_object(
    context: &ObjectContext,
    from: &ObjectUrl,
    to: &ObjectUrl,
    overwrite: bool,
) -> anyhow::Result<()> {
    let mut source = copy::show(context, from).await?;
    let mut conditions = target_conditions(context, &source, to, overwrite).await?;
    for _ in 0..MAX_ATTEMPTS {
        let options = CopyOptions { conditions, delete_at: source.entry.delete_at };
        let copied = copy::copy_object(context, (from, &source), to, options).await?;
        let remaining = delete_if_unchanged(context, from, &source, &copied).await;
        match remaining.with_context(|| format!("{from} was copied to {to}, but not deleted"))? {
            None => return Ok(()),
            Some(changed) => source = changed,
        }
        conditions = vec![Condition::Version(copied.version)];
    }
    let message = format!("{from} keeps changing, so it stays; {to} is an earlier copy of it");
    Err(model::Error::new(ErrorKind::Conflict, Subject::Object, message).into())
}

/// The conditions under which a move may write its target. Fails if another object is in the way.
///
/// An equal target, as an interrupted move leaves it, is no obstacle, but is linked again. Otherwise two moves in
/// opposite directions could each take the other's source for their copy, and delete both.
pub async fn target_conditions(
    context: &ObjectContext,
    source: &Object,
    to: &ObjectUrl,
    overwrite: bool,
) -> anyhow::Result<Vec<Condition>> {
    match copy::show_target(context, to).await? {
        _ if overwrite => Ok(Vec::new()),
        None => Ok(vec![Condition::Absent]),
        Some(target) if is_equal(&target, source) => {
            Ok(vec![Condition::Version(target.entry.version), Condition::Size(target.entry.size)])
        }
        Some(_) => {
            let message = format!("{to} exists: add --overwrite to replace it");
            Err(model::Error::new(ErrorKind::AlreadyExists, Subject::Object, message).into())
        }
    }
}

/// Whether linking `source` over `target` would take nothing from it.
fn is_equal(target: &Object, source: &Object) -> bool {
    copy::is_copy_of(target, source)
        && target.encryption.is_some() == source.encryption.is_some()
        && target.entry.delete_at == source.entry.delete_at
}

/// Deletes the source if it still is as `seen` before its copy. Otherwise returns its new state.
///
/// An append or a new tag keeps the version's number. So the source is compared once more, and the conditions catch
/// what changes after that.
async fn delete_if_unchanged(
    context: &ObjectContext,
    from: &ObjectUrl,
    seen: &Object,
    copied: &Copied,
) -> Result<Option<Object>, Error> {
    let ObjectContext { client, account, .. } = context;
    let entry = &seen.entry;
    let current = async || match client.show_object(account, &from.bucket, &entry.name).await {
        Err(Error::NoSuchObject(_)) => Ok(None),
        shown => shown.map(Some),
    };
    match current().await? {
        Some(object) if is_unchanged(seen, &object) => {}
        other => return Ok(other),
    }
    let mut removal = client
        .remove_object(account, &from.bucket, &entry.name)
        .condition(Condition::Version(entry.version))
        .condition(Condition::Size(entry.size))
        .condition(Condition::Modified(entry.modified / 1_000_000));
    if client.known_level() >= level::TIMELINES {
        removal = removal.condition(Condition::UnchangedSince(copied.time.max(entry.modified)));
    }
    match removal.await {
        Ok(_) => Ok(None),
        Err(Error::Precondition(_) | Error::NoSuchObject(_)) => current().await,
        Err(error) => Err(error),
    }
}

fn is_unchanged(before: &Object, after: &Object) -> bool {
    let state = |Object { entry, .. }: &Object| (entry.version, entry.modified, entry.delete_at);
    state(before) == state(after) && before.description == after.description
}
