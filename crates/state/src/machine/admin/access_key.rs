//! Access keys and the master key.

use super::Context;
use crate::{
    Answer, Failure, Fatal, NamedKey, PutAccessKey, PutMasterKey,
    kv::{
        self, Present,
        access_key::{self, AccessKey, MasterKey},
    },
    read,
};
use model::{AccessKeyId, Error, ErrorKind, MAX_ACCESS_KEYS, Subject, UserName};

/// The longest policy of a key: that of a bucket on AWS.
const MAX_POLICY_BYTES: usize = 20 * 1024;

/// Bytes of a seal of the master key: nonce, key and tag.
const SEAL_BYTES: usize = 12 + 32 + 16;

pub(super) fn put_master(cx: &mut Context, command: &PutMasterKey) -> Result<Answer, Failure> {
    super::cluster::existing(cx)?;
    let PutMasterKey { expected, seals } = command;
    if !(1..=2).contains(&seals.len()) || seals.iter().any(|seal| seal.0.len() != SEAL_BYTES) {
        let message = format!("the master key has one or two seals of {SEAL_BYTES} bytes");
        return Err(Error::invalid(message).into());
    }
    if read::master_key(&cx.txn)? != *expected {
        let message = "the master key was changed meanwhile: try again";
        return Err(Error::new(ErrorKind::Conflict, Subject::Request, message).into());
    }
    kv::put(&mut cx.txn, access_key::master(), &MasterKey(seals.clone()))?;
    Ok(Answer::Done)
}

pub(super) fn put(cx: &mut Context, command: &PutAccessKey) -> Result<Answer, Failure> {
    let (id, record) = match command.clone() {
        PutAccessKey::New { id, user, secret, policy } => {
            check_new(cx, &id, &user)?;
            kv::put(&mut cx.txn, access_key::index_key(&user, &id), &Present)?;
            (id, AccessKey { user, secret, created: cx.now(), enabled: true, policy })
        }
        PutAccessKey::Existing { key, enabled, policy } => {
            let mut record = existing(cx, &key)?;
            record.enabled = enabled.unwrap_or(record.enabled);
            record.policy = policy.unwrap_or(record.policy);
            (key.id, record)
        }
    };
    if record.policy.as_ref().is_some_and(|policy| policy.len() > MAX_POLICY_BYTES) {
        let message = format!("the policy of an access key has at most {MAX_POLICY_BYTES} bytes");
        return Err(Error::invalid(message).into());
    }
    kv::put(&mut cx.txn, access_key::key(&id), &record)?;
    Ok(Answer::AccessKey { created: record.created })
}

fn check_new(cx: &Context, id: &AccessKeyId, user: &UserName) -> Result<(), Failure> {
    let (kind, message) = if read::find_user(&cx.txn, user)?.is_none() {
        (ErrorKind::NotFound, format!("there is no user {user}"))
    } else if cx.has(access_key::key(id).as_bytes())? {
        (ErrorKind::AlreadyExists, format!("access key {id} exists already: choose another one"))
    } else if ids_of(cx, user)?.len() >= MAX_ACCESS_KEYS {
        (ErrorKind::Exhausted, format!("user {user} has {MAX_ACCESS_KEYS} access keys: delete one"))
    } else {
        return Ok(());
    };
    Err(Error::new(kind, Subject::User, message).into())
}

pub(super) fn delete(cx: &mut Context, key: &NamedKey) -> Result<Answer, Failure> {
    let user = existing(cx, key)?.user;
    remove(cx, &user, &key.id);
    Ok(Answer::Done)
}

/// Removes the keys of a user, so that a later user of the same name does not inherit them.
pub(super) fn remove_all(cx: &mut Context, user: &UserName) -> Result<(), Fatal> {
    for id in ids_of(cx, user)? {
        remove(cx, user, &id);
    }
    Ok(())
}

fn remove(cx: &mut Context, user: &UserName, id: &AccessKeyId) {
    cx.txn.delete(access_key::key(id).into_bytes());
    cx.txn.delete(access_key::index_key(user, id).into_bytes());
}

fn ids_of(cx: &Context, user: &UserName) -> Result<Vec<AccessKeyId>, Fatal> {
    kv::scan(&cx.txn, &access_key::of_user(user))
        .map(|pair| access_key::indexed(&pair?.0))
        .collect()
}

fn existing(cx: &Context, NamedKey { id, of }: &NamedKey) -> Result<AccessKey, Failure> {
    let found = access_key::read(&cx.txn, id)?;
    let missing = || Error::not_found(Subject::User, format!("there is no access key {id}"));
    Ok(found.filter(|key| of.as_ref().is_none_or(|user| *user == key.user)).ok_or_else(missing)?)
}
