//! Chooses the id and the volumes of a blob that the packer writes.

use crate::{
    Services,
    node::{Node, chunk_rpc::volume_refs, packer::full::is_full},
    service::objects::prepare::{all_volumes, placement_to_proto},
};
use model::{BlobId, ClusterMap, Error, Extent, Metachunk, Policy, Slot, VolumeId, WriteId};
use placement::Placement;
use proto::v1;
use state::LogTime;
use std::sync::Arc;

/// The kind of blob that the packer writes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum BlobPurpose {
    /// The chunks of one object.
    Unpack,
    /// A pack of small objects.
    Pack,
    /// A pack that replaces fragmented packs when the cluster is full. Full volumes write it into their reserve, and
    /// the old packs are deleted within seconds.
    FreeSpace {
        /// The pack's expected length.
        bytes: u64,
    },
    /// Re-encoded data of an extent, from an offset to its end.
    Segment {
        /// The extent's blob.
        of: BlobId,
        /// The offset in the extent.
        offset: u64,
    },
}

/// Places the metachunks of one blob.
pub struct BlobPlacer {
    services: Services,
    policy: Policy,
    purpose: BlobPurpose,
    write: WriteId,
    /// The random part of the blob's id.
    random: [u8; 14],
}

impl BlobPlacer {
    /// Fails if the volumes cannot store a metachunk of the policy now.
    pub(super) fn new(
        node: &Node,
        policy: Policy,
        purpose: BlobPurpose,
        log_time: LogTime,
    ) -> Result<Self, Error> {
        let services = Services::new(node.clone());
        let seams = &node.seams;
        let write = WriteId::new(
            node.mint_time(log_time)?.as_millis(),
            u16::from_le_bytes(seams.random_bytes()),
        );
        let placer = Self { services, policy, purpose, write, random: seams.random_bytes() };
        // A trial placement shows whether the volumes suffice.
        placer.sample()?;
        Ok(placer)
    }

    /// An extent of one empty metachunk, placed as the blob's would be now.
    pub(super) fn sample(&self) -> Result<Extent, Error> {
        let placement = self.place_one(&*self.map()?, &[])?;
        let volumes = placement.volumes.into_iter().map(Some).collect();
        let metachunks = vec![Metachunk {
            length: 0,
            write: self.write,
            volumes,
            rewritten: Vec::new(),
            compression: None,
        }];
        let Policy { name: policy, method, chunk_blocks, .. } = self.policy.clone();
        Ok(Extent {
            blob: BlobId::NONE,
            origin: BlobId::NONE,
            policy,
            method,
            chunk_blocks,
            metachunks,
        })
    }

    /// Chooses the volumes of one metachunk.
    fn place_one(&self, map: &ClusterMap, avoid: &[VolumeId]) -> Result<Placement, Error> {
        let node = &self.services.node;
        // A redundancy goal may replace the blob's policy with another. If the blob has the code of that other policy,
        // it is placed in that policy's volume class too.
        let goal_policy = map.policy(node.registry.goals()?.resolve(&self.policy.name));
        let policy = match goal_policy {
            Ok(goal_policy) if goal_policy.method == self.policy.method => goal_policy,
            _ => &self.policy,
        };
        let unreachable = node.reports.links.unreachable_volumes(&node.config.address, map);
        self.services.place(map, policy, &[avoid, &unreachable].concat())
    }

    /// The cluster map. For a pack that frees space, full volumes get the lowest score at which they are still chosen.
    fn map(&self) -> Result<Arc<ClusterMap>, Error> {
        let mut map = self.services.node.registry.map()?;
        if let BlobPurpose::FreeSpace { .. } = self.purpose {
            let reserve = self.services.node.config.reserve_bytes;
            for volume in &mut Arc::make_mut(&mut map).volumes {
                if is_full(volume, reserve) {
                    volume.score = 1;
                }
            }
        }
        Ok(map)
    }

    fn blob(&self, slot: Slot) -> BlobId {
        let blob = BlobId::new(slot, self.random);
        match self.purpose {
            BlobPurpose::Unpack => blob,
            BlobPurpose::Pack => blob.for_pack(false),
            BlobPurpose::FreeSpace { .. } => blob.for_pack(true),
            BlobPurpose::Segment { of, offset } => {
                of.reencoded(offset, std::array::from_fn(|index| self.random[index]))
            }
        }
    }

    /// Places `count` metachunks of the blob in `slot`, as a prepare does but without capabilities.
    pub fn place(
        &self,
        slot: Slot,
        count: u32,
        avoid: &[VolumeId],
    ) -> Result<v1::PrepareResponse, Error> {
        let (node, map) = (&self.services.node, self.map()?);
        let placements = (0..count).map(|_| self.place_one(&map, avoid));
        let placements = placements.collect::<Result<Vec<_>, _>>()?;
        let width = self.policy.method.width();
        Ok(v1::PrepareResponse {
            blob: self.blob(slot).0.to_vec(),
            write: self.write.0,
            // Objects are unpacked for callers of any release.
            compress: self.purpose != BlobPurpose::Unpack
                && node.compresses(&*node.registry.goals()?),
            policy: Some(self.policy.clone().into()),
            volumes: volume_refs(
                &map,
                &node.registry.sleep,
                placements.iter().flat_map(all_volumes),
            )?,
            placements: placements
                .into_iter()
                .map(|placement| placement_to_proto(placement, width))
                .collect(),
            ..Default::default()
        })
    }
}
