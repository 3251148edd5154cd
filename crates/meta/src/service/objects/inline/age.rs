//! The age limit for requests with inline data.
//!
//! A request with inline data has no blob for which a tombstone could be written. Only its recorded result keeps a
//! retry from being applied twice, and results may be dropped after 60 seconds of log time. So every attempt carries
//! the log time of the first attempt, and is proposed only if that time is at most 40 seconds behind the current log
//! time, or 5 seconds ahead. The remaining 15 seconds are for reaching the log: ten in the partition's queue, and one
//! for each of three free space checks. The caller's clock plays no part: a caller with a wrong estimate is sent the
//! log time.

use crate::{
    consensus::partition::{Partition, RequestError},
    service::Services,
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

/// The result of an earlier attempt, while it is still recorded.
pub(super) fn recorded_result(
    view: &dyn Read,
    request_id: &[u8],
) -> Result<Option<CommandResponse>, RequestError> {
    let reply = state::read::recorded_reply(view, &RequestId::try_from(request_id)?);
    Ok(reply?.transpose()?)
}

impl Services {
    /// The log time of a command proposed now. On a new leader it is reliable only once that has a view to serve.
    pub(crate) fn log_time(&self, partition: &Partition) -> Result<u64, Error> {
        self.node.admission.check_clock()?;
        Ok(partition.time(self.node.now()).as_micros())
    }

    /// For a commit of chunks that follows an inline attempt with an unknown outcome. Returns `None` while the commit
    /// can still be proposed, and later the recorded result. Without a record, the outcome is unknown.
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
        Ok(Some(recorded_result(&*view, request_id)?.ok_or_else(|| Error::indeterminate(why))?))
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
