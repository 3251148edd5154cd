//! A walk over all chunk tables in the order of their records, which reads no record twice.

use crate::{
    Failure, Fatal,
    kv::{
        self, Kind, chunks,
        head::{self, Body, Head},
        key::Key,
        pack::Pack,
        part::Part,
    },
};
use model::Extent;
use std::ops::Bound;
use store::Read;

/// The kinds of records that have chunk tables, in the order of their keys.
const KINDS: [Kind; 3] = [Kind::Head, Kind::Part, Kind::Pack];

/// The last record that a walk has seen. The default is the start.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct TableCursor(Vec<u8>);

/// A piece of a walk.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct TablePage {
    /// Whole tables of versions, parts and packs.
    pub extents: Vec<Extent>,
    /// Where the walk goes on; `None` at its end.
    pub next: Option<TableCursor>,
}

/// The tables behind a cursor. A page ends with the record that brings records and rows to `limit`.
pub fn tables(view: &dyn Read, after: &TableCursor, limit: usize) -> Result<TablePage, Failure> {
    let (mut page, mut seen) = (TablePage::default(), 0);
    for kind in KINDS {
        let (first, end) = (Key::new(kind).into_bytes(), Key::new(kind).successor());
        if after.0 >= end {
            continue;
        }
        let from = first.max(after.0.clone());
        for pair in view.range(Bound::Excluded(&from), Bound::Excluded(&end), false) {
            let (key, value) = pair?;
            seen += 1;
            for extent in extents(kind, &key, &value)? {
                seen += extent.rows as usize;
                page.extents.push(chunks::read(view, &extent)?);
            }
            if seen >= limit {
                return Ok(TablePage { next: Some(TableCursor(key)), ..page });
            }
        }
    }
    Ok(page)
}

fn extents(kind: Kind, key: &[u8], value: &[u8]) -> Result<Vec<head::Extent>, Fatal> {
    Ok(match kind {
        Kind::Part => Vec::from_iter(kv::decode::<Part>(key, value)?.extent),
        Kind::Pack => vec![kv::decode::<Pack>(key, value)?.extent],
        _ => match kv::decode::<Head>(key, value)?.body {
            Body::Extents(extents) => extents,
            _ => Vec::new(),
        },
    })
}
