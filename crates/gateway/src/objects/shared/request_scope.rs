//! What all steps of one request share: its sender, its limits, and its unwritten audit lines.

use crate::{
    http::{pace::Pace, request_info::RequestInfo},
    objects::shared::caller_limits::UsageMeter,
};
use audit::{AuditLog, Event, Kind, Outcome};
use client::{AccessKeyId, UserName};
use model::{Protocol, iam::TlsVersion};
use parking_lot::Mutex;
use s3::access::{ParsedPrincipal, S3Caller};
use std::{
    collections::VecDeque,
    net::IpAddr,
    sync::{Arc, OnceLock},
};
use tokio::time::Instant;
use transport::activity::RequestProgress;

/// The state of one request.
pub struct RequestScope {
    /// The transaction ID.
    pub id: String,
    /// The client's address.
    pub source: IpAddr,
    /// Whether `source` is only a proxy, so that no right may depend on it.
    pub hides_source: bool,
    /// Whether the client used TLS.
    pub is_secure: bool,
    /// The version of TLS, unless TLS ends at a proxy.
    pub tls_version: Option<TlsVersion>,
    /// The listener's API.
    pub protocol: Protocol,
    /// The authenticated sender.
    pub sender: OnceLock<(S3Caller, Arc<ParsedPrincipal>)>,
    /// The user who assumed the sender's IAM role.
    pub requester: OnceLock<Arc<ParsedPrincipal>>,
    /// The ID of a temporary key, or of the access key of a rejected signature.
    pub claimed_key: OnceLock<String>,
    /// Why the request's credential is invalid, and its user if that is known.
    pub invalid_credential: OnceLock<(&'static str, Option<UserName>)>,
    /// The meters of the sender's key, user and IAM role, once the request is admitted.
    pub meters: OnceLock<[Option<Arc<UsageMeter>>; 3]>,
    /// The progress of the request's audit lines.
    pub trail: Mutex<AuditTrail>,
    /// The names, bytes and waits that the gateway reports.
    pub progress: Arc<RequestProgress>,
    log: AuditLog,
}

/// The progress of a request's audit lines.
#[derive(Default)]
pub struct AuditTrail {
    /// The actions whose outcome is not known yet, oldest first.
    pub open: VecDeque<PendingLine>,
    /// The last denial, which a handler may still recover from.
    pub denial: Option<Box<PendingLine>>,
    /// Why the present action did not get its KMS key.
    pub key_refusal: Option<KeyRefusal>,
    /// The values that the request sets: the target of its lines that have no other.
    pub changes: Option<String>,
    /// Whether the handler reports its actions itself.
    pub has_actions: bool,
    /// Whether any action was allowed.
    pub was_allowed: bool,
    /// Whether the last thing reported was a rejection.
    pub ends_with_rejection: bool,
    /// Whether a line was queued that the response must wait for.
    pub has_queued: bool,
}

/// How the refusal of a KMS key affects the lines of the action that needed the key.
pub enum KeyRefusal {
    /// The denial has a line, which replaces those about the action's failure.
    Logged,
    /// The key is unavailable for this reason, so the action was certainly not done.
    Unavailable(String),
}

/// An audit line without its outcome.
pub struct PendingLine {
    action: String,
    fields: [Option<String>; 6],
}

impl PendingLine {
    /// Copies the action, the resource and the reason of an event.
    pub fn of(event: &Event<'_>) -> Self {
        let Event { action, account, bucket, object, version, target, reason, .. } = *event;
        let fields = [account, bucket, object, version, target, reason];
        Self { action: action.to_owned(), fields: fields.map(|text| text.map(str::to_owned)) }
    }

    /// The line with an outcome.
    pub fn event(&self, outcome: Outcome) -> Event<'_> {
        let [account, bucket, object, version, target, reason] =
            self.fields.each_ref().map(Option::as_deref);
        let (action, kind) = (self.action.as_str(), Kind::of(&self.action));
        Event {
            kind,
            outcome,
            action,
            account,
            bucket,
            object,
            version,
            target,
            reason,
            ..Event::default()
        }
    }
}

impl RequestScope {
    /// The state of a new, anonymous request.
    pub fn new(
        info: &RequestInfo,
        protocol: Protocol,
        progress: Arc<RequestProgress>,
        log: &AuditLog,
    ) -> Arc<Self> {
        Arc::new(Self {
            id: info.transaction_id.clone(),
            source: info.remote.to_canonical(),
            hides_source: info.hides_remote,
            is_secure: info.is_secure,
            tls_version: info.tls_version,
            protocol,
            sender: OnceLock::new(),
            requester: OnceLock::new(),
            claimed_key: OnceLock::new(),
            invalid_credential: OnceLock::new(),
            meters: OnceLock::new(),
            trail: Mutex::default(),
            progress,
            log: log.clone(),
        })
    }

    /// The authenticated sender.
    pub fn caller(&self) -> Option<&S3Caller> {
        self.sender.get().map(|(caller, _)| caller)
    }

    /// The meters that count this request.
    pub fn meters(&self) -> &[Option<Arc<UsageMeter>>] {
        self.meters.get().map(|meters| meters.as_slice()).unwrap_or_default()
    }

    /// Whether the sender has a limit of bytes.
    pub fn limits_bytes(&self) -> bool {
        self.meters().iter().flatten().any(|meter| meter.limits.bytes.is_some())
    }

    /// Queues an audit line, with the request's API, ID and sender where the event has none.
    pub fn record(&self, trail: &mut AuditTrail, event: Event<'_>) {
        let event = match (&trail.key_refusal, event.outcome) {
            (Some(KeyRefusal::Logged), Outcome::Denied | Outcome::Failed) => return,
            (Some(KeyRefusal::Unavailable(reason)), Outcome::Unknown) => {
                Event { outcome: Outcome::Failed, reason: Some(reason), ..event }
            }
            _ => event,
        };
        trail.has_actions = true;
        trail.ends_with_rejection = event.outcome == Outcome::Denied;
        if !self.log.wants(event.kind, event.outcome) {
            return;
        }
        trail.has_queued = true;
        let caller = self.caller();
        let verified_key = caller.and_then(S3Caller::key).map(AccessKeyId::as_str);
        let key = self.claimed_key.get().map(String::as_str).or(verified_key);
        let session = caller.and_then(S3Caller::session);
        let invalid = self.invalid_credential.get().filter(|_| event.outcome == Outcome::Denied);
        let claimed_user = invalid.and_then(|(_, user)| user.as_ref());
        self.log.record(&Event {
            api: if event.api.is_empty() { self.protocol.as_str() } else { event.api },
            request: Some(&self.id),
            source: Some(self.source),
            user: event.user.or(caller.and_then(S3Caller::user)).or(claimed_user),
            key: event.key.or(key),
            target: event.target.or(trail.changes.as_deref()),
            subject: event.subject.or(session.map(|session| session.subject.as_str())),
            reason: invalid.map(|(reason, _)| *reason).or(event.reason),
            ..event
        });
    }
}

impl Pace for RequestScope {
    fn due(&self, bytes: usize) -> Option<Instant> {
        self.meters().iter().flatten().filter_map(|meter| meter.bytes_due(bytes)).max()
    }
}

/// A client that disconnects cancels the work behind a streaming response, whose command may still be applied.
impl Drop for RequestScope {
    fn drop(&mut self) {
        let mut trail = std::mem::take(self.trail.get_mut());
        while let Some(line) = trail.open.pop_front() {
            self.record(&mut trail, line.event(Outcome::Unknown));
        }
    }
}
