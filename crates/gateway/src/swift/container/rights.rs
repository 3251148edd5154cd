//! The actions that changes of a container's settings need.

use crate::{
    objects::{
        archive::MODES,
        attributes::properties::{INTERNAL_PREFIX, internal_key},
        cluster_access::ClusterAccess,
    },
    swift::{
        access::{acl::ContainerAcl, action::SwiftAction},
        authorize::{READ_ACL, WRITE_ACL},
        call::SwiftCall,
        error::SwiftError,
        metadata::SwiftMetadataChanges,
        path::container_name,
        quota::{BYTE_LIMIT_PROPERTY, CONTAINER_OBJECT_LIMIT_PROPERTY},
    },
};
use http::Method;
use model::{Action, TEMP_URL_KEYS};
use s3::access::Keys;
use std::collections::BTreeSet;

/// What archiving does in both containers, later and without asking.
const ARCHIVE_ACTIONS: [Action; 5] = [
    Action::GetObject,
    Action::GetObjectVersion,
    Action::PutObject,
    Action::DeleteObject,
    Action::DeleteObjectVersion,
];

/// The action that a change of a property needs.
fn action_of(key: &str) -> Action {
    match key.strip_prefix(INTERNAL_PREFIX) {
        Some(READ_ACL | WRITE_ACL) => Action::PutBucketAcl,
        Some(_) => Action::PutBucketVersioning,
        None if TEMP_URL_KEYS.contains(&key) => Action::PutBucketAcl,
        None if [BYTE_LIMIT_PROPERTY, CONTAINER_OBJECT_LIMIT_PROPERTY].contains(&key) => {
            Action::CairnSetQuota
        }
        None if key.starts_with("web-") => Action::PutBucketWebsite,
        None if key.starts_with("access-control-") => Action::PutBucketCORS,
        None => Action::PutBucketTagging,
    }
}

/// Authorizes a PUT or POST with these changes.
pub async fn authorize(
    call: &SwiftCall,
    changes: &SwiftMetadataChanges,
) -> Result<ClusterAccess, SwiftError> {
    call.note_properties(changes);
    let action = call.action();
    let mut names = BTreeSet::from_iter(changes.keys().map(String::as_str).map(action_of));
    names.retain(|name| *name != Action::PutBucketTagging || call.method != Method::PUT);
    let first = if call.method == Method::PUT { None } else { names.pop_first() };
    let access = call.authorize(action.named(first.unwrap_or(action.name))).await?;
    for name in names {
        call.authorize(action.named(name)).await?;
    }
    let value = |header: &str| changes.get(&internal_key(header)).and_then(Option::as_deref);
    if publishes(changes) {
        call.require_publishable().await?;
    }
    let archive = MODES.into_iter().find_map(|(_, header)| value(header));
    if let Some(archive) = archive.map(container_name).transpose()? {
        for container in [action.container, Some(&archive)] {
            for name in ARCHIVE_ACTIONS {
                call.require(SwiftAction { name, container, keys: Keys::All(""), ..action })
                    .await?;
            }
        }
    }
    Ok(access)
}

/// Authorizes the plain metadata of a PUT whose container exists. For a new one, the right to create it suffices.
pub async fn authorize_update(
    call: &SwiftCall,
    changes: &SwiftMetadataChanges,
) -> Result<(), SwiftError> {
    if changes.keys().any(|key| action_of(key) == Action::PutBucketTagging) {
        call.authorize(call.action().named(Action::PutBucketTagging)).await?;
    }
    Ok(())
}

/// Whether the changes set a public ACL.
pub(super) fn publishes(changes: &SwiftMetadataChanges) -> bool {
    [READ_ACL, WRITE_ACL]
        .into_iter()
        .filter_map(|header| changes.get(&internal_key(header))?.as_deref())
        .any(|acl| ContainerAcl::parse(acl).is_public())
}
