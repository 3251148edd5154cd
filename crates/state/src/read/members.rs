//! The metadata nodes, their replica sets, and tokens.

use super::{cluster::map_epoch, cursor::all_records};
use crate::{
    Date, Failure,
    kv::{
        self,
        admin::{
            cluster::{self, NodeRecord, PartitionReplicas},
            members::{self, VotersRecord},
            sets::{self, AssignmentRecord, MoveSettingsRecord, SetRecord},
        },
    },
    reason::Reason,
};
use kvstore::Read;
use model::{Assignment, Error, Hash, Member, Members, ReplicaSet, SetId, SetLayout, TokenKind};
use std::collections::BTreeMap;

/// The desired members of replica set 0, as the directory records them.
pub fn members(view: &dyn Read) -> Result<Members, Failure> {
    Ok(replica_sets(view)?.remove(&SetId::FIRST).unwrap_or_default().members)
}

/// All replica sets and their partitions. Before the bootstrap there is only set 0, without nodes.
pub fn set_layout(view: &dyn Read) -> Result<SetLayout, Failure> {
    let partitions: Vec<PartitionReplicas> = all_records(view, &cluster::all_members())?;
    let mut assignments: BTreeMap<_, _> =
        partitions.iter().map(|partition| (partition.id, Assignment::default())).collect();
    for record in all_records::<AssignmentRecord>(view, &sets::assignments())? {
        assignments.insert(record.partition, record.assignment);
    }
    let settings: Option<MoveSettingsRecord> = kv::get(view, sets::settings_key().as_bytes())?;
    Ok(SetLayout {
        epoch: map_epoch(view)?.unwrap_or(0),
        sets: replica_sets(view)?,
        assignments,
        settings: settings.map(|record| record.settings).unwrap_or_default(),
    })
}

fn replica_sets(view: &dyn Read) -> Result<BTreeMap<SetId, ReplicaSet>, Failure> {
    let mut nodes: Vec<NodeRecord> = all_records(view, &cluster::nodes())?;
    let mut found = BTreeMap::new();
    for record in all_records::<SetRecord>(view, &sets::all())? {
        let (own, others) = nodes.into_iter().partition(|node| record.nodes.contains(&node.id));
        nodes = others;
        let members = to_members(own, record.voters);
        found.insert(record.id, ReplicaSet { members, draining: record.draining });
    }
    let stored: Option<VotersRecord> = kv::get(view, members::voters_key().as_bytes())?;
    let voters = stored.unwrap_or_else(|| all_as_voters(&nodes));
    found.insert(SetId::FIRST, ReplicaSet { members: to_members(nodes, voters), draining: false });
    Ok(found)
}

fn to_members(nodes: Vec<NodeRecord>, record: VotersRecord) -> Members {
    let VotersRecord { voters, leaving, size } = record;
    let mut members = Vec::new();
    for NodeRecord { id, address } in nodes {
        members.push(Member { id, address, leaving: leaving.contains(&id) });
    }
    Members { nodes: members, voters, size }
}

fn all_as_voters(nodes: &[NodeRecord]) -> VotersRecord {
    VotersRecord {
        voters: nodes.iter().map(|node| node.id).collect(),
        leaving: Default::default(),
        size: nodes.len() as u32,
    }
}

/// The purpose of a token that is valid at `now`.
pub fn token(view: &dyn Read, hash: &Hash, now: Date) -> Result<TokenKind, Failure> {
    Ok(members::valid_token(view, hash, now)?.ok_or_else(invalid_token)?)
}

/// The error for every invalid token. It does not reveal whether the token was wrong, used or expired.
pub fn invalid_token() -> Error {
    Reason::InvalidToken.to_error()
}
