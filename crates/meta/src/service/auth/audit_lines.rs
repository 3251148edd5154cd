//! The lines of the audit log for one call.
//!
//! A call gets one line, and a request for many objects gets one for each object, or *item*. A rename gets a second
//! line for the deletion of its source. A `Need` is a policy action that the call requires. The `Effect` of the RPC
//! decides the kind of the lines. A status call, and a *step* that a later call completes, get a line only if they are
//! denied.

use super::{
    match_message,
    needs::{Need, Scope},
    users::login_origin,
};
use crate::service::sites::{describe_mirror, describe_remote};
use audit::{AuditLog, Event, Kind, Outcome};
use model::{
    Action, Error, ErrorCause, ErrorKind, IdentityName, Protocol, Right, UserName, Version,
    VersionId, Which, action::Service,
};
use proto::{
    Effect, ResourceNames,
    v1::{
        self, change_policies_response::outcome::Outcome as PolicyChange,
        delete_objects_response::outcome::Outcome as Deletion,
        remove_objects_response::outcome::Outcome as Removal, small_response::Outcome as Small,
    },
};
use std::any::Any;
use transport::{Caller, SupervisedCall};

/// A call whose result is still to be recorded.
pub(super) struct AuditedCall<'a> {
    log: &'a AuditLog,
    call: &'a SupervisedCall,
    request: &'a dyn ResourceNames,
    needs: &'a [Need<'a>],
    /// The deletion of the source, if the call is a rename.
    source_deletion: Option<&'a Need<'a>>,
    /// What the request changes in its target.
    pub(super) changes: Option<String>,
    /// The access key that tries to log in, and its user if the key exists.
    pub(super) claimed_key: Option<(String, Option<UserName>)>,
    /// The user whom a single-use token has logged in.
    redeemed_by: Option<UserName>,
    /// The share link that the call has made or ended.
    share_link: Option<v1::ShareLink>,
    /// Whether the handler has started and not yet returned.
    is_running: bool,
    /// Whether a line was recorded for this call.
    has_lines: bool,
}

impl<'a> AuditedCall<'a> {
    pub(super) fn new(
        log: &'a AuditLog,
        call: &'a SupervisedCall,
        request: &'a dyn ResourceNames,
        needs: &'a [Need<'a>],
    ) -> Self {
        Self {
            log,
            call,
            request,
            needs,
            source_deletion: needs.iter().find(|need| need.is_on_source),
            changes: None,
            claimed_key: None,
            redeemed_by: None,
            share_link: None,
            is_running: false,
            has_lines: false,
        }
    }

    /// Runs the handler. If the caller disconnects meanwhile, a change may still be applied, and gets its line.
    pub(super) async fn run<T>(
        &mut self,
        handler: tonic::codegen::BoxFuture<T, tonic::Status>,
    ) -> tonic::Result<T> {
        self.is_running = true;
        let result = handler.await;
        self.is_running = false;
        result
    }

    /// Waits until the call's lines are written.
    pub(super) async fn written(&self) {
        if self.has_lines {
            self.log.written().await;
        }
    }

    pub(super) fn record_denial(&mut self, error: &Error) {
        self.record_all(Outcome::Denied, &error.message);
    }

    pub(super) fn record_error(&mut self, error: &Error) {
        let needs_encryption = error.is(ErrorCause::NeedsEncryption);
        // Nothing has happened, and the client tries again: at the leader, or with a key.
        if error.kind != ErrorKind::Unavailable && !needs_encryption {
            self.record_all(self.outcome_of(error), &error.message);
        }
    }

    pub(super) fn record_response(&mut self, response: &dyn Any) {
        if let Some(redeemed) = response.downcast_ref::<v1::RedeemTokenResponse>() {
            self.redeemed_by = redeemed.user.parse().ok();
        }
        let created = response.downcast_ref::<v1::CreateShareLinkResponse>();
        self.share_link =
            created.and_then(|it| it.link.as_ref()).or(response.downcast_ref()).cloned();
        for (need, result) in main_needs(self.needs).zip(item_results(response)) {
            match result.map_err(|failure| Error::from(failure.clone())) {
                Ok(version) => self.record(need, Outcome::Ok, version, None),
                Err(error) => {
                    self.record(need, self.outcome_of(&error), None, Some(&error.message))
                }
            }
        }
    }

    /// The outcome that the log shows for an error. A login that fails for a known reason counts as denied.
    fn outcome_of(&self, error: &Error) -> Outcome {
        match error.kind {
            ErrorKind::Indeterminate | ErrorKind::Internal => Outcome::Unknown,
            ErrorKind::Denied | ErrorKind::Unauthenticated => Outcome::Denied,
            _ if self.call.rpc.effect == Effect::Login => Outcome::Denied,
            _ => Outcome::Failed,
        }
    }

    fn record_all(&mut self, outcome: Outcome, reason: &str) {
        main_needs(self.needs).for_each(|need| self.record(need, outcome, None, Some(reason)));
    }

    /// The kind of the call's lines; `None` if this outcome gets no line.
    fn kind(&self, outcome: Outcome) -> Option<Kind> {
        let rpc = self.call.rpc;
        // The upload ends with this failure, so no commit will have a line.
        if outcome == Outcome::Failed && rpc.name == "GenerateDataKey" {
            return Some(Kind::Change);
        }
        match rpc.effect {
            Effect::Status | Effect::Step if outcome != Outcome::Denied => None,
            Effect::Step if rpc.action == Action::CairnLogin => Some(Kind::Login),
            Effect::Status | Effect::Step | Effect::Read => Some(Kind::Read),
            Effect::Delete => Some(Kind::Deletion),
            Effect::Login => Some(Kind::Login),
            Effect::Rights => Some(Kind::Rights),
            Effect::Write | Effect::Settings => {
                let changes_rights =
                    self.needs.iter().any(|need| Kind::of(need.action.name()) == Kind::Rights);
                // If a daemon makes a call that needs no operator's rights, it is taken to be a gateway that acts for a
                // client.
                let is_for_gateway_client =
                    self.call.caller == Caller::Daemon && rpc.right < Right::Cluster;
                if changes_rights {
                    Some(Kind::Rights)
                } else if is_for_gateway_client {
                    // The gateway writes the line for its client.
                    None
                } else {
                    Some(Kind::Change)
                }
            }
        }
    }

    /// Records the lines of one item, or else of the whole call.
    fn record(
        &mut self,
        need: Option<&Need<'_>>,
        outcome: Outcome,
        version: Option<u64>,
        reason: Option<&str>,
    ) {
        let Some(kind) = self.kind(outcome) else { return };
        self.record_line(kind, need, outcome, version, reason);
        if let Some(deletion) = self.source_deletion {
            self.record_line(Kind::Deletion, Some(deletion), outcome, None, reason);
        }
    }

    /// Records one line, if the log wants it.
    fn record_line(
        &mut self,
        kind: Kind,
        need: Option<&Need<'_>>,
        outcome: Outcome,
        version: Option<u64>,
        reason: Option<&str>,
    ) {
        if !self.log.wants(kind, outcome) {
            return;
        }
        let SupervisedCall { rpc, caller, origin, trace } = self.call;
        let (object, which) = match need.map(|need| need.scope) {
            Some(Scope::Object(name, which)) => (Some(name), which),
            Some(Scope::All(name)) => (Some(name), Which::Current),
            _ => (self.request.object(), Which::Current),
        };
        let version = match which {
            Which::Null => Some(VersionId::Null),
            _ => version.map(Version).or(which.number()).map(VersionId::Number),
        };
        let version = version.map(s3::version::text);
        let target = match (target(self.request), &self.changes) {
            (Some(target), Some(changes)) => Some(format!("{target}: {changes}")),
            (target, changes) => target.or_else(|| changes.clone()),
        };
        // `event` may borrow these two.
        let login_user: Option<UserName>;
        let rpc_as_action: String;
        let mut event = Event {
            kind,
            outcome,
            api: origin.protocol.as_str(),
            action: rpc.action.name(),
            request: trace.as_ref().map(|trace| trace.as_str()),
            user: self.redeemed_by.as_ref(),
            key: self.call.key().map(model::AccessKeyId::as_str),
            subject: origin.session.as_ref().map(|session| session.subject.as_str()),
            source: origin.source,
            account: self.request.account(),
            bucket: self.request.container(),
            object,
            version: version.as_deref(),
            target: target.as_deref(),
            reason,
        };
        // The line of an S3 action names the action that was decided. Where no action says what the call did, the line
        // names the RPC.
        match need {
            Some(need) if rpc.action.is_of(Service::S3) && !OWN_NAMES.contains(&rpc.name) => {
                event.action = need.action.name()
            }
            _ if rpc.action.is_of(Service::S3) || rpc.action == Action::CairnDaemon => {
                rpc_as_action = format!("cairn:{}", rpc.name);
                event.action = &rpc_as_action;
            }
            _ => {}
        }
        let request: &dyn Any = self.request;
        match_message!(request as m {
            LoginRequest => {
                let (source, protocol) = login_origin(self.call, m);
                login_user = m.user.parse().ok();
                event.key = super::users::verified_key(self.call, m);
                event = Event { user: login_user.as_ref(), source, api: protocol.as_str(), ..event };
            },
            RedeemTokenRequest => if m.console {
                event.api = Protocol::Console.as_str();
            },
            _ => match caller {
                Caller::User(claims) => event.user = Some(&claims.user),
                Caller::Daemon => event.subject = Some("cluster secret"),
                Caller::Anonymous => {}
            },
        });
        if let Some((key, user)) = &self.claimed_key {
            event = Event { key: Some(key), user: user.as_ref(), ..event };
        }
        if let Some(link) = &self.share_link {
            event.key = Some(&link.id);
            event.account = Some(&link.account);
            event.bucket = Some(&link.container);
            event.object = Some(&link.object);
        }
        self.log.record(&event);
        self.has_lines = true;
    }
}

impl Drop for AuditedCall<'_> {
    fn drop(&mut self) {
        if self.is_running {
            self.record_all(Outcome::Unknown, "the caller disconnected");
        }
    }
}

/// The RPCs that the log calls by their names, because no action of S3 says what they did.
const OWN_NAMES: [&str; 10] = [
    "CreateShareLink",
    "CheckChunks",
    "PurgeContainer",
    "FlushContainer",
    "TruncateObject",
    "DrainObject",
    "PublishSnapshot",
    "DiscardSnapshot",
    "AcceptReplica",
    "PromoteReplica",
];

/// One element for each line of a call: the first action of each item in a request for many objects, or else of the
/// whole call. A call without actions gets one line, with `None`.
fn main_needs<'a>(needs: &'a [Need<'a>]) -> impl Iterator<Item = Option<&'a Need<'a>>> {
    let first_of_each_item = needs.chunk_by(|a, b| a.item == b.item).map(|item| item.first());
    let line_without_action = if needs.is_empty() { Some(None) } else { None };
    first_of_each_item.chain(line_without_action)
}

/// The result of each item in a response, or else of the whole call: the version that was written or removed, if the
/// response tells it, or the failure.
fn item_results(response: &dyn Any) -> Vec<Result<Option<u64>, &v1::Failure>> {
    let removed = |removal: &v1::Removal| Some(removal.marker.or(removal.removed)?.version);
    match_message!(response as m {
        CommitResponse => vec![Ok(Some(m.version))],
        DeleteObjectResponse => vec![Ok(Some(m.version))],
        Removal => vec![Ok(removed(m))],
        SmallResponse => match &m.outcome {
            Some(Small::Stored(stored)) => vec![Ok(Some(stored.version))],
            Some(Small::Refused(failure)) => vec![Err(failure)],
            _ => Vec::new(),
        },
        DeleteObjectsResponse => Vec::from_iter(m.outcomes.iter().map(|item| match &item.outcome {
            Some(Deletion::Deleted(deleted)) => Ok(Some(deleted.version)),
            Some(Deletion::Failed(failure)) => Err(failure),
            None => Ok(None),
        })),
        RemoveObjectsResponse => Vec::from_iter(m.outcomes.iter().map(|item| match &item.outcome {
            Some(Removal::Removed(removal)) => Ok(removed(removal)),
            Some(Removal::Failed(failure)) => Err(failure),
            None => Ok(None),
        })),
        ChangePoliciesResponse => Vec::from_iter(m.outcomes.iter().map(|item| match &item.outcome {
            Some(PolicyChange::Change(change)) => Ok(Some(change.version)),
            Some(PolicyChange::Failed(failure)) => Err(failure),
            None => Ok(None),
        })),
        _ => vec![Ok(None)],
    })
}

/// What a request changes, if that is not an account, a bucket or an object.
fn target(request: &dyn ResourceNames) -> Option<String> {
    let identity = |name: &Option<v1::IdentityName>| {
        let name = IdentityName::try_from(name.clone()?).ok()?;
        Some(format!("{} {name}", name.kind))
    };
    let declared = request.audit_targets();
    let request: &dyn Any = request;
    match_message!(request as m {
        PutIdentityRequest => identity(&m.identity.as_ref()?.name),
        CheckAccessRequest => identity(&m.principal),
        DeleteIdentityRequest => identity(&m.name),
        SetRemoteRequest => Some(describe_remote(m)),
        SetAccountMirrorRequest => Some(describe_mirror(m)),
        _ => (!declared.is_empty()).then(|| declared.join(",")),
    })
}
