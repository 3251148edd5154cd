//! The census's sums of stored data, and their comparison with a redundancy goal.

use crate::{Class, Failures, Goal, Method, StoredData};
use serde::Serialize;

/// The number of further volumes that can be lost, by the number of lost hosts. The lost hosts are those with the most
/// chunks. Negative if the data is then unreadable.
pub type HostMargins = [i32; Failures::MAX_HOSTS as usize + 1];

/// The role of stored data.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DataKind {
    /// Versions with chunks of their own.
    Plain,
    /// Links and snapshots, which may share chunk files with their sources.
    Linked,
    /// Small objects in packs.
    Packed,
    /// Small objects in the metadata.
    Inline,
    /// Parts that belong to no version, such as those of open multipart uploads.
    Upload,
}

impl DataKind {
    /// Whether goals apply to the chunks of such data.
    pub fn follows_goals(self) -> bool {
        matches!(self, Self::Plain | Self::Linked | Self::Packed)
    }
}

/// The objects in an extent.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ExtentUse {
    /// The extent's role.
    pub kind: DataKind,
    /// The number of versions that begin in the extent.
    pub objects: u64,
    /// Bytes of objects. In a pack, only live objects count.
    pub bytes: u64,
}

/// The part of some data that is under retention or a legal hold.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize)]
pub struct LockedData {
    /// The number of versions.
    pub objects: u64,
    /// Bytes of objects.
    pub bytes: u64,
}

impl std::ops::AddAssign for LockedData {
    fn add_assign(&mut self, other: Self) {
        self.objects += other.objects;
        self.bytes += other.bytes;
    }
}

/// How far the stored data is from a goal. Bytes are those of objects, unless they are called stored.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize)]
pub struct GoalCount {
    /// The nonempty versions that the goal covers.
    pub objects: u64,
    /// Their bytes.
    pub bytes: u64,
    /// Their stored bytes, without those of links.
    pub stored_bytes: u64,
    /// Their stored bytes after rewriting, which gives each link its own copy.
    pub stored_bytes_after: u64,
    /// The lowest margin without the goal's lost hosts; `None` if there are no chunks.
    pub margin: Option<i32>,
    /// Bytes that would not survive the goal's failures.
    pub below_bytes: u64,
    /// Bytes with another method or volume class.
    pub rewrite_bytes: u64,
    /// The part of `below_bytes` that needs only repairs or moves.
    pub move_bytes: u64,
    /// The part of `rewrite_bytes` in links and snapshots.
    pub linked_bytes: u64,
    /// Stored bytes of the packs to rewrite, which stay for the grace period of packs.
    pub old_pack_bytes: u64,
    /// The part of `bytes` that waits for a pack, and is as durable as the metadata.
    pub inline_bytes: u64,
    /// Bytes of parts that belong to no version, which the goal leaves out.
    pub upload_bytes: u64,
    /// The locked versions that keep their code, because the goal's code has less redundancy.
    pub kept: LockedData,
}

impl GoalCount {
    /// Compares data with a goal whose policy has this method and class. The goal need not be set. `weakens`
    /// says whether the goal's code has less redundancy than some data.
    pub fn of<'a>(
        data: impl IntoIterator<Item = &'a StoredData>,
        goal: &Goal,
        method: Method,
        class: Option<&Class>,
        weakens: impl Fn(&StoredData) -> bool,
    ) -> Self {
        let mut count = Self::default();
        for data in data.into_iter().filter(|data| goal.covers(&data.policy)) {
            match data.kind {
                DataKind::Upload => count.upload_bytes += data.bytes,
                _ if data.locked_bytes > 0 && weakens(data) => {
                    let kept =
                        LockedData { objects: data.locked_objects, bytes: data.locked_bytes };
                    count.add(data, kept, goal.failures, method, class);
                }
                _ => count.add(data, LockedData::default(), goal.failures, method, class),
            }
        }
        count
    }

    fn add(
        &mut self,
        data: &StoredData,
        kept: LockedData,
        failures: Failures,
        method: Method,
        class: Option<&Class>,
    ) {
        let rewritten = data.bytes.saturating_sub(kept.bytes);
        let saved =
            u128::from(data.saved_bytes) * u128::from(rewritten) / u128::from(data.bytes.max(1));
        let encoded =
            method.chunk_bytes(rewritten.saturating_sub(saved as u64)) * method.width() as u64;
        self.kept += kept;
        self.objects += data.objects;
        self.bytes += data.bytes;
        if data.kind == DataKind::Inline {
            self.inline_bytes += data.bytes;
            self.stored_bytes_after += encoded;
            return;
        }
        let margin = data.margins.get(usize::from(failures.hosts)).copied().unwrap_or(-1);
        let below = if margin < failures.disks.into() { data.bytes } else { 0 };
        let stored = if data.kind == DataKind::Linked { 0 } else { data.stored_bytes };
        self.margin = Some(self.margin.unwrap_or(margin).min(margin));
        self.below_bytes += below;
        self.stored_bytes += stored;
        if data.method == Some(method) && data.class.as_ref() == class {
            self.move_bytes += below;
            self.stored_bytes_after += stored;
            return;
        }
        let staying = u128::from(stored) * u128::from(kept.bytes) / u128::from(data.bytes.max(1));
        self.rewrite_bytes += rewritten;
        self.stored_bytes_after += encoded + staying as u64;
        match data.kind {
            DataKind::Linked => self.linked_bytes += rewritten,
            DataKind::Packed if rewritten > 0 => self.old_pack_bytes += stored,
            _ => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_kind_of_data_is_counted_in_its_own_way() {
        let (old, new) = (Method::Copies { copies: 3 }, Method::Erasure { data: 3, parity: 3 });
        let data = |policy: &str, method, kind, margin, bytes, stored_bytes| StoredData {
            policy: policy.parse().unwrap(),
            method,
            class: None,
            kind,
            margins: [2, margin, -1],
            objects: 1,
            bytes,
            stored_bytes,
            saved_bytes: 0,
            locked_objects: 1,
            locked_bytes: bytes / 3,
        };
        let stored = [
            data("OLD", Some(old), DataKind::Plain, -1, 3000, 9000),
            data("OLD", Some(old), DataKind::Linked, 1, 300, 900),
            data("OLD", Some(old), DataKind::Packed, 0, 30, 500),
            data("OLD", None, DataKind::Inline, 0, 3, 0),
            data("OLD", Some(new), DataKind::Plain, 1, 10_000, 20_000),
            data("NEW", Some(new), DataKind::Plain, 0, 100_000, 200_000),
            data("NEW", Some(old), DataKind::Upload, -2, 7, 21),
            data("OTHER", Some(old), DataKind::Plain, -2, 9, 27),
        ];
        let goal = Goal {
            policy: "NEW".parse().unwrap(),
            failures: Failures { hosts: 1, disks: 1 },
            replaces: ["OLD".parse().unwrap()].into(),
            epoch: 1,
        };
        let expected = GoalCount {
            objects: 6,
            bytes: 113_333,
            stored_bytes: 229_500,
            stored_bytes_after: 226_666,
            margin: Some(-1),
            below_bytes: 103_030,
            rewrite_bytes: 3330,
            move_bytes: 100_000,
            linked_bytes: 300,
            old_pack_bytes: 500,
            inline_bytes: 3,
            upload_bytes: 7,
            kept: LockedData::default(),
        };
        assert_eq!(GoalCount::of(&stored, &goal, new, None, |_| false), expected);
        let weaker = GoalCount::of(&stored[..1], &goal, new, None, |_| true);
        assert_eq!(weaker.kept, LockedData { objects: 1, bytes: 1000 });
        assert_eq!(weaker.rewrite_bytes, 2000);
        assert_eq!(weaker.stored_bytes_after, 3000 + 667 * 6);
        let elsewhere =
            GoalCount::of(&stored, &goal, new, Some(&"slow".parse().unwrap()), |_| false);
        assert_eq!(elsewhere.rewrite_bytes, 113_330);
    }
}
