//! Applies declarations at a daemon's start, where nobody reads a plan or an error.
//!
//! Unlike `cairn apply`, a start keeps the safeguards that an admin has set (`safeguards`), and revokes what the
//! declarations revoke even if others of them conflict with the store (`restrictions`).

mod absent_sets;
mod bucket_safeguards;
mod history;
mod renewal;
mod restrictions;
mod safeguards;
pub mod shared_passwords;
mod user_safeguards;

use super::{
    Declarations, MAX_ROUNDS, PlanOptions, Step, converge,
    observed::{ObservedState, if_found},
    planner,
};
use crate::failure::chain;
use anyhow::Result;
use client::Client;
use history::History;
use model::{AccountName, SYSTEM_ACCOUNT};
use safeguards::Guarded;

/// One daemon's view of the store.
#[derive(Clone)]
pub struct StartRun {
    pub client: Client,
    pub options: PlanOptions,
    /// A secret that all daemons of the cluster share.
    pub cluster_key: String,
    /// `server` or `gateway`.
    pub role: &'static str,
}

/// The state of the store, and the declarations that a start may apply to it.
pub struct Review {
    state: ObservedState,
    guarded: Guarded,
}

impl Review {
    /// Whether this is the first start after a release without a history.
    pub fn is_first(&self) -> bool {
        self.guarded.history.assumes_applied()
    }

    /// Lets the key of the variables log in to the console, once it exists.
    fn note_console_key(&mut self, declarations: &Declarations) {
        for user in &declarations.users {
            for key in user.keys.iter().filter(|key| key.replaces_older) {
                if self.state.keys.get(&key.id).is_some_and(|stored| stored.user == user.name) {
                    self.guarded.history.console_key = Some(key.id.to_string());
                }
            }
        }
    }
}

impl StartRun {
    /// Changes nothing.
    pub async fn review(&self, declarations: &Declarations) -> Result<Review> {
        let history = self.history().await?;
        let state = Box::pin(ObservedState::read(&self.client, declarations)).await?;
        let guarded = safeguards::keep(declarations, &state, history);
        let mut review = Review { state, guarded };
        review.note_console_key(declarations);
        Ok(review)
    }

    async fn history(&self) -> Result<History> {
        let system = if_found(self.client.show_account(&SYSTEM_ACCOUNT.parse()?).await)?;
        let properties = system.map(|account| account.properties).unwrap_or_default();
        Ok(History::new(properties, &self.cluster_key, self.role))
    }

    /// Applies all declarations that undo no safeguard, and returns the result. Stops at the first failure.
    ///
    /// The log names each change of an existing store. A new store gets what is declared, or does not start.
    pub async fn apply(&self, declarations: &Declarations, is_new_store: bool) -> Result<Review> {
        let review = self.review(declarations).await?;
        let guarded = &review.guarded.declarations;
        let steps = planner::plan(guarded, &review.state, &self.options)?;
        if steps.iter().all(|step| step.needs_confirmation) {
            return Ok(review);
        }
        let mut report = |step: &Step| {
            if !is_new_store {
                log(step);
            }
            Ok(())
        };
        converge(&self.client, guarded, &self.options, steps, &mut report).await?;
        self.review(declarations).await
    }

    /// Applies each declaration that revokes or restricts, whatever becomes of the others.
    pub async fn restrict(&self, declarations: &Declarations) {
        // Users are read without the buckets, whose partitions may be unavailable.
        let users =
            Declarations { accounts: Vec::new(), buckets: Vec::new(), ..declarations.clone() };
        let buckets =
            Declarations { users: Vec::new(), identities: Vec::new(), ..declarations.clone() };
        for half in [users, buckets].iter().filter(|half| !half.is_empty()) {
            if let Err(error) = self.restrict_in_rounds(half).await {
                tracing::warn!(error = chain(&error), "cannot apply the declared restrictions");
            }
        }
    }

    /// One round may enable the next, as a group is deleted once it has no members.
    async fn restrict_in_rounds(&self, declarations: &Declarations) -> Result<()> {
        for _ in 0..MAX_ROUNDS {
            let Review { mut state, guarded } = self.review(declarations).await?;
            // The defaults of a new bucket depend on its whole declaration, which a part lacks.
            state.private_buckets = false;
            let mut has_changed = false;
            for part in restrictions::split(&guarded.declarations, &state) {
                let Ok(steps) = planner::plan(&part, &state, &PlanOptions::default()) else {
                    continue;
                };
                has_changed |= self.execute(&steps).await;
            }
            if !has_changed {
                break;
            }
        }
        Ok(())
    }

    /// Executes steps up to the first that fails, and returns whether any changed the store.
    async fn execute(&self, steps: &[Step<'_>]) -> bool {
        let mut has_changed = false;
        for step in steps.iter().filter(|step| !step.needs_confirmation) {
            match Box::pin(step.operation.execute(&self.client)).await {
                Ok(true) => log(step),
                Ok(false) => break,
                Err(error) => {
                    tracing::warn!(%error, "{}: cannot apply `{step}`", step.origin);
                    break;
                }
            }
            has_changed = true;
        }
        has_changed
    }

    /// Stores which declarations are in effect, for the next start.
    pub async fn remember(&self, review: &Review) -> Result<()> {
        let history = &review.guarded.history;
        let changes = history.changes();
        let console_key = history.new_console_key();
        if changes.is_empty() && console_key.is_none() {
            return Ok(());
        }
        let system: AccountName = SYSTEM_ACCOUNT.parse()?;
        self.client.create_account(&system).await?;
        let mut update = self.client.update_account(&system);
        if let Some(id) = console_key {
            update = update.set(gateway::CONSOLE_KEY_PROPERTY, id);
        }
        for (key, value) in changes {
            update = match value {
                Some(value) => update.set(key, value),
                None => update.remove(key),
            };
        }
        Ok(update.await?)
    }

    /// A sentence for each declaration that is not in effect. After a run that did not fail, the steps that are possible
    /// do not count: they stem from later changes.
    pub fn unapplied(&self, review: &Review, has_failed: bool) -> Vec<String> {
        let mut lines = Vec::new();
        match planner::plan(&review.guarded.declarations, &review.state, &self.options) {
            Ok(steps) => {
                let left = steps.iter().filter(|step| has_failed || step.needs_confirmation);
                lines.extend(left.map(|step| format!("{}: skipped {step}", step.origin)));
            }
            Err(conflicts) => lines.extend(chain(&conflicts).lines().map(str::to_owned)),
        }
        lines.extend(review.guarded.skipped.iter().cloned());
        lines
    }
}

fn log(step: &Step) {
    tracing::info!("applied a declaration: {step}");
}
