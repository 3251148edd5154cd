//! Replaces secrets while a daemon runs. Its other declarations may be outdated by then, so a renewal changes no
//! rights, and restores nothing that was deleted.

use super::{Review, StartRun, log};
use crate::apply::{
    declarations::{Declarations, DeclaredKey, DeclaredUser},
    observed::ObservedState,
    planner,
};
use anyhow::{Result, ensure};

impl StartRun {
    /// Applies the secrets that have `changed` since `before`. Returns a sentence for each that is not in effect.
    pub async fn renew(
        &self,
        before: &Declarations,
        changed: &Declarations,
    ) -> Result<Vec<String>> {
        let Review { state, guarded } = self.review(changed).await?;
        let mut skipped = guarded.skipped;
        let mut renewed = guarded.declarations;
        let earlier = |user: &DeclaredUser| before.users.iter().find(|old| old.name == user.name);
        renewed.users.retain_mut(|user| {
            earlier(user).is_some_and(|old| keep_existing(user, old, &state, &mut skipped))
        });
        let steps = planner::plan(&renewed, &state, &self.options)?;
        for step in &steps {
            let is_done = Box::pin(step.operation.execute(&self.client)).await?;
            ensure!(is_done, "{}: the store changed during `{step}`", step.origin);
            log(step);
        }

        let mut review = self.review(&renewed).await?;
        review.note_console_key(changed);
        for user in &renewed.users {
            let replaced = earlier(user).map(|old| replaced_secrets(user, old)).unwrap_or_default();
            review.guarded.history.keep_other_secrets(&format!("user {}", user.name), &replaced);
        }
        self.remember(&review).await?;
        Ok(skipped)
    }
}

/// Drops the keys that were deleted. Returns false if the user was.
fn keep_existing(
    user: &mut DeclaredUser,
    before: &DeclaredUser,
    state: &ObservedState,
    skipped: &mut Vec<String>,
) -> bool {
    const REASON: &str = "was deleted, and a renewed secret does not undo that";
    if !state.users.contains_key(&user.name) {
        skipped.push(format!("{}: user {} {REASON}", user.origin, user.name));
        return false;
    }
    let stored = |key: &DeclaredKey| state.keys.get(&key.id).filter(|it| it.user == before.name);
    for mut key in std::mem::take(&mut user.keys) {
        let old = before.same_key(&key).filter(|old| old.id != key.id);
        key.replaces_older = false;
        if let Some(old) = old
            && let Some(replaced) = stored(old)
        {
            // A key with a new ID is as restricted as the one that it replaces.
            key.enabled = (!replaced.enabled).then_some(false);
            key.policy = stored(&key).is_none().then(|| replaced.policy.clone());
            let removal =
                DeclaredKey { is_absent: true, secret: None, replaces_older: false, ..old.clone() };
            user.keys.extend([key, removal]);
        } else if stored(&key).is_some() {
            user.keys.push(key);
        } else {
            let id = &old.unwrap_or(&key).id;
            skipped.push(format!("{}: access key {id} {REASON}", key.origin));
        }
    }
    true
}

/// The earlier secrets that `renewed` has ended, with their names in the history.
fn replaced_secrets<'a>(
    renewed: &DeclaredUser,
    before: &'a DeclaredUser,
) -> Vec<(String, &'a str)> {
    let mut replaced = Vec::new();
    if let Some(old) = before.password.as_ref().filter(|_| renewed.password.is_some()) {
        replaced.push(("password".to_owned(), old.reveal()));
    }
    for old in &before.keys {
        let is_replaced =
            |key: &DeclaredKey| key.id == old.id && (key.is_absent || key.secret.is_some());
        if let Some(secret) = &old.secret
            && renewed.keys.iter().any(is_replaced)
        {
            replaced.push((format!("access key {}", old.id), secret.reveal()));
        }
    }
    replaced
}
