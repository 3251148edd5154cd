//! Requests through the client library.

use super::{
    Place, content,
    request::{Answer, Facts, Put, Request, Status, Via},
};
use crate::{machine::HORIZON_SECONDS, workload::ACCOUNT};
use client::{
    AccountName, Client, Condition, ContainerLock, ContainerName, DefaultRetention, Error,
    ErrorKind, ListedName, ObjectEntry, ObjectName, Period, Precondition, Rules, Source, Version,
    VersionId,
};

/// Sends a request.
pub async fn send(
    client: &Client,
    place: Place,
    via: Via,
    request: Request,
) -> Result<Answer, Error> {
    let client = if via == Via::Native { &client.with_rules(Rules::S3) } else { client };
    let names = (&ACCOUNT.parse()?, &place.container.parse()?, &place.object.parse()?);
    let (account, container, object) = names;
    match request {
        Request::Put(new) => return put(client, names, via, new).await,
        Request::Delete(..) if via == Via::FirstRelease => {
            client.delete_object(account, container, object).mark_missing().await?;
        }
        Request::Delete(which, bypass) => {
            let remove = client.remove_object(account, container, object);
            let remove = if bypass { remove.bypass_governance() } else { remove };
            let removal = remove.which(which).mark_missing().await?;
            let status = if removal.found { Status::Done } else { Status::Missing };
            return Ok(Answer::naming(status, removal.marker.map(|marker| number(marker.id))));
        }
        Request::List => {
            let list = client.list_objects(account, container).prefix(place.object);
            let entries = list.versions(true).await?.items.into_iter();
            let revisions = entries.filter_map(ListedName::entry).map(listed).collect();
            return Ok(Answer { status: Status::Done, revisions });
        }
        Request::Retain(which, retention, bypass) => {
            let lock = client.lock_object(account, container, object);
            let lock = if bypass { lock.bypass_governance() } else { lock };
            lock.which(which).retention(retention).await?;
        }
        Request::Hold(which, hold) => {
            client.lock_object(account, container, object).which(which).hold(hold).await?;
        }
        Request::Configure(versioning) => {
            client.update_container(account, container).versioning(versioning).await?;
        }
        Request::LockContainer(mode) => {
            let default = mode.map(|mode| DefaultRetention { mode, period: Period::Days(1) });
            client.lock_container(account, container, ContainerLock { default }).await?;
        }
        Request::Purge(keep) => {
            client.purge_container(account, container).keep(keep).await?;
        }
        Request::Flush => {
            client.flush_container(account, container).fast(true).await?;
        }
        Request::Get(_) | Request::Head(_) | Request::Post(..) | Request::Restore(..) => {
            unreachable!("only gateways are sent {request:?}")
        }
    }
    Ok(Status::Done.into())
}

async fn put(
    client: &Client,
    (account, container, object): (&AccountName, &ContainerName, &ObjectName),
    via: Via,
    Put { size, ends, if_absent, lock, .. }: Put,
) -> Result<Answer, Error> {
    let put = client.put_object(account, container, object, Source::from(content(size)));
    let put = if let Some(ends) = ends { put.delete_at(ends) } else { put };
    let put = if lock.is_empty() { put } else { put.lock(lock) };
    let put = match (if_absent, via) {
        (false, _) => put,
        (true, Via::FirstRelease) => put.precondition(Precondition::Absent),
        (true, _) => put.condition(Condition::Absent),
    };
    let stored = put.autocreate(false).await?;
    Ok(Answer::naming(Status::Done, (via == Via::Native).then(|| number(stored.id))))
}

/// The meaning of an error.
pub fn status(error: &Error) -> Status {
    match error.kind() {
        ErrorKind::NotFound if matches!(error, Error::NoSuchObject(_)) => Status::Missing,
        ErrorKind::Denied if error.is_locked() => Status::Locked,
        ErrorKind::Precondition => Status::Exists,
        ErrorKind::Indeterminate => Status::Unknown,
        _ => Status::Refused,
    }
}

fn number(id: Option<VersionId>) -> Option<Version> {
    match id? {
        VersionId::Number(version) => Some(version),
        VersionId::Null => None,
    }
}

fn listed(entry: ObjectEntry) -> (Option<Version>, Facts) {
    let mut lock = entry.lock;
    if let Some(retention) = &mut lock.retention {
        retention.until = retention.until.min(HORIZON_SECONDS);
    }
    let ends = entry.current_until.or(entry.delete_at).filter(|_| !entry.marker);
    (number(entry.id), Facts { size: entry.size, current: entry.latest, ends, note: None, lock })
}
