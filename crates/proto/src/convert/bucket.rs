//! Access keys, bucket name reservations, and bucket configurations (`Document`).

use super::unknown;
use crate::v1;
use model::{AccessKey, AccessKeyDetails, Claim, DocumentKind, Documents, Error};

/// Decodes a kind of bucket configuration.
pub fn document_kind_from(number: i32) -> Result<DocumentKind, Error> {
    let decoded = DocumentKind::ALL.into_iter().find(|kind| document_kind_to(*kind) == number);
    decoded.ok_or_else(|| unknown("bucket configuration kind", number))
}

/// Encodes a kind of bucket configuration.
pub fn document_kind_to(kind: DocumentKind) -> i32 {
    kind as i32 + 1
}

/// Decodes a container's list of bucket configurations. Kinds of later releases are left out, so that applications can
/// still use the container.
pub(super) fn documents_from(list: Vec<v1::DocumentRevision>) -> Documents {
    let known =
        |v1::DocumentRevision { kind, revision }| Some((document_kind_from(kind).ok()?, revision));
    list.into_iter().filter_map(known).collect()
}

pub(super) fn documents_to(documents: Documents) -> Vec<v1::DocumentRevision> {
    let to_message =
        |(kind, revision)| v1::DocumentRevision { kind: document_kind_to(kind), revision };
    documents.into_iter().map(to_message).collect()
}

convert!(Claim <=> v1::Claim { account, time });

convert!(AccessKey <=> v1::AccessKey {
    id, user, created, enabled, policy,
} message_only {
    expires: None,
    is_created_by_user: false,
    last_used: None,
});

impl TryFrom<v1::AccessKey> for AccessKeyDetails {
    type Error = Error;
    fn try_from(m: v1::AccessKey) -> Result<Self, Error> {
        // Copies the details, and leaves the rest in `m` for the key. Without `..`, no new field can be overlooked.
        let v1::AccessKey {
            expires,
            is_created_by_user,
            last_used,
            id: _,
            user: _,
            created: _,
            enabled: _,
            policy: _,
        } = m;
        let key = AccessKey::try_from(m)?;
        let mut details = Self::new(key);
        details.expires = expires;
        details.is_created_by_user = is_created_by_user;
        details.last_used = last_used;
        Ok(details)
    }
}

impl From<AccessKeyDetails> for v1::AccessKey {
    fn from(
        AccessKeyDetails { key, expires, is_created_by_user, last_used, .. }: AccessKeyDetails,
    ) -> Self {
        Self { expires, is_created_by_user, last_used, ..key.into() }
    }
}
