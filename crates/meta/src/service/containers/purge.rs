//! Purges a container: removes all but the newest N versions of each object.

use crate::{
    consensus::partition::RequestError,
    service::{Services, parse_container, unexpected_result},
};
use model::Version;
use proto::v1;
use state::{Command, CommandResponse, MAX_REMOVED, Purge, PurgeCursor};

impl Services {
    pub(crate) async fn purge_container(
        &self,
        message: v1::PurgeContainerRequest,
    ) -> Result<v1::PurgeContainerResponse, RequestError> {
        let (_, _, container) = parse_container(&message.account, &message.container)?;
        let partition = self.node.partition_for_container(&container)?;
        let purge = Purge {
            container,
            object: message.object.map(|object| object.parse()).transpose()?,
            keep: message.keep,
            markers_before: message.markers_age.map(|age| self.node.now().saturating_sub(age)),
            after: message.after.map(cursor_from_proto).transpose()?,
            limit: MAX_REMOVED,
            delete_grace: self.delete_grace_micros(),
        };
        match self.propose(partition, &message.request_id, Command::Purge(purge)).await? {
            CommandResponse::Purged { versions, markers, next } => Ok(v1::PurgeContainerResponse {
                versions,
                markers,
                next: next.map(cursor_to_proto),
            }),
            other => Err(unexpected_result(other)),
        }
    }
}

pub(crate) fn cursor_to_proto(
    PurgeCursor { object, version, kept }: PurgeCursor,
) -> v1::PurgeCursor {
    v1::PurgeCursor { object: object.to_string(), version: version.map(|version| version.0), kept }
}

pub(crate) fn cursor_from_proto(cursor: v1::PurgeCursor) -> Result<PurgeCursor, model::Error> {
    Ok(PurgeCursor {
        object: cursor.object.parse()?,
        version: cursor.version.map(Version),
        kept: cursor.kept,
    })
}
