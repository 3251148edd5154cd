//! Recoveries, and blobs as their footers describe them.

use super::wire::{Required, encode, optional};
use crate::v1::{self, list_unclaimed_response::Blob, recovery::Pass};
use model::{Label, Losses, Recovery, RecoveryPass, Remains, VolumeId};

impl From<Pass> for RecoveryPass {
    fn from(m: Pass) -> Self {
        let Pass { volumes, chunks, missing, unclaimed, locked, unread_packs } = m;
        let volumes = volumes.into_iter().map(VolumeId).collect();
        Self { volumes, chunks, missing, unclaimed, locked, unread_packs }
    }
}

impl From<RecoveryPass> for Pass {
    fn from(pass: RecoveryPass) -> Self {
        let RecoveryPass { volumes, chunks, missing, unclaimed, locked, unread_packs } = pass;
        Self { volumes: encode(volumes), chunks, missing, unclaimed, locked, unread_packs }
    }
}

convert_infallible!(Recovery <=> v1::Recovery {
    era, backup, began, finished, adopted,
    pass: optional,
});

convert!(Label <=> v1::Label {
    origin, content, length, compression, policy, method, account, container, object,
});

convert!(Remains <=> Blob { label: Required("label"), extent: Required("extent") });

impl From<Losses> for v1::Losses {
    fn from(losses: Losses) -> Self {
        match losses {
            Losses::None => Self::None,
            Losses::InUnreadBlobs => Self::InUnreadBlobs,
            Losses::Droppable => Self::Droppable,
        }
    }
}

impl From<v1::Losses> for Losses {
    fn from(losses: v1::Losses) -> Self {
        match losses {
            v1::Losses::None => Self::None,
            v1::Losses::InUnreadBlobs => Self::InUnreadBlobs,
            v1::Losses::Droppable => Self::Droppable,
        }
    }
}
