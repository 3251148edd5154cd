//! Sends requests through the client library.

use super::{
    ObjectPath, data_of_size,
    request::{Protocol, Put, Reply, Request, RevisionFacts, Status},
};
use crate::{machine::HORIZON_SECONDS, workload::ACCOUNT};
use client::{
    AccountName, Client, Condition, ContainerLock, ContainerName, DefaultRetention, Error,
    ErrorKind, ListedName, ObjectEntry, ObjectName, Period, Source, Version,
    types::{Precondition, Rules, VersionId},
};

/// Sends a request.
pub async fn send(
    client: &Client,
    path: ObjectPath,
    protocol: Protocol,
    request: Request,
) -> Result<Reply, Error> {
    let client = if protocol == Protocol::Native { &client.with_rules(Rules::S3) } else { client };
    let names = (&ACCOUNT.parse()?, &path.container.parse()?, &path.object.parse()?);
    let (account, container, object) = names;
    match request {
        Request::Put(new) => return put(client, names, protocol, new).await,
        Request::Delete(..) if protocol == Protocol::LegacyClient => {
            client.delete_object(account, container, object).mark_missing().await?;
        }
        Request::Delete(which, bypass) => {
            let remove = client.remove_object(account, container, object);
            let remove = if bypass { remove.bypass_governance() } else { remove };
            let removal = remove.which(which).mark_missing().await?;
            let status = if removal.found { Status::Done } else { Status::Missing };
            return Ok(Reply::with_id(status, removal.marker.map(|marker| number(marker.id))));
        }
        Request::List => {
            let list = client.list_objects(account, container).prefix(path.object);
            let entries = list.versions(true).await?.items.into_iter();
            let revisions = entries.filter_map(ListedName::entry).map(to_revision).collect();
            return Ok(Reply { status: Status::Done, revisions });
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
            unreachable!("{request:?} is sent only to gateways")
        }
    }
    Ok(Status::Done.into())
}

async fn put(
    client: &Client,
    (account, container, object): (&AccountName, &ContainerName, &ObjectName),
    protocol: Protocol,
    Put { size, expires_at, if_absent, lock, .. }: Put,
) -> Result<Reply, Error> {
    let put = client.put_object(account, container, object, Source::from(data_of_size(size)));
    let put = if let Some(expires_at) = expires_at { put.delete_at(expires_at) } else { put };
    let put = if lock.is_empty() { put } else { put.lock(lock) };
    let put = match (if_absent, protocol) {
        (false, _) => put,
        (true, Protocol::LegacyClient) => put.condition(Condition::Latest(Precondition::Absent)),
        (true, _) => put.condition(Condition::Absent),
    };
    let stored = put.autocreate(false).await?;
    Ok(Reply::with_id(Status::Done, (protocol == Protocol::Native).then(|| number(stored.id))))
}

/// Maps an error to a status.
pub fn status(error: &Error) -> Status {
    match error.kind() {
        ErrorKind::NotFound if matches!(error, Error::NoSuchObject(_)) => Status::Missing,
        ErrorKind::Denied if error.is_locked() => Status::Locked,
        ErrorKind::Precondition => Status::Exists,
        ErrorKind::Indeterminate => Status::Unknown,
        _ => Status::Rejected,
    }
}

fn number(id: Option<VersionId>) -> Option<Version> {
    match id? {
        VersionId::Number(version) => Some(version),
        VersionId::Null => None,
    }
}

fn to_revision(entry: ObjectEntry) -> (Option<Version>, RevisionFacts) {
    let mut lock = entry.lock;
    if let Some(retention) = &mut lock.retention {
        retention.until = retention.until.min(HORIZON_SECONDS);
    }
    let expires_at = entry.current_until.or(entry.delete_at).filter(|_| !entry.marker);
    (
        number(entry.id),
        RevisionFacts { size: entry.size, current: entry.latest, expires_at, note: None, lock },
    )
}
