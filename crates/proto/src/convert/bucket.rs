//! Access keys, bucket name reservations, and bucket configurations (`Document`).

use super::unknown;
use crate::v1;
use model::{AccessKey, Claim, DocumentKind, Documents, Error};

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
    id, user, created, enabled, policy, expires, is_created_by_user, is_admin, last_used,
});
