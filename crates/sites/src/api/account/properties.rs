//! Applies the account properties that the other site of a mirror sends. Properties of this site that may be newer are
//! saved first.

use super::SiteCall;
use crate::{account::swift_grants, api::error::Result, replica::unsent};
use client::Properties;
use model::{
    Quota, TEMP_URL_KEYS,
    sites::{AccountMirror, SHARED_GRANTS},
};
use operator::ClientExt;
use replication::Notice;
use s3::settings::mirror::revoked;

/// The properties through which an account grants reads.
const ACCOUNT_GRANTS: [&str; 3] =
    [TEMP_URL_KEYS[0], TEMP_URL_KEYS[1], "swift:x-account-access-control"];

const WITHHELD: &str =
    "the account lacks a temp URL key or a part of its Swift ACL that this site has revoked";

type ClientResult<T> = std::result::Result<T, client::Error>;

impl SiteCall<'_> {
    /// Saves the account's properties once, and returns the note that says so.
    async fn save_properties(&self, own: &Properties) -> ClientResult<Option<String>> {
        let note = Notice::Unsent
            .about("the account's properties, such as a new temp URL key: compare them there");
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
        let stored = self.client.show_account(&account).await?.properties;
        let own = mirrored(stored.clone());
        if own == mirrored(theirs.clone()) {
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
        let mut keys = Vec::from(ACCOUNT_GRANTS);
        keys.retain(|key| own.get(*key).is_some_and(|value| theirs.get(*key) != Some(value)));
        // The successor has revoked these grants, and so may give them again.
        let mut taken = own.clone();
        taken.retain(|key, _| keys.contains(&key.as_str()));
        let shared = &swift_grants::recorded(&stored) - &revoked::of_properties(&taken);
        swift_grants::record(self.client, &account, &stored, &shared).await?;
        for key in keys {
            self.call.gateway.note_change("the properties of the account");
            self.client.update_account(&account).remove(key).await?;
            self.call.gateway.invalidate_account(&account);
        }
        Ok(())
    }

    /// Returns notes if a new source replaces properties, which are saved first, or has grants that this site has revoked.
    pub(super) async fn set_properties(&self, theirs: Properties) -> Result<Vec<String>> {
        let account = &self.mirror.account;
        let stored = self.client.show_account(account).await?.properties;
        let own = mirrored(stored.clone());
        let sent = mirrored(theirs);
        let mut notes = Vec::new();
        // Nothing records which site has changed them last. A former source may also have removed its last one.
        let may_be_newer = own != sent && (!own.is_empty() || self.mirror.former_term.is_some());
        if may_be_newer && Notice::UncomparedProperties.is_in(&self.mirror.notes) {
            notes.extend(self.save_properties(&own).await?);
        }
        let shared = revoked::of_properties(&sent);
        let mut wanted = sent.clone();
        revoked::withhold_properties(&mut wanted, &own, &swift_grants::revoked_ids(&stored));
        notes.extend((wanted != sent).then(|| WITHHELD.to_owned()));
        if own == wanted {
            swift_grants::record(self.client, account, &stored, &shared).await?;
            return Ok(notes);
        }
        let mut update = self.client.update_account(account);
        // The ids change with the grants: a recorded grant that is missing would count as revoked.
        if !shared.is_empty() {
            wanted.insert(SHARED_GRANTS.to_owned(), swift_grants::encode(&shared));
        }
        let keys = own.into_keys().chain([SHARED_GRANTS.to_owned()]);
        for key in keys.filter(|key| !wanted.contains_key(key)) {
            update = update.remove(key);
        }
        self.call.gateway.note_change("the properties of the account");
        update.set_all(wanted).await?;
        self.call.gateway.invalidate_account(account);
        Ok(notes)
    }
}

/// Each site has its own quotas, and its own record of the shared grants.
fn mirrored(mut properties: Properties) -> Properties {
    let is_quota =
        |key: &str| Quota::ACCOUNT_PROPERTIES.iter().any(|it| it.eq_ignore_ascii_case(key));
    properties.retain(|key, _| !is_quota(key));
    swift_grants::without_record(properties)
}
