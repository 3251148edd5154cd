//! Finds the changes that the holder of a key may have made through a login, which records a user and no key.

use model::{AccessKeyId, AuthoredEntry, Writer, WriterKind};

/// The user of `CAIRN_S3_ACCESS_KEY`. Until release 0.5, the secret of that key was also this user's password.
const SHARED_SECRET_USER: &str = "default:s3-admin";

/// What a set of revisions shows about that user's logins, and about the key's owner.
#[derive(Default)]
pub(super) struct LoginChanges {
    objects: u64,
    is_key_of_user: bool,
    is_key_of_other_user: bool,
}

impl LoginChanges {
    /// Takes each revision of one object.
    pub(super) fn add(&mut self, revision: &AuthoredEntry, key: &AccessKeyId, time: u64) {
        let AuthoredEntry { entry, authorship, .. } = revision;
        if entry.created > time {
            self.add_writer(&authorship.writer, key);
        }
        if let Some(edit) = &authorship.edit
            && edit.date > time
        {
            self.add_writer(&edit.writer, key);
        }
    }

    fn add_writer(&mut self, writer: &Writer, key: &AccessKeyId) {
        let Some(user) = writer.user() else { return };
        let shares_secret = user == SHARED_SECRET_USER;
        if shares_secret && writer.kind() == WriterKind::User {
            self.objects = 1;
        }
        // The name of a role's session does not tell whose key requested the session.
        if writer.key() == Some(key.as_str()) && !user.contains(":assumed-role/") {
            self.is_key_of_user |= shares_secret;
            self.is_key_of_other_user |= !shares_secret;
        }
    }

    /// Leaves out an object that the report counts for another reason.
    pub(super) fn clear_count(&mut self) {
        self.objects = 0;
    }

    pub(super) fn merge(&mut self, other: &Self) {
        self.objects += other.objects;
        self.is_key_of_user |= other.is_key_of_user;
        self.is_key_of_other_user |= other.is_key_of_other_user;
    }

    /// The number of objects that a login with the key's secret may have changed. The key may be deleted, so only its
    /// own writes can show that it was another user's.
    pub(super) fn unattributed(&self) -> u64 {
        if self.may_share_secret() { self.objects } else { 0 }
    }

    /// Whether a writer may have logged in with the key's secret.
    pub(super) fn may_hold_key(&self, writer: &Writer) -> bool {
        let is_login = writer.kind() == WriterKind::User;
        is_login && writer.user() == Some(SHARED_SECRET_USER) && self.may_share_secret()
    }

    fn may_share_secret(&self) -> bool {
        self.is_key_of_user || !self.is_key_of_other_user
    }
}
