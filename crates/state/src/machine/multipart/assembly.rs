//! Making the body of a version from the parts of an upload.

use super::{Context, leftover, revisions::Object};
use crate::{
    Failure, Fatal, Selection,
    kv::{
        self, Present,
        container::Container,
        head::Body,
        layout::{self, Layout, Stage},
        part, upload,
    },
};
use model::{Error, ErrorKind, Hash, MAX_PARTS, Method, Subject, UploadId, Version};

/// The layout of an open upload of an object, or *not found*.
pub(super) fn open(cx: &Context, object: Object, id: &UploadId) -> Result<Layout, Failure> {
    let found = layout::of_object(&cx.txn, object.container, object.name, id)?;
    let found = found.filter(|layout| layout.stage == Stage::Open);
    Ok(found.ok_or_else(|| upload::missing(object.name, id))?)
}

/// Parts that are stored as their writer saw them.
pub(super) struct Assembly {
    upload: UploadId,
    digest: Hash,
    open: Layout,
    selected: Layout,
    method: Option<Method>,
}

impl Assembly {
    /// Compares a selection with the parts of an open upload.
    pub(super) fn check(
        cx: &Context,
        object: Object,
        upload: UploadId,
        selection: &Selection,
    ) -> Result<Self, Failure> {
        let open = open(cx, object, &upload)?;
        check_order(&selection.runs)?;
        let mut selected = Layout { parts: 0, bytes: 0, ..open.clone() };
        let (mut blobs, mut method) = (Vec::new(), None);
        for &(first, last) in &selection.runs {
            for found in part::from(&cx.txn, upload, first).take((last - first + 1) as usize) {
                let (number, part) = found?;
                selected.push(number, part.size());
                blobs.push((number, part.blob));
                method = method.or(part.extent.map(|extent| extent.method));
            }
        }
        if Selection::of(blobs) != *selection {
            let message =
                format!("a part of upload {upload} is missing or was replaced: list them again");
            return Err(Error::new(ErrorKind::Conflict, Subject::Object, message).into());
        }
        Ok(Self { upload, digest: selection.digest, open, selected, method })
    }

    pub(super) fn bytes(&self) -> u64 {
        self.selected.bytes
    }

    /// Closes the upload, and queues the parts that were left out. The caller writes the container, and
    /// a head with this body and the upload's id as its blob.
    pub(super) fn write(
        self,
        cx: &mut Context,
        container: &mut Container,
        version: Version,
    ) -> Result<Body, Fatal> {
        let Self { upload, digest, open, mut selected, method } = self;
        leftover::close(cx, container, &upload, &open);
        if selected.parts < open.parts {
            let key = kv::leftover::key(cx.now(), &upload);
            kv::put(&mut cx.txn, key, &Present)?;
        }
        selected.stage = Stage::Completed { version, digest };
        kv::put(&mut cx.txn, layout::key(&upload), &selected)?;
        Ok(Body::Parts { count: selected.parts, method })
    }
}

fn check_order(runs: &[(u32, u32)]) -> Result<(), Error> {
    let next = |end, &(first, last): &(u32, u32)| (end < first && first <= last).then_some(last);
    match runs.iter().try_fold(0, next) {
        Some(1..=MAX_PARTS) => Ok(()),
        _ => Err(Error::invalid(format!(
            "a completion names one part at least, by rising numbers from 1 to {MAX_PARTS}"
        ))),
    }
}
