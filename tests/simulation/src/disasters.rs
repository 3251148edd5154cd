//! What a seed of the scenario of disasters does: clients write, backups are taken, nodes and disks are lost or rolled
//! back, and an operator does what Cairn advises.

pub mod admin;
pub mod coverage;
pub mod data;
pub mod inventory;
pub mod operator;
pub mod record;
pub mod remains;
pub mod writer;

use crate::{cluster::ClusterSize, random::Rng, script::Configure, sets::SET_SIZE};
use std::time::Duration;

/// The number of data partitions.
pub const PARTITIONS: u32 = 3;

/// The maximum size of a small object.
pub const SMALL_BYTES: u64 = 1000;

/// The metadata nodes of a cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Shape {
    /// One node.
    OneNode,
    /// Three nodes.
    ThreeNodes,
    /// Three nodes, and a second set of three that joins and takes partitions while the clients write.
    TwoSets,
}

/// What the disaster does to a machine's data.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Fate {
    /// Nothing, or only a power cut.
    Intact,
    /// Everything is gone.
    Lost,
    /// The disk returns to this time of the history.
    RolledBack(Duration),
}

/// Where a backup is kept.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum BackupPlace {
    /// Outside the cluster.
    File,
    /// Outside the cluster, but cut short.
    DamagedFile,
    /// On the cluster's volumes.
    Stored,
}

/// A deliberate mistake, which a checker must find.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Mistake {
    /// The operator gives the restore no node's directory.
    WithholdSurvivors,
    /// The operator reads the restore's plan as "nothing is lost".
    OverlookPlan,
    /// The checker of agreement gets one partition in its state from before the history.
    MixAges,
    /// The operator overlooks the list of the uploads of unknown completion that were put back.
    OverlookUnknownCompletion,
    /// The operator overlooks the list of the uploads that were not put back.
    OverlookLeft,
    /// The operator overlooks the list of dropped versions.
    OverlookDropped,
    /// The operator drops the unreadable versions before put-back can heal them.
    DropFirst,
    /// The operator drops a readable version too.
    DropReadable,
    /// The operator stores the first half of an object under its name.
    StoreHalf,
    /// The operator stores a removed version again.
    StoreRemoved,
    /// The operator stores an older version of an object again.
    StoreOlder,
}

impl Mistake {
    /// All mistakes.
    pub const ALL: [Self; 11] = [
        Self::WithholdSurvivors,
        Self::OverlookPlan,
        Self::MixAges,
        Self::OverlookUnknownCompletion,
        Self::OverlookLeft,
        Self::OverlookDropped,
        Self::DropFirst,
        Self::DropReadable,
        Self::StoreHalf,
        Self::StoreRemoved,
        Self::StoreOlder,
    ];
}

/// The choices that a caller makes in place of the seed.
#[derive(Debug, Clone, Copy, Default)]
pub struct DisasterOptions {
    /// A deliberate mistake.
    pub mistake: Option<Mistake>,
}

/// The choices of one seed. Times count from the start of the history.
#[derive(Debug, Clone)]
pub struct DisasterPlan {
    /// The metadata nodes.
    pub shape: Shape,
    /// How long the clients write.
    pub length: Duration,
    /// Whether the disaster interrupts requests. Otherwise the clients finish first.
    pub is_sudden: bool,
    /// Whether an upload sends its first metachunk, and never the rest.
    pub stalls_upload: bool,
    /// Whether a further client keeps renaming its objects.
    pub keeps_renaming: bool,
    /// Whether deleted chunks outlast the history.
    pub keeps_deleted_chunks: bool,
    /// When each backup begins, in order.
    pub backups: Vec<(Duration, BackupPlace)>,
    /// When a further chunk server joins.
    pub new_server: Option<Duration>,
    /// When a volume is drained, to be removed.
    pub drain: Option<Duration>,
    /// The fate of each metadata node. At least one set loses its majority.
    pub nodes: Vec<Fate>,
    /// The fate of the first chunk server, if there are several. A lost one stays off.
    pub first_server: Fate,
    /// How many further disks die, and are replaced by empty ones.
    pub dead_disks: u64,
    /// Whether the operator asks for the objects of unknown completion.
    pub wants_unknown_completion: bool,
    /// A deliberate mistake.
    pub mistake: Option<Mistake>,
}

impl DisasterPlan {
    /// Derives the choices from a seed.
    pub fn new(seed: u64, options: DisasterOptions) -> Self {
        let rng = &mut Rng::new(seed).fork("disaster");
        let shape = match seed % 3 {
            0 => Shape::OneNode,
            1 => Shape::ThreeNodes,
            _ => Shape::TwoSets,
        };
        let time_for_moves = if shape == Shape::TwoSets { 1500 } else { 0 };
        let length = Duration::from_millis(time_for_moves + rng.within(2500..4500));
        let mut backups = Vec::new();
        for _ in 0..[0, 1, 1, 1, 2, 2, 3][rng.below(7) as usize] {
            let place = match rng.below(10) {
                0 => BackupPlace::DamagedFile,
                1..6 => BackupPlace::File,
                _ => BackupPlace::Stored,
            };
            backups.push((time_within(length, rng), place));
        }
        backups.sort_by_key(|(time, _)| *time);
        let keeps_renaming = seed % 4 == 3;
        if keeps_renaming {
            // Late enough to have the objects, and early enough for the deletion of their old chunks.
            backups = vec![(length * 2 / 5, BackupPlace::File)];
        }
        let first_server = match rng.below(8) {
            0 if shape != Shape::OneNode => Fate::Lost,
            1 | 2 if shape != Shape::OneNode => Fate::RolledBack(time_within(length, rng)),
            _ => Fate::Intact,
        };
        Self {
            shape,
            length,
            is_sudden: rng.one_in(2),
            stalls_upload: rng.one_in(4),
            keeps_renaming,
            keeps_deleted_chunks: rng.one_in(3) && !keeps_renaming,
            backups,
            new_server: rng.one_in(4).then(|| time_within(length, rng)),
            drain: rng.one_in(4).then(|| time_within(length / 2, rng)),
            nodes: draw_fates(shape, length, rng),
            first_server,
            dead_disks: [0, 0, 0, 0, 1, 2, 3, 3][rng.below(8) as usize],
            wants_unknown_completion: rng.one_in(2),
            mistake: options.mistake,
        }
    }

    /// The machines at the first start.
    pub fn cluster_size(&self) -> ClusterSize {
        match self.shape {
            Shape::OneNode => ClusterSize { metas: 1, volumes: vec![6], gateways: 0 },
            _ => ClusterSize { metas: SET_SIZE, volumes: vec![2; 3], gateways: 0 },
        }
    }

    /// The settings of the metadata nodes.
    pub fn configure(&self) -> Configure {
        if self.keeps_deleted_chunks { keep_deleted_chunks } else { shorten_timers }
    }
}

fn shorten_timers(config: &mut meta::Config) {
    config.step_interval = Duration::from_millis(100);
    config.delete_grace = Duration::from_millis(500);
    // The operator is faster than the automatic rebuild, as with the default.
    config.volume_grace = Duration::from_secs(15 * 60);
}

fn keep_deleted_chunks(config: &mut meta::Config) {
    shorten_timers(config);
    config.delete_grace = Duration::from_secs(15 * 60);
}

fn time_within(length: Duration, rng: &mut Rng) -> Duration {
    Duration::from_millis(rng.below(length.as_millis() as u64))
}

fn draw_fates(shape: Shape, length: Duration, rng: &mut Rng) -> Vec<Fate> {
    match shape {
        Shape::OneNode => vec![match rng.below(6) {
            // A restore from an intact node repeats the search of the volumes.
            0 => Fate::Intact,
            1 | 2 => Fate::RolledBack(time_within(length, rng)),
            _ => Fate::Lost,
        }],
        Shape::ThreeNodes => lose_majority(length, rng),
        Shape::TwoSets => {
            let mut fates = lose_majority(length, rng);
            let spares_other_set = !rng.one_in(3);
            fates.extend(if spares_other_set {
                vec![Fate::Intact; SET_SIZE]
            } else {
                lose_majority(length, rng)
            });
            fates.rotate_left(SET_SIZE * rng.below(2) as usize);
            fates
        }
    }
}

fn lose_majority(length: Duration, rng: &mut Rng) -> Vec<Fate> {
    let mut harm = || {
        if rng.one_in(2) { Fate::Lost } else { Fate::RolledBack(time_within(length, rng)) }
    };
    let mut fates = vec![harm(), harm(), harm()];
    match rng.below(6) {
        0 | 1 => fates.fill(Fate::Lost),
        2 | 3 => fates[rng.below(SET_SIZE as u64) as usize] = Fate::Intact,
        _ => {}
    }
    fates
}
