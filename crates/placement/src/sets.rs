//! Which partitions of the metadata should move to another replica set.

use model::{Error, ErrorKind, MoveStage, PartitionId, SetId, SetLayout, Subject};
use std::{cmp::Reverse, collections::BTreeMap};

/// Added to the bytes of each partition, so that small partitions are spread by their number.
const BASE_WEIGHT: u128 = 1 << 30;

/// A replica needs room for its store and two snapshots.
const ROOM_FACTOR: u64 = 3;

/// The free bytes that a node needs to receive a partition of this size.
pub fn room_for_partition(bytes: u64) -> u64 {
    bytes.saturating_mul(ROOM_FACTOR)
}

#[derive(Clone, Copy)]
struct SizedPartition {
    id: PartitionId,
    bytes: u64,
}

impl SizedPartition {
    fn weight(self) -> u128 {
        u128::from(self.bytes) + BASE_WEIGHT
    }

    fn needed_room(self) -> u64 {
        room_for_partition(self.bytes)
    }
}

/// A formed set, as the moves so far leave it.
struct SetLoad {
    id: SetId,
    is_draining: bool,
    weight: u128,
    /// `None` if unknown.
    room: Option<u64>,
    /// The partitions without a running or planned move, largest first.
    movable: Vec<SizedPartition>,
}

impl SetLoad {
    fn has_room_for(&self, partition: SizedPartition) -> bool {
        self.room.is_some_and(|room| room >= partition.needed_room())
    }

    fn receive(&mut self, partition: SizedPartition) {
        self.weight += partition.weight();
        self.room = self.room.map(|room| room.saturating_sub(partition.needed_room()));
    }
}

/// Plans the moves that empty the draining sets, followed by those that balance the other sets. Running moves count as
/// finished and are not listed, and no partition is listed twice.
///
/// `bytes` has the size of each partition, and `room` the usable bytes on each set's fullest node. A set that `room`
/// lacks receives nothing.
///
/// # Errors
/// The partitions of a draining set do not fit into the other sets.
pub fn plan_partition_moves(
    layout: &SetLayout,
    bytes: &BTreeMap<PartitionId, u64>,
    room: &BTreeMap<SetId, u64>,
) -> Result<Vec<(PartitionId, SetId)>, Error> {
    let (draining, mut staying): (Vec<_>, Vec<_>) =
        loads(layout, bytes, room).into_values().partition(|set| set.is_draining);
    let mut moves = Vec::new();
    for source in &draining {
        moves.extend(drain(source, &mut staying)?);
    }
    while let Some(next) = balance_once(&mut staying) {
        moves.push(next);
    }
    Ok(moves)
}

fn loads(
    layout: &SetLayout,
    bytes: &BTreeMap<PartitionId, u64>,
    room: &BTreeMap<SetId, u64>,
) -> BTreeMap<SetId, SetLoad> {
    let mut loads = BTreeMap::new();
    for (&id, set) in layout.sets.iter().filter(|(_, set)| set.is_formed()) {
        let room = room.get(&id).copied();
        let load = SetLoad { id, is_draining: set.draining, weight: 0, room, movable: Vec::new() };
        loads.insert(id, load);
    }
    for (&id, assignment) in &layout.assignments {
        let partition = SizedPartition { id, bytes: bytes.get(&id).copied().unwrap_or(0) };
        let copy = assignment.moving.filter(|moving| moving.stage == MoveStage::Copy);
        let holder = copy.map_or(assignment.voting(), |moving| moving.to);
        let Some(load) = loads.get_mut(&holder.set) else { continue };
        if copy.is_some() {
            load.receive(partition);
        } else {
            load.weight += partition.weight();
        }
        if assignment.moving.is_none() {
            load.movable.push(partition);
        }
    }
    for load in loads.values_mut() {
        load.movable.sort_by_key(|partition| Reverse(partition.bytes));
    }
    loads
}

/// Gives each partition of `source` to the lightest set with room.
fn drain(source: &SetLoad, targets: &mut [SetLoad]) -> Result<Vec<(PartitionId, SetId)>, Error> {
    let mut moves = Vec::new();
    let mut unplaced_bytes = 0u64;
    for &partition in &source.movable {
        let with_room = targets.iter_mut().filter(|set| set.has_room_for(partition));
        if let Some(target) = with_room.min_by_key(|set| set.weight) {
            target.receive(partition);
            moves.push((partition.id, target.id));
        } else {
            unplaced_bytes = unplaced_bytes.saturating_add(partition.needed_room());
        }
    }
    if moves.len() < source.movable.len() {
        return Err(no_room(source.id, unplaced_bytes, targets));
    }
    Ok(moves)
}

fn no_room(source: SetId, needed_bytes: u64, targets: &[SetLoad]) -> Error {
    let Some((room, target)) = targets.iter().filter_map(|set| Some((set.room?, set.id))).max()
    else {
        return Error::unavailable(format!(
            "set {source} cannot be drained, because no other set has reported its free space: \
             see `cairn member list`"
        ));
    };
    let message = format!(
        "set {source} cannot be drained, because the other sets have no room: set {target} lacks \
         {} MiB on its fullest node. Enlarge its metadata disks, or add a set",
        needed_bytes.saturating_sub(room).div_ceil(1 << 20)
    );
    Error::new(ErrorKind::Exhausted, Subject::Node, message)
}

/// Moves the largest partition that narrows the gap between two sets, trying the heaviest and the lightest set first.
/// The gap must be 1.5 times the partition's weight, so that a slight change of sizes does not move it back.
fn balance_once(sets: &mut [SetLoad]) -> Option<(PartitionId, SetId)> {
    sets.sort_by_key(|set| (set.weight, set.id));
    let mut remaining = sets;
    while let Some((source, lighter)) = remaining.split_last_mut() {
        for target in lighter.iter_mut() {
            let gap = source.weight - target.weight;
            let helps = |partition: &SizedPartition| {
                3 * partition.weight() <= 2 * gap && target.has_room_for(*partition)
            };
            if let Some(index) = source.movable.iter().position(helps) {
                let partition = source.movable.remove(index);
                source.weight -= partition.weight();
                target.receive(partition);
                return Some((partition.id, target.id));
            }
        }
        remaining = lighter;
    }
    None
}
