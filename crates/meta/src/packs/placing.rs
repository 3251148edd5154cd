//! Names and volumes for a blob that the packer writes.

use crate::{
    Services,
    node::Node,
    service::prepare::{all_volumes, placement_to, references},
};
use model::{BlobId, Error, Policy, PolicyName, Slot, VolumeId, WriteId};
use proto::v1;

/// Places the metachunks of one blob. It keeps to the policy as that was at its start.
pub struct Placing {
    services: Services,
    policy: Policy,
    write: WriteId,
    /// The blob's id behind the slot.
    random: [u8; 14],
}

impl Placing {
    /// Fails if the volumes cannot take a metachunk of the policy now.
    pub(super) fn new(node: &Node, policy: &PolicyName, log_time: u64) -> Result<Self, Error> {
        let (services, map) = (Services(node.clone()), node.0.registry.map()?);
        let policy = map.policy(policy)?.clone();
        services.place(&map, &policy, &[])?;
        let seams = &node.0.seams;
        let write =
            WriteId::new(node.mint_time(log_time)? / 1000, u16::from_le_bytes(seams.bytes()));
        Ok(Self { services, policy, write, random: seams.bytes() })
    }

    /// Places `count` metachunks of the blob in `slot`, as a prepare does but without capabilities.
    pub fn place(
        &self,
        slot: Slot,
        count: u32,
        avoid: &[VolumeId],
    ) -> Result<v1::PrepareResponse, Error> {
        let map = self.services.0.0.registry.map()?;
        let placements = (0..count).map(|_| self.services.place(&map, &self.policy, avoid));
        let placements = placements.collect::<Result<Vec<_>, _>>()?;
        let width = self.policy.method.width();
        Ok(v1::PrepareResponse {
            blob: BlobId::new(slot, self.random).0.to_vec(),
            write: self.write.0,
            policy: Some(self.policy.clone().into()),
            volumes: references(&map, placements.iter().flat_map(all_volumes))?,
            placements: placements.into_iter().map(|it| placement_to(it, width)).collect(),
            ..Default::default()
        })
    }
}
