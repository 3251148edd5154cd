//! Listings of uploads and of their parts.

use super::{
    list::{self, ListDecision, ListSource, RemainingRecords},
    show_object,
};
use crate::{
    Date, Failure, Fatal, PartId,
    kv::{
        self,
        containers::container,
        key::RecordKey,
        multipart::{
            layout::{self, UploadLayout, UploadStage},
            part, upload,
        },
    },
};
use kvstore::Read;
use model::{
    ContainerId, ListQuery, ListedName, Object, ObjectName, Part, PartsPage, Protection, Upload,
    UploadId, UploadsPage, UploadsQuery, Version,
};
use std::borrow::Cow;

/// An upload with up to `limit` of its parts after the number `after`. *Not found* unless the upload is open, or was
/// completed into a version that still exists. The sizes of the parts are those of their plaintext.
pub fn list_parts(
    view: &dyn Read,
    container: &ContainerId,
    name: &ObjectName,
    id: &UploadId,
    after: u32,
    limit: u32,
) -> Result<PartsPage, Failure> {
    container::existing(view, container)?;
    let missing = || upload::missing(name, id);
    let layout = layout::of_object(view, container, name, id)?.ok_or_else(missing)?;
    let record = match layout.stage {
        UploadStage::Open => kv::get(view, upload::key(container, name.as_str(), id).as_bytes())?,
        UploadStage::Completed { version, .. } => {
            let object = show_object(view, container, name, Some(version))?;
            Some(record_from_version(object))
        }
        UploadStage::Dropped { .. } => None,
    };
    let upload = to_model(*id, record.ok_or_else(missing)?, &layout);
    let mut page = PartsPage { upload, parts: Vec::new(), truncated: false };
    for entry in part::from(view, *id, after.saturating_add(1)) {
        let (number, part) = entry?;
        let was_left_out = page.upload.completed && !layout.has(number);
        if was_left_out {
            continue;
        }
        if page.parts.len() >= limit as usize {
            page.truncated = true;
            break;
        }
        page.parts.push(Part { size: layout.clear_size(part.size()), ..part.into_model(number) });
    }
    Ok(page)
}

/// A completed upload has no record any more, so the attributes of its version stand in.
fn record_from_version(object: Object) -> upload::UploadRecord {
    let Object { entry, description, grants, encryption, .. } = object;
    upload::UploadRecord {
        created: Date::from_micros(entry.created),
        initiator: None,
        policy: entry.policy,
        description,
        protection: Protection { owner: entry.owner, grants, encryption },
        lock: entry.lock,
        writers: None,
    }
}

fn to_model(id: UploadId, record: upload::UploadRecord, layout: &UploadLayout) -> Upload {
    Upload {
        id,
        object: layout.object.clone(),
        created: record.created.as_micros(),
        initiator: record.initiator,
        policy: record.policy,
        description: record.description,
        protection: record.protection,
        lock: record.lock,
        parts: layout.parts,
        bytes: layout.bytes,
        completed: layout.stage != UploadStage::Open,
    }
}

/// The version that an upload of an object became, as long as that version exists.
pub fn completed_version(
    view: &dyn Read,
    container: &ContainerId,
    name: &ObjectName,
    upload: &UploadId,
) -> Result<Option<Version>, Failure> {
    match layout::of_object(view, container, name, upload)?.map(|layout| layout.stage) {
        Some(UploadStage::Completed { version, .. }) => Ok(Some(version)),
        _ => Ok(None),
    }
}

/// Bytes of the part that a new one with this number would replace.
pub fn replaced_part_bytes(
    view: &dyn Read,
    upload: &UploadId,
    number: u32,
) -> Result<u64, Failure> {
    Ok(part::read(view, PartId { upload: *upload, number })?.map_or(0, |part| part.size()))
}

/// A page of the open uploads of a container.
pub fn list_uploads(
    view: &dyn Read,
    container: &ContainerId,
    query: &UploadsQuery,
) -> Result<UploadsPage, Failure> {
    container::existing(view, container)?;
    let UploadsQuery { prefix, delimiter, marker, marker_upload, limit } = query.clone();
    let query = ListQuery { prefix, delimiter, marker, limit, ..ListQuery::default() };
    let source = UploadListSource { view, base: upload::all(container), marker_upload };
    let page = list::page(view, &query, source)?;
    // An object can have several uploads, so the next page's marker needs the id beside the name.
    let last_upload = match page.items.last() {
        Some(ListedName::Entry(upload)) => Some(upload.id),
        Some(ListedName::Prefix(_)) | None => None,
    };
    Ok(UploadsPage { items: page.items, next: page.next.map(|(name, _)| (name, last_upload)) })
}

struct UploadListSource<'a> {
    view: &'a dyn Read,
    base: RecordKey,
    marker_upload: Option<UploadId>,
}

impl ListSource for UploadListSource<'_> {
    type Entry = Upload;

    fn base(&self) -> &RecordKey {
        &self.base
    }

    fn name<'k>(&self, key: &'k [u8]) -> Result<Cow<'k, str>, Fatal> {
        let (name, _) = upload::parse(key)?;
        Ok(name.to_string().into())
    }

    fn marker_key(&self, name: RecordKey, _: &ListQuery) -> Option<RecordKey> {
        self.marker_upload.map(|id| name.bytes(&id.0))
    }

    fn decide(
        &mut self,
        key: &[u8],
        value: &[u8],
        _prefix_only: bool,
    ) -> Result<ListDecision<Upload>, Fatal> {
        let (_, id) = upload::parse(key)?;
        let record = kv::decode(key, value)?;
        let layout = layout::referenced(self.view, &id)?;
        let entry = to_model(id, record, &layout);
        let overhead = list::PROPERTY_OVERHEAD_BYTES * entry.description.properties.len();
        let bytes = key.len() + value.len() + overhead + 128;
        Ok(ListDecision { entry: Some(entry), version: None, bytes, rest: RemainingRecords::Visit })
    }
}
