//! Listings of uploads and of their parts.

use super::{
    list::{self, Look, Rest, Rows},
    show_object,
};
use crate::{
    Failure, Fatal, PartId,
    kv::{
        self, container,
        key::Key,
        layout::{self, Layout, Stage},
        part, upload,
    },
};
use model::{
    ContainerId, ListQuery, ListedName, Object, ObjectName, PartsPage, Protection, Upload,
    UploadId, UploadsPage, UploadsQuery,
};
use store::Read;

/// An upload with at most `limit` of its parts behind the number `after`. *Not found* unless the upload
/// is open, or is a version that exists.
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
        Stage::Open => kv::get(view, upload::key(container, name.as_str(), id).as_bytes())?,
        Stage::Completed { version, .. } => {
            Some(of_version(show_object(view, container, name, Some(version))?))
        }
        Stage::Dropped { .. } => None,
    };
    let upload = to_model(*id, record.ok_or_else(missing)?, &layout);
    let mut page = PartsPage { upload, parts: Vec::new(), truncated: false };
    for found in part::from(view, *id, after.saturating_add(1)) {
        let (number, part) = found?;
        if page.upload.completed && !layout.has(number) {
            continue;
        }
        if page.parts.len() >= limit as usize {
            page.truncated = true;
            break;
        }
        page.parts.push(part.into_model(number));
    }
    Ok(page)
}

fn of_version(Object { entry, description, grants, encryption, .. }: Object) -> upload::Upload {
    upload::Upload {
        created: entry.created,
        initiator: None,
        policy: entry.policy,
        description,
        protection: Protection { owner: entry.owner, grants, encryption },
        lock: entry.lock,
        reserved: None,
    }
}

fn to_model(id: UploadId, record: upload::Upload, layout: &Layout) -> Upload {
    Upload {
        id,
        object: layout.object.clone(),
        created: record.created,
        initiator: record.initiator,
        policy: record.policy,
        description: record.description,
        protection: record.protection,
        lock: record.lock,
        parts: layout.parts,
        bytes: layout.bytes,
        completed: layout.stage != Stage::Open,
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
    let page =
        list::page(view, &query, Uploads { view, base: upload::all(container), marker_upload })?;
    let last = match page.items.last() {
        Some(ListedName::Entry(upload)) => Some(upload.id),
        Some(ListedName::Prefix(_)) | None => None,
    };
    Ok(UploadsPage { items: page.items, next: page.next.map(|(name, _)| (name, last)) })
}

struct Uploads<'a> {
    view: &'a dyn Read,
    base: Key,
    marker_upload: Option<UploadId>,
}

impl Rows for Uploads<'_> {
    type Entry = Upload;

    fn base(&self) -> &Key {
        &self.base
    }

    fn name(&self, key: &[u8]) -> Result<String, Fatal> {
        Ok(upload::parse(key)?.0.to_string())
    }

    fn marked_row(&self, name: Key, _: &ListQuery) -> Option<Key> {
        self.marker_upload.map(|id| name.bytes(&id.0))
    }

    fn look(&mut self, key: &[u8], value: &[u8], _: bool) -> Result<Look<Upload>, Fatal> {
        let (_, id) = upload::parse(key)?;
        let entry = to_model(id, kv::decode(key, value)?, &layout::named(self.view, &id)?);
        // Messages take more bytes for a property than records do.
        let bytes = key.len() + value.len() + 8 * entry.description.properties.len() + 128;
        Ok(Look { entry: Some(entry), version: None, bytes, rest: Rest::Look })
    }
}
