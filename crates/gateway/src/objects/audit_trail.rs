//! The audit lines of requests.
//!
//! A request with one action gets its line from `Gateway::audit_request`. A handler with several actions, or one that
//! responds before it is done, opens a line before each action and closes it with the outcome.

use crate::objects::{
    gateway::Gateway,
    shared::request_scope::{AuditTrail, KeyRefusal, PendingLine, RequestScope},
};
use audit::{Event, Kind, Outcome, without_secret};
use client::{
    AccessKeyId, AccountName, ContainerName, ObjectName, Removal, UserName, Which, types::VersionId,
};
use http::StatusCode;
use model::Action;
use parking_lot::MutexGuard;
use s3::{
    access::{self, AccessRequest, ServiceRequest},
    settings::BucketSettings,
};

/// Marks a response whose body still does the work, and closes the open lines.
#[derive(Clone, Copy)]
pub struct OutcomeInBody;

/// The outcome that a status reports.
pub fn outcome_of(status: StatusCode) -> Outcome {
    match status.as_u16() {
        0..=399 => Outcome::Ok,
        401 | 403 | 429 | 498 => Outcome::Denied,
        400..=499 | 501 | 507 => Outcome::Failed,
        _ => Outcome::Unknown,
    }
}

/// The event of an action on an account, a bucket or an object.
pub fn event_on<'a>(
    action: Action,
    account: Option<&'a AccountName>,
    bucket: Option<&'a ContainerName>,
    object: Option<&'a ObjectName>,
) -> Event<'a> {
    Event {
        kind: Kind::of(action.name()),
        action: action.name(),
        account: account.map(AccountName::as_str),
        bucket: bucket.map(ContainerName::as_str),
        object: object.map(ObjectName::as_str),
        ..Event::default()
    }
}

/// The ID of a selected version.
pub fn selected_version(which: Which) -> Option<String> {
    let id = which.number().map_or(VersionId::Null, VersionId::Number);
    (which != Which::Current).then(|| s3::version::text(id))
}

/// The ID of the version that a deletion removed, or else of the delete marker that it added.
pub fn removed_version(removal: &Removal) -> Option<String> {
    removal.removed.or(removal.marker)?.id.map(s3::version::text)
}

impl Gateway {
    fn trail(&self) -> Option<(&RequestScope, MutexGuard<'_, AuditTrail>)> {
        self.scope.as_deref().map(|scope| (scope, scope.trail.lock()))
    }

    /// Decides an action on a bucket or object. A denial is noted for the request's audit line.
    pub fn decide(&self, request: &AccessRequest<'_>, settings: &BucketSettings) -> s3::Result<()> {
        let decision = access::decide(request, settings);
        if decision.is_err() {
            let reason = access::explain(request, settings).to_string();
            let version = selected_version(request.which);
            let event =
                event_on(request.action, Some(request.account), request.bucket, request.key);
            self.note_denial(&Event {
                reason: Some(&reason),
                version: version.as_deref(),
                ..event
            });
        } else if let Some((_, mut trail)) = self.trail() {
            self.note_resource(request.account, request.bucket, request.key);
            trail.was_allowed = true;
            // The reads of segments belong to the action before them.
            trail.key_refusal.take_if(|_| Kind::of(request.action.name()) != Kind::Read);
        }
        decision
    }

    /// Like `decide`, for an action of IAM or STS.
    pub fn decide_service(&self, request: &ServiceRequest<'_>) -> s3::Result<()> {
        access::decide_service(request).inspect_err(|_| {
            let reason = access::explain_service(request).to_string();
            let event = event_on(request.action, request.account, None, None);
            self.note_denial(&Event {
                target: Some(request.resource),
                reason: Some(&reason),
                ..event
            });
        })
    }

    /// Rejects an action that concerns no bucket if a policy of the caller denies it, and writes the denial's line.
    pub fn require_not_denied(&self, request: &ServiceRequest<'_>) -> s3::Result<()> {
        access::decide_not_denied(request).inspect_err(|error| {
            let event = event_on(request.action, request.account, None, None);
            self.audit(Event { outcome: Outcome::Denied, reason: Some(&error.message), ..event });
        })
    }

    fn note_denial(&self, event: &Event<'_>) {
        if let Some((_, mut trail)) = self.trail() {
            trail.key_refusal = None;
            let is_wanted = self.config.audit.wants(event.kind, Outcome::Denied);
            trail.denial = is_wanted.then(|| Box::new(PendingLine::of(event)));
        }
    }

    /// Writes the line of a denied KMS key at once, because the response may not show the denial.
    pub(super) fn audit_key_denial(&self, event: Event<'_>) {
        if let Some((scope, mut trail)) = self.trail()
            && self.config.audit.wants(event.kind, Outcome::Denied)
        {
            scope.record(&mut trail, Event { outcome: Outcome::Denied, ..event });
            trail.key_refusal = Some(KeyRefusal::Logged);
        }
    }

    /// Notes that the present action fails for lack of its KMS key.
    pub(super) fn note_unavailable_key(&self, reason: &str) {
        if let Some((_, mut trail)) = self.trail() {
            trail.key_refusal.get_or_insert_with(|| KeyRefusal::Unavailable(reason.to_owned()));
        }
    }

    /// Names a temporary key, or the key of a rejected signature, in the request's audit line.
    pub(crate) fn note_claimed_key(&self, key: &AccessKeyId) {
        if let Some(scope) = &self.scope {
            scope.claimed_key.get_or_init(|| key.to_string());
        }
    }

    /// Counts the request's activity for a key that has signed it, but is disabled or has expired.
    pub(crate) fn note_rejected_signer(&self, user: &UserName, key: &AccessKeyId) {
        if let Some(scope) = &self.scope {
            scope.progress.set_caller(user, Some(key));
        }
    }

    /// Names a key that does not exist, perhaps because it was deleted.
    pub(crate) fn note_unknown_key(&self, key: &AccessKeyId) {
        if let (Some(scope), Some(id)) = (&self.scope, without_secret(key.as_str())) {
            scope.claimed_key.get_or_init(|| id);
        }
    }

    /// Adds a value that the request sets to its lines.
    pub fn note_change(&self, change: &str) {
        let Some((_, mut trail)) = self.trail() else { return };
        match &mut trail.changes {
            Some(changes) => changes.extend([", ", change]),
            None => trail.changes = Some(change.to_owned()),
        }
    }

    /// Makes an invalid credential the reason of this request's rejections.
    pub(crate) fn note_invalid_credential(&self, reason: &'static str, user: Option<UserName>) {
        if let Some(scope) = &self.scope {
            scope.invalid_credential.get_or_init(|| (reason, user));
        }
    }

    /// Writes a line. In a rejection, a noted denial replaces the action, the resource and the reason.
    pub fn audit(&self, mut event: Event<'_>) {
        if event.kind == Kind::Read {
            event.kind = Kind::of(event.action);
        }
        let Some((scope, mut trail)) = self.trail() else {
            return self.config.audit.record(&event);
        };
        let Event { outcome, api, user, key, subject, .. } = event;
        match trail.denial.take().filter(|_| outcome == Outcome::Denied) {
            Some(denial) => {
                scope.record(&mut trail, Event { api, user, key, subject, ..denial.event(outcome) })
            }
            None => scope.record(&mut trail, event),
        }
    }

    /// Writes the line of the noted denial, if there is one.
    pub fn audit_denial(&self) {
        if let Some((scope, mut trail)) = self.trail()
            && let Some(denial) = trail.denial.take()
        {
            scope.record(&mut trail, denial.event(Outcome::Denied));
        }
    }

    /// Opens the line of an allowed action. A line that is never closed reports an unknown outcome.
    pub fn open_audit(&self, event: Event<'_>, which: Which) {
        let Some((_, mut trail)) = self.trail() else { return };
        (trail.has_actions, trail.ends_with_rejection, trail.denial) = (true, false, None);
        trail.key_refusal = None;
        if self.config.audit.wants(event.kind, Outcome::Ok) {
            let version = selected_version(which);
            trail.open.push_back(PendingLine::of(&Event { version: version.as_deref(), ..event }));
        }
    }

    /// Closes the oldest open line, for one name of a batch.
    pub(crate) fn close_next_audit(
        &self,
        outcome: Outcome,
        version: Option<&str>,
        reason: Option<&str>,
    ) {
        if let Some((scope, mut trail)) = self.trail()
            && let Some(line) = trail.open.pop_front()
        {
            let event = line.event(outcome);
            scope.record(&mut trail, Event { version: event.version.or(version), reason, ..event });
        }
    }

    /// Closes all open lines; `version` belongs to the last. The line of a denial replaces them.
    pub(crate) fn close_audit(
        &self,
        outcome: Outcome,
        version: Option<&str>,
        reason: Option<&str>,
    ) {
        if outcome == Outcome::Denied {
            self.audit_denial();
        }
        let open = self.trail().map_or(0, |(_, mut trail)| {
            if outcome == Outcome::Denied && trail.ends_with_rejection {
                trail.open.clear();
            }
            trail.open.len()
        });
        for left in (0..open).rev() {
            self.close_next_audit(outcome, version.filter(|_| left == 0), reason);
        }
    }

    /// Closes the open lines with the outcome of the whole request, and writes its own line unless others cover it.
    pub(crate) fn audit_request(&self, mut event: Event<'_>) {
        self.close_audit(event.outcome, event.version, event.reason);
        let Some((scope, mut trail)) = self.trail() else { return };
        let is_stranger = !trail.was_allowed && scope.caller().is_none();
        match event.outcome {
            Outcome::Denied if !trail.ends_with_rejection => {}
            _ if trail.has_actions => return,
            // Only the rate of rejections is capped, so nothing else of an unauthorized stranger is logged.
            Outcome::Failed if is_stranger => event.outcome = Outcome::Denied,
            _ if is_stranger => return,
            _ => {}
        }
        scope.record(&mut trail, event);
    }

    /// Waits until this request's lines are written.
    pub(crate) async fn audit_written(&self) {
        let has_queued =
            self.trail().is_some_and(|(_, mut trail)| std::mem::take(&mut trail.has_queued));
        if has_queued {
            self.config.audit.written().await;
        }
    }
}
