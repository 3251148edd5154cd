//! Reverts changes of a version's tags and ACL in place. A revoked grant never returns.

use client::{Client, Error, fetch_as_of, fetch_shown};
use model::{
    AuthoredEntry, Condition, Container, Description, DescriptionChanges, ErrorKind, Grant, Object,
    ObjectName, Tags, Version, Which,
};

/// The change that gives a version its earlier tags, and removes the grants that were added since.
pub(super) struct Reset {
    version: Version,
    /// The date of the version's last change in place, as listed.
    last_edit: u64,
    tags: Option<Tags>,
    grants: Option<Option<Vec<Grant>>>,
}

impl Reset {
    /// `None` if nothing is to change.
    pub(super) fn between(present: &Object, earlier: &Object, last_edit: u64) -> Option<Self> {
        let has_other_tags = present.description.tags != earlier.description.tags;
        let tags = has_other_tags.then(|| earlier.description.tags.clone());
        let grants = narrowed(present.grants.as_deref(), earlier.grants.as_deref());
        let is_needed = tags.is_some() || grants.is_some();
        is_needed.then_some(Self { version: present.entry.version, last_edit, tags, grants })
    }

    /// Fails with [`Error::Precondition`] if the version has changed since it was listed.
    pub(super) async fn apply(
        &self,
        client: &Client,
        container: &Container,
        name: &ObjectName,
    ) -> Result<(), Error> {
        let changes = DescriptionChanges { tags: self.tags.clone(), ..Default::default() };
        let mut reset =
            client.set_object_metadata(&container.account, &container.name, name, changes);
        if let Some(grants) = &self.grants {
            reset = reset.grants(grants.clone());
        }
        reset
            .version(self.version)
            .condition(Condition::UnchangedSince(self.last_edit))
            .await
            .map(drop)
    }
}

/// Removes the grants of a version that another ACL lacks.
pub(super) fn limit_grants(object: &mut Object, limit: Option<&[Grant]>) {
    if let Some(grants) = narrowed(object.grants.as_deref(), limit) {
        object.grants = grants;
    }
}

/// An ACL without the grants that `limit` lacks; `None` if it lacks none.
fn narrowed(acl: Option<&[Grant]>, limit: Option<&[Grant]>) -> Option<Option<Vec<Grant>>> {
    let acl = acl?;
    let exceeds_limit = acl.iter().any(|grant| !grant.is_in(limit.unwrap_or_default()));
    exceeds_limit.then(|| limit.map(|limit| Grant::common(acl, limit)))
}

/// What the changes in place since a time have made of a version.
pub(super) struct EditReview {
    pub(super) reset: Option<Reset>,
    /// Whether nothing is left of the changes after the reset.
    pub(super) is_complete: bool,
}

impl EditReview {
    /// `None` if the version's earlier state is unknown.
    pub(super) async fn read(
        client: &Client,
        container: &Container,
        revision: &AuthoredEntry,
        time: u64,
    ) -> Result<Option<Self>, Error> {
        let AuthoredEntry { entry, timeline, .. } = revision;
        let Some(edited) = timeline.edited else { return Ok(None) };
        let since = time.max(entry.created);
        let handle = client.handle(&container.account, &container.name);
        let which = Which::Number(entry.version);
        let shown = match fetch_shown(&handle, &entry.name, which).await {
            Err(error) if matches!(error.kind(), ErrorKind::NotFound | ErrorKind::Denied) => {
                return Ok(None);
            }
            result => result?,
        };
        let has_same_data = shown.data_modified.unwrap_or(entry.modified) <= since;
        let present: Object = shown.try_into()?;
        let earlier = if edited > since {
            fetch_as_of(&handle, &entry.name, which, since).await?
        } else {
            Some(present.clone())
        };
        let Some(earlier) = earlier else { return Ok(None) };

        // No record shows the earlier lock, the earlier time limit, or which parts a writer sent.
        let may_be_shared_upload = entry.parts.is_some() && entry.created > time;
        let is_recorded =
            container.lock.is_none() && entry.current_until.is_none() && !may_be_shared_upload;
        let is_complete = is_recorded && has_same_data && is_undone_by_reset(&present, &earlier);
        Ok(Some(Self { reset: Reset::between(&present, &earlier, edited), is_complete }))
    }
}

fn is_undone_by_reset(present: &Object, earlier: &Object) -> bool {
    let retagged =
        Description { tags: earlier.description.tags.clone(), ..present.description.clone() };
    let has_lost_grants = narrowed(earlier.grants.as_deref(), present.grants.as_deref()).is_some();
    retagged == earlier.description
        && present.entry.delete_at == earlier.entry.delete_at
        && !has_lost_grants
}
