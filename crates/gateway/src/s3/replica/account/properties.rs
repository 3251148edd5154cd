//! Applies the account properties that the other site of a mirror sends. Properties of this site that may be newer are
//! saved first.

use super::{SiteCall, UNCOMPARED_PROPERTIES};
use crate::{s3::replica::error::Result, sites::replica::unsent};
use client::Properties;
use model::{Quota, TEMP_URL_KEYS, sites::AccountMirror};
use replication::account::UNSENT;

/// The properties through which an account grants reads.
const ACCOUNT_GRANTS: [&str; 3] =
    [TEMP_URL_KEYS[0], TEMP_URL_KEYS[1], "swift:x-account-access-control"];

type ClientResult<T> = std::result::Result<T, client::Error>;

impl SiteCall<'_> {
    /// Saves the account's properties once, and returns the note that says so.
    async fn save_properties(&self, own: &Properties) -> ClientResult<Option<String>> {
        let note = format!(
            "{UNSENT} the last change of the account's properties, such as a new temp URL key: compare them there"
        );
        if self.mirror.notes.contains(&note) {
            return Ok(None);
        }
        let text = format!("{:#}\n", serde_json::json!(own));
        Box::pin(unsent::save_text(self.client, &self.mirror.account, "properties", text)).await?;
        Ok(Some(note))
    }

    /// Removes the temp URL keys and the ACL of a fenced account that its successor lacks.
    pub(super) async fn revoke_properties(&mut self, theirs: Properties) -> ClientResult<()> {
        let account = self.mirror.account.clone();
        let own = without_quotas(self.client.show_account(&account).await?.properties);
        if own == without_quotas(theirs.clone()) {
            return Ok(());
        }
        // Nothing records which site has changed them last.
        if let Some(note) = self.save_properties(&own).await? {
            let add = |mirror: &mut AccountMirror| {
                mirror.notes =
                    AccountMirror::bounded([vec![note.clone()], mirror.notes.clone()].concat());
            };
            self.mirror = self.client.sites().update_ordered(&self.mirror, &add).await?;
        }
        let mut revoked = Vec::from(ACCOUNT_GRANTS);
        revoked.retain(|key| own.get(*key).is_some_and(|value| theirs.get(*key) != Some(value)));
        for key in revoked {
            self.call.gateway.note_change("the properties of the account");
            self.client.update_account(&account).remove(key).await?;
            self.call.gateway.invalidate_account(&account);
        }
        Ok(())
    }

    /// Returns a note if a new source replaces properties, which are saved first.
    pub(super) async fn set_properties(&self, theirs: Properties) -> Result<Option<String>> {
        let account = &self.mirror.account;
        let own = without_quotas(self.client.show_account(account).await?.properties);
        let theirs = without_quotas(theirs);
        if own == theirs {
            return Ok(None);
        }
        // Nothing records which site has changed them last. A former source may also have removed its last one.
        let may_be_newer = !own.is_empty() || self.mirror.former_term.is_some();
        let mut note = None;
        if may_be_newer && self.mirror.notes.iter().any(|note| note == UNCOMPARED_PROPERTIES) {
            note = self.save_properties(&own).await?;
        }
        let mut update = self.client.update_account(account);
        for key in own.into_keys().filter(|key| !theirs.contains_key(key)) {
            update = update.remove(key);
        }
        self.call.gateway.note_change("the properties of the account");
        update.set_all(theirs).await?;
        self.call.gateway.invalidate_account(account);
        Ok(note)
    }
}

/// Each site has its own quotas.
fn without_quotas(mut properties: Properties) -> Properties {
    let is_quota =
        |key: &str| Quota::ACCOUNT_PROPERTIES.iter().any(|it| it.eq_ignore_ascii_case(key));
    properties.retain(|key, _| !is_quota(key));
    properties
}
