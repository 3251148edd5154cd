//! An operator's confirmation that the clock is right.

use crate::{consensus::partition::RequestError, service::Services};
use boxed::boxed;
use model::PartitionId;
use proto::v1;

#[boxed]
pub async fn confirm_clock(
    services: &Services,
    message: v1::ConfirmClockRequest,
) -> Result<v1::Empty, RequestError> {
    let partition = services.node.partition(PartitionId(message.partition))?;
    let request = model::RequestId::try_from(&message.request_id[..])?;
    drop(partition.linearizable_view().await?);
    partition.confirm_clock(services.node.now(), Some(request)).await?;
    Ok(v1::Empty {})
}
