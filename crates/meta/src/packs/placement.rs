//! Names and volumes for a blob that the packer writes.

use super::full::is_full;
use crate::{
    Services,
    node::Node,
    service::prepare::{all_volumes, placement_to, references},
};
use model::{BlobId, ClusterMap, Error, Policy, Slot, VolumeId, WriteId};
use proto::v1;
use std::sync::Arc;

/// The kind of blob that the packer writes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Purpose {
    /// The chunks of one content.
    Unpack,
    /// A pack.
    Pack,
    /// A pack that replaces sparse ones in a full store. Full volumes take it into their reserve, and
    /// the old packs go within seconds.
    MakeRoom {
        /// Its expected length.
        bytes: u64,
    },
}

/// Places the metachunks of one blob.
pub struct Placing {
    services: Services,
    policy: Policy,
    purpose: Purpose,
    write: WriteId,
    /// For the blob's id.
    random: [u8; 14],
}

impl Placing {
    /// Fails if the volumes cannot take a metachunk of the policy now.
    pub(super) fn new(
        node: &Node,
        policy: Policy,
        purpose: Purpose,
        log_time: u64,
    ) -> Result<Self, Error> {
        let (services, seams) = (Services(node.clone()), &node.0.seams);
        let write =
            WriteId::new(node.mint_time(log_time)? / 1000, u16::from_le_bytes(seams.bytes()));
        let placing = Self { services, policy, purpose, write, random: seams.bytes() };
        placing.services.place(&*placing.map()?, &placing.policy, &[])?;
        Ok(placing)
    }

    fn map(&self) -> Result<Arc<ClusterMap>, Error> {
        let mut map = self.services.0.0.registry.map()?;
        if let Purpose::MakeRoom { .. } = self.purpose {
            let reserve = self.services.0.0.config.reserve_bytes;
            let volumes = Arc::make_mut(&mut map).volumes.iter_mut();
            volumes.filter(|it| is_full(it, reserve)).for_each(|it| it.score = 1);
        }
        Ok(map)
    }

    fn blob(&self, slot: Slot) -> BlobId {
        let blob = BlobId::new(slot, self.random);
        match self.purpose {
            Purpose::Unpack => blob,
            Purpose::Pack => blob.for_pack(false),
            Purpose::MakeRoom { .. } => blob.for_pack(true),
        }
    }

    /// Places `count` metachunks of the blob in `slot`, as a prepare does but without capabilities.
    pub fn place(
        &self,
        slot: Slot,
        count: u32,
        avoid: &[VolumeId],
    ) -> Result<v1::PrepareResponse, Error> {
        let map = self.map()?;
        let placements = (0..count).map(|_| self.services.place(&map, &self.policy, avoid));
        let placements = placements.collect::<Result<Vec<_>, _>>()?;
        let width = self.policy.method.width();
        Ok(v1::PrepareResponse {
            blob: self.blob(slot).0.to_vec(),
            write: self.write.0,
            policy: Some(self.policy.clone().into()),
            volumes: references(&map, placements.iter().flat_map(all_volumes))?,
            placements: placements.into_iter().map(|it| placement_to(it, width)).collect(),
            ..Default::default()
        })
    }
}
