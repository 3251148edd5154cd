//! Compares and imports the identities and access keys that the other site of a mirror shares.

use super::{SiteCall, check_count, is_on_partial_change};
use crate::api::error::Result;
use client::types::Hash;
use model::sites::{AccountMirror, SharedChange, SharedMark, SharedName, SharedOutcome};
use operator::ClientExt;
use replication::{
    Notice,
    account::{AccountReply, MAX_ITEMS, fingerprint},
};
use std::collections::{BTreeMap, BTreeSet};

impl SiteCall<'_> {
    pub(super) async fn list_shared(&mut self, theirs: Hash) -> Result<AccountReply> {
        let mut items = Vec::new();
        for state in self.client.sites().shared(&self.mirror.account).await? {
            let Some(mark) = state.mark else { continue };
            // An item that was changed here is sent again, and keeps only its own restrictions.
            let is_unchanged = state.digest == Some(mark.local);
            items.push((state.name, if is_unchanged { mark.source } else { SharedMark::UNKNOWN }));
        }
        let is_equal = fingerprint(&items) == theirs;
        if is_equal && self.mirror.checkpoint < self.sender.checkpoint {
            self.admit().await?;
        }
        if is_equal && self.mirror.notes.iter().any(|note| is_on_partial_change(note)) {
            self.update(|mirror| mirror.notes.retain(|note| !is_on_partial_change(note))).await?;
        }
        Ok(AccountReply::Shared((!is_equal).then_some(items)))
    }

    pub(super) async fn share(&self, changes: Vec<SharedChange>) -> Result<Vec<SharedOutcome>> {
        check_count(changes.len(), MAX_ITEMS)?;
        // Without a bucket, there is no outdated object that a new right could open.
        let has_buckets = match self.client.show_account(&self.mirror.account).await {
            Err(error) if error.kind() == client::ErrorKind::NotFound => false,
            account => account?.containers > 0,
        };
        let mut outcomes = Vec::new();
        for mut change in changes {
            change.is_early &= has_buckets;
            let verb = if change.item.is_some() { "set" } else { "delete" };
            self.call.gateway.note_change(&format!("{verb} {}", change.name));
            let outcome = self.client.sites().import(&self.mirror, &change).await;
            self.call.gateway.invalidate_identities(Some(&self.mirror.account));
            outcomes.push(outcome?);
        }
        Ok(outcomes)
    }

    /// Names the identities that a failover would leave incomplete or missing, after a call with these `outcomes`.
    pub(super) async fn note_partial_changes(
        &mut self,
        mut outcomes: BTreeMap<SharedName, &SharedOutcome>,
    ) -> Result<()> {
        let not_arrived = |name: &SharedName| Notice::NotArrived.about(name);
        let outdated = BTreeSet::from_iter(outcomes.keys().map(not_arrived));
        let mut notes = Vec::new();
        for state in self.client.sites().shared(&self.mirror.account).await? {
            outcomes.remove(&state.name);
            if state.mark.is_some_and(|mark| mark.source == SharedMark::UNKNOWN) {
                notes.push(Notice::PartlyChanged.about(&state.name));
            }
        }
        outcomes.retain(|_, outcome| **outcome == SharedOutcome::Held);
        notes.extend(outcomes.keys().map(not_arrived));
        let is_current =
            |note: &&String| !Notice::PartlyChanged.is(note) && !outdated.contains(*note);
        let others = self.mirror.notes.iter().filter(is_current);
        notes.extend(others.cloned());
        let notes = AccountMirror::bounded(notes);
        self.update(|mirror| mirror.notes.clone_from(&notes)).await
    }
}
