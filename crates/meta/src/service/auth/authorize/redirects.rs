//! A call that changes which objects a Swift manifest or symlink serves replaces the content of a version in place.
//! Like an append, it needs the right to delete versions.

use super::bucket::BucketDecider;
use crate::{
    consensus::partition::RequestError,
    service::{
        auth::needs::{Need, Scope},
        property_changes_from,
    },
};
use model::{Action, Error, Version, Which, redirects_of};
use proto::{
    convert::{properties_from, which_from},
    v1,
};
use s3::access::has_policies;
use state::PropertyChanges;
use std::any::Any;

impl BucketDecider<'_> {
    /// Demands the right to delete versions, if the request changes the properties that point a manifest or symlink at
    /// other objects.
    pub(super) fn check_redirects(&self, request: &dyn Any) -> Result<(), Error> {
        // Only a policy can withhold that right from a user who may write.
        if !has_policies(&self.user.context(), &self.bucket.settings) {
            return Ok(());
        }
        let Some((name, which, changes)) = property_changes(request)? else { return Ok(()) };
        let found = self.object(&name.parse()?, which).map_err(RequestError::from)?;
        let Some(object) = found else { return Ok(()) };
        let new_properties = changes.apply_to(object.properties.clone());
        if redirects_of(&new_properties) == redirects_of(&object.properties) {
            return Ok(());
        }
        let need = Need::new(Action::DeleteObjectVersion, Scope::Object(name, which));
        self.check(&Need { if_versioned: true, ..need })
    }
}

/// The object and the version whose properties a request changes, and the changes. `None` for any other request.
fn property_changes(request: &dyn Any) -> Result<Option<(&str, Which, PropertyChanges)>, Error> {
    if let Some(update) = request.downcast_ref::<v1::UpdateObjectRequest>() {
        let changes = property_changes_from(update.properties.clone())?;
        return Ok(Some((update.object.as_str(), update.version.map(Version).into(), changes)));
    }
    let Some(describe) = request.downcast_ref::<v1::DescribeObjectRequest>() else {
        return Ok(None);
    };
    let Some(new) = describe.changes.as_ref().and_then(|changes| changes.properties.clone()) else {
        return Ok(None);
    };
    let set = properties_from(new.list)?;
    let changes = PropertyChanges { clear: true, remove: Vec::new(), set };
    Ok(Some((describe.object.as_str(), which_from(describe.which)?, changes)))
}
