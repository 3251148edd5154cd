//! Deleting an object of a container with an archive.

use crate::objects::{
    address::VersionAddress,
    archive::{
        ArchiveMode, MAX_ATTEMPTS, PAGE_SIZE, VersionArchive, archive_older, archived_name, prefix,
        remove,
    },
    attributes::entry::{self, DELETE_MARKER_TYPE},
    cluster_access::ClusterAccess,
    error::Error,
};
use client::{
    Condition, Container, Error as ClientError, ListedName, ObjectEntry, Which, types::Precondition,
};
use model::Action;

/// Deletes an object of a container with an archive, or restores its previous version. If `expected_expiry` is set, the
/// object must expire at that time.
pub async fn delete(
    access: &ClusterAccess,
    container: &Container,
    archive: &VersionArchive,
    address: VersionAddress<'_>,
    expected_expiry: Option<u64>,
) -> Result<(), Error> {
    for _ in 0..MAX_ATTEMPTS {
        let show = access.client().show_object(address.account, address.container, address.object);
        let latest = match show.await {
            Err(ClientError::NoSuchObject(_)) => None,
            result => Some(result?.entry),
        };
        let now = access.gateway.env.now_seconds();
        let current = latest.as_ref().filter(|latest| !entry::is_expired(latest, now));
        if expected_expiry.is_some()
            && current.is_some_and(|current| entry::expires_at(current) != expected_expiry)
        {
            return Err(Error::ExpiryMismatch);
        }
        if let Some(latest) = latest.as_ref().filter(|_| !container.versioning.has_ids()) {
            // Versions that were just overwritten must not reappear after the deletion.
            archive_older(access, archive, address, (latest.version, None)).await?;
        }
        let done = match archive.mode {
            ArchiveMode::History => {
                archive_and_delete(access, archive, address, current, expected_expiry).await?
            }
            ArchiveMode::Stack => {
                restore_previous(access, archive, address, current, expected_expiry).await?
            }
        };
        if done {
            return Ok(());
        }
    }
    Err(Error::Busy)
}

/// Archives and deletes the object, adding a delete marker to the archive. Returns false to request a retry.
async fn archive_and_delete(
    access: &ClusterAccess,
    archive: &VersionArchive,
    address: VersionAddress<'_>,
    current: Option<&ObjectEntry>,
    expected_expiry: Option<u64>,
) -> Result<bool, Error> {
    let client = access.client();
    let account = address.account;
    if let Some(current) = current {
        match archive.archive_version(access, client, address, current).await {
            Err(error) if error.is_not_found() => return Ok(false),
            saved => saved?,
        }
    }
    // The marker must sort after the version, whose number is ahead if a clock was. Names have steps of 10 µs.
    let after_current = current.map_or(0, |current| current.version.0.saturating_add(10));
    let name = archived_name(address.object, access.gateway.env.now_micros().max(after_current))?;
    archive
        .check_not_denied(access, Action::PutObject, archive.archived_address(address, &name))
        .await?;
    let put_marker = client
        .put_object(account, &archive.container, &name, "")
        .autocreate(false)
        .md5(true)
        .mime_type(DELETE_MARKER_TYPE)
        .condition(Condition::Absent);
    match put_marker.await {
        Err(ClientError::NoSuchContainer(_)) => return Err(Error::NoArchive),
        // The archive already has a version with this timestamp: retry with a later one.
        Err(ClientError::Precondition(_)) => return Ok(false),
        marked => marked?,
    };
    let access = &access.for_follow_up();
    // A version that is stored concurrently counts as stored after the deletion.
    let current = current.ok_or(Error::NotFound)?;
    // With native versioning, the current version is deleted by adding a delete marker, so that it is kept there too.
    let which = current.id.map_or(Which::Number(current.version), |_| Which::Current);
    let mut removal = access
        .client()
        .remove_object(account, address.container, address.object)
        .which(which)
        .condition(Condition::Version(current.version));
    if let Some(at) = expected_expiry {
        removal = removal.condition(Condition::EndsAt(at));
    }
    match removal.await {
        Err(ClientError::Precondition(_)) if expected_expiry.is_some() => {
            remove(access, archive.archived_address(address, &name)).await?;
            Ok(false)
        }
        Ok(_) | Err(ClientError::NoSuchObject(_) | ClientError::Precondition(_)) => Ok(true),
        Err(error) => Err(error.into()),
    }
}

/// Replaces the object with its previous version, or deletes it if there is none. Returns false if the object
/// changed concurrently.
async fn restore_previous(
    access: &ClusterAccess,
    archive: &VersionArchive,
    address: VersionAddress<'_>,
    current: Option<&ObjectEntry>,
    expected_expiry: Option<u64>,
) -> Result<bool, Error> {
    let client = access.client();
    let account = address.account;
    let unchanged =
        current.map_or(Precondition::Absent, |current| Precondition::Version(current.version));
    let mut conditions = vec![Condition::Latest(unchanged)];
    conditions.extend(current.and(expected_expiry).map(Condition::EndsAt));
    let list = client
        .list_objects(account, &archive.container)
        .prefix(prefix(address.object))
        .reverse(true)
        .limit(PAGE_SIZE);
    let page = match list.await {
        Err(ClientError::NoSuchContainer(_)) => Vec::new(),
        page => page?.items,
    };
    let entries = page.into_iter().filter_map(ListedName::entry);
    // A PUT that is about to overwrite the object may have archived the current version already.
    let current_name = current.map(|current| archived_name(address.object, current.version.0));
    let current_name = current_name.and_then(Result::ok);
    let (mut archived, mut marker_removed, mut restored) = (None, false, false);
    for entry in entries {
        let archived_address = archive.archived_address(address, &entry.name);
        archive.check_not_denied(access, Action::DeleteObject, archived_address).await?;
        if current_name.as_ref() == Some(&entry.name) {
            archived = Some(entry.name);
            continue;
        }
        if entry.mime_type == DELETE_MARKER_TYPE {
            // Stop at this delete marker if the object exists, because it did not exist before its current version.
            // Also stop at a second marker: a request undoes at most one deletion.
            if current.is_some() || marker_removed {
                break;
            }
            remove(access, archive.archived_address(address, &entry.name)).await?;
            marker_removed = true;
            continue;
        }
        archive.check_copy(access, archived_address, address).await?;
        let Some(previous) = access.reader.head_if_exists(archived_address).await? else {
            continue;
        };
        archive.check_kms_key(access, &previous).await?;
        let link = client
            .link_object(account, &archive.container, &entry.name)
            .version(previous.entry.version)
            .to(account, address.container, address.object)
            .may_lock_manifest()
            .delete_at(entry::readable_until(&previous.entry));
        let link = conditions.iter().cloned().fold(link, client::requests::LinkObject::condition);
        match link.await {
            // A concurrent request restored it.
            Err(ClientError::NoSuchObject(_)) => continue,
            Err(ClientError::Precondition(_)) => return Ok(false),
            linked => linked?,
        };
        remove(&access.for_follow_up(), archive.archived_address(address, &entry.name)).await?;
        restored = true;
        break;
    }
    if !restored && !marker_removed {
        if current.is_none() {
            return Err(Error::NotFound);
        }
        let removal = client.remove_object(account, address.container, address.object);
        let removal =
            conditions.into_iter().fold(removal, client::requests::RemoveObject::condition);
        match removal.await {
            Err(ClientError::Precondition(_)) => return Ok(false),
            deleted => deleted?,
        };
    }
    if let Some(archived) = archived {
        remove(&access.for_follow_up(), archive.archived_address(address, &archived)).await?;
    }
    Ok(true)
}
