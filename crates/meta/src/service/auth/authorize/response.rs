//! Decides what a response shows. S3 has an action each for the tags, the ACL and the lock of a version; a native call
//! returns them with the version, and leaves out those that a policy denies.

use super::{CallResource, Replica, UserCall, bucket::BucketDecider};
use crate::{
    consensus::partition::RequestError,
    service::auth::{
        caller::AuthorizedUser,
        needs::{Need, Scope},
        rights_cache::MAX_AGE,
        service_needs,
    },
};
use model::{Action, Error, Version, Which};
use proto::v1::{self, listed_object, listed_upload};
use s3::access::swift::action_to_read;
use std::{any::Any, collections::BTreeSet};

/// The tags, ACLs and locks in a response. Fields without a value are left out.
#[derive(Default)]
struct GuardedFields<'a> {
    tags: Vec<&'a mut Vec<v1::Property>>,
    grants: Vec<&'a mut Option<v1::Grants>>,
    locks: Vec<&'a mut v1::Lock>,
    /// Whether the response is about a version that is not the newest.
    is_old_version: bool,
    /// The flag that tells the client that tags were removed, if the response has such a flag.
    hides_tags: Option<&'a mut bool>,
}

impl<'a> GuardedFields<'a> {
    /// `None` if the response has nothing that a policy could hide.
    fn of(response: &'a mut dyn Any) -> Option<Self> {
        let mut guarded = Self::default();
        if response.is::<v1::Object>() {
            guarded.add_object(response.downcast_mut()?);
        } else if response.is::<v1::LocateResponse>() {
            let located: &mut v1::LocateResponse = response.downcast_mut()?;
            guarded.add_object(located.object.as_mut()?);
            guarded.hides_tags = Some(&mut located.hides_tags);
        } else if response.is::<v1::ListObjectsResponse>() {
            for listed in &mut response.downcast_mut::<v1::ListObjectsResponse>()?.items {
                if let Some(listed_object::Item::Entry(entry)) = &mut listed.item {
                    guarded.locks.extend(entry.lock.as_mut());
                }
            }
        } else if response.is::<v1::ListPartsResponse>() {
            guarded.add_upload(response.downcast_mut::<v1::ListPartsResponse>()?.upload.as_mut()?);
        } else {
            for listed in &mut response.downcast_mut::<v1::ListUploadsResponse>()?.items {
                if let Some(listed_upload::Item::Entry(upload)) = &mut listed.item {
                    guarded.add_upload(upload);
                }
            }
        }
        guarded.tags.retain(|tags| !tags.is_empty());
        guarded.grants.retain(|grants| grants.is_some());
        let is_empty =
            guarded.tags.is_empty() && guarded.grants.is_empty() && guarded.locks.is_empty();
        (!is_empty).then_some(guarded)
    }

    fn add_object(&mut self, object: &'a mut v1::Object) {
        self.tags.push(&mut object.tags);
        self.grants.push(&mut object.grants);
        if let Some(entry) = &mut object.entry {
            self.is_old_version = !entry.latest;
            self.tags.extend(entry.tags.as_mut().map(|tags| &mut tags.list));
            self.locks.extend(entry.lock.as_mut());
        }
    }

    fn add_upload(&mut self, upload: &'a mut v1::Upload) {
        self.tags.extend(upload.description.as_mut().map(|description| &mut description.tags));
        self.grants.extend(upload.protection.as_mut().map(|protection| &mut protection.grants));
        self.locks.extend(upload.lock.as_mut());
    }
}

impl UserCall<'_> {
    /// Removes the fields that the user may not see from a response. A container or a page of identities cannot be
    /// shown in part, so a denial then rejects the call.
    pub(in crate::service::auth) async fn filter_response(
        &self,
        user: &AuthorizedUser,
        resource: Option<&CallResource>,
        response: &mut (dyn Any + Send),
    ) -> Result<(), RequestError> {
        // A call without a resource concerns no account or bucket. It may have listed identities.
        let Some(resource @ CallResource { account, bucket: name }) = resource else {
            return Ok(service_needs::check_response(user, &*response)?);
        };
        if let Some(located) = response.downcast_mut::<v1::LocateResponse>() {
            self.withhold_ciphertext(user, located).await?;
        }
        if let Some(located) = response.downcast_mut::<v1::LocatePartsResponse>() {
            return self.withhold_ciphertext_of_parts(user, resource, located).await;
        }
        if let Some(container) = response.downcast_mut::<v1::Container>() {
            let bucket = self.local_bucket(account, name.clone(), Replica::Any, MAX_AGE).await?;
            return Ok(check_container(&self.decider(user, account, &bucket), container)?);
        }
        if let Some(listing) = response.downcast_mut::<v1::ListObjectsResponse>()
            && self.claims.access_key.is_some()
        {
            let bucket = self.local_bucket(account, name.clone(), Replica::Any, MAX_AGE).await?;
            hide_foreign_metadata(&self.decider(user, account, &bucket), listing);
        }
        let Some(guarded) = GuardedFields::of(response) else { return Ok(()) };
        // The objects that the response may show, as the call's main action names them.
        let scope = match self.needs.actions.first().map(|need| need.scope) {
            Some(scope @ Scope::Object(..)) => scope,
            Some(Scope::Listing(prefix)) => Scope::All(prefix),
            _ => Scope::All(""),
        };
        let bucket = self.local_bucket(account, name.clone(), Replica::Any, MAX_AGE).await?;
        let decider = self.decider(user, account, &bucket);
        if decider.goes_beyond_role() {
            hide_denied(guarded, &decider, scope);
        }
        Ok(())
    }
}

/// Clears the properties and tags of the listed objects that another account owns, unless the caller may read them.
fn hide_foreign_metadata(decider: &BucketDecider<'_>, listing: &mut v1::ListObjectsResponse) {
    for listed in &mut listing.items {
        let Some(listed_object::Item::Entry(entry)) = &mut listed.item else { continue };
        if entry.owner.is_none() || (entry.properties.is_none() && entry.tags.is_none()) {
            continue;
        }
        let scope = Scope::Object(&entry.name, Which::Number(Version(entry.version)));
        let denies = |action| decider.check(&Need::new(action, scope)).is_err();
        if denies(Action::GetObject) {
            entry.properties.iter_mut().for_each(|properties| properties.list.clear());
        }
        if denies(Action::GetObjectTagging) {
            entry.tags.iter_mut().for_each(|tags| tags.list.clear());
        }
    }
}

/// Clears the fields whose action a policy denies on the objects in `scope`.
fn hide_denied(mut guarded: GuardedFields<'_>, decider: &BucketDecider<'_>, scope: Scope<'_>) {
    let denies = |action| decider.check(&Need::not_denied(action, scope)).is_err();
    // S3 has one action for the current version, and one for a version that the request names. The client library also
    // names the current version by its number, and a Deny of either action then holds.
    let asks_for_current = matches!(scope, Scope::Object(_, Which::Current));
    let shows_current = asks_for_current || !guarded.is_old_version;
    let denies_either = |on_current, on_named| {
        (shows_current && denies(on_current)) || (!asks_for_current && denies(on_named))
    };

    if !guarded.tags.is_empty()
        && denies_either(Action::GetObjectTagging, Action::GetObjectVersionTagging)
    {
        guarded.tags.iter_mut().for_each(|tags| tags.clear());
        if let Some(hides_tags) = guarded.hides_tags {
            *hides_tags = true;
        }
    }
    if !guarded.grants.is_empty()
        && denies_either(Action::GetObjectAcl, Action::GetObjectVersionAcl)
    {
        guarded.grants.iter_mut().for_each(|grants| **grants = None);
    }
    if !guarded.locks.is_empty() && denies(Action::GetObjectRetention) {
        guarded.locks.iter_mut().for_each(|lock| lock.retention = None);
    }
    if !guarded.locks.is_empty() && denies(Action::GetObjectLegalHold) {
        guarded.locks.iter_mut().for_each(|lock| lock.hold = false);
    }
}

/// Rejects showing a container if a policy denies one of its settings. A response cannot say that a setting is hidden,
/// and callers act on what they see. An access key for one bucket seldom has the actions of properties, and gets the
/// container without those that it may not read.
fn check_container(
    decider: &BucketDecider<'_>,
    container: &mut v1::Container,
) -> Result<(), Error> {
    let check = |action| decider.check(&Need::not_denied(action, Scope::Bucket));
    if decider.has_access_key() {
        let may_read = |key: &str| action_to_read(key).is_none_or(|action| check(action).is_ok());
        container.properties.retain(|property| may_read(&property.key));
    }
    let mut actions =
        BTreeSet::from([Action::GetBucketVersioning, Action::GetBucketObjectLockConfiguration]);
    for property in &container.properties {
        actions.extend(action_to_read(&property.key));
    }
    actions.into_iter().try_for_each(check)
}
