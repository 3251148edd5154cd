//! Computes the steps from the observed state to the declared one, without I/O.
//!
//! The order is accounts, buckets, policies, groups, roles, and users with their keys. So a new key finds its buckets
//! and its user complete, with their restrictions. Roles, groups and policies are deleted once nothing refers to them.

mod buckets;
mod identities;
mod replication;
mod users;

use super::{
    declarations::{Declarations, DeclaredAccount, Problems},
    observed::{ObservedBucket, ObservedState},
    step::{AccountChange, Operation, Step, UserChange},
};
use diagnosis::words;
use model::{ContainerName, Identity, IdentityKind, IdentityName, Properties, Quota};
use std::collections::BTreeMap;

/// The inputs of a plan besides the declarations and the state.
#[derive(Clone, Default)]
pub struct PlanOptions {
    /// The buckets whose steps need no further confirmation.
    pub confirmed: Vec<ContainerName>,
    /// The gateway's setting: new buckets block public access and have ACLs disabled.
    pub private_buckets: bool,
    /// The gateway's setting: new buckets ignore public ACLs.
    pub ignore_public_acls: bool,
}

struct Planner<'a, 's> {
    declarations: &'a Declarations,
    state: &'s ObservedState,
    options: &'s PlanOptions,
    resulting_identities: BTreeMap<IdentityName, Identity>,
    steps: Vec<Step<'a>>,
}

/// Returns the steps, or a usage error with every declaration that the state rules out.
pub fn plan<'a>(
    declarations: &'a Declarations,
    state: &ObservedState,
    options: &PlanOptions,
) -> anyhow::Result<Vec<Step<'a>>> {
    use IdentityKind::{Group, Policy, Role};
    let resulting_identities = state.identities.clone();
    let mut planner =
        Planner { declarations, state, options, resulting_identities, steps: Vec::new() };
    planner.resolve_identities();
    let identities = |kinds: [IdentityKind; 3], is_absent: bool| {
        kinds.into_iter().flat_map(move |kind| {
            let all = declarations.identities.iter();
            all.filter(move |declared| {
                (declared.name.kind, declared.is_absent) == (kind, is_absent)
            })
        })
    };
    let (mut problems, missing) = (Problems::default(), ObservedBucket::default());
    for account in &declarations.accounts {
        planner.account(account);
    }
    for bucket in &declarations.buckets {
        let observed = state.buckets.get(&bucket.name).unwrap_or(&missing);
        problems.check(&bucket.origin, planner.bucket(bucket, observed));
    }
    for declared in identities([Policy, Group, Role], false) {
        problems.check(&declared.origin, planner.identity(declared));
    }
    for user in &declarations.users {
        problems.check(&user.origin, planner.user(user));
        for key in &user.keys {
            problems.check(&key.origin, planner.key(&user.name, key));
        }
    }
    for declared in identities([Role, Group, Policy], true) {
        problems.check(&declared.origin, planner.identity(declared));
    }
    // Changing an operator may end this run's own session, so those steps come last.
    planner.steps.sort_by_key(|step| match step.operation {
        Operation::User(name, UserChange::Update(..)) if name.account().is_none() => 1,
        Operation::User(name, UserChange::Delete) if name.account().is_none() => 2,
        Operation::Identity(declared, _)
            if declared.is_absent && declared.name.account.is_none() =>
        {
            3
        }
        _ => 0,
    });
    problems.into_result().map(|()| planner.steps)
}

impl<'a> Planner<'a, '_> {
    fn account(&mut self, account: &'a DeclaredAccount) {
        let properties = self.state.accounts.get(&account.name);
        let mut add = |change, detail| {
            self.steps.push(Step::new(
                &account.origin,
                Operation::Account(&account.name, change),
                detail,
            ));
        };
        if properties.is_none() {
            add(AccountChange::Create, String::new());
        }
        let [bytes, objects] = Quota::ACCOUNT_PROPERTIES;
        if let Some(quota) = changed(account.quota, limit(properties, bytes)) {
            add(AccountChange::Limit(bytes, quota), quota_text(quota));
        }
        if let Some(count) = changed(account.max_objects, limit(properties, objects)) {
            add(AccountChange::Limit(objects, count), max_objects_text(count));
        }
    }
}

/// The declared value, if there is one and it differs from the current one.
fn changed<T: PartialEq>(declared: Option<T>, current: T) -> Option<T> {
    declared.filter(|declared| *declared != current)
}

pub(super) fn limit(properties: Option<&Properties>, key: &str) -> Option<u64> {
    properties?.get(key)?.parse().ok()
}

fn quota_text(bytes: Option<u64>) -> String {
    bytes.map_or("no quota".to_owned(), |bytes| format!("quota {}", words::format_bytes(bytes)))
}

fn max_objects_text(count: Option<u64>) -> String {
    let text = |count| format!("at most {}", words::format_count(count, "object"));
    count.map_or("no limit on objects".to_owned(), text)
}
