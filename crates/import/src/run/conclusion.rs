//! Decides which buckets become writable. None does while anything differs, because the move is then put off.

use super::Import;
use crate::{
    config::Mode,
    destination::FinishRecord,
    error::{self, at_cluster},
    report::{BucketReport, BucketState, Event},
    settings::Settings,
};
use model::{ContainerName, Error, Peer};
use std::collections::BTreeSet;

/// The last step of a bucket.
pub enum Ending {
    /// The bucket keeps this state.
    Stays(BucketState),
    /// An earlier run has made the bucket writable.
    Finished(ContainerName),
    /// The bucket was compared, and can become writable.
    Compared { name: ContainerName, source: Peer, settings: Box<Settings>, record: FinishRecord },
    /// The source no longer has the bucket.
    Orphaned(ContainerName),
    /// The work on the bucket failed.
    Failed(Error),
}

/// The result of the work on a bucket.
pub struct Outcome {
    pub report: BucketReport,
    pub ending: Ending,
}

impl Outcome {
    pub fn new(report: BucketReport, ending: Result<Ending, Error>) -> Self {
        let mut outcome = Self { report, ending: Ending::Stays(BucketState::Different) };
        match ending {
            Ok(ending) => outcome.ending = ending,
            Err(error) => outcome.fail(error),
        }
        outcome
    }

    fn fail(&mut self, error: Error) {
        self.report.failed(&error.message);
        self.ending = Ending::Failed(error);
    }
}

impl Import<'_> {
    /// Makes the buckets writable if they may be, and reports each. Returns the first failure that was not accepted.
    pub(super) async fn conclude(
        &self,
        mut outcomes: Vec<Outcome>,
        users_differ: bool,
    ) -> Result<(), Error> {
        for outcome in &mut outcomes {
            if self.config.mode.finishes()
                && let Err(error) = self.report_losses(outcome).await
            {
                outcome.fail(error);
            }
            outcome.report.accept(&self.config.accepted);
        }
        let differs = users_differ || outcomes.iter().any(|outcome| outcome.report.differs());
        let promotes = match self.config.mode {
            Mode::Plan | Mode::Copy => false,
            Mode::Finish => !differs,
            Mode::AcceptDifferences => true,
        };
        let mut result = Ok(());
        for mut outcome in outcomes {
            if promotes && let Err(error) = self.promote(&outcome.ending).await {
                outcome.fail(error);
            }
            let Outcome { mut report, ending } = outcome;
            report.state = match (ending, promotes, report.difference_count) {
                (Ending::Stays(state), ..) => state,
                (Ending::Finished(_), ..) => BucketState::Finished,
                (Ending::Failed(error), ..) => {
                    if report.differs() {
                        result = result
                            .and(Err(error::about(&format!("bucket {}", report.bucket), error)));
                    }
                    BucketState::Different
                }
                (_, true, 0) => BucketState::Equal,
                (_, true, _) => BucketState::Accepted,
                (_, false, 0) => BucketState::Copied,
                (_, false, _) => BucketState::Different,
            };
            if !self.config.mode.finishes() {
                report.compared.clear();
                report.not_compared.clear();
            }
            report.differences.sort_by(|a, b| a.name.cmp(&b.name));
            (self.notify)(Event::Bucket(&report));
        }
        result
    }

    /// Hours may have passed since the bucket was compared.
    async fn report_losses(&self, Outcome { report, ending }: &mut Outcome) -> Result<(), Error> {
        let (Ending::Finished(name) | Ending::Compared { name, .. }) = ending else {
            return Ok(());
        };
        let reported: BTreeSet<String> =
            report.differences.iter().filter_map(|known| known.name.clone()).collect();
        for lost in self.target.lost(name).await? {
            if !reported.contains(lost.name.as_str()) {
                let reason = format!(
                    "Cairn has lost the data of its version {}; see `cairn cluster lost`",
                    lost.version
                );
                report.object_differs(lost.name.as_str(), None, reason);
            }
        }
        report.compared.push("Cairn's list of lost objects");
        Ok(())
    }

    async fn promote(&self, ending: &Ending) -> Result<(), Error> {
        match ending {
            Ending::Compared { name, source, settings, record } => {
                self.target.promote(name, *source, settings, record).await.map_err(at_cluster)
            }
            Ending::Orphaned(name) => {
                self.target.replication(name).promote().await.map(drop).map_err(at_cluster)
            }
            Ending::Stays(_) | Ending::Finished(_) | Ending::Failed(_) => Ok(()),
        }
    }
}
