//! Recoveries, and blobs as their footers describe them.

use super::missing;
use crate::v1::{self, list_unclaimed_response::Blob, recovery::Pass};
use model::{BlobId, Error, Label, Recovery, RecoveryPass, Remains, VolumeId};

impl From<Recovery> for v1::Recovery {
    fn from(Recovery { era, backup, began, finished, adopted, pass }: Recovery) -> Self {
        let pass = pass.map(
            |RecoveryPass { volumes, chunks, missing, unclaimed, locked, unread_packs }| {
                let volumes = volumes.into_iter().map(|id| id.0).collect();
                Pass { volumes, chunks, missing, unclaimed, locked, unread_packs }
            },
        );
        Self { era, backup, began, finished, adopted, pass }
    }
}

impl From<v1::Recovery> for Recovery {
    fn from(v1::Recovery { era, backup, began, finished, adopted, pass }: v1::Recovery) -> Self {
        let pass =
            pass.map(|Pass { volumes, chunks, missing, unclaimed, locked, unread_packs }| {
                let volumes = volumes.into_iter().map(VolumeId).collect();
                RecoveryPass { volumes, chunks, missing, unclaimed, locked, unread_packs }
            });
        Self { era, backup, began, finished, adopted, pass }
    }
}

impl From<Label> for v1::Label {
    fn from(label: Label) -> Self {
        Self {
            origin: label.origin.0.to_vec(),
            content: label.content.0.to_vec(),
            length: label.length,
            policy: label.policy.to_string(),
            method: label.method.to_string(),
            account: label.account.to_string(),
            container: label.container.to_string(),
            object: label.object.to_string(),
        }
    }
}

impl TryFrom<v1::Label> for Label {
    type Error = Error;
    fn try_from(m: v1::Label) -> Result<Self, Error> {
        Ok(Self {
            origin: BlobId::try_from(&m.origin[..])?,
            content: BlobId::try_from(&m.content[..])?,
            length: m.length,
            policy: m.policy.parse()?,
            method: m.method.parse()?,
            account: m.account.parse()?,
            container: m.container.parse()?,
            object: m.object.parse()?,
        })
    }
}

impl From<Remains> for Blob {
    fn from(Remains { label, extent }: Remains) -> Self {
        Self { label: Some(label.into()), extent: Some(extent.into()) }
    }
}

impl TryFrom<Blob> for Remains {
    type Error = Error;
    fn try_from(m: Blob) -> Result<Self, Error> {
        let label = m.label.ok_or_else(|| missing("label"))?.try_into()?;
        Ok(Self { label, extent: m.extent.ok_or_else(|| missing("extent"))?.try_into()? })
    }
}
