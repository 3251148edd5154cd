//! Protects downloads in progress from the deletion of their data.

use crate::{
    consensus::partition::RequestError,
    node::downloads::renewal_interval,
    service::{Services, parse_container},
};
use model::{BlobId, Error};
use proto::v1;

/// Maximum ids per request.
const MAX_IDS: usize = 1024;

impl Services {
    /// Pins the blobs of a download. Their ids are not checked against the container, which may no longer have records
    /// of them. A caller who knows the id of another account's blob can only delay its deletion.
    pub(crate) async fn keep_content(
        &self,
        message: v1::KeepContentRequest,
    ) -> Result<v1::KeepContentResponse, RequestError> {
        let (account, _, container) = parse_container(&message.account, &message.container)?;
        self.node.partition_for_container(&container)?.check_is_leader()?;
        if message.ids.len() > MAX_IDS {
            return Err(
                Error::invalid(format!("a download can pin at most {MAX_IDS} blobs")).into()
            );
        }
        let ids = message.ids.iter().map(|id| BlobId::try_from(&id[..]));
        let blobs = ids.collect::<Result<Vec<_>, _>>()?;
        let renewal = renewal_interval(self.node.config.delete_grace);
        self.node.downloads.pin(&account, &blobs, renewal);
        Ok(v1::KeepContentResponse { renew_millis: renewal.as_millis() as u32 })
    }
}
