//! 15. A bucket name has one account.
//!
//! If two accounts were told that they have created the bucket, one of them may have deleted it in
//! between. An account that has not deleted its bucket has the name and the container in the end.

use crate::{
    buckets::names::{Attempt, CONTESTED},
    invariant::converges::partitions,
    machine::Machine,
    versions::request::Status,
};
use model::ContainerId;
use state::{Failure, read};
use store::Store;

/// The fault in the answers about the name, if there is one.
pub fn check(machines: &[Machine], attempts: &[Attempt]) -> Option<String> {
    if let Some(wrong) = attempts.iter().find(|it| it.status == Status::Nonsense) {
        return Some(format!("an unexpected status: {wrong:?}"));
    }
    let may_be_deleted = |created: &Attempt, until: u64| {
        let own = attempts.iter().filter(|it| !it.creates && it.account == created.account);
        own.filter(|it| matches!(it.status, Status::Done | Status::Unknown))
            .any(|it| created.span.0 <= it.span.1 && it.span.0 <= until)
    };
    let precedes = |one: &Attempt, other: &Attempt| {
        one.span.0 <= other.span.1 && may_be_deleted(one, other.span.1)
    };
    let created = || attempts.iter().filter(|it| it.creates && it.status == Status::Done);
    for one in created() {
        let mut others = created().filter(|other| other.account != one.account);
        if let Some(other) = others.find(|other| !precedes(one, other) && !precedes(other, one)) {
            return Some(format!("two accounts have the bucket:\n  {one:?}\n  {other:?}"));
        }
    }
    let mut kept = created().filter(|it| !may_be_deleted(it, u64::MAX));
    let lost = kept.find(|it| !matches!(has_bucket(machines, it.account), Ok(true)))?;
    Some(format!("an account has lost the bucket of {lost:?}"))
}

fn has_bucket(machines: &[Machine], account: &str) -> Result<bool, Failure> {
    let (account, name) = (account.parse()?, CONTESTED.parse()?);
    let (mut claimed, mut exists) = (false, false);
    for replicas in partitions(machines).values() {
        let view = replicas[0].1.snapshot();
        claimed |= read::claim(&*view, &name)?.is_some_and(|claim| claim.account == account);
        exists |= read::find_container(&*view, &ContainerId::of(&account, &name))?.is_some();
    }
    Ok(claimed && exists)
}
