//! The state of replication, on a bucket's settings page and on the health page.

use crate::{
    bucket::{Scope, UserBucket},
    failure::Result,
    format::{format_count, format_duration, format_number, sentence, timestamp},
    markup::{Markup, name},
    request::UserRequest,
    view::ToMarkup,
};
use diagnosis::ReplicationReport;
use model::{Action, ContainerRole, ReplicationStatus};
use operate::view::Facts;

/// A source in the health page's table.
pub struct SourceRow {
    pub bucket: Markup,
    pub target: Markup,
    pub state: &'static str,
    pub needs_attention: bool,
    pub lag: String,
    pub unsent: String,
}

impl SourceRow {
    /// The row for a status.
    pub fn new(status: &ReplicationStatus) -> Self {
        let report = ReplicationReport::new(status);
        Self {
            bucket: name(&format!("{}/{}", status.account, status.container)),
            target: name(&report.target),
            state: report.state,
            needs_attention: !report.notes.is_empty(),
            lag: format_duration(report.lag_seconds),
            unsent: format_number(status.queued + status.failed),
        }
    }
}

/// The facts about a source or a replica, if the user may see them.
pub async fn facts(request: &UserRequest, bucket: &UserBucket<'_>) -> Result<Option<Markup>> {
    let may_see = bucket.may(Action::GetReplicationConfiguration, Scope::Bucket)
        && bucket.may(Action::ListBucketVersions, Scope::Listing(""));
    if !may_see || matches!(bucket.role, ContainerRole { rule: None, replica: false, .. }) {
        return Ok(None);
    }
    let replication = request.client().replication(&bucket.account, &bucket.name);
    let time =
        |micros: Option<u64>, otherwise: &str| micros.map_or(otherwise.to_owned(), timestamp);
    let mut facts = Facts::default();
    if let Some(status) = replication.status().await? {
        let report = ReplicationReport::new(&status);
        facts
            .add_name("target", &report.target)
            .add_text("state", report.state)
            .add_text("complete up to", &time(status.complete_up_to, "unknown"))
            .add_text("lag", &format_duration(report.lag_seconds))
            .add_text("queued", &format_count(status.queued, "object"))
            .add_text("failed", &format_count(status.failed, "object"))
            .add_text("last comparison", &time(status.compared_date, "none"));
        for note in report.notes {
            let step = note.step.as_deref().map(sentence).unwrap_or_default();
            facts.add_text("to do", &format!("{} {step}", sentence(&note.text)));
        }
    } else if let Some(replica) = replication.replica().await? {
        facts
            .add_text(
                "state",
                "read-only replica, until `cairn replication promote BUCKET -a ACCOUNT`",
            )
            .add_name("written by", &replica.user.to_string())
            .add_text("complete up to", &time(replica.complete_up_to, "unknown"))
            .add_text("last contact", &time(replica.contact, "none"));
    }
    Ok(Some(facts.markup()))
}
