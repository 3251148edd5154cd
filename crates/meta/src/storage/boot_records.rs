//! The records that nodes keep of each other, to detect a node whose data directory was rolled back.
//!
//! A *boot* is a start after which a node may act. It has an increasing number and a random nonce, which the node saves
//! before it requests admission. Its peers durably record its newest boot, and the log sequence that it has reported as
//! synced. A data directory that is older than a peer's record has a different boot, or a log that ends too early.
//! Either means that the node has lost votes or entries that it had acknowledged.

use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// A start of a node after which it may act.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Boot {
    /// Incremented after each admitted boot.
    pub number: u64,
    /// Unique to each process. It distinguishes boots with the same number, which occur if the first was not admitted,
    /// or if one was started from a copy.
    pub nonce: u64,
}

/// A node's request for admission.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct AdmissionRequest {
    /// The node's id.
    pub node: u64,
    /// The boot that it is starting.
    pub boot: Boot,
    /// The node's last admitted boot.
    pub previous: Option<Boot>,
    /// The last sequence number of its log when the boot began.
    pub log_end: u64,
}

/// The record of one peer.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct PeerRecord {
    /// The peer's newest boot.
    pub boot: Boot,
    /// The last sequence number of the peer's log when that boot began (`log_end` in the request).
    pub found: u64,
    /// The highest sequence number that the peer has reported as synced.
    pub synced: u64,
}

/// A node's records of all its peers.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct BootRecords {
    by_node: BTreeMap<u64, PeerRecord>,
}

impl BootRecords {
    /// Checks an admission request, and records the boot if it is acceptable.
    ///
    /// # Errors
    /// The reason for the rejection.
    pub fn admit(&mut self, request: &AdmissionRequest) -> Result<(), String> {
        let AdmissionRequest { node, boot, previous, log_end } = *request;
        let Some(record) = self.by_node.get(&node) else {
            self.by_node.insert(node, PeerRecord { boot, found: log_end, synced: log_end });
            return Ok(());
        };
        let known = record.boot;
        // The same process is retrying, because a response was lost.
        if known == boot {
            return Ok(());
        }
        // The previous boot must be the recorded one, or a later one that other peers admitted while this node was
        // away.
        let follows_known_boot =
            previous.is_some_and(|previous| previous == known || previous.number > known.number);
        if !follows_known_boot {
            return Err(unknown_boot(node, known));
        }
        if log_end < record.synced {
            return Err(format!(
                "node {node} had synced its log up to sequence {}, but the log now ends at \
                 {log_end}: the data directory is an older copy, or the end of its log is lost",
                record.synced
            ));
        }
        self.by_node.insert(node, PeerRecord { boot, found: log_end, synced: log_end });
        Ok(())
    }

    /// Records a node's synced sequence, and returns whether it advanced. Returns `None` for a boot other than the
    /// recorded one. Such a message must be ignored: its acknowledgements would not be recorded, and the sender may be
    /// an older copy of the node.
    pub fn record_synced(&mut self, node: u64, boot: Boot, synced: u64) -> Option<bool> {
        let record = self.by_node.get_mut(&node).filter(|record| record.boot == boot)?;
        let advanced = record.synced < synced;
        record.synced = record.synced.max(synced);
        Some(advanced)
    }

    /// Why a boot is permanently rejected, if a later boot has been admitted. That happens when a copy of the data
    /// directory is started while the node does not respond.
    pub fn outdated(&self, node: u64, boot: Boot) -> Option<String> {
        let known = self.by_node.get(&node)?.boot;
        (known.number > boot.number).then(|| unknown_boot(node, known))
    }

    /// Merges another node's records, as far as this node would have accepted them too. A newer boot is not merged if
    /// its log may lack entries that this node has recorded as synced; that peer must request admission from this node
    /// itself.
    pub fn merge(&mut self, others: impl IntoIterator<Item = (u64, PeerRecord)>) {
        for (node, other_record) in others {
            let record = self.by_node.entry(node).or_insert(other_record);
            let is_newer_boot = other_record.boot.number > record.boot.number;
            let has_all_synced_entries = other_record.found >= record.synced;
            if other_record.boot == record.boot {
                record.synced = record.synced.max(other_record.synced);
            } else if is_newer_boot && has_all_synced_entries {
                *record = other_record;
            }
        }
    }

    /// Removes the records of some nodes, and returns whether there were any.
    pub fn forget(&mut self, is_removed: impl Fn(u64) -> bool) -> bool {
        self.by_node.extract_if(.., |node, _| is_removed(*node)).count() > 0
    }

    /// All records, by node id.
    pub fn all(&self) -> impl Iterator<Item = (u64, PeerRecord)> + '_ {
        self.by_node.iter().map(|(node, record)| (*node, *record))
    }
}

fn unknown_boot(node: u64, known: Boot) -> String {
    format!(
        "boot {} of node {node} is on record, but its data directory does not contain that \
         boot: the directory is an older copy, or a copy of it was started in its place",
        known.number
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    const NODE: u64 = 7;

    fn boot(number: u64, nonce: u64) -> Boot {
        Boot { number, nonce }
    }

    fn request(boot: Boot, previous: Option<Boot>, log_end: u64) -> AdmissionRequest {
        AdmissionRequest { node: NODE, boot, previous, log_end }
    }

    fn record(boot: Boot, log_end: u64, synced: u64) -> (u64, PeerRecord) {
        (NODE, PeerRecord { boot, found: log_end, synced })
    }

    #[test]
    fn successive_boots_are_admitted_idempotently() {
        let mut records = BootRecords::default();
        let (one, two, four) = (boot(1, 10), boot(2, 20), boot(4, 40));
        assert_eq!(records.record_synced(NODE, one, 100), None, "the node is not recorded yet");
        records.admit(&request(one, None, 0)).unwrap();
        assert_eq!(records.record_synced(NODE, one, 100), Some(true));
        assert_eq!(records.record_synced(NODE, one, 90), Some(false));
        assert_eq!(records.record_synced(NODE, two, 130), None, "the boot is not admitted yet");
        records.admit(&request(two, Some(one), 100)).unwrap();
        assert_eq!(
            records.record_synced(NODE, one, 130),
            None,
            "a late message of the previous boot"
        );
        assert_eq!(records.record_synced(NODE, two, 150), Some(true));
        // The response was lost, and the node has continued meanwhile.
        records.admit(&request(two, Some(one), 100)).unwrap();
        assert_eq!(records.record_synced(NODE, two, 160), Some(true));
        // This node missed one boot.
        records.admit(&request(four, Some(boot(3, 30)), 170)).unwrap();
        assert!(records.all().eq([record(four, 170, 170)]));
    }

    #[test]
    fn an_older_copy_is_rejected_whenever_it_was_taken() {
        let mut records = BootRecords::default();
        let (one, two) = (boot(1, 10), boot(2, 20));
        records.admit(&request(two, Some(one), 100)).unwrap();
        records.record_synced(NODE, two, 200);
        let before = records.clone();
        for (request, expected) in [
            // Copied while the node was down before its last boot, or was waiting for admission: the number repeats.
            (request(boot(2, 21), Some(one), 100), "older copy"),
            (request(boot(2, 21), Some(one), 500), "older copy"),
            (request(one, None, 50), "older copy"),
            // Copied before the first boot.
            (request(boot(1, 11), None, 0), "older copy"),
            // Copied during its last boot.
            (request(boot(3, 30), Some(two), 199), "sequence 200"),
        ] {
            let why = records.admit(&request).unwrap_err();
            assert!(why.contains(expected), "{why}");
        }
        assert_eq!(records, before);
        records.admit(&request(boot(3, 30), Some(two), 200)).unwrap();
    }

    #[test]
    fn only_acceptable_records_of_peers_are_merged() {
        let mut records = BootRecords::default();
        records.admit(&request(boot(2, 20), None, 100)).unwrap();
        let other = (8, PeerRecord { boot: boot(1, 1), found: 0, synced: 5 });
        let mut expect = |learned, expected| {
            records.merge([learned, other]);
            assert!(records.all().eq([expected, other]), "{learned:?}");
        };
        expect(record(boot(1, 10), 800, 900), record(boot(2, 20), 100, 100));
        expect(record(boot(2, 20), 100, 130), record(boot(2, 20), 100, 130));
        expect(record(boot(2, 21), 100, 900), record(boot(2, 20), 100, 130));
        // This boot may have started from an older copy and written entries since, so it is not merged.
        expect(record(boot(3, 30), 129, 900), record(boot(2, 20), 100, 130));
        expect(record(boot(3, 30), 130, 140), record(boot(3, 30), 130, 140));
    }
}
