//! Updates of an object's metadata, and damage reports from readers.

use crate::{
    consensus::partition::RequestError,
    service::{Services, parse_container, property_changes_from},
    worker::PartitionLeader,
};
use model::{Error, Precondition, Version, VolumeId};
use proto::v1;
use state::{Command, UpdateObject};

/// Maximum chunks per damage report.
const MAX_REPORTED_CHUNKS: usize = 1024;

impl Services {
    pub(crate) fn delete_grace_micros(&self) -> u64 {
        self.node.config.delete_grace.as_micros() as u64
    }

    pub(crate) async fn update_object(
        &self,
        message: v1::UpdateObjectRequest,
    ) -> Result<v1::Empty, RequestError> {
        let (_, _, container) = parse_container(&message.account, &message.container)?;
        let partition = self.node.partition_for_container(&container)?;
        let command = Command::UpdateObject(UpdateObject {
            container,
            object: message.object.parse()?,
            version: message.version.map(Version),
            precondition: Precondition::None,
            properties: property_changes_from(message.properties)?,
            mime_type: message.mime_type,
            delete_at: message.delete_at.map(|at| (at != 0).then_some(at)),
        });
        self.propose(partition, &message.request_id, command).await?;
        Ok(v1::Empty {})
    }

    /// A reader may be wrong or malicious, so each chunk's server verifies the report. Only confirmed damage is queued
    /// for repair.
    pub(crate) async fn report_damage(
        &self,
        message: v1::ReportDamageRequest,
    ) -> Result<v1::Empty, RequestError> {
        let (_, _, container) = parse_container(&message.account, &message.container)?;
        let partition = self.node.partition_for_container(&container)?;
        // This read confirms leadership, so that a report to the wrong node costs the chunk servers nothing.
        drop(partition.linearizable_view().await?);
        if message.damages.len() > MAX_REPORTED_CHUNKS {
            return Err(Error::invalid(format!(
                "a report can list at most {MAX_REPORTED_CHUNKS} chunks, not {}",
                message.damages.len()
            ))
            .into());
        }
        let mut chunks = Vec::new();
        for reported in message.damages {
            chunks.push((reported.chunk.parse()?, VolumeId(reported.volume)));
        }
        let leader = PartitionLeader { node: self.node.clone(), partition: partition.clone() };
        leader.confirm_damage(&chunks).await?;
        Ok(v1::Empty {})
    }
}
