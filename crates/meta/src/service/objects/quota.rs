//! Quota checks for writes: an early one before the data is sent, and the account's quota at the commit.
//!
//! An account's containers are spread over partitions. Its usage is `here`, in the partition of the write, plus
//! `elsewhere`. A *reservation* keeps other writes from invalidating `elsewhere` while a write is in flight.

use crate::{
    consensus::partition::{Partition, RequestError, unknown_outcome},
    node::{foreign::Freshness, quotas::QuotaState},
    service::{Services, auth::rights::RequestChecks},
};
use kvstore::Read;
use model::{AccountName, Container, ErrorKind, ObjectName, Quota, QuotaScope, UploadId, Usage};
use proto::v1;
use state::{Command, CommandResponse, Date, Failure, WithinQuota, read};
use tokio::time::Instant;
use tonic::Request;
use transport::{AdmittedCall, Caller};

/// The bounds of the bytes between two checks of an upload of unknown size. The steps are multiples of the first, so they
/// do not reveal the exact usage. With the second, the upload notices what others have stored meanwhile.
const MIN_CHECK_STEP: u64 = 1 << 20;
const MAX_CHECK_STEP: u64 = 128 << 20;

/// The account whose quota applies to a request. Resellers, operators and daemons are exempt, as in Swift. A gateway
/// sets a header on the calls that it makes for any other user.
pub(crate) fn quota_account<T: RequestChecks>(request: &Request<T>) -> Option<AccountName> {
    let is_subject_to_quota = match &request.extensions().get::<AdmittedCall>()?.caller {
        Caller::User(claims) if claims.role.is_of_account() => true,
        _ => request.metadata().contains_key(proto::QUOTA_HEADER),
    };
    if !is_subject_to_quota {
        return None;
    }
    request.get_ref().account()?.parse().ok()
}

impl Services {
    /// The account, if it has a quota.
    async fn limited_account(
        &self,
        quota_account: Option<AccountName>,
    ) -> Result<Option<AccountName>, RequestError> {
        let Some(account) = quota_account else { return Ok(None) };
        Ok(self.node.account_quota(&account).await?.map(|_| account))
    }

    /// Proposes a write under the quota of `quota_account`. The state machine rejects a write that exceeds it, so that
    /// the rejection is recorded, and a late retry is not applied after the caller gave up.
    pub(crate) async fn propose_write(
        &self,
        partition: &Partition,
        request_id: &[u8],
        command: Command,
        quota_account: Option<AccountName>,
    ) -> Result<CommandResponse, RequestError> {
        // There is nothing to check if no quota applies, or if the command is not one that quotas limit.
        let Some((account, growth)) = quota_account.zip(command.growth()) else {
            return self.propose(partition, request_id, command).await;
        };
        let started = Instant::now();
        if self.node.account_quota(&account).await?.is_none() {
            return self.propose(partition, request_id, command).await;
        }
        partition.check_is_leader()?;
        let (turn, reservation, QuotaState { quota, elsewhere, .. }) =
            Box::pin(self.node.reserve_quota(&account, partition, growth, started)).await?;
        // `reserve_quota` reads the quota again, from the leader. It may have been removed since.
        let Some(quota) = quota else {
            return self.propose(partition, request_id, command).await;
        };
        let command = Command::WithinQuota(Box::new(WithinQuota { quota, elsewhere, command }));
        let services = self.clone();
        let partition = partition.clone();
        let request_id = request_id.to_vec();
        // A caller that disconnects must not release the reservation while its command is in flight.
        let proposing = tokio::spawn(async move {
            let _turn = turn;
            let result = services.propose(&partition, &request_id, command).await;
            let has_timed_out = matches!(&result, Err(RequestError::Failed(error)) if error.kind == ErrorKind::Indeterminate);
            if has_timed_out {
                tokio::spawn(reservation.keep_until_applied(partition));
            } else {
                drop(reservation);
            }
            result
        });
        proposing.await.map_err(|_| unknown_outcome("the metadata node is stopping"))?
    }

    /// Rejects an upload whose commit would exceed a quota. `view` is a view of the container's partition.
    /// Returns the size after which the upload must ask again, if a quota applies.
    pub(crate) async fn check_quotas(
        &self,
        (partition, view): (&Partition, &dyn Read),
        container: &Container,
        message: &v1::PrepareRequest,
        quota_account: Option<AccountName>,
    ) -> Result<Option<u64>, RequestError> {
        // Only an upload's first call specifies the object that it replaces.
        if !message.blob.is_empty() {
            return Ok(None);
        }
        let container_quota = container.limits();
        let account = self.limited_account(quota_account).await?;
        if container_quota.is_none() && account.is_none() {
            return Ok(None);
        }
        let (freed, is_new) = replaced_usage(view, container, message, self.node.date())?;
        // The parts of an open multipart upload count with their stored size, even if they are encrypted.
        let counts_clear_size = message.encrypted && message.part_of.is_none();
        let bytes = counted_size(message.size.unwrap_or(0), counts_clear_size);
        let added = Usage { bytes, objects: is_new.into() };
        let check = |quota: Quota, scope: QuotaScope, used: Usage| {
            if message.size.is_none() {
                quota.check_unknown_size(scope.clone(), used.bytes, freed)?;
            }
            let after = used - Usage { bytes: freed, objects: 0 } + added;
            let room = quota.0.bytes.max(used.bytes).saturating_sub(after.bytes);
            quota.check(scope, used, after).map(|()| room)
        };
        let mut room = u64::MAX;
        if let Some(quota) = container_quota {
            room = check(quota, QuotaScope::Bucket(container.name.clone()), container.usage())?;
        }
        if let Some(account) = account {
            let check_account = |state: QuotaState| match state.quota {
                Some(quota) => {
                    check(quota, QuotaScope::Account(account.clone()), state.here + state.elsewhere)
                }
                None => Ok(u64::MAX),
            };
            let mut state = self.node.quota_state(&account, partition, Freshness::Local).await?;
            if check_account(state).is_err() {
                // A replica may not have applied an acknowledged deletion or a new quota yet, so ask the leaders.
                state =
                    Box::pin(self.node.quota_state(&account, partition, Freshness::Leader)).await?;
            }
            room = room.min(check_account(state)?);
        }
        let step = room.clamp(MIN_CHECK_STEP, MAX_CHECK_STEP).next_multiple_of(MIN_CHECK_STEP);
        Ok(Some(message.size.unwrap_or(0).saturating_add(step)))
    }
}

/// The size that quotas count: that of the clear text, if the data has authenticated encryption.
pub(super) fn counted_size(stored: u64, is_authenticated: bool) -> u64 {
    if is_authenticated { cipher::clear_size(stored).unwrap_or(stored) } else { stored }
}

/// The bytes that an upload replaces, and whether it adds an object.
fn replaced_usage(
    view: &dyn Read,
    container: &Container,
    message: &v1::PrepareRequest,
    now: Date,
) -> Result<(u64, bool), Failure> {
    if let Some(upload) = &message.part_of {
        let upload = UploadId::try_from(&upload[..])?;
        return Ok((read::replaced_part_bytes(view, &upload, message.part_number)?, false));
    }
    let Some(name) = &message.object else { return Ok((0, false)) };
    let name: ObjectName = name.parse()?;
    let existing = read::show_object(view, &container.id, &name, None);
    let is_new =
        matches!(existing, Err(Failure::Rejected(error)) if error.kind == ErrorKind::NotFound);
    Ok((read::replaced_bytes(view, &container.id, &name, now)?, is_new))
}
