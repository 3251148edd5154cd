//! Deleting an object of a container with an archive.

use crate::objects::{
    archive::{Archive, Mode, PAGE, TRIES, archive_below, archived_name, prefix, remove},
    authority::Authority,
    entry::{self, DELETED},
    error::Error,
    place::Place,
};
use client::{
    Condition, Container, Error as StoreError, ListedName, ObjectEntry, Precondition, Which,
};

/// Deletes an object of a container with an archive, or brings back what it was before; only what
/// ends when it is `asked` to, where that is said.
pub async fn delete(
    authority: &Authority,
    container: &Container,
    archive: &Archive,
    place: Place<'_>,
    asked: Option<u64>,
) -> Result<(), Error> {
    for _ in 0..TRIES {
        let show = authority.client().show_object(place.account, place.container, place.object);
        let top = match show.await {
            Err(StoreError::NoSuchObject(_)) => None,
            shown => Some(shown?.entry),
        };
        let now = authority.gateway.seams.now_seconds();
        let found = top.as_ref().filter(|top| !entry::is_over(top, now));
        if asked.is_some() && found.is_some_and(|found| entry::ends_at(found) != asked) {
            return Err(Error::ExpiresOtherwise);
        }
        if let Some(top) = top.as_ref().filter(|_| !container.versioning.has_ids()) {
            // Contents that others have overwritten just now must not show after the deletion.
            archive_below(authority, archive, place, (top.version, None)).await?;
        }
        let done = match archive.mode {
            Mode::History => move_away(authority, archive, place, found, asked).await?,
            Mode::Stack => bring_back(authority, archive, place, found, asked).await?,
        };
        if done {
            return Ok(());
        }
    }
    Err(Error::Busy)
}

/// Archives what is deleted, and leaves a mark behind it; whether that was still there.
async fn move_away(
    authority: &Authority,
    archive: &Archive,
    place: Place<'_>,
    found: Option<&ObjectEntry>,
    asked: Option<u64>,
) -> Result<bool, Error> {
    let client = authority.client();
    let account = place.account;
    if let Some(found) = found {
        match archive.save(authority, place, found).await {
            Err(error) if error.is_absent() => return Ok(false),
            saved => saved?,
        }
    }
    let name = archived_name(place.object, authority.gateway.seams.now_micros())?;
    let mark = client
        .put_object(account, &archive.container, &name, "")
        .autocreate(false)
        .md5(true)
        .mime_type(DELETED)
        .condition(Condition::Absent);
    match mark.await {
        Err(StoreError::NoSuchContainer(_)) => return Err(Error::NoArchive),
        // A version of this moment was archived: the next moment is as good.
        Err(StoreError::Precondition(_)) => return Ok(false),
        marked => marked?,
    };
    // A content that is stored meanwhile counts as stored after the deletion.
    let found = found.ok_or(Error::Absent)?;
    // A container that has versions of its own keeps this one too.
    let which = found.id.map_or(Which::Number(found.version), |_| Which::Current);
    let mut removal = client
        .remove_object(account, place.container, place.object)
        .which(which)
        .condition(Condition::Version(found.version));
    if let Some(at) = asked {
        removal = removal.condition(Condition::EndsAt(at));
    }
    match removal.await {
        Err(StoreError::Precondition(_)) if asked.is_some() => {
            remove(authority, archive.place(place, &name)).await?;
            Ok(false)
        }
        Ok(_) | Err(StoreError::NoSuchObject(_) | StoreError::Precondition(_)) => Ok(true),
        Err(error) => Err(error.into()),
    }
}

/// Puts what was before in the place of what is deleted, if there was anything; whether that was
/// still there.
async fn bring_back(
    authority: &Authority,
    archive: &Archive,
    place: Place<'_>,
    found: Option<&ObjectEntry>,
    asked: Option<u64>,
) -> Result<bool, Error> {
    let client = authority.client();
    let account = place.account;
    let same = found.map_or(Precondition::Absent, |found| Precondition::Version(found.version));
    let mut conditions = vec![Condition::Latest(same)];
    conditions.extend(found.and(asked).map(Condition::EndsAt));
    let list = client
        .list_objects(account, &archive.container)
        .prefix(prefix(place.object))
        .reverse(true)
        .limit(PAGE);
    let page = match list.await {
        Err(StoreError::NoSuchContainer(_)) => Vec::new(),
        page => page?.items,
    };
    let entries = page.into_iter().filter_map(ListedName::entry);
    // A PUT that is about to overwrite the object has archived this content already.
    let itself = found.map(|found| archived_name(place.object, found.version.0));
    let itself = itself.and_then(Result::ok);
    let (mut archived, mut unmarked, mut restored) = (None, false, false);
    for entry in entries {
        if itself.as_ref() == Some(&entry.name) {
            archived = Some(entry.name);
            continue;
        }
        if entry.mime_type == DELETED {
            // Before what is there now there was nothing; and one deletion is undone, not two.
            if found.is_some() || unmarked {
                break;
            }
            remove(authority, archive.place(place, &entry.name)).await?;
            unmarked = true;
            continue;
        }
        let kept = archive.place(place, &entry.name);
        let Some(before) = authority.reader.there(kept).await? else { continue };
        let link = client
            .link_object(account, &archive.container, &entry.name)
            .version(before.entry.version)
            .to(account, place.container, place.object)
            .delete_at(entry::readable_until(&before.entry));
        let link = conditions.iter().cloned().fold(link, client::LinkObject::condition);
        match link.await {
            // Somebody else brought it back.
            Err(StoreError::NoSuchObject(_)) => continue,
            Err(StoreError::Precondition(_)) => return Ok(false),
            linked => linked?,
        };
        remove(authority, archive.place(place, &entry.name)).await?;
        restored = true;
        break;
    }
    if !restored && !unmarked {
        if found.is_none() {
            return Err(Error::Absent);
        }
        let removal = client.remove_object(account, place.container, place.object);
        let removal = conditions.into_iter().fold(removal, client::RemoveObject::condition);
        match removal.await {
            Err(StoreError::Precondition(_)) => return Ok(false),
            deleted => deleted?,
        };
    }
    if let Some(archived) = archived {
        remove(authority, archive.place(place, &archived)).await?;
    }
    Ok(true)
}
