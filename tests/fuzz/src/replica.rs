//! Fuzzes the messages of the replica API. They are binary, so an input is a mask that changes a valid message.

use crate::constant;
use model::{JobId, Version};
use replication::{
    Change, Data, Entry, EntryKind, Page, Planner,
    wire::{self, Call, Reply, Request},
};

pub fn run(input: &[u8]) -> bool {
    let entry = |number| Entry::new(constant("name"), Version(number), EntryKind::Whole, number);
    let page = || Page { entries: vec![entry(20), entry(10)], truncated: false };
    if let Some(mask) = input.strip_prefix(b"request") {
        let call = Call::Sync(vec![(Change::write(entry(10)), Data::None)]);
        let bytes = masked(wire::encode(&Request::InSession(JobId([1; 16]), call)), mask);
        let Ok(request) = wire::decode::<Request>(&bytes) else { return false };
        assert_eq!(wire::decode(&wire::encode(&request)), Ok(request));
        return true;
    }
    let Some(mask) = input.strip_prefix(b"reply") else { return false };
    let bytes = masked(wire::encode(&Reply::Pages(vec![page()])), mask);
    let Ok(Reply::Pages(pages)) = wire::decode(&bytes) else { return false };
    for received in pages {
        replication::digest(&received.entries);
        Planner::default().next(page(), received);
    }
    true
}

/// Combines the bytes by XOR. A mask also sets the length.
fn masked(valid: Vec<u8>, mask: &[u8]) -> Vec<u8> {
    if mask.is_empty() {
        return valid;
    }
    mask.iter().zip(valid.into_iter().chain(std::iter::repeat(0))).map(|(a, b)| a ^ b).collect()
}
