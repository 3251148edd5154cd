//! The policy actions that requests about objects need, depending on their fields.
//!
//! A `Need` is one action on a `Scope`, such as one version. The user's base role or an Allow must permit the action,
//! except that `Need::not_denied` fails only on a Deny. The methods also note what the conditions of policies can test:
//! the tags, lock, encryption and storage policy of new data, and the preconditions. `stores_data` has the bucket's
//! encryption settings checked.

use super::{Need, Needs, Scope, access_key::compares_object};
use crate::service::{
    auth::match_message,
    objects::{delete::MAX_OBJECTS, transitions::MAX_VERSIONS},
};
use model::{Action, Right, Version, Which};
use proto::{
    ResourceNames,
    convert::{lock_from, rules_from, which_from},
    v1::{self, condition::Kind, precondition::Condition},
};
use std::any::Any;

/// For the requests that cannot bypass a governance retention.
const NO_BYPASS: bool = false;

/// A Deny of one of these would hide a change of the tags or the ACL from a rewind.
const READ_ATTRIBUTES: [Action; 4] = [
    Action::GetObjectTagging,
    Action::GetObjectVersionTagging,
    Action::GetObjectAcl,
    Action::GetObjectVersionAcl,
];

/// The version of an object that a request selects; by default the current one.
fn selected(name: &str, which: Option<v1::Which>) -> Scope<'_> {
    Scope::Object(name, which_from(which).unwrap_or_default())
}

/// The version of an object with this number, or else the current one.
fn numbered(name: &str, version: Option<u64>) -> Scope<'_> {
    Scope::Object(name, version.map(Version).into())
}

/// Whether a change of `delete_at` sets an expiry. Zero removes the expiry.
fn sets_expiry(delete_at: Option<u64>) -> bool {
    delete_at.is_some_and(|at| at > 0)
}

/// Chooses between the action on the current version and the action on a named one.
fn by_version(scope: Scope<'_>, current: Action, named: Action) -> Action {
    if matches!(scope, Scope::Object(_, Which::Current)) { current } else { named }
}

impl<'a> Needs<'a> {
    /// Adds the needs of a request about objects. Returns false if the request has no arm here.
    pub(super) fn add_for_objects(&mut self, request: &'a dyn ResourceNames) -> bool {
        let name = request.object().unwrap_or_default();
        let message: &'a dyn Any = request;
        let current = Scope::Object(name, Which::Current);
        match_message!(message as m {
            LocateRequest => {
                let scope = selected(name, Some(v1::Which { version: m.version, null: m.null }));
                self.add(by_version(scope, Action::GetObject, Action::GetObjectVersion), scope);
                self.rules = rules_from(m.rules).unwrap_or_default();
                if m.as_of.is_some() {
                    self.actions.extend(READ_ATTRIBUTES.map(|action| Need::not_denied(action, scope)));
                }
            },
            CreateShareLinkRequest => {
                let scope = Scope::Object(&m.object, Which::Current);
                self.add_all(&[Action::GetObject, Action::CairnCreateShareLink], scope);
            },
            LocatePartsRequest => {
                self.add(Action::GetObjectVersion, current);
                self.read_upload = m.upload.as_ref();
            },
            PrepareRequest => {
                self.add(Action::PutObject, Scope::Any);
                // The commit checks the bucket's encryption settings in any case. Checking the start of a plaintext
                // upload too only spares the client the writing of chunks.
                let starts_upload = m.blob.is_empty() && m.blobs == 0;
                self.stores_data = starts_upload && !m.encrypted && !m.shrinks;
            },
            CommitRequest => {
                self.add_for_put(current, m.delete_at.is_some());
                self.add_for_append(current, m.mode());
                self.note_precondition(m.precondition.as_ref());
                self.stores_data = true;
                self.policy = Some(&m.policy);
            },
            StoreObjectRequest => self.add_for_store(m),
            StoreSmallRequest => m.object.iter().for_each(|object| self.add_for_store(object)),
            CreateUploadRequest => {
                self.add(Action::PutObject, current);
                self.add_for_new_object(current, m.description.as_ref(), m.lock, m.protection.as_ref());
                // The upload of a snapshot job or a replication session copies existing data, with the encryption that
                // it has.
                self.stores_data = m.job.is_none();
                self.policy = m.policy.as_deref();
            },
            StorePartRequest => {
                self.add(Action::PutObject, current);
                self.continued_upload = m.upload.as_ref();
            },
            CompleteUploadRequest => {
                self.add_for_put(current, m.delete_at.is_some());
                self.add_for_rename(m.moved_from.as_ref());
                self.note_conditions(&m.conditions);
                self.continued_upload = m.upload.as_ref();
            },
            ImportVersionRequest => self.add_for_import(m),
            ImportSmallRequest => m.version.iter().for_each(|version| self.add_for_import(version)),
            UpdateObjectRequest => self.add_for_put(numbered(name, m.version), sets_expiry(m.delete_at)),
            DescribeObjectRequest => self.add_for_describe(m),
            LockObjectRequest => self.add_for_lock(m),
            MakeCurrentRequest => {
                self.add(Action::PutObject, current);
                // The call makes an old version readable with GetObject, as a copy of that version would.
                self.add(Action::GetObjectVersion, numbered(name, Some(m.version)));
                self.add_if(m.until.is_some(), &[Action::DeleteObject], current);
                self.note_conditions(&m.conditions);
            },
            TruncateObjectRequest => self.add_for_discard_data(numbered(name, m.version)),
            DrainObjectRequest => self.add_for_discard_data(numbered(name, m.version)),
            DeleteObjectRequest => {
                self.add_for_remove(numbered(name, m.version), NO_BYPASS, None);
                // A silent delete marker records an expiry. A rewind cannot restore the versions below such a marker.
                if m.silent {
                    self.actions.push(Need { if_versioned: true, ..Need::new(Action::DeleteObjectVersion, current) });
                }
                self.note_precondition(m.precondition.as_ref());
            },
            RemoveObjectRequest => {
                self.add_for_remove(selected(name, m.which), m.bypass, None);
                self.note_conditions(&m.conditions);
            },
            // The handlers reject a longer list as a whole.
            DeleteObjectsRequest => for (item, name) in (0..MAX_OBJECTS).zip(&m.objects) {
                self.add_for_remove(numbered(name, None), NO_BYPASS, Some(item));
            },
            RemoveObjectsRequest => for (item, named) in (0..MAX_OBJECTS).zip(&m.items) {
                self.add_for_remove(selected(&named.object, named.which), m.bypass, Some(item));
            },
            ChangePoliciesRequest => self.add_for_change_policies(m),
            ShowPolicyChangeRequest => {
                self.add(Action::CairnShowPolicyChange, numbered(name, Some(m.version)));
                self.actions.push(Need::not_denied(Action::GetObject, current));
            },
            CheckChunksRequest => {
                let scope = numbered(name, m.version);
                self.add_if(m.from.is_some(), &[Action::CairnCheckChunks], scope);
                self.add(by_version(scope, Action::GetObject, Action::GetObjectVersion), scope);
            },
            _ => return false,
        });
        true
    }

    /// An expiry deletes the object later, so a write that sets one also needs the right to delete.
    fn add_for_put(&mut self, scope: Scope<'a>, with_expiry: bool) {
        self.add(Action::PutObject, scope);
        self.add_if(with_expiry, &[Action::DeleteObject, Action::DeleteObjectVersion], scope);
    }

    /// An append changes a version in place, so the earlier state is lost as if the version were deleted.
    fn add_for_append(&mut self, scope: Scope<'a>, mode: v1::CommitMode) {
        if mode == v1::CommitMode::Append {
            self.actions
                .push(Need { if_versioned: true, ..Need::new(Action::DeleteObjectVersion, scope) });
        }
    }

    /// The response shows which objects exist, and the change stores them again, as a copy onto itself does in S3.
    fn add_for_change_policies(&mut self, m: &'a v1::ChangePoliciesRequest) {
        self.policy = Some(&m.policy);
        for (item, named) in (0..MAX_VERSIONS).zip(&m.items) {
            let scope = selected(&named.object, named.which);
            let needs = [
                Need::new(Action::CairnChangePolicies, scope),
                Need::not_denied(Action::GetObject, Scope::Object(&named.object, Which::Current)),
                Need { rewrites: true, ..Need::not_denied(Action::PutObject, scope) },
            ];
            self.actions.extend(needs.map(|need| Need { item: Some(item), ..need }));
        }
    }

    fn add_for_discard_data(&mut self, scope: Scope<'a>) {
        self.add_all(
            &[Action::DeleteObjectVersion, Action::DeleteObject, Action::PutObject],
            scope,
        );
    }

    /// `item` is the position in a request for many objects.
    fn add_for_remove(&mut self, scope: Scope<'a>, bypass: bool, item: Option<usize>) {
        let delete = by_version(scope, Action::DeleteObject, Action::DeleteObjectVersion);
        self.actions.push(Need { item, ..Need::new(delete, scope) });
        if bypass {
            self.actions.push(Need { item, ..Need::new(Action::BypassGovernanceRetention, scope) });
        }
    }

    fn add_for_store(&mut self, m: &'a v1::StoreObjectRequest) {
        let scope = numbered(&m.object, None);
        self.add_for_put(scope, m.delete_at.is_some());
        self.add_for_new_object(scope, m.description.as_ref(), m.lock, m.protection.as_ref());
        self.add_for_rename(m.moved_from.as_ref());
        self.note_conditions(&m.conditions);
        self.stores_data = true;
        self.policy = Some(&m.policy);
    }

    /// The commit of a rename deletes the source, after comparing it with the request.
    fn add_for_rename(&mut self, source: Option<&'a v1::MovedFrom>) {
        let Some(source) = source else { return };
        self.renamed_from = Some(&source.object);
        for action in [Action::DeleteObject, Action::GetObject] {
            let need = Need::new(action, numbered(&source.object, None));
            self.actions.push(Need { is_on_source: true, ..need });
        }
    }

    fn add_for_new_object(
        &mut self,
        scope: Scope<'a>,
        description: Option<&v1::Description>,
        lock: Option<v1::Lock>,
        protection: Option<&v1::Protection>,
    ) {
        if let Some(description) = description {
            self.add_for_tags(scope, &description.tags);
        }
        let lock = lock_from(lock).unwrap_or_default();
        self.add_if(lock.retention.is_some(), &[Action::PutObjectRetention], scope);
        self.add_if(lock.hold, &[Action::PutObjectLegalHold], scope);
        self.data.lock = (!lock.is_empty()).then_some(lock);
        if let Some(protection) = protection {
            self.add_if(protection.grants.is_some(), &[Action::PutObjectAcl], scope);
            self.data.encryption = protection.encryption.clone().map(Into::into);
        }
    }

    fn add_for_import(&mut self, m: &'a v1::ImportVersionRequest) {
        let Some(entry) = &m.entry else { return };
        let scope = numbered(&entry.name, None);
        self.add_for_put(scope, entry.delete_at.is_some());
        self.policy = Some(&entry.policy);
        if let Some(tags) = &entry.tags {
            self.add_for_tags(scope, &tags.list);
        }
        self.data.encryption = m.encryption.clone().map(Into::into);
    }

    fn add_for_tags(&mut self, scope: Scope<'a>, tags: &[v1::Property]) {
        if !tags.is_empty() {
            self.add(
                by_version(scope, Action::PutObjectTagging, Action::PutObjectVersionTagging),
                scope,
            );
            self.data.tags =
                Some(tags.iter().map(|tag| (tag.key.clone(), tag.value.clone())).collect());
        }
    }

    fn add_for_describe(&mut self, m: &'a v1::DescribeObjectRequest) {
        let scope = selected(&m.object, m.which);
        let mut changes = m.changes.clone().unwrap_or_default();
        let tags = changes.tags.take();
        let changes_only_tags =
            tags.is_some() && m.delete_at.is_none() && changes == v1::DescriptionChanges::default();
        if !changes_only_tags {
            self.add_for_put(scope, sets_expiry(m.delete_at));
        }
        if let Some(tags) = tags {
            let untag =
                by_version(scope, Action::DeleteObjectTagging, Action::DeleteObjectVersionTagging);
            self.add_if(tags.list.is_empty(), &[untag], scope);
            self.add_for_tags(scope, &tags.list);
        }
        let put_acl = by_version(scope, Action::PutObjectAcl, Action::PutObjectVersionAcl);
        self.add_if(m.grants.is_some(), &[put_acl], scope);
        self.note_conditions(&m.conditions);
    }

    fn add_for_lock(&mut self, m: &'a v1::LockObjectRequest) {
        let scope = selected(&m.object, m.which);
        // A request that changes neither the hold nor the retention needs `PutObjectRetention` too. It would otherwise
        // have no action to check.
        let changes_only_hold = m.hold.is_some() && m.retention.is_none();
        self.add_if(!changes_only_hold, &[Action::PutObjectRetention], scope);
        if let Some(hold) = m.hold {
            // Without an Allow, a writer may set a legal hold, but only an admin may release one.
            let right = if hold { Right::Write } else { Right::Manage };
            self.actions.push(Need { right, ..Need::new(Action::PutObjectLegalHold, scope) });
        }
        self.add_if(m.bypass, &[Action::BypassGovernanceRetention], scope);
        self.compares_object |= m.conditions.iter().any(compares_object);
        let retention = m.retention.and_then(|change| change.to);
        self.data.lock = lock_from(Some(v1::Lock { retention, hold: m.hold == Some(true) })).ok();
    }

    fn note_conditions(&mut self, conditions: &'a [v1::Condition]) {
        self.compares_object |= conditions.iter().any(compares_object);
        for condition in conditions {
            match &condition.kind {
                Some(Kind::Absent(_)) => self.preconditions.push(("if-none-match", "*")),
                Some(Kind::Etag(etag)) => self.preconditions.push(("if-match", etag)),
                Some(Kind::Latest(precondition)) => self.note_precondition(Some(precondition)),
                _ => {}
            }
        }
    }

    fn note_precondition(&mut self, precondition: Option<&'a v1::Precondition>) {
        match precondition.and_then(|precondition| precondition.condition.as_ref()) {
            Some(Condition::Absent(true)) => self.preconditions.push(("if-none-match", "*")),
            Some(Condition::Etag(etag)) => {
                self.compares_object = true;
                self.preconditions.push(("if-match", etag));
            }
            _ => {}
        }
    }
}
