//! The conversions of the messages that have the option `model`, and of their fields that need more than a type.

use super::{
    maintenance::{settings_from, settings_to},
    unknown, versioning_from, versioning_to,
    wire::{KnownOnly, OrDefault, Required, decode, encode},
};
use crate::v1::{self, census, link_report::Fault, sets_report::Stage};
use model::{DataKind, Error, Load, MoveSettings, MoveStage, SetsReport, VolumeId, report::*};
use std::collections::BTreeMap;

include!("../../generated/convert.rs");

convert_enum!(DataKind <=> census::Kind { Plain, Linked, Packed, Inline, Upload });
convert_enum!(ProbeFault <=> Fault { Slow, Refused, Silent, LosesLargePackets });

fn loads_from(list: Vec<census::Load>) -> Result<BTreeMap<VolumeId, Load>, Error> {
    let load = |census::Load { volume, chunks, bytes }| (VolumeId(volume), Load { chunks, bytes });
    Ok(list.into_iter().map(load).collect())
}

fn loads_to(loads: BTreeMap<VolumeId, Load>) -> Vec<census::Load> {
    let load = |(VolumeId(volume), Load { chunks, bytes })| census::Load { volume, chunks, bytes };
    loads.into_iter().map(load).collect()
}

fn stage_from(number: i32) -> Result<Option<MoveStage>, Error> {
    Ok(match Stage::try_from(number).map_err(|_| unknown("the stage of a move", number))? {
        Stage::Planned => None,
        Stage::Copy => Some(MoveStage::Copy),
        Stage::Switch => Some(MoveStage::Switch),
        Stage::Cancel => Some(MoveStage::Cancel),
    })
}

fn stage_to(stage: Option<MoveStage>) -> i32 {
    i32::from(match stage {
        None => Stage::Planned,
        Some(MoveStage::Copy) => Stage::Copy,
        Some(MoveStage::Switch) => Stage::Switch,
        Some(MoveStage::Cancel) => Stage::Cancel,
    })
}

impl TryFrom<v1::SetsReport> for SetsReport {
    type Error = Error;
    fn try_from(message: v1::SetsReport) -> Result<Self, Error> {
        let v1::SetsReport { sets, moves, bytes_per_second, paused } = message;
        let settings = MoveSettings { bytes_per_second, paused };
        Ok(Self { sets: decode(sets)?, moves: decode(moves)?, settings })
    }
}

impl From<SetsReport> for v1::SetsReport {
    fn from(SetsReport { sets, moves, settings }: SetsReport) -> Self {
        let MoveSettings { bytes_per_second, paused } = settings;
        Self { sets: encode(sets), moves: encode(moves), bytes_per_second, paused }
    }
}

impl From<()> for v1::Empty {
    fn from((): ()) -> Self {
        Self {}
    }
}

impl From<v1::Empty> for () {
    fn from(_: v1::Empty) {}
}
