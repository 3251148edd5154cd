//! Checks MinIO's listing against the count of its scanner, the only witness of the objects that listings omit.
//!
//! The count lags by minutes. `--finish` waits for it, and a copy run does if it is asked to.

use super::{Import, SelectedBucket};
use crate::{
    config::Mode,
    pass::Depth,
    report::{BucketReport, Phase},
    source::{Dialect, ScannedCounts, Store},
};
use model::Error;
use provider::api::ApiError;
use std::time::Duration;
use tokio::time::sleep;

/// How long `--finish` waits for a count that matches, unless `--count-wait` is given.
pub const DEFAULT_WAIT: Duration = Duration::from_secs(20 * 60);

const INTERVAL: Duration = Duration::from_secs(2);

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
        if !self.has_count() {
            return Ok(CountFinding::None);
        }
        let is_asked = self.config.count_wait.is_some_and(|wait| !wait.is_zero());
        let excess_differs = self.excess_differs();
        let waits = gateway.is_some() && (is_asked || excess_differs);
        // New objects can make up for hidden ones in the listing, until the scanner has seen them.
        let earlier_excess = match gateway {
            Some(_) => self.target.excess_count(&bucket.name).await?,
            None => None,
        };
        let mut excess_count = earlier_excess;
        let mut relisted_for = None;
        let finding = loop {
            let counts = match bucket.source.scanned_counts().await {
                Ok(counts) => counts,
                Err(error) => break unreadable(&error, excess_differs),
            };
            let (excess, text) = compare(&counts, &self.report.borrow());
            let mut is_match = excess == 0 && counts.objects == self.report.borrow().objects;
            // The writers of a copy run still work. A count between two listings is as close as it can get.
            let numbers = Some((counts.objects, counts.versions));
            if let Some(gateway) = gateway
                && self.config.mode == Mode::Copy
                && waits
                && excess > 0
                && relisted_for != numbers
            {
                relisted_for = numbers;
                self.repeat_pass(bucket, gateway, Depth::Listing).await?;
                is_match = compare(&counts, &self.report.borrow()).0 == 0;
            }
            let is_same_excess = earlier_excess == numbers && bucket.unlisted.is_empty();
            if is_match && counts.is_fresh && !is_same_excess {
                excess_count = None;
                break CountFinding::Matches;
            }
            if waits && self.wait_for_count(&text).await {
                continue;
            }
            let is_too_high = excess > 0;
            if waits && is_too_high {
                excess_count = numbers;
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
                (false, _) => {
                    CountFinding::Inconclusive(waits.then(|| format!("{text}; the count lags")))
                }
            };
        };
        if excess_count != earlier_excess {
            self.target.set_excess_count(&bucket.name, excess_count).await?;
        }
        Ok(finding)
    }

    /// Checks a finished bucket, whose report has the listed objects and the hidden ones that are known.
    pub(super) async fn look_at_count(&self, bucket: &SelectedBucket) -> CountFinding {
        if !self.has_count() {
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

    /// A walk over the drives finds every object, and needs no witness.
    fn has_count(&self) -> bool {
        self.source.dialect == Dialect::Minio && self.source.drives.is_none()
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
