//! The parts of a version's description that its head does not hold: they may be large, and
//! listings need them only on request. A version without any has no record.

use super::{Key, Record, get, head::Head, put};
use crate::{Fatal, added::Added, txn::Txn};
use model::{Description, Encryption, Grant, Headers, Properties, Tags};
use serde::{Deserialize, Serialize};
use store::Read;

#[derive(Default, Serialize, Deserialize)]
struct Rest {
    properties: Properties,
    /// Absent in format 1, which has the headers among the properties.
    #[serde(skip)]
    more: Option<(Headers, Tags, Added<Access>)>,
}

/// The access list of a version, and the key of its content.
#[derive(Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct Access {
    pub(crate) grants: Option<Vec<Grant>>,
    pub(crate) encryption: Option<Encryption>,
}

impl Record for Rest {
    const FORMAT: u8 = 2;

    fn encode(&self) -> postcard::Result<Vec<u8>> {
        match &self.more {
            Some(more) => postcard::to_extend(&(self, more), vec![2]),
            None => postcard::to_extend(self, vec![1]),
        }
    }

    fn read_rest<'a>(&mut self, format: u8, bytes: &'a [u8]) -> postcard::Result<&'a [u8]> {
        if format == 1 {
            return Ok(bytes);
        }
        let (more, rest) = postcard::take_from_bytes(bytes)?;
        self.more = Some(more);
        Ok(rest)
    }
}

/// The whole description of the version with this head.
pub(crate) fn read(view: &dyn Read, key: &Key, head: &Head) -> Result<Description, Fatal> {
    Ok(read_all(view, key, head)?.0)
}

/// The same, with access list and key.
pub(crate) fn read_all(
    view: &dyn Read,
    key: &Key,
    head: &Head,
) -> Result<(Description, Access), Fatal> {
    let Rest { properties, more } = get(view, key.as_bytes())?.unwrap_or_default();
    let mut description = Description {
        media_type: head.media_type.clone(),
        notes: head.notes.clone(),
        checksum: head.checksum.clone(),
        ..Description::default()
    };
    match more {
        Some((headers, tags, Added(access))) => {
            Ok((Description { headers, tags, properties, ..description }, access))
        }
        None => {
            description.set_flat_properties(properties);
            Ok((description, Access::default()))
        }
    }
}

/// Puts a description into a head, which the caller writes, and writes the rest in the head's format.
pub(crate) fn write(
    txn: &mut Txn,
    key: Key,
    head: &mut Head,
    described: (Description, Access),
) -> Result<(), Fatal> {
    match split(head, described) {
        Some(rest) => put(txn, key, &rest)?,
        None => txn.delete(key.into_bytes()),
    }
    Ok(())
}

/// The same for a new version, which has no record to remove.
pub(crate) fn write_new(
    txn: &mut Txn,
    key: Key,
    head: &mut Head,
    description: Description,
) -> Result<(), Fatal> {
    split(head, (description, Access::default())).map_or(Ok(()), |rest| put(txn, key, &rest))
}

fn split(head: &mut Head, (description, access): (Description, Access)) -> Option<Rest> {
    let flat = head.links.is_none().then(|| description.flat_properties());
    let Description { media_type, notes, checksum, headers, tags, properties } = description;
    (head.media_type, head.notes, head.checksum) = (media_type, notes, checksum);
    if headers.is_empty() && tags.is_empty() && properties.is_empty() && access == Access::default()
    {
        return None;
    }
    Some(match flat {
        Some(properties) => Rest { properties, more: None },
        None => Rest { properties, more: Some((headers, tags, Added(access))) },
    })
}
