//! Policies that were imported from MinIO, and keep the meaning that they had there. Their `Id` marks them.

use super::{
    global_key::GlobalKey,
    key::{self, ConditionKey},
};
use crate::access::{
    action::{ActionBits, bit},
    request::AnyRequest,
};
use model::{Action, Right};

/// The actions that MinIO checks, each with the action on versions that it stands for.
const VERSION_ACTIONS: [(Action, Action); 5] = [
    (Action::GetObject, Action::GetObjectVersion),
    (Action::DeleteObject, Action::DeleteObjectVersion),
    (Action::GetObjectTagging, Action::GetObjectVersionTagging),
    (Action::PutObjectTagging, Action::PutObjectVersionTagging),
    (Action::DeleteObjectTagging, Action::DeleteObjectVersionTagging),
];

/// The actions that a statement covers at MinIO, if it names these. A Deny keeps all that it names.
pub fn covered_actions(named: ActionBits, allows: bool) -> ActionBits {
    let mut covered = named;
    for (on_object, on_version) in VERSION_ACTIONS {
        if named & bit(on_object) != 0 {
            covered |= bit(on_version);
        } else if allows {
            covered &= !bit(on_version);
        }
    }
    if named & bit(Action::ListBucket) != 0 {
        covered |= bit(Action::ListBucketVersions);
    }
    covered
}

/// The key with the values that it has at MinIO.
pub fn condition_key(text: &str, key: ConditionKey) -> ConditionKey {
    match text.to_ascii_lowercase().as_str() {
        "aws:userid" => ConditionKey::Global(GlobalKey::Other(|request| {
            Some(request.signer()?.user.user().to_owned())
        })),
        "aws:principaltype" => {
            ConditionKey::Global(GlobalKey::Other(|request| Some(principal_type(request).into())))
        }
        "aws:referer" | "aws:useragent" | "s3:versionid" => ConditionKey::OrEmpty(Box::new(key)),
        "s3:prefix" => ConditionKey::ListingValue(|request| {
            let prefix = request.prefix.map(str::to_owned);
            prefix.or_else(|| key::listing_parameter(request, "prefix", None))
        }),
        // An upload's headers do not set this key.
        "s3:object-lock-remaining-retention-days" => {
            ConditionKey::LockValue(|request| request.lock.and(key::remaining_days(request)))
        }
        _ => key,
    }
}

/// A user's own key has the user's name. Any other key was a service account.
fn principal_type(request: AnyRequest<'_>) -> &'static str {
    let Some(signer) = request.signer() else { return "Anonymous" };
    let is_service_account =
        signer.key.as_ref().is_some_and(|key| key.as_str() != signer.user.user());
    if signer.role.reach() >= Right::Manage {
        "Account"
    } else if is_service_account || signer.session.is_some() {
        "AssumedRole"
    } else {
        "User"
    }
}
