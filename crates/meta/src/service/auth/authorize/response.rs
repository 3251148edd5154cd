//! Decides what a response shows. S3 has an action each for the tags, the ACL and the lock of a version; a native call
//! returns them with the version, and leaves out those that a policy denies.

use super::{
    UserCall,
    bucket::{BucketDecider, BucketView},
};
use crate::{
    consensus::partition::RequestError,
    service::auth::{
        caller::AuthorizedUser,
        needs::{Need, Scope},
        rights_cache::MAX_AGE,
        service_needs,
    },
};
use model::{AccountName, Action, ContainerName, Error, Which};
use proto::v1::{self, listed_object, listed_upload};
use s3::access::swift::action_to_read;
use std::any::Any;

/// The fields of a response that have actions of their own, as far as they are set.
#[derive(Default)]
struct Guarded<'a> {
    tags: Vec<&'a mut Vec<v1::Property>>,
    grants: Vec<&'a mut Option<v1::Grants>>,
    locks: Vec<&'a mut v1::Lock>,
    /// Whether the response is about a version that is not the newest.
    is_old_version: bool,
    hides_tags: Option<&'a mut bool>,
}

impl<'a> Guarded<'a> {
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
    /// Removes from a response what the user may not see, or rejects the call if that is the response's subject.
    pub(in crate::service::auth) async fn filter_response(
        &self,
        user: &AuthorizedUser,
        resource: Option<&(AccountName, Option<ContainerName>)>,
        response: &mut (dyn Any + Send),
    ) -> Result<(), RequestError> {
        let Some((account, name)) = resource else {
            return Ok(service_needs::check_response(user, &*response)?);
        };
        if let Some(container) = response.downcast_mut::<v1::Container>() {
            let bucket = self.bucket(account, name.clone(), false, MAX_AGE).await?;
            return Ok(check_container(&self.decider(user, account, &bucket), container)?);
        }
        let Some(mut guarded) = Guarded::of(response) else { return Ok(()) };
        let scope = match self.needs.actions.first().map(|need| need.scope) {
            Some(scope @ Scope::Object(..)) => scope,
            Some(Scope::Listing(prefix)) => Scope::All(prefix),
            _ => Scope::All(""),
        };
        let bucket = self.bucket(account, name.clone(), false, MAX_AGE).await?;
        let decider = self.decider(user, account, &bucket);
        if !s3::access::has_policies(&user.context(), &bucket.settings) {
            return Ok(());
        }
        let denies = |action| decider.check(&Need::not_denied(action, scope)).is_err();
        // The library also names the current version by its number.
        let is_current =
            !guarded.is_old_version || matches!(scope, Scope::Object(_, Which::Current));
        let is_named = !matches!(scope, Scope::Object(_, Which::Current));
        let denies_either =
            |current, named| (is_current && denies(current)) || (is_named && denies(named));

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
        Ok(())
    }

    fn decider<'a>(
        &'a self,
        user: &'a AuthorizedUser,
        account: &'a AccountName,
        bucket: &'a BucketView,
    ) -> BucketDecider<'a> {
        let reach = self.claims.role.reach();
        BucketDecider { node: self.node, user, reach, needs: self.needs, account, bucket }
    }
}

/// Rejects showing a container if a policy denies one of its settings. A response cannot say that a setting is hidden,
/// and callers act on what they see.
fn check_container(decider: &BucketDecider<'_>, container: &v1::Container) -> Result<(), Error> {
    let of_properties = container.properties.iter().filter_map(|it| action_to_read(&it.key));
    let mut actions = std::collections::BTreeSet::from_iter(of_properties);
    actions.extend([Action::GetBucketVersioning, Action::GetBucketObjectLockConfiguration]);
    actions
        .into_iter()
        .try_for_each(|action| decider.check(&Need::not_denied(action, Scope::Bucket)))
}
