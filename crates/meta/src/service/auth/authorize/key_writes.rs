//! Keeps the writes of an access key within the effects of S3's PUT and copy.
//!
//! S3 changes an object only by replacing it, which resets its owner and its ACL, and decides its tags, storage class
//! and website redirect anew. An append, a truncation and a change of metadata keep all those.

use super::bucket::BucketDecider;
use crate::{
    consensus::partition::RequestError,
    service::auth::needs::{Need, Needs, NewData, Scope},
};
use model::{Action, Error, Header, Object, Which};
use s3::access::acl::grants_others;
use transport::denied_to_access_key;

impl BucketDecider<'_> {
    /// Rejects a write of an access key that no request of S3 could replace.
    pub(super) fn check_key_write(&self) -> Result<(), RequestError> {
        if let Some(feature) = self.needs.key.beyond_s3 {
            return Err(denied_to_access_key(feature).into());
        }
        let Some((name, which)) = self.needs.key.reuses else { return Ok(()) };
        let key = name.parse()?;
        let Some(object) = self.object(&key, which)? else { return Ok(()) };
        if which != Which::Current
            && let current = self.object(&key, Which::Current)?
            && current.is_none_or(|current| current.entry.version != object.entry.version)
        {
            return Err(denied_to_access_key("changing a version that is not current").into());
        }
        Ok(self.check_as_copy(name, &object)?)
    }

    /// Decides the write as a copy onto `name` that sets all that `object` keeps.
    fn check_as_copy(&self, name: &str, object: &Object) -> Result<(), Error> {
        // The bucket's ownership controls are ignored, because a later change of them revives owners and ACLs.
        if object.entry.owner.as_ref().is_some_and(|owner| owner != self.account) {
            return Err(denied_to_access_key("writing to a version that another account owns"));
        }
        if grants_others(object.grants.as_deref().unwrap_or_default(), &[self.account]) {
            return Err(denied_to_access_key("writing to a version whose ACL admits others"));
        }
        let tags = self.needs.data.tags.as_ref().unwrap_or(&object.description.tags);
        let redirect = object.description.headers.get(&Header::Redirect).map(String::as_str);
        let mut copy = Needs {
            data: NewData {
                tags: Some(tags.clone()),
                lock: None,
                encryption: object.encryption.clone(),
            },
            policy: Some(object.entry.policy.as_str()),
            preconditions: self.needs.preconditions.clone(),
            stores_data: true,
            ..Needs::default()
        };
        copy.key.redirect = self.needs.key.redirect.or(redirect);
        let decider = BucketDecider { needs: &copy, ..*self };
        let scope = Scope::Object(name, Which::Current);
        decider.check(&Need::new(Action::PutObject, scope))?;
        if !tags.is_empty() {
            decider.check(&Need::new(Action::PutObjectTagging, scope))?;
        }
        Ok(())
    }
}
