//! The age limit for requests with inline data.
//!
//! A late retry of a commit of chunks is stopped by the tombstone of its blob. A request with inline data has no blob.
//! Only its recorded result keeps a retry from being applied twice, and results may be dropped after 60 seconds of log
//! time.
//!
//! So every attempt carries the log time of the first attempt, and is proposed only if that time is at most 40 seconds
//! behind the current log time, or 5 seconds ahead. The remaining 15 seconds are for reaching the log: ten in the
//! partition's queue, and one for each of three free space checks. The caller's clock plays no part: a caller that
//! estimates the log time wrongly is sent the right one.

use crate::{
    consensus::partition::{Partition, RequestError},
    service::Services,
    storage::copies::Urgency,
};
use kvstore::Read;
use model::{Error, RequestId};
use state::CommandResponse;

const MAX_BEHIND_MICROS: u64 = 40_000_000;
const MAX_AHEAD_MICROS: u64 = 5_000_000;

pub(crate) fn is_timely(first_sent: u64, log_time: u64) -> bool {
    let earliest = log_time.saturating_sub(MAX_BEHIND_MICROS);
    (earliest..=log_time.saturating_add(MAX_AHEAD_MICROS)).contains(&first_sent)
}

impl Services {
    /// The result of an earlier attempt, while it is still recorded. That attempt may have failed to be copied to the
    /// data disks, so this one waits for the copies as a proposal would.
    pub(in crate::service::objects) async fn recorded_result(
        &self,
        view: &dyn Read,
        request_id: &[u8],
    ) -> Result<Option<CommandResponse>, RequestError> {
        let reply = state::read::recorded_reply(view, &RequestId::try_from(request_id)?)?;
        if reply.is_some() {
            self.node.copies.wait_before_reply(Urgency::WithinLag).await?;
        }
        Ok(reply.transpose()?)
    }

    /// The log time of a command proposed now. Get a view of the partition first: before that, a new leader's log time
    /// is not reliable.
    pub(crate) fn log_time(&self, partition: &Partition) -> Result<u64, Error> {
        self.node.admission.check_clock()?;
        Ok(partition.time(self.node.now()).as_micros())
    }

    /// Applies the age limit to a commit of chunks that follows an inline attempt with an unknown outcome. `first_sent`
    /// is the log time of that attempt, or 0 if there was none.
    ///
    /// Returns `None` if the commit may be proposed. If it is too late, returns the recorded result, or fails as
    /// *indeterminate* if there is none.
    pub(crate) async fn result_if_late(
        &self,
        partition: &Partition,
        request_id: &[u8],
        first_sent: u64,
    ) -> Result<Option<CommandResponse>, RequestError> {
        if first_sent == 0 {
            return Ok(None);
        }
        let view = partition.linearizable_view().await?;
        if is_timely(first_sent, self.log_time(partition)?) {
            return Ok(None);
        }
        let why = "an earlier attempt to store the object is too old for its outcome to be known: \
         check the object, or store it again";
        match self.recorded_result(&*view, request_id).await? {
            Some(result) => Ok(Some(result)),
            None => Err(Error::indeterminate(why).into()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_request_is_timely_from_40_seconds_before_log_time_to_5_after_it() {
        let timely = |first_sent| is_timely(first_sent, 100_000_000);
        assert_eq!([60_000_000, 105_000_000].map(timely), [true; 2]);
        assert_eq!([0, 59_999_999, 105_000_001, u64::MAX].map(timely), [false; 4]);
    }
}
