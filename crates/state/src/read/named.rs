//! Which chunks the metadata counts on.

use crate::{
    Failure,
    kv::{
        self, Kind, chunks,
        head::Head,
        key::Key,
        pack::{self, Pack},
        part::{self, Part},
    },
};
use model::{ChunkName, VolumeId};
use store::Read;

/// Every chunk that a version, a part or a pack names, with its volume. Not bounded: for verifying a
/// store.
pub fn named_chunks(view: &dyn Read) -> Result<Vec<(VolumeId, ChunkName)>, Failure> {
    let mut named = Vec::new();
    for pair in kv::scan(view, &Key::new(Kind::Head)) {
        let (key, value) = pair?;
        let head: Head = kv::decode(&key, &value)?;
        for extent in head.extents() {
            named.extend(chunks::read(view, extent)?.chunks());
        }
    }
    for pair in kv::scan(view, &part::all()) {
        let (key, value) = pair?;
        if let Some(extent) = kv::decode::<Part>(&key, &value)?.extent {
            named.extend(chunks::read(view, &extent)?.chunks());
        }
    }
    for pair in kv::scan(view, &pack::all()) {
        let (key, value) = pair?;
        named.extend(chunks::read(view, &kv::decode::<Pack>(&key, &value)?.extent)?.chunks());
    }
    Ok(named)
}
