//! The calls with which a source finds and replaces a replica's lost data, and fetches its own.

use super::{
    body::BodyReader,
    error::{ReplicaError, Result},
    session::SessionCall,
};
use crate::stored_data::{self, StoredData};
use model::{Action, LostCursor, ReplicaStatus, VersionPosition};
use replication::{
    ErrorKind,
    wire::{DataRange, MAX_BATCH, MAX_CHECK_BYTES, MAX_READ_BYTES, Reply},
};
use s3::access::AccessRequest;

/// The memory for each byte that is read: the bytes, the message and its frame.
const MEMORY_FACTOR: u64 = 4;

/// A time that no version has had. A replica takes only bytes that a hash checks.
const NO_TIME: u64 = u64::MAX;

impl SessionCall<'_> {
    /// A page of the versions that this site knows to be unreadable.
    pub async fn lost(&self, cursor: LostCursor) -> Result<Reply> {
        let (mut versions, next) = self.replica.lost_page(cursor).await?;
        // A page has all objects of a pack. The source stops at this number.
        versions.truncate(MAX_BATCH);
        Ok(Reply::LostPage(versions, next))
    }

    /// Reads ranges, and names the versions that cannot be read.
    pub async fn check(&self, ranges: Vec<DataRange>) -> Result<Reply> {
        let bytes = ranges.iter().fold(0, |sum, range| range.length.saturating_add(sum));
        if ranges.len() > MAX_BATCH || bytes > MAX_CHECK_BYTES {
            return Err(ReplicaError::rejected("the request checks too much data"));
        }
        self.call
            .gateway
            .reserve(Some(self.bucket.account()), bytes.min(MAX_READ_BYTES * MEMORY_FACTOR))
            .await?;
        Ok(Reply::Lost(self.stored_data().unreadable(ranges).await?))
    }

    /// Returns stored bytes. The right to write a replica does not include that.
    pub async fn read_data(&self, DataRange { at, offset, length }: DataRange) -> Result<Reply> {
        if !(1..=MAX_READ_BYTES).contains(&length) {
            return Err(ReplicaError::rejected("the request reads too much data, or none"));
        }
        self.call.gateway.reserve(Some(self.bucket.account()), length * MEMORY_FACTOR).await?;
        let object = self.stored_data().open(&at).await.map_err(unreadable)?;
        let facts = Some(object.object().into());
        let request =
            self.call.access_request(self.bucket, Action::GetObjectVersion, Some(&at.name), facts);
        let request = AccessRequest { which: client::Which::Number(at.version), ..request };
        let allowed = self.call.authorize_request(self.bucket, &request);
        allowed.inspect_err(|_| self.call.gateway.audit_denial())?;
        let download = object.read(std::iter::once(offset..=offset.saturating_add(length - 1)));
        Ok(Reply::Data(download.map_err(unreadable)?.bytes().await.map_err(unreadable)?.into()))
    }

    /// Replaces the data of a version or a part with the bytes that follow in the body.
    pub async fn heal(
        &self,
        at: VersionPosition,
        part: Option<u32>,
        length: u64,
        body: BodyReader,
    ) -> Result<Reply> {
        self.authorize(&at.name)?;
        let object = self.stored_data().open(&at).await?;
        let entry = &object.object().entry;
        if length > entry.size {
            return Err(ReplicaError::rejected("the data is longer than the version"));
        }
        let account = self.bucket.account();
        self.call.gateway.reserve_transfer(account, Some(&entry.policy), Some(length)).await?;
        // The new chunks may have less parity, so they replace no readable ones.
        let ranges = stored_data::hashed_ranges(&object).await?;
        let range = ranges.iter().find(|range| range.part == part);
        let range = range.ok_or_else(|| ReplicaError::rejected("the version has no such part"))?;
        if stored_data::check(&object, range.offset, range.length).await.is_err() {
            // The metadata nodes compare the hash.
            let (source, _) = body.data(length).stored(None, None);
            self.stored_data().heal(&object, part, NO_TIME, source).await?;
        }
        self.stored_data().check_key_of(&object).await.map_err(unreadable)?;
        Ok(Reply::Done)
    }

    fn stored_data(&self) -> StoredData<'_> {
        let client = self.access.client();
        StoredData {
            gateway: &self.call.gateway,
            client,
            account: self.bucket.account(),
            container: self.bucket.name(),
        }
    }
}

/// Lost data must not look like a replica that is away.
fn unreadable(error: client::Error) -> ReplicaError {
    ReplicaError::rejected(format!("the replica cannot read the version: {error}"))
}

/// Rejects a report of progress if the replica may have lost writes of this session. A rollback of disks needs a restart,
/// and one of a whole virtual machine loses the checkpoints since.
pub fn check_continuous(status: &ReplicaStatus, leader: u64, previous: u64) -> Result<()> {
    if status.leader == leader && status.checkpoints.received >= previous {
        return Ok(());
    }
    Err(ReplicaError::new(
        ErrorKind::StaleSession,
        "the replica has restarted or changed its leader",
    ))
}
