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
use model::{BlobId, Hash, MAX_PARTS, Method, PolicyName, UploadId, Version};
use std::collections::BTreeSet;

/// The layout of an open upload of an object, or *not found*.
pub(crate) fn open(
    cx: &ApplyContext,
    object: ObjectAddress,
    id: &UploadId,
) -> Result<UploadLayout, ApplyError> {
    match layout::of_object(&cx.txn, object.container, object.name, id)? {
        Some(layout) if layout.stage == UploadStage::Open => Ok(layout),
        _ => Err(upload::missing(object.name, id).into()),
    }
}

/// A selection of parts that matches the stored parts of an open upload.
pub(crate) struct PartAssembly {
    upload: UploadId,
    /// Identifies the selection, so that a repeated completion is recognised.
    digest: Hash,
    /// The upload with all its stored parts.
    open: UploadLayout,
    /// The upload with only the selected parts.
    selected: UploadLayout,
    /// The code of the first nonempty selected part.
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
        let mut blobs = Vec::new();
        let mut method = None;
        let mut policies = BTreeSet::new();
        for &(first, last) in &selection.runs {
            let count = (last - first + 1) as usize;
            for entry in part::from(&cx.txn, upload, first).take(count) {
                let (number, part) = entry?;
                selected.push(number, part.size());
                blobs.push((number, part.blob));
                let Some(extent) = part.extent else { continue };
                if method.is_none() {
                    method = Some(extent.method);
                }
                policies.insert(extent.policy);
            }
        }
        // A part that is missing, or was uploaded again, gives another selection.
        if SelectedParts::of(blobs) != *selection {
            return Err(Reason::PartsChanged { upload }.into());
        }
        Ok(Self { upload, digest: selection.digest, open, selected, method, policies })
    }

    pub(crate) fn bytes(&self) -> u64 {
        self.selected.bytes
    }

    /// The blob of the version, which is the upload's id.
    pub(crate) fn blob(&self) -> BlobId {
        BlobId(self.upload.0)
    }

    /// The bytes that encryption added to the selected parts.
    pub(crate) fn overhead(&self) -> Result<u64, Reason> {
        let layout = &self.selected;
        layout.sizes().map(|(_, size)| validate::overhead(layout.authenticated, size)).sum()
    }

    /// Sets whether the parts have authenticated encryption. The upload of an import was created without the key, and
    /// so does not know.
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
            let key = kv::multipart::orphan_parts::key(cx.log_time(), &upload);
            kv::put(&mut cx.txn, key, &IndexEntry)?;
        }
        selected.stage = UploadStage::Completed { version, digest };
        kv::put(&mut cx.txn, layout::key(&upload), &selected)?;
        Ok(VersionBody::Parts { count: selected.parts, method })
    }
}

/// Checks that there are runs of part numbers, and that the numbers rise from at least 1 to at most `MAX_PARTS`.
fn check_order(runs: &[(u32, u32)]) -> Result<(), Reason> {
    if runs.is_empty() {
        return Err(Reason::InvalidPartOrder);
    }
    let mut previous = 0;
    for &(first, last) in runs {
        if first <= previous || last < first || last > MAX_PARTS {
            return Err(Reason::InvalidPartOrder);
        }
        previous = last;
    }
    Ok(())
}
