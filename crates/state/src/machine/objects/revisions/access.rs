//! Access lists and keys of versions.

use super::{Context, Revisions};
use crate::{
    Failure, Fatal,
    kv::{
        description::{self, Access},
        head::Versioned,
        properties,
    },
};
use model::{Error, ErrorKind, Protection, Subject, Version};

impl Revisions<'_> {
    /// Owner, access list and key of a version.
    pub(crate) fn protection(
        &self,
        cx: &Context,
        (version, head): &Versioned,
    ) -> Result<Protection, Fatal> {
        let key = properties::of_object(self.object.container, self.object.name, *version);
        let (_, Access { grants, encryption }) = description::read_all(&cx.txn, &key, head)?;
        Ok(Protection { owner: head.owner.clone(), grants, encryption })
    }

    /// Replaces them, which does not modify the version. A delete marker has none.
    pub(crate) fn protect(
        &mut self,
        cx: &mut Context,
        version: Version,
        protection: Protection,
    ) -> Result<(), Failure> {
        protection.check()?;
        let found = self.find(cx, version)?.filter(|(_, head)| !head.is_marker());
        let Some((_, mut head)) = found else { return Ok(()) };
        let Protection { owner, grants, encryption } = protection;
        let key = properties::of_object(self.object.container, self.object.name, version);
        let described = (description::read(&cx.txn, &key, &head)?, Access { grants, encryption });
        head.links.get_or_insert_default();
        head.owner = owner;
        description::write(&mut cx.txn, key, &mut head, described)?;
        Ok(self.write(cx, version, head)?)
    }

    /// Refuses to append to a version, or to truncate it, if it is made of parts or encrypted.
    pub(crate) fn check_resizable(&self, cx: &Context, found: &Versioned) -> Result<(), Failure> {
        let reason = if found.1.is_parts() {
            "made of parts"
        } else if self.protection(cx, found)?.encryption.is_some() {
            "encrypted"
        } else {
            return Ok(());
        };
        let name = self.object.name;
        let message =
            format!("object {name} is {reason}, so its size cannot change: store it anew");
        Err(Error::new(ErrorKind::Invalid, Subject::Object, message).into())
    }
}
