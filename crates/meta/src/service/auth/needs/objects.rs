//! The needs of requests about objects.

use super::{Need, Needs, Scope};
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

fn selected(name: &str, which: Option<v1::Which>) -> Scope<'_> {
    Scope::Object(name, which_from(which).unwrap_or_default())
}

fn numbered(name: &str, version: Option<u64>) -> Scope<'_> {
    Scope::Object(name, version.map(Version).into())
}

/// Chooses between the action on the current version and the action on a named one.
fn by_version(scope: Scope<'_>, current: Action, named: Action) -> Action {
    if matches!(scope, Scope::Object(_, Which::Current)) { current } else { named }
}

impl<'a> Needs<'a> {
    /// Returns false if the request is none of these.
    pub(super) fn add_for_objects(&mut self, request: &'a dyn ResourceNames) -> bool {
        let (name, message): (_, &'a dyn Any) = (request.object().unwrap_or_default(), request);
        let current = Scope::Object(name, Which::Current);
        match_message!(message as m {
            LocateRequest => {
                let scope = selected(name, Some(v1::Which { version: m.version, null: m.null }));
                self.add(by_version(scope, Action::GetObject, Action::GetObjectVersion), scope);
                self.rules = rules_from(m.rules).unwrap_or_default();
            },
            LocatePartsRequest => {
                self.add(Action::GetObjectVersion, current);
                self.read_upload = m.upload.as_ref();
            },
            PrepareRequest => {
                self.add(Action::PutObject, Scope::Any);
                // The commit decides. This only spares the client the writing of chunks.
                self.stores_data = !m.encrypted && m.blob.is_empty() && m.blobs == 0 && !m.shrinks;
            },
            CommitRequest => {
                self.put(current, m.delete_at.is_some());
                self.append(current, m.mode());
                self.precondition(m.precondition.as_ref());
                self.stores_data = true;
                self.policy = Some(&m.policy);
            },
            StoreObjectRequest => self.store(m),
            StoreSmallRequest => m.object.iter().for_each(|object| self.store(object)),
            CreateUploadRequest => {
                self.add(Action::PutObject, current);
                self.new_object(current, m.description.as_ref(), m.lock, m.protection.as_ref());
                self.stores_data = m.job.is_none();
                self.policy = m.policy.as_deref();
            },
            StorePartRequest => {
                self.add(Action::PutObject, current);
                self.continued_upload = m.upload.as_ref();
            },
            CompleteUploadRequest => {
                self.put(current, m.delete_at.is_some());
                self.conditions(&m.conditions);
                self.continued_upload = m.upload.as_ref();
            },
            ImportVersionRequest => self.import(m),
            ImportSmallRequest => m.version.iter().for_each(|version| self.import(version)),
            UpdateObjectRequest => self.put(numbered(name, m.version), m.delete_at > Some(0)),
            DescribeObjectRequest => self.describe(m),
            LockObjectRequest => self.lock(m),
            MakeCurrentRequest => {
                self.add(Action::PutObject, current);
                // The call makes an old version readable with GetObject, as a copy of that version would.
                self.add(Action::GetObjectVersion, numbered(name, Some(m.version)));
                self.add_if(m.until.is_some(), &[Action::DeleteObject], current);
                self.conditions(&m.conditions);
            },
            TruncateObjectRequest => self.discard_data(numbered(name, m.version)),
            DrainObjectRequest => self.discard_data(numbered(name, m.version)),
            DeleteObjectRequest => {
                self.remove(numbered(name, m.version), false, None);
                // Such a marker records an expiry, and a rewind cannot get past that.
                if m.silent {
                    self.actions.push(Need { if_versioned: true, ..Need::new(Action::DeleteObjectVersion, current) });
                }
                self.precondition(m.precondition.as_ref());
            },
            RemoveObjectRequest => {
                self.remove(selected(name, m.which), m.bypass, None);
                self.conditions(&m.conditions);
            },
            // The handlers reject a longer list as a whole.
            DeleteObjectsRequest => for (item, name) in (0..MAX_OBJECTS).zip(&m.objects) {
                self.remove(numbered(name, None), false, Some(item));
            },
            RemoveObjectsRequest => for (item, named) in (0..MAX_OBJECTS).zip(&m.items) {
                self.remove(selected(&named.object, named.which), m.bypass, Some(item));
            },
            ChangePoliciesRequest => self.change_policies(m),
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

    fn put(&mut self, scope: Scope<'a>, sets_expiry: bool) {
        self.add(Action::PutObject, scope);
        self.add_if(sets_expiry, &[Action::DeleteObject, Action::DeleteObjectVersion], scope);
    }

    /// An append changes a version in place, so the earlier state is lost as if the version were deleted.
    fn append(&mut self, scope: Scope<'a>, mode: v1::CommitMode) {
        if mode == v1::CommitMode::Append {
            self.actions
                .push(Need { if_versioned: true, ..Need::new(Action::DeleteObjectVersion, scope) });
        }
    }

    /// The response shows which objects exist, and the change stores them again, as a copy onto itself does in S3.
    fn change_policies(&mut self, m: &'a v1::ChangePoliciesRequest) {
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

    fn discard_data(&mut self, scope: Scope<'a>) {
        self.add_all(
            &[Action::DeleteObjectVersion, Action::DeleteObject, Action::PutObject],
            scope,
        );
    }

    fn remove(&mut self, scope: Scope<'a>, bypass: bool, item: Option<usize>) {
        let actions = [by_version(scope, Action::DeleteObject, Action::DeleteObjectVersion)]
            .into_iter()
            .chain(bypass.then_some(Action::BypassGovernanceRetention));
        self.actions.extend(actions.map(|action| Need { item, ..Need::new(action, scope) }));
    }

    fn store(&mut self, m: &'a v1::StoreObjectRequest) {
        let scope = numbered(&m.object, None);
        self.put(scope, m.delete_at.is_some());
        self.new_object(scope, m.description.as_ref(), m.lock, m.protection.as_ref());
        self.conditions(&m.conditions);
        self.stores_data = true;
        self.policy = Some(&m.policy);
    }

    fn new_object(
        &mut self,
        scope: Scope<'a>,
        description: Option<&v1::Description>,
        lock: Option<v1::Lock>,
        protection: Option<&v1::Protection>,
    ) {
        description.iter().for_each(|description| self.tags(scope, &description.tags));
        let lock = lock_from(lock).unwrap_or_default();
        self.add_if(lock.retention.is_some(), &[Action::PutObjectRetention], scope);
        self.add_if(lock.hold, &[Action::PutObjectLegalHold], scope);
        self.data.lock = (!lock.is_empty()).then_some(lock);
        if let Some(protection) = protection {
            self.add_if(protection.grants.is_some(), &[Action::PutObjectAcl], scope);
            self.data.encryption = protection.encryption.clone().map(Into::into);
        }
    }

    fn import(&mut self, m: &'a v1::ImportVersionRequest) {
        let Some(entry) = &m.entry else { return };
        let scope = numbered(&entry.name, None);
        self.put(scope, entry.delete_at.is_some());
        self.policy = Some(&entry.policy);
        entry.tags.iter().for_each(|tags| self.tags(scope, &tags.list));
        self.data.encryption = m.encryption.clone().map(Into::into);
    }

    fn tags(&mut self, scope: Scope<'a>, tags: &[v1::Property]) {
        if !tags.is_empty() {
            self.add(
                by_version(scope, Action::PutObjectTagging, Action::PutObjectVersionTagging),
                scope,
            );
            self.data.tags =
                Some(tags.iter().map(|tag| (tag.key.clone(), tag.value.clone())).collect());
        }
    }

    fn describe(&mut self, m: &'a v1::DescribeObjectRequest) {
        let scope = selected(&m.object, m.which);
        let mut changes = m.changes.clone().unwrap_or_default();
        let tags = changes.tags.take();
        if tags.is_none() || m.delete_at.is_some() || changes != v1::DescriptionChanges::default() {
            self.put(scope, m.delete_at > Some(0));
        }
        if let Some(tags) = tags {
            let untag =
                by_version(scope, Action::DeleteObjectTagging, Action::DeleteObjectVersionTagging);
            self.add_if(tags.list.is_empty(), &[untag], scope);
            self.tags(scope, &tags.list);
        }
        let put_acl = by_version(scope, Action::PutObjectAcl, Action::PutObjectVersionAcl);
        self.add_if(m.grants.is_some(), &[put_acl], scope);
        self.conditions(&m.conditions);
    }

    fn lock(&mut self, m: &'a v1::LockObjectRequest) {
        let scope = selected(&m.object, m.which);
        self.add_if(
            m.retention.is_some() || m.hold.is_none(),
            &[Action::PutObjectRetention],
            scope,
        );
        if let Some(hold) = m.hold {
            let right = if hold { Right::Write } else { Right::Manage };
            self.actions.push(Need { right, ..Need::new(Action::PutObjectLegalHold, scope) });
        }
        self.add_if(m.bypass, &[Action::BypassGovernanceRetention], scope);
        let retention = m.retention.and_then(|change| change.to);
        self.data.lock = lock_from(Some(v1::Lock { retention, hold: m.hold == Some(true) })).ok();
    }

    fn conditions(&mut self, conditions: &'a [v1::Condition]) {
        for condition in conditions {
            match &condition.kind {
                Some(Kind::Absent(_)) => self.preconditions.push(("if-none-match", "*")),
                Some(Kind::Etag(etag)) => self.preconditions.push(("if-match", etag)),
                Some(Kind::Latest(precondition)) => self.precondition(Some(precondition)),
                _ => {}
            }
        }
    }

    fn precondition(&mut self, precondition: Option<&'a v1::Precondition>) {
        match precondition.and_then(|precondition| precondition.condition.as_ref()) {
            Some(Condition::Absent(true)) => self.preconditions.push(("if-none-match", "*")),
            Some(Condition::Etag(etag)) => self.preconditions.push(("if-match", etag)),
            _ => {}
        }
    }
}
