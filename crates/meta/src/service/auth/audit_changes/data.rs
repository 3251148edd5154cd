//! Describes, for the audit log, the values that requests set in accounts, buckets and objects.

use super::Changes;
use crate::{node::Node, service::auth::match_message};
use model::{ContainerLock, PolicyName, Tags};
use proto::{
    ResourceNames,
    convert::{document_kind_from, grants_from, lock_from, retention_change_from, versioning_from},
    v1::{self, set_frozen_request::Frozen},
};
use s3::{
    describe,
    storage_class::{STANDARD, StorageClasses},
};
use std::any::Any;

impl Changes {
    pub(super) fn add_for_data(&mut self, node: &Node, request: &dyn Any) {
        match_message!(request as m {
            StoreSmallRequest => m.object.iter().for_each(|object| self.add_stored(node, object)),
            StoreObjectRequest => self.add_stored(node, m),
            CommitRequest => {
                self.add_mode(m.mode(), m.delete_at);
                self.add_unusual_policy(node, &m.policy);
            },
            CreateUploadRequest => {
                self.add_new_version(m.description.as_ref(), m.lock, m.protection.as_ref());
                self.add_each("storage policy", &m.policy);
            },
            CompleteUploadRequest => {
                self.add_rename(m.moved_from.as_ref(), m.object().unwrap_or_default());
                self.add_mode(m.mode(), m.delete_at);
            },
            UpdateObjectRequest => {
                self.add("metadata".to_owned());
                self.add_expiry_change(m.delete_at);
            },
            DescribeObjectRequest => self.add_description(m),
            LockObjectRequest => {
                if let Ok(Some(retention)) = retention_change_from(m.retention) {
                    self.add(describe::retention(retention));
                }
                self.0.extend(m.hold.map(describe::legal_hold));
                self.add_if(m.bypass, describe::BYPASS);
            },
            MakeCurrentRequest => {
                self.add("make current".to_owned());
                self.add_expiry_change(m.until);
            },
            TruncateObjectRequest => self.add(format!("size {}", m.size)),
            RemoveObjectRequest => self.add_if(m.bypass, describe::BYPASS),
            RemoveObjectsRequest => self.add_if(m.bypass, describe::BYPASS),
            ChangePoliciesRequest => self.add(format!("storage policy {}", m.policy)),
            _ => self.add_for_containers(request),
        });
    }

    fn add_for_containers(&mut self, request: &dyn Any) {
        match_message!(request as m {
            CreateAccountRequest => self.add_properties(&m.properties),
            UpdateAccountRequest => m.properties.iter().for_each(|changes| self.add_property_changes(changes)),
            CreateContainerRequest => {
                self.add_settings(m.policy.as_deref(), m.versioning, m.quota);
                self.add_properties(&m.properties);
            },
            UpdateContainerRequest => {
                self.add_settings(m.policy.as_deref(), m.versioning, m.quota);
                m.properties.iter().for_each(|changes| self.add_property_changes(changes));
            },
            LockContainerRequest => {
                if let Ok(lock) = ContainerLock::try_from(m.lock.unwrap_or_default()) {
                    self.add(describe::object_lock(lock));
                }
                if let Some(new) = &m.create {
                    self.add_settings(new.policy.as_deref(), new.versioning, new.quota);
                    self.add_properties(&new.properties);
                }
            },
            SetFrozenRequest => self.add(match &m.frozen {
                Some(Frozen::Forever(_)) => "freeze".to_owned(),
                Some(Frozen::Lease(_)) => "freeze for a snapshot".to_owned(),
                None => "thaw".to_owned(),
            }),
            PurgeContainerRequest => self.add(format!("keep {}", m.keep)),
            RefreshContainerRequest => self.add_if(m.recount, "recount"),
            PutDocumentRequest => if let Ok(kind) = document_kind_from(m.kind) {
                self.add(describe::configuration(kind, m.document.as_deref()));
            },
            _ => {},
        });
    }

    fn add_stored(&mut self, node: &Node, m: &v1::StoreObjectRequest) {
        self.add_rename(m.moved_from.as_ref(), &m.object);
        self.add_mode(m.mode(), m.delete_at);
        self.add_new_version(m.description.as_ref(), m.lock, m.protection.as_ref());
        self.add_unusual_policy(node, &m.policy);
    }

    /// Adds the storage policy, unless its S3 storage class is `STANDARD`. Every commit names a policy, so the usual
    /// one says nothing.
    fn add_unusual_policy(&mut self, node: &Node, name: &str) {
        let Ok(policy) = name.parse::<PolicyName>() else { return };
        let Ok((map, goals)) = node.registry.map_and_goals() else { return };
        let classes = StorageClasses { map, goals };
        // `u64::MAX` is the time of creation: a former default policy is `STANDARD` only for older data.
        if classes.class_of(&policy, u64::MAX, None) != STANDARD {
            self.add(format!("storage policy {policy}"));
        }
    }

    fn add_rename(&mut self, source: Option<&v1::MovedFrom>, target: &str) {
        if let Some(source) = source {
            self.add(describe::rename(&source.object, target));
        }
    }

    fn add_mode(&mut self, mode: v1::CommitMode, delete_at: Option<u64>) {
        self.add_if(mode == v1::CommitMode::Append, "append");
        if delete_at.is_some() {
            self.add(describe::expiry(delete_at));
        }
    }

    fn add_new_version(
        &mut self,
        description: Option<&v1::Description>,
        lock: Option<v1::Lock>,
        protection: Option<&v1::Protection>,
    ) {
        let lock = lock_from(lock).unwrap_or_default();
        let grants = protection.and_then(|protection| protection.grants.clone());
        let grants = grants_from(grants).unwrap_or_default();
        let tags = description.map(|description| tags_of(&description.tags)).unwrap_or_default();
        self.0.extend(describe::new_version(lock, grants.as_deref(), &tags));
    }

    fn add_description(&mut self, m: &v1::DescribeObjectRequest) {
        let mut changes = m.changes.clone().unwrap_or_default();
        if let Some(tags) = changes.tags.take() {
            self.add(describe::tags(&tags_of(&tags.list)));
        }
        self.add_if(changes != v1::DescriptionChanges::default(), "metadata");
        self.add_expiry_change(m.delete_at);
        if let Some(Ok(grants)) = m.grants.clone().map(|change| grants_from(change.to)) {
            self.add(describe::acl(grants.as_deref()));
        }
    }

    /// Zero removes the expiry.
    fn add_expiry_change(&mut self, delete_at: Option<u64>) {
        match delete_at {
            None => {}
            Some(0) => self.add(describe::expiry(None)),
            Some(at) => self.add(describe::expiry(Some(at))),
        }
    }

    /// An empty policy and a quota of zero remove the setting.
    fn add_settings(&mut self, policy: Option<&str>, versioning: Option<i64>, quota: Option<u64>) {
        if let Some(policy) = policy {
            self.set("storage policy", (!policy.is_empty()).then_some(policy));
        }
        if let Some(Ok(versioning)) = versioning.map(versioning_from) {
            self.add(describe::versioning(versioning));
        }
        if let Some(bytes) = quota {
            self.set("quota", (bytes > 0).then_some(bytes));
        }
    }

    fn add_properties(&mut self, properties: &[v1::Property]) {
        let set = properties
            .iter()
            .map(|property| describe::property(&property.key, Some(&property.value)));
        self.add_bounded(set.collect());
    }

    fn add_property_changes(&mut self, changes: &v1::PropertyChanges) {
        self.add_if(changes.clear, "clear properties");
        self.add_bounded(changes.remove.iter().map(|key| describe::property(key, None)).collect());
        self.add_properties(&changes.set);
    }

    /// Adds a list of changes as one phrase of limited length.
    fn add_bounded(&mut self, changes: Vec<String>) {
        if !changes.is_empty() {
            self.add(describe::bounded(changes.join(", ")));
        }
    }
}

fn tags_of(list: &[v1::Property]) -> Tags {
    list.iter().map(|tag| (tag.key.clone(), tag.value.clone())).collect()
}
