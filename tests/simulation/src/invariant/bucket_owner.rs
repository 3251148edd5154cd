//! 15. A bucket name belongs to one account.
//!
//! If CreateBucket succeeded for two accounts, one of them must have been able to delete the bucket in between. An
//! account that has not deleted its bucket must own both the name and the container at the end.

use crate::{
    buckets::name_race::{Attempt, CONTESTED},
    invariant::convergence::partitions,
    machine::Machine,
    versions::request::Status,
};
use kvstore::Store;
use model::ContainerId;
use state::{Failure, read};

/// Checks the responses to all requests for the contested name.
pub fn check(machines: &[Machine], attempts: &[Attempt]) -> Option<String> {
    if let Some(wrong) = attempts.iter().find(|attempt| attempt.status == Status::Unexpected) {
        return Some(format!("an unexpected status: {wrong:?}"));
    }
    let may_be_deleted = |created: &Attempt, until: u64| {
        let deletes = attempts
            .iter()
            .filter(|attempt| !attempt.creates && attempt.account == created.account);
        deletes
            .filter(|attempt| matches!(attempt.status, Status::Done | Status::Unknown))
            .any(|attempt| created.span.0 <= attempt.span.1 && attempt.span.0 <= until)
    };
    let precedes = |one: &Attempt, other: &Attempt| {
        one.span.0 <= other.span.1 && may_be_deleted(one, other.span.1)
    };
    let created =
        || attempts.iter().filter(|attempt| attempt.creates && attempt.status == Status::Done);
    for one in created() {
        let mut others = created().filter(|other| other.account != one.account);
        if let Some(other) = others.find(|other| !precedes(one, other) && !precedes(other, one)) {
            return Some(format!("two accounts own the bucket:\n  {one:?}\n  {other:?}"));
        }
    }
    let mut never_deleted = created().filter(|attempt| !may_be_deleted(attempt, u64::MAX));
    let lost =
        never_deleted.find(|attempt| !matches!(has_bucket(machines, attempt.account), Ok(true)))?;
    Some(format!("an account has lost the bucket created by {lost:?}"))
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
