//! Takes out of the declarations what would undo an admin's safeguard. A start may loosen only what the declarations
//! themselves have set.
//!
//! A Deny, a disabled key, a key's policy, a public access block, a lock, versioning and encryption stay unless they are
//! known to come from the declarations. Rights, secrets and limits stay if they are known to come from an admin.

use super::history::{Author, History};
use crate::apply::{declarations::Declarations, observed::ObservedState, statements::Statements};
use std::fmt::Display;

/// The declarations that a start may apply.
pub struct Guarded {
    pub declarations: Declarations,
    /// A sentence for each declaration that was left out.
    pub skipped: Vec<String>,
    pub history: History,
}

pub fn keep(declarations: &Declarations, state: &ObservedState, history: History) -> Guarded {
    let mut guard = Guard { state, history, skipped: Vec::new() };
    let mut declarations = declarations.clone();
    declarations.accounts.iter_mut().for_each(|account| guard.account(account));
    declarations.buckets.iter_mut().for_each(|bucket| guard.bucket(bucket));
    guard.users_and_identities(&mut declarations);
    if guard.history.assumes_applied() && !guard.skipped.is_empty() {
        guard.skipped.push(
            "release 0.3 did not record its declarations, so a new one looks like one that an admin \
             has undone: give a new user or key another secret and restart, or enforce a file with \
             `cairn apply FILE`"
                .to_owned(),
        );
    }
    Guarded { declarations, skipped: guard.skipped, history: guard.history }
}

pub(super) struct Guard<'a> {
    pub state: &'a ObservedState,
    pub history: History,
    skipped: Vec<String>,
}

/// The fate of a declared policy.
pub(super) enum PolicyOutcome {
    AsDeclared,
    /// The stored policy stays.
    Unchanged,
    /// This text, which has the Denies of both policies, replaces the declared one.
    Merged(String),
}

impl Guard<'_> {
    /// Reports a safeguard that stays against a declaration.
    pub fn report(&mut self, origin: &str, fact: impl Display) {
        self.skipped.push(format!("{origin}: {fact}, and a start does not undo that"));
    }

    /// Drops a declared limit if an admin has lowered it. The limit `None` is the highest.
    pub fn limit(
        &mut self,
        origin: &str,
        setting: &str,
        field: &mut Option<Option<u64>>,
        current: Option<u64>,
    ) {
        let Some(declared) = *field else { return };
        let author = self.history.author(setting, declared, current);
        if author == Author::Admin && is_higher(declared, current) {
            *field = None;
            self.report(origin, format!("{setting} was lowered"));
        }
    }

    /// Keeps the Denies that the declarations did not set, and restores no Allow that an admin has removed.
    pub fn policy(
        &mut self,
        origin: &str,
        setting: &str,
        declared_text: Option<&str>,
        current_text: Option<&str>,
    ) -> PolicyOutcome {
        let author = self.history.author(setting, declared_text, current_text);
        if author == Author::Declarations {
            return PolicyOutcome::AsDeclared;
        }
        let both = Statements::parse(declared_text).zip(Statements::parse(current_text));
        let Some((declared, current)) = both else {
            self.report(origin, format!("{setting} cannot be read and denies everything"));
            return PolicyOutcome::Unchanged;
        };
        let lacks_allow = declared.adds_allow_to(&current);
        let lacks_deny = declared.adds_deny_to(&current);
        let merged = if author == Author::Admin && lacks_allow {
            self.report(origin, format!("a declared Allow was removed from {setting}"));
            if !lacks_deny {
                return PolicyOutcome::Unchanged;
            }
            current.with_denies_of(&declared)
        } else if current.adds_deny_to(&declared) {
            self.report(origin, format!("{setting} has a Deny that is not declared"));
            if !(lacks_allow || lacks_deny || current.adds_allow_to(&declared)) {
                self.history.note_in_effect(setting, declared_text);
                return PolicyOutcome::Unchanged;
            }
            declared.with_denies_of(&current)
        } else {
            return PolicyOutcome::AsDeclared;
        };
        let text = merged.as_ref().and_then(Statements::text);
        text.map_or(PolicyOutcome::Unchanged, PolicyOutcome::Merged)
    }
}

/// Compares limits, of which `None` is the highest.
pub(super) fn is_higher<T: Ord>(limit: Option<T>, other: Option<T>) -> bool {
    other.is_some_and(|other| limit.is_none_or(|limit| limit > other))
}
