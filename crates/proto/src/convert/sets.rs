//! The report on the replica sets.

use crate::v1::{
    self,
    sets_report::{self, Stage},
};
use model::{
    Error, MoveReport, MoveSettings, MoveStage, PartitionId, SetId, SetReport, SetsReport,
};

impl From<SetsReport> for v1::SetsReport {
    fn from(report: SetsReport) -> Self {
        Self {
            sets: report.sets.into_iter().map(Into::into).collect(),
            moves: report.moves.into_iter().map(Into::into).collect(),
            bytes_per_second: report.settings.bytes_per_second,
            paused: report.settings.paused,
        }
    }
}

impl TryFrom<v1::SetsReport> for SetsReport {
    type Error = Error;

    fn try_from(message: v1::SetsReport) -> Result<Self, Error> {
        let v1::SetsReport { sets, moves, bytes_per_second, paused } = message;
        let mut report = Self::default();
        report.sets = sets.into_iter().map(Into::into).collect();
        report.moves = moves.into_iter().map(MoveReport::try_from).collect::<Result<_, _>>()?;
        report.settings = MoveSettings { bytes_per_second, paused };
        Ok(report)
    }
}

impl From<SetReport> for sets_report::Set {
    fn from(report: SetReport) -> Self {
        Self {
            set: report.set.0,
            draining: report.draining,
            nodes: report.nodes.into_iter().map(Into::into).collect(),
            groups: report.groups,
            changed: report.changed,
            partitions: report.partitions.iter().map(|id| id.0).collect(),
            bytes: report.bytes,
            free: report.free,
            apply_permille: report.apply_permille,
        }
    }
}

impl From<sets_report::Set> for SetReport {
    fn from(message: sets_report::Set) -> Self {
        let mut report = Self::default();
        report.set = SetId(message.set);
        report.draining = message.draining;
        report.nodes = message.nodes.into_iter().map(Into::into).collect();
        report.groups = message.groups;
        report.changed = message.changed;
        report.partitions = message.partitions.into_iter().map(PartitionId).collect();
        report.bytes = message.bytes;
        report.free = message.free;
        report.apply_permille = message.apply_permille;
        report
    }
}

impl From<MoveReport> for sets_report::Move {
    fn from(report: MoveReport) -> Self {
        let stage = match report.stage {
            None => Stage::Planned,
            Some(MoveStage::Copy) => Stage::Copy,
            Some(MoveStage::Switch) => Stage::Switch,
            Some(MoveStage::Cancel) => Stage::Cancel,
        };
        Self {
            partition: report.partition.0,
            from: report.from.0,
            to: report.to.0,
            stage: stage.into(),
            bytes: report.bytes,
            copied: report.copied,
            waits_for: report.waits_for,
        }
    }
}

impl TryFrom<sets_report::Move> for MoveReport {
    type Error = Error;

    fn try_from(message: sets_report::Move) -> Result<Self, Error> {
        let stage = Stage::try_from(message.stage).map_err(|_| {
            Error::invalid("a partition's move is in an unknown stage: upgrade this program")
        })?;
        let mut report = Self::default();
        report.partition = PartitionId(message.partition);
        report.from = SetId(message.from);
        report.to = SetId(message.to);
        report.stage = match stage {
            Stage::Planned => None,
            Stage::Copy => Some(MoveStage::Copy),
            Stage::Switch => Some(MoveStage::Switch),
            Stage::Cancel => Some(MoveStage::Cancel),
        };
        report.bytes = message.bytes;
        report.copied = message.copied;
        report.waits_for = message.waits_for;
        Ok(report)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_report_round_trips_unless_a_stage_is_unknown() {
        let set = sets_report::Set {
            set: 1,
            draining: true,
            nodes: vec![Default::default()],
            groups: 2,
            changed: 3,
            partitions: vec![4],
            bytes: 5,
            free: Some(6),
            apply_permille: 7,
        };
        let move_in = |stage| sets_report::Move {
            partition: 4,
            from: 1,
            to: 2,
            stage,
            bytes: 5,
            copied: 3,
            waits_for: Some("a node".into()),
        };
        let moves = (0..4).map(move_in).collect();
        let message = v1::SetsReport { sets: vec![set], moves, bytes_per_second: 8, paused: true };
        assert_eq!(v1::SetsReport::from(SetsReport::try_from(message.clone()).unwrap()), message);
        assert!(MoveReport::try_from(move_in(4)).is_err());
    }
}
