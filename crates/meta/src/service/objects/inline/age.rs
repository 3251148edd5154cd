//! The age of a request that stores a small content.
//!
//! Such a request has no blob that could be barred. Only its recorded answer keeps a repetition from
//! being applied again, and answers may go after 60 seconds of log time. So every try names the log
//! time of the first one, and is proposed only within 45 seconds around it. That leaves 15 seconds
//! for the way into the log: ten in the partition's queue, and one for each of three looks at the disk.
//! The caller's clock plays no part: a caller that reckons wrongly is told the log time.

use crate::{
    partition::{Partition, Refusal},
    service::{Services, read_failed},
};
use model::{Error, RequestId};
use state::Answer;
use store::Read;

const MOST_BEHIND_MICROS: u64 = 40_000_000;
const MOST_AHEAD_MICROS: u64 = 5_000_000;

pub(super) fn is_timely(first_sent: u64, log_time: u64) -> bool {
    let earliest = log_time.saturating_sub(MOST_BEHIND_MICROS);
    (earliest..=log_time.saturating_add(MOST_AHEAD_MICROS)).contains(&first_sent)
}

/// The answer or the refusal that an earlier try got, while it is recorded.
pub(super) fn recorded(view: &dyn Read, request_id: &[u8]) -> Result<Option<Answer>, Refusal> {
    let reply = state::read::recorded_reply(view, &RequestId::try_from(request_id)?);
    Ok(reply.map_err(read_failed)?.transpose()?)
}

impl Services {
    /// The log time of a command proposed now. A new leader knows it only after a read.
    pub(super) fn log_time(&self, partition: &Partition) -> Result<u64, Error> {
        self.0.0.standing.check_clock()?;
        Ok(partition.time(self.0.now()))
    }

    /// For chunks that follow an unanswered try with bytes: `None` while they can be proposed, and
    /// later the recorded answer. Without that the outcome is unknown.
    pub(in crate::service) async fn answer_if_late(
        &self,
        partition: &Partition,
        request_id: &[u8],
        first_sent: u64,
    ) -> Result<Option<Answer>, Refusal> {
        if first_sent == 0 {
            return Ok(None);
        }
        let view = partition.read().await?;
        if is_timely(first_sent, self.log_time(partition)?) {
            return Ok(None);
        }
        let why = "an earlier try to store the object is too long ago to know its outcome: look at \
                   the object, or store it again";
        Ok(Some(recorded(&*view, request_id)?.ok_or_else(|| Error::indeterminate(why))?))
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
