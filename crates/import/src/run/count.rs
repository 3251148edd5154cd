//! Checks MinIO's listing against the count of its scanner, the only witness of the objects that listings omit.
//!
//! The count lags by minutes. A copy run can wait for it while the writers still work. `--finish` waits only for a count
//! that would otherwise be a difference, or if it is asked to.

use super::{Import, SelectedBucket};
use crate::{
    config::Mode,
    destination::CountRecord,
    pass::Depth,
    report::{BucketReport, Phase},
    source::{Dialect, ScannedCounts, Store},
};
use model::Error;
use provider::api::ApiError;
use s3::time::seconds;
use std::time::Duration;
use tokio::time::sleep;

/// How long `--finish` waits for a count that is too high, unless `--count-wait` is given.
pub const DEFAULT_WAIT: Duration = Duration::from_secs(20 * 60);

const INTERVAL: Duration = Duration::from_secs(2);

/// For how many seconds after a match the deletions since then explain that the same count is too high.
const RECORD_LIFETIME: u64 = 2 * 3600;

const HIDDEN: &str = "its listings omit a/b while a exists, so pass such names with --also, which finds only their current versions";

const AFTER_DELETIONS: &str = "after deletions, --count-wait sets how long to wait for the count";

const UNSETTLED: &str = "MinIO's count was too high in an earlier run, and no new one has matched";

/// What no run can compare at MinIO.
const HIDDEN_OBJECTS: &str = "objects that MinIO hides, a/b beside a, unless --also names them";

/// The result of the check.
pub enum CountFinding {
    /// The source has no count.
    None,
    Matches,
    /// The count proves nothing, and shows no fault. The text is a note.
    Inconclusive(Option<String>),
    /// The source may have objects that were not copied.
    Differs(String),
}

impl CountFinding {
    pub fn add_to(self, report: &mut BucketReport) {
        match self {
            Self::None => return,
            Self::Matches => report.compared.push("MinIO's last count of objects, which lags"),
            Self::Inconclusive(note) => {
                report.notes.extend(note);
                report.not_compared.push("MinIO's count of objects (--count-wait)");
            }
            Self::Differs(reason) => report.bucket_differs(reason),
        }
        report.not_compared.push(HIDDEN_OBJECTS);
    }
}

fn unreadable(error: &ApiError, is_needed: bool) -> CountFinding {
    if !is_needed {
        return CountFinding::Inconclusive(None);
    }
    CountFinding::Differs(format!(
        "MinIO's count of objects cannot be read ({error}); --count-wait 0s skips this check"
    ))
}

/// By how much the count exceeds the listing, and a sentence with the numbers.
fn compare(counts: &ScannedCounts, report: &BucketReport) -> (u64, String) {
    let objects = counts.objects.saturating_sub(report.objects);
    let versions = counts.versions.saturating_sub(report.versions);
    let text = if objects == 0 && versions > 0 {
        format!("MinIO counts {} versions, but {} were found", counts.versions, report.versions)
    } else if counts.objects == report.objects {
        format!("MinIO's count of {} objects is older than this run", counts.objects)
    } else {
        format!("MinIO counts {} objects, but {} were found", counts.objects, report.objects)
    };
    (objects.max(versions), text)
}

impl Import<'_> {
    /// Follows a pass. Without a gateway, it neither waits nor records anything.
    pub(super) async fn check_count(
        &self,
        bucket: &mut SelectedBucket,
        gateway: Option<&Store>,
    ) -> Result<CountFinding, Error> {
        if self.source.dialect != Dialect::Minio {
            return Ok(CountFinding::None);
        }
        let asked = self.config.count_wait;
        let is_skipped = asked == Some(Duration::ZERO);
        let excess_differs = self.excess_differs();
        let now = seconds(self.source.connected);
        let mut record = match gateway {
            Some(_) => self.target.count_record(&bucket.name).await?,
            None => None,
        };
        record.take_if(|it| !it.is_too_high && now.saturating_sub(it.time) > RECORD_LIFETIME);
        if let Some(record) = &mut record {
            record.removed += self.report.borrow().removed;
        }
        // New objects can make up for hidden ones in the listing, until the scanner has seen them.
        let earlier_excess = record.filter(|it| it.is_too_high).map(|it| it.counted);
        let is_asked = gateway.is_some() && asked.is_some() && !is_skipped;
        let must_match = is_asked || (earlier_excess.is_some() && excess_differs);
        let mut relisted_for = None;
        let finding = loop {
            let counts = match bucket.source.scanned_counts().await {
                Ok(counts) => counts,
                Err(error) => break unreadable(&error, excess_differs),
            };
            let (excess, text) = compare(&counts, &self.report.borrow());
            let mut is_match = excess == 0 && counts.objects == self.report.borrow().objects;
            // The writers of a copy run still work. A count between two listings is as close as it can get.
            let counted = (counts.objects, counts.versions);
            let numbers = Some(counted);
            if let Some(gateway) = gateway
                && self.config.mode == Mode::Copy
                && must_match
                && excess > 0
                && relisted_for != numbers
            {
                relisted_for = numbers;
                self.repeat_pass(bucket, gateway, Depth::Listing).await?;
                is_match = compare(&counts, &self.report.borrow()).0 == 0;
            }
            let is_same_excess = earlier_excess == numbers && bucket.unlisted.is_empty();
            if is_match && counts.is_fresh && !is_same_excess {
                record = Some(CountRecord { time: now, removed: 0, counted, is_too_high: false });
                break CountFinding::Matches;
            }
            // A count that has moved since the match may already have the deletions.
            let explained = match record {
                Some(it) if !must_match && !it.is_too_high && it.counted == counted => it.removed,
                _ => 0,
            };
            let is_too_high = excess > explained;
            let waits = must_match || (is_too_high && excess_differs);
            if waits && self.wait_for_count(&text).await {
                continue;
            }
            if waits && is_too_high {
                record = Some(CountRecord { time: now, removed: 0, counted, is_too_high });
            }
            break match (is_too_high, excess_differs) {
                (true, true) => {
                    CountFinding::Differs(format!("{text}: {HIDDEN}; {AFTER_DELETIONS}"))
                }
                (true, false) => CountFinding::Inconclusive(Some(format!("{text}: {HIDDEN}"))),
                (false, true) if earlier_excess.is_some() => CountFinding::Differs(format!(
                    "{UNSETTLED}: {HIDDEN}; --count-wait sets how long to wait for the count"
                )),
                (false, false) if earlier_excess.is_some() => {
                    CountFinding::Inconclusive(Some(format!("{UNSETTLED}: {HIDDEN}")))
                }
                (false, _) if excess > 0 => CountFinding::Inconclusive(Some(format!(
                    "{text}; deletions since the count last matched may explain that"
                ))),
                (false, _) => {
                    CountFinding::Inconclusive(waits.then(|| format!("{text}; the count lags")))
                }
            };
        };
        if let Some(record) = record
            && gateway.is_some()
        {
            self.target.set_count_record(&bucket.name, record).await?;
        }
        Ok(finding)
    }

    /// Checks a finished bucket, whose report has the listed objects and the hidden ones that are known.
    pub(super) async fn look_at_count(&self, bucket: &SelectedBucket) -> CountFinding {
        if self.source.dialect != Dialect::Minio {
            return CountFinding::None;
        }
        let excess_differs = self.excess_differs();
        loop {
            let counts = match bucket.source.scanned_counts().await {
                Ok(counts) => counts,
                Err(error) => return unreadable(&error, excess_differs),
            };
            let (excess, text) = compare(&counts, &self.report.borrow());
            if excess == 0 {
                let is_match = counts.is_fresh && counts.objects == self.report.borrow().objects;
                return if is_match {
                    CountFinding::Matches
                } else {
                    CountFinding::Inconclusive(None)
                };
            }
            if !excess_differs {
                return CountFinding::Inconclusive(Some(format!("{text}: {HIDDEN}")));
            }
            if !self.wait_for_count(&text).await {
                return CountFinding::Differs(format!("{text}: {HIDDEN}; {AFTER_DELETIONS}"));
            }
        }
    }

    /// Whether a count that stays too high is a difference.
    fn excess_differs(&self) -> bool {
        self.config.mode.finishes() && self.config.count_wait != Some(Duration::ZERO)
    }

    /// Returns false if the run's time for waiting is used up.
    async fn wait_for_count(&self, numbers: &str) -> bool {
        let Some(left) = self.count_wait.get().checked_sub(INTERVAL) else { return false };
        self.count_wait.set(left);
        {
            let mut report = self.report.borrow_mut();
            report.phase = Phase::Waiting;
            report.wait = Some((numbers.to_owned(), left));
        }
        sleep(INTERVAL).await;
        true
    }
}
