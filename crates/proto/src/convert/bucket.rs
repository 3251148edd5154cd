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
    list.into_iter().filter_map(|m| Some((document_kind_from(m.kind).ok()?, m.revision))).collect()
}

pub(super) fn documents_to(documents: Documents) -> Vec<v1::DocumentRevision> {
    let to_message =
        |(kind, revision)| v1::DocumentRevision { kind: document_kind_to(kind), revision };
    documents.into_iter().map(to_message).collect()
}

impl TryFrom<v1::Claim> for Claim {
    type Error = Error;
    fn try_from(m: v1::Claim) -> Result<Self, Error> {
        Ok(Self { account: m.account.parse()?, time: m.time })
    }
}

impl From<Claim> for v1::Claim {
    fn from(claim: Claim) -> Self {
        Self { account: claim.account.to_string(), time: claim.time }
    }
}

impl TryFrom<v1::AccessKey> for AccessKey {
    type Error = Error;
    fn try_from(m: v1::AccessKey) -> Result<Self, Error> {
        let v1::AccessKey { id, user, created, enabled, policy, .. } = m;
        Ok(Self { id: id.parse()?, user: user.parse()?, created, enabled, policy })
    }
}

impl From<AccessKey> for v1::AccessKey {
    fn from(AccessKey { id, user, created, enabled, policy }: AccessKey) -> Self {
        Self {
            id: id.to_string(),
            user: user.to_string(),
            created,
            enabled,
            policy,
            ..Self::default()
        }
    }
}

impl TryFrom<v1::AccessKey> for AccessKeyDetails {
    type Error = Error;
    fn try_from(m: v1::AccessKey) -> Result<Self, Error> {
        let v1::AccessKey { expires, is_created_by_user, .. } = m;
        let mut details = Self::new(m.try_into()?);
        details.expires = expires;
        details.is_created_by_user = is_created_by_user;
        Ok(details)
    }
}

impl From<AccessKeyDetails> for v1::AccessKey {
    fn from(AccessKeyDetails { key, expires, is_created_by_user, .. }: AccessKeyDetails) -> Self {
        Self { expires, is_created_by_user, ..key.into() }
    }
}
