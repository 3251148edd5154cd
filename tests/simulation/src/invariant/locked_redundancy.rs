//! 31. A locked version never loses bytes or promised redundancy.
//!
//! Checked across every log entry, and at every removal of a chunk file. The workload uses legal holds, and releases
//! none. The checker compares the parity at each byte, and shares no code with the rule that it checks.

use crate::layouts::{Layout, Layouts};
use model::{ChunkName, Extent, VolumeId};

/// The policies whose codes no goal redefines, with their parity. Inline data was promised that much.
const FIXED_PARITIES: [(&str, usize); 4] = [("EC22", 2), ("COPIES3", 2), ("EC32", 2), ("EC31", 1)];

/// Checks the locked versions across a log entry.
pub fn check(before: &Layouts, after: &Layouts) -> Option<String> {
    let mut locked = before.iter().filter(|(_, old)| old.object.entry.lock.hold);
    locked.find_map(|(key @ (name, version), old)| {
        let fault = match after.get(key) {
            Some(new) => compare(old, new)?,
            None => "lost its data".to_owned(),
        };
        Some(format!("the locked version {version} of {name} {fault}"))
    })
}

/// Checks the removal of a chunk file.
pub fn check_removal(layouts: &Layouts, volume: VolumeId, chunk: ChunkName) -> Option<String> {
    let has_chunk = |extent: &Extent| extent.chunks().any(|own| own == (volume, chunk));
    let mut locked = layouts.iter().filter(|(_, layout)| layout.object.entry.lock.hold);
    let ((name, version), _) = locked.find(|(_, layout)| layout.extents().any(has_chunk))?;
    Some(format!(
        "the locked version {version} of {name} lost its chunk {chunk} on volume {volume}"
    ))
}

fn compare(old: &Layout, new: &Layout) -> Option<String> {
    let content = |layout: &Layout| (layout.object.entry.size, layout.object.entry.hash);
    if content(old) != content(new) {
        return Some("has other bytes".to_owned());
    }
    starts(old).chain(starts(new)).find_map(|offset| {
        let promised = parity_at(old, offset)?;
        let left = parity_at(new, offset)?;
        (left < promised).then(|| format!("went from parity {promised} to {left} at byte {offset}"))
    })
}

/// The offsets at which the code may change.
fn starts(layout: &Layout) -> impl Iterator<Item = u64> {
    let ends = layout.object.extents().iter().scan(0, |end, extent| {
        *end += extent.length();
        Some(*end)
    });
    [0].into_iter().chain(ends)
}

fn parity_at(layout: &Layout, offset: u64) -> Option<usize> {
    if let Some(pack) = &layout.pack {
        return Some(pack.method.parity());
    }
    let extents = layout.object.extents();
    if extents.is_empty() {
        let policy = layout.object.entry.policy.as_str();
        return FIXED_PARITIES.iter().find(|(name, _)| *name == policy).map(|(_, parity)| *parity);
    }
    let (extent, _) = extents.iter().zip(starts(layout).skip(1)).find(|(_, end)| offset < *end)?;
    Some(extent.method.parity())
}
