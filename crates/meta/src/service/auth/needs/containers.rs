//! The policy actions that requests about accounts and whole containers need, depending on their fields.
//!
//! A `Need` is one action on a `Scope`; `Scope::All("")` is every object of the bucket. The user's base role or an
//! Allow must permit the action, except that `Need::not_denied` fails only on a Deny. A *private* property is one that
//! grants access, such as a Swift ACL.

use super::{Need, Needs, Scope};
use crate::service::auth::{
    match_message,
    properties::{PropertyOwner, is_private},
};
use model::{Action, ContainerName, Right, Versioning};
use proto::{
    convert::versioning_from,
    v1::{self, set_frozen_request::Frozen, set_replication_request::Action as ReplicationAction},
};
use std::any::Any;

/// The actions of the properties that configure a feature. All other plain properties count as tags.
const FEATURE_ACTIONS: [Action; 3] =
    [Action::PutBucketVersioning, Action::PutBucketWebsite, Action::PutBucketCORS];
const DELETIONS: &[Action] = &[Action::DeleteObjectVersion, Action::DeleteObject];

impl<'a> Needs<'a> {
    /// Adds the needs of a request about an account or a container. Returns false if the request has no case here.
    pub(super) fn add_for_containers(
        &mut self,
        message: &'a dyn Any,
        highest_right: Right,
    ) -> bool {
        // `clear` removes all properties, except the grants and quotas that the caller's role may not change. So it
        // counts as a change of those only if the role is high enough.
        let changes_grants = |changes: &v1::PropertyChanges| {
            (changes.clear && highest_right >= Right::Manage)
                || changed_keys(changes).any(is_private)
        };
        let changes_quota = |changes: &v1::PropertyChanges, owner: PropertyOwner| {
            (changes.clear && highest_right >= owner.right_to_set_quota())
                || changed_keys(changes).any(|key| owner.is_quota(key))
        };
        if message.is::<v1::FlushContainerRequest>() {
            self.add_all(DELETIONS, Scope::All(""));
            return true;
        }
        // Both responses contain names of objects.
        if message.is::<v1::ShowReplicationRequest>() || message.is::<v1::ListChangesRequest>() {
            self.add(Action::GetReplicationConfiguration, Scope::Bucket);
            self.add(Action::ListBucketVersions, Scope::Listing(""));
            return true;
        }
        if message.is::<v1::AcceptReplicaRequest>() {
            self.add_for_accept_replica();
            return true;
        }
        match_message!(message as m {
            ListObjectsRequest => self.add_for_list(m.query.as_ref()),
            ListUploadsRequest => {
                self.add(Action::ListBucketMultipartUploads, Scope::Listing(&m.prefix));
            },
            PurgeContainerRequest => self.add_all(DELETIONS, Scope::All(m.object())),
            SetFrozenRequest => {
                // A snapshot freezes its source with a lease, and then reads every version.
                let is_snapshot = matches!(m.frozen, Some(Frozen::Lease(_)));
                self.add_if(is_snapshot, &[Action::GetObjectVersion, Action::GetObject], Scope::All(""));
            },
            CreateAccountRequest => {
                self.add_for_initial_grants(&m.properties);
                let has_quota = m.properties.iter().any(|p| PropertyOwner::Account.is_quota(&p.key));
                self.add_if(has_quota, &[Action::CairnSetAccountQuota], Scope::Bucket);
            },
            UpdateAccountRequest => {
                self.add_if(m.properties.iter().any(changes_grants), &[Action::PutBucketAcl], Scope::Bucket);
                let sets_quota = m.properties.iter().any(|c| changes_quota(c, PropertyOwner::Account));
                self.add_if(sets_quota, &[Action::CairnSetAccountQuota], Scope::Bucket);
            },
            CreateContainerRequest => {
                self.add_for_create(m.versioning, &m.properties);
                self.add_for_storage(m.policy.is_some(), m.quota.is_some());
            },
            CreateSnapshotRequest => match &m.source {
                Some(source) => {
                    let versioning = source.exact_versioning.unwrap_or(source.versioning);
                    self.add_for_create(Some(versioning), &source.properties);
                    self.add_for_storage(source.policy.is_some(), source.quota.is_some());
                }
                None => return false,
            },
            LockContainerRequest => {
                if let Some(new) = &m.create {
                    self.add_for_create(new.versioning, &new.properties);
                    self.add_for_storage(new.policy.is_some(), new.quota.is_some());
                }
                self.add(Action::PutBucketObjectLockConfiguration, Scope::Bucket);
            },
            UpdateContainerRequest => {
                self.add_if(m.properties.iter().any(changes_grants), &[Action::PutBucketAcl], Scope::Bucket);
                self.add_for_versioning(m.versioning);
                m.properties.iter().for_each(|changes| self.add_for_property_changes(changes));
                let sets_quota = m.quota.is_some()
                    || m.properties.iter().any(|c| changes_quota(c, PropertyOwner::Container));
                self.add_for_storage(m.policy.is_some(), sets_quota);
                // No Allow replaces the base role for a change of the storage policy.
                self.base_role = m.policy.is_some();
                if self.actions.is_empty() {
                    // Even a request without changes touches the bucket, and shows that it exists.
                    self.actions.push(Need::not_denied(Action::PutBucketTagging, Scope::Bucket));
                }
            },
            PutDocumentRequest => self.add(document_action(m), Scope::Bucket),
            SetReplicationRequest => {
                self.add(Action::PutReplicationConfiguration, Scope::Bucket);
                // A replication reads and decrypts every version, so the user who starts it must be allowed to do that
                // too.
                let starts = matches!(m.action, Some(ReplicationAction::Start(_)));
                self.add_if(starts, &[Action::GetObjectVersion, Action::GetObject], Scope::All(""));
                if starts {
                    let tags = [Action::GetObjectTagging, Action::GetObjectVersionTagging];
                    self.actions.extend(tags.map(|action| Need::not_denied(action, Scope::All(""))));
                }
                self.decrypts = starts;
            },
            _ => return false,
        });
        true
    }

    /// The replication session will set the bucket's versioning and default retention, and remove versions in spite of
    /// holds and governance retentions.
    fn add_for_accept_replica(&mut self) {
        self.add(Action::PutReplicationConfiguration, Scope::Bucket);
        let settings = [Action::PutBucketVersioning, Action::PutBucketObjectLockConfiguration];
        self.actions.extend(settings.map(|action| Need::not_denied(action, Scope::Bucket)));
        self.add_all(DELETIONS, Scope::All(""));
        self.add(Action::BypassGovernanceRetention, Scope::All(""));
        let release_holds = Need::new(Action::PutObjectLegalHold, Scope::All(""));
        self.actions.push(Need { right: Right::Manage, ..release_holds });
    }

    fn add_for_list(&mut self, query: Option<&'a v1::ListQuery>) {
        let Some(query) = query else { return self.add(Action::ListBucket, Scope::Listing("")) };
        let lists_versions = query.versions || query.deleted || query.with_deleted;
        let action = if lists_versions { Action::ListBucketVersions } else { Action::ListBucket };
        self.add(action, Scope::Listing(&query.prefix));
        // A listing with properties or tags shows what otherwise only a read of each object does.
        let objects = Scope::All(&query.prefix);
        if query.properties || query.tags {
            self.add(Action::GetObject, objects);
            self.add_if(lists_versions, &[Action::GetObjectVersion], objects);
        }
        if query.tags {
            self.actions.push(Need::not_denied(Action::GetObjectTagging, objects));
            if lists_versions {
                self.actions.push(Need::not_denied(Action::GetObjectVersionTagging, objects));
            }
        }
    }

    fn add_for_storage(&mut self, sets_policy: bool, sets_quota: bool) {
        self.add_if(sets_policy, &[Action::CairnSetStoragePolicy], Scope::Bucket);
        self.add_if(sets_quota, &[Action::CairnSetQuota], Scope::Bucket);
    }

    fn add_for_create(&mut self, versioning: Option<i64>, properties: &'a [v1::Property]) {
        self.add(Action::CreateBucket, Scope::Bucket);
        self.add_for_initial_grants(properties);
        self.add_for_versioning(versioning.filter(|number| *number != Versioning::OFF.number()));
        // CreateBucket covers the tags of a new bucket, but not its features.
        for action in FEATURE_ACTIONS {
            let applies =
                properties.iter().any(|property| action_of(&property.key) == Some(action));
            self.add_if(applies, &[action], Scope::Bucket);
        }
        let sets_quota =
            properties.iter().any(|property| PropertyOwner::Container.is_quota(&property.key));
        self.add_if(sets_quota, &[Action::CairnSetQuota], Scope::Bucket);
        self.add_for_property_values(properties);
    }

    fn add_for_initial_grants(&mut self, properties: &[v1::Property]) {
        let grants = properties.iter().any(|property| is_private(&property.key));
        self.add_if(grants, &[Action::PutBucketAcl], Scope::Bucket);
    }

    fn add_for_versioning(&mut self, number: Option<i64>) {
        let Some(number) = number else { return };
        self.add(Action::PutBucketVersioning, Scope::Bucket);
        match versioning_from(number) {
            Ok(Versioning::Keep(_) | Versioning::Newest(_)) => {
                self.add_all(DELETIONS, Scope::All(""));
            }
            // Without versioning, an overwrite or a deletion removes a version that the bucket has kept.
            Ok(Versioning::Disabled | Versioning::OFF) => {
                let need = Need::new(Action::DeleteObjectVersion, Scope::All(""));
                self.actions.push(Need { if_versioned: true, ..need });
            }
            _ => (),
        }
    }

    fn add_for_property_changes(&mut self, changes: &'a v1::PropertyChanges) {
        for action in [Action::PutBucketTagging].into_iter().chain(FEATURE_ACTIONS) {
            let applies =
                changes.clear || changed_keys(changes).any(|key| action_of(key) == Some(action));
            self.add_if(applies, &[action], Scope::Bucket);
        }
        self.add_for_property_values(&changes.set);
    }

    /// Adds what the new values of properties need: they may open the container, or name a Swift archive for it.
    fn add_for_property_values(&mut self, properties: &'a [v1::Property]) {
        self.publishes = properties.iter().any(is_public);
        for key in s3::archive::LOCATION_KEYS {
            // If a key is repeated, its last value counts.
            let archive = properties.iter().rfind(|property| property.key == key);
            let archive = archive.map(|property| property.value.as_str());
            if archive.is_some_and(|name| name.parse::<ContainerName>().is_ok()) {
                // Gateways move versions between the two containers with their own rights.
                for action in [
                    Action::GetObject,
                    Action::GetObjectVersion,
                    Action::PutObject,
                    Action::DeleteObject,
                    Action::DeleteObjectVersion,
                ] {
                    let need = Need::new(action, Scope::All(""));
                    self.actions.extend([need, Need { bucket: archive, ..need }]);
                }
            }
        }
    }
}

fn changed_keys(changes: &v1::PropertyChanges) -> impl Iterator<Item = &str> {
    let set = changes.set.iter().map(|property| &property.key);
    set.chain(&changes.remove).map(String::as_str)
}

/// The action that changes a container's property; `None` for grants and quotas, which only admins change.
fn action_of(key: &str) -> Option<Action> {
    Some(match key.to_ascii_lowercase().as_str() {
        key if PropertyOwner::Container.required_right(key) >= Right::Manage => return None,
        key if key == state::VERSIONS_ENABLED || s3::archive::LOCATION_KEYS.contains(&key) => {
            Action::PutBucketVersioning
        }
        key if key.starts_with("web-") => Action::PutBucketWebsite,
        key if key.starts_with("access-control-") => Action::PutBucketCORS,
        _ => Action::PutBucketTagging,
    })
}

/// Whether a property opens a container to everybody, through Swift or the CDN.
fn is_public(property: &v1::Property) -> bool {
    // In Swift's ACLs, `*:*` is every user, `.r:` admits anonymous callers by referrer, and `.r:-` excludes a referrer.
    let admits_all = |entry: &str| {
        let decoded = entry.to_ascii_uppercase().replace("%2A", "*").replace("%3A", ":");
        decoded == "*:*" || (entry.starts_with(".r:") && !entry.starts_with(".r:-"))
    };
    match property.key.as_str() {
        "swift:x-container-read" | "swift:x-container-write" => {
            property.value.split(',').any(admits_all)
        }
        "swift:cdn-enabled" => !property.value.eq_ignore_ascii_case("false"),
        _ => false,
    }
}

fn document_action(message: &v1::PutDocumentRequest) -> Action {
    use v1::DocumentKind::*;
    match (message.kind(), &message.document) {
        (Policy | Unspecified, Some(_)) => Action::PutBucketPolicy,
        (Policy | Unspecified, None) => Action::DeleteBucketPolicy,
        (Website, Some(_)) => Action::PutBucketWebsite,
        (Website, None) => Action::DeleteBucketWebsite,
        (Acl, _) => Action::PutBucketAcl,
        (PublicAccess, _) => Action::PutBucketPublicAccessBlock,
        (Ownership, _) => Action::PutBucketOwnershipControls,
        (Cors, _) => Action::PutBucketCORS,
        (Lifecycle, _) => Action::PutLifecycleConfiguration,
        (Notifications, _) => Action::PutBucketNotification,
        (Encryption, _) => Action::PutEncryptionConfiguration,
        (Tags, _) => Action::PutBucketTagging,
    }
}
