//! Assembles the parts of a multipart upload into a version.

use super::orphan_parts;
use crate::{
    Fatal, SelectedParts,
    error::ApplyError,
    kv::{
        self, IndexEntry,
        containers::container::ContainerRecord,
        multipart::{
            layout::{self, UploadLayout, UploadStage},
            part, upload,
        },
        objects::version::VersionBody,
    },
    machine::{ApplyContext, objects::revisions::ObjectAddress, validate},
    reason::Reason,
};
use model::{Hash, MAX_PARTS, Method, PolicyName, UploadId, Version};
use std::collections::BTreeSet;

/// The layout of an open upload of an object, or *not found*.
pub(crate) fn open(
    cx: &ApplyContext,
    object: ObjectAddress,
    id: &UploadId,
) -> Result<UploadLayout, ApplyError> {
    let layout = layout::of_object(&cx.txn, object.container, object.name, id)?;
    let layout = layout.filter(|layout| layout.stage == UploadStage::Open);
    Ok(layout.ok_or_else(|| upload::missing(object.name, id))?)
}

/// A selection of parts that matches the stored parts of an open upload.
pub(crate) struct PartAssembly {
    upload: UploadId,
    digest: Hash,
    open: UploadLayout,
    selected: UploadLayout,
    method: Option<Method>,
    /// The policies of the selected parts.
    pub(crate) policies: BTreeSet<PolicyName>,
}

impl PartAssembly {
    /// Compares a selection with the parts of an open upload.
    pub(crate) fn check(
        cx: &ApplyContext,
        object: ObjectAddress,
        upload: UploadId,
        selection: &SelectedParts,
    ) -> Result<Self, ApplyError> {
        let open = open(cx, object, &upload)?;
        check_order(&selection.runs)?;
        let mut selected = UploadLayout { parts: 0, bytes: 0, ..open.clone() };
        let (mut blobs, mut method, mut policies) = (Vec::new(), None, BTreeSet::new());
        for &(first, last) in &selection.runs {
            for entry in part::from(&cx.txn, upload, first).take((last - first + 1) as usize) {
                let (number, part) = entry?;
                selected.push(number, part.size());
                blobs.push((number, part.blob));
                policies.extend(part.extent.as_ref().map(|extent| extent.policy.clone()));
                method = method.or(part.extent.map(|extent| extent.method));
            }
        }
        if SelectedParts::of(blobs) != *selection {
            return Err(Reason::PartsChanged { upload }.into());
        }
        Ok(Self { upload, digest: selection.digest, open, selected, method, policies })
    }

    pub(crate) fn bytes(&self) -> u64 {
        self.selected.bytes
    }

    /// The bytes that encryption added to the selected parts.
    pub(crate) fn overhead(&self) -> Result<u64, Reason> {
        let layout = &self.selected;
        layout.sizes().map(|(_, size)| validate::overhead(layout.authenticated, size)).sum()
    }

    /// Sets the format of a snapshot's parts, whose upload was created without the key.
    pub(crate) fn with_format(mut self, authenticated: bool) -> Self {
        self.selected.authenticated = authenticated;
        self
    }

    /// Closes the upload, and queues the unselected parts for removal. The caller writes the container, and a version
    /// record with the returned body and the upload's id as its blob.
    pub(crate) fn write(
        self,
        cx: &mut ApplyContext,
        container: &mut ContainerRecord,
        version: Version,
    ) -> Result<VersionBody, Fatal> {
        let Self { upload, digest, open, mut selected, method, .. } = self;
        orphan_parts::close(cx, container, &upload, &open);
        if selected.parts < open.parts {
            let key = kv::multipart::orphan_parts::key(cx.now(), &upload);
            kv::put(&mut cx.txn, key, &IndexEntry)?;
        }
        selected.stage = UploadStage::Completed { version, digest };
        kv::put(&mut cx.txn, layout::key(&upload), &selected)?;
        Ok(VersionBody::Parts { count: selected.parts, method })
    }
}

fn check_order(runs: &[(u32, u32)]) -> Result<(), Reason> {
    let next = |end, &(first, last): &(u32, u32)| (end < first && first <= last).then_some(last);
    match runs.iter().try_fold(0, next) {
        Some(1..=MAX_PARTS) => Ok(()),
        _ => Err(Reason::InvalidPartOrder),
    }
}
