//! Serves the calls of the other site of an account mirror.

mod identities;
mod properties;

use super::{
    body::BodyReader,
    error::{ReplicaError, Result},
};
use crate::{
    account::{
        NO_MARK, descent,
        fenced::FencedBuckets,
        job::{AccountJob, Problem},
        report,
    },
    replica::{
        replicas::{Replicas, note_without_source},
        roles::MirroredBuckets,
    },
};
use audit::{Event, Kind};
use client::{AccountName, Client, Which};
use gateway::{
    objects::{audit_trail::event_on, cluster_access::ClusterAccess},
    s3::{
        call::S3Call,
        error::{S3Error, S3Result},
    },
};
use http::Response;
use model::{
    Action,
    sites::{AccountMirror, MirrorRole, SharedState},
};
use operator::ClientExt;
use replication::{
    ErrorKind, Notice,
    account::{AccountCall, AccountReply, MAX_BUCKETS, MAX_ITEMS, SiteState},
    wire::{self, Reply, Request},
};

/// How often the contact is recorded, in microseconds. It is longer than a gateway's lease, which each write seems to renew.
const CONTACT_INTERVAL: u64 = 30_000_000;

/// Answers a request whose signature is that of the mirror of `account`.
pub async fn serve(call: &mut S3Call, account: &AccountName) -> S3Result {
    let mut body = BodyReader::new(call.body.raw());
    let Request::Account(sender, message) = body.message(&call.gateway, account).await? else {
        return Err(ReplicaError::rejected("the message is not that of an account mirror").into());
    };
    body.end().await.map_err(S3Error)?;
    let kind = match &message {
        AccountCall::Hello
        | AccountCall::ListShared(_)
        | AccountCall::FindNamesakes(_)
        | AccountCall::ListHoldings
        | AccountCall::Inspect => Kind::Read,
        AccountCall::Share(_)
        | AccountCall::Restrict(_)
        | AccountCall::RestrictBucket(..)
        | AccountCall::RestrictAccount { .. }
        | AccountCall::TakeOver => Kind::Rights,
        AccountCall::Accept(_) | AccountCall::Finish { .. } | AccountCall::Suspend(_) => {
            Kind::Change
        }
    };
    let event = Event { kind, ..event_on(Action::ReplicateObject, Some(account), None, None) };
    call.gateway.open_audit(event, Which::Current);
    let access = ClusterAccess::of_gateway(&call.gateway);
    let client = access.client();
    let stopped = || ReplicaError::new(ErrorKind::Denied, "the account's mirror was stopped");
    let mirror = client.sites().mirror(account).await?.ok_or_else(stopped)?;
    let reply = Box::pin(SiteCall { call, client, mirror, sender }.run(message)).await?;
    Ok(Response::new(transport::full_body(wire::frame(&Reply::Account(reply)))))
}

struct SiteCall<'a> {
    call: &'a S3Call,
    client: &'a Client,
    mirror: AccountMirror,
    sender: SiteState,
}

impl SiteCall<'_> {
    async fn run(mut self, message: AccountCall) -> Result<AccountReply> {
        let cluster = self.client.cluster().map().await?.cluster;
        if self.sender.cluster == cluster {
            return Err(ReplicaError::rejected(
                "the remote is this cluster itself: correct its URL",
            ));
        }
        let has_taken_over =
            self.mirror.role == MirrorRole::Source && self.mirror.term > self.sender.term;
        match message {
            AccountCall::Hello => self.hello().await?,
            AccountCall::TakeOver if has_taken_over => self.promote().await?,
            AccountCall::TakeOver => {
                self.admit().await?;
                self.call.gateway.note_change("take over as the source");
                let date = self.call.gateway.env.now_micros();
                self.update(|mirror| {
                    mirror.take_over(date);
                    // No operator of this site has ordered the role, so its own users are not sent.
                    mirror.overruled_term = mirror.term;
                })
                .await?;
                self.promote().await?;
            }
            AccountCall::ListShared(theirs) => {
                // A restored replica must not pass for complete before the source knows what it lacks.
                self.admit_at(self.sender.checkpoint.min(self.mirror.checkpoint)).await?;
                return Box::pin(self.list_shared(theirs)).await;
            }
            AccountCall::Share(changes) => {
                self.admit().await?;
                let names = Vec::from_iter(changes.iter().map(|change| change.name.clone()));
                let outcomes = self.share(changes).await?;
                self.note_partial_changes(names.into_iter().zip(&outcomes).collect()).await?;
                return Ok(AccountReply::Outcomes(outcomes));
            }
            AccountCall::Restrict(changes) => {
                self.check_successor().await?;
                return Ok(AccountReply::Outcomes(self.share(changes).await?));
            }
            AccountCall::RestrictBucket(settings, id) => {
                self.check_successor().await?;
                Box::pin(self.fenced_buckets().restrict(*settings, id)).await.map_err(try_again)?;
            }
            AccountCall::RestrictAccount { buckets, properties } => {
                check_count(buckets.len(), MAX_BUCKETS)?;
                self.check_successor().await?;
                Box::pin(self.revoke_properties(properties)).await.map_err(try_again)?;
                Box::pin(self.fenced_buckets().close_deleted(buckets)).await.map_err(try_again)?;
            }
            AccountCall::ListHoldings => {
                return Ok(AccountReply::Holdings(
                    descent::holdings(self.client, &self.mirror.account).await?,
                ));
            }
            AccountCall::Inspect => {
                self.admit().await?;
                let report = Box::pin(report::of_this_site(&self.call.gateway, &self.mirror)).await;
                return Ok(AccountReply::Report(report.map_err(try_again)?));
            }
            AccountCall::Suspend(is_suspended) => {
                self.admit().await?;
                self.follow_suspension(is_suspended).await?;
            }
            AccountCall::Accept(buckets) => {
                check_count(buckets.len(), MAX_ITEMS)?;
                self.admit().await?;
                let outcomes = self.replicas().accept_all(buckets).await?;
                return Ok(AccountReply::Outcomes(outcomes));
            }
            AccountCall::FindNamesakes(names) => {
                check_count(names.len(), MAX_ITEMS)?;
                self.admit().await?;
                return Ok(AccountReply::Outcomes(self.replicas().find_namesakes(names).await?));
            }
            AccountCall::Finish { buckets, properties } => {
                check_count(buckets.len(), MAX_BUCKETS)?;
                self.admit().await?;
                let deleted = self.replicas().fence_deleted(buckets).await?;
                let note = |name| note_without_source(&self.mirror.account, name);
                let mut notes = self.set_properties(properties).await?;
                let lasts = |note: &&String| is_on_partial_change(note) || Notice::Unsent.is(note);
                notes.extend(self.mirror.notes.iter().filter(lasts).cloned());
                notes.extend(deleted.iter().map(note));
                let notes = AccountMirror::bounded(notes);
                self.update(|mirror| {
                    mirror.discards = false;
                    mirror.notes.clone_from(&notes);
                })
                .await?;
            }
        }
        Ok(AccountReply::State(SiteState::of(cluster, &self.mirror)))
    }

    /// Changes the mirror, unless it has got another order since the call began.
    async fn update(&mut self, change: impl Fn(&mut AccountMirror) + Sync) -> Result<()> {
        self.mirror = self.client.sites().update_ordered(&self.mirror, &change).await?;
        Ok(())
    }

    /// A source that hears from its successor stops, even if its own calls do not get through.
    async fn hello(&mut self) -> Result<()> {
        let sender = self.sender;
        let is_source = matches!(
            self.mirror.role,
            MirrorRole::Source | MirrorRole::Preparing | MirrorRole::Draining
        );
        if is_source && sender.replaces(&self.mirror) {
            return self.update(|mirror| mirror.fence(sender.term)).await;
        }
        Ok(())
    }

    /// Rejects a sender that this site does not follow, and records the state of any other.
    async fn admit(&mut self) -> Result<()> {
        self.admit_at(self.sender.checkpoint).await
    }

    /// The same, and records no higher checkpoint than `reached`.
    async fn admit_at(&mut self, reached: u64) -> Result<()> {
        let AccountMirror { account, remote, role, peer, term, checkpoint, .. } = &self.mirror;
        let sender = self.sender;
        let accept = format!("cairn replication accept --all -a {account} --from {remote}");
        if *role != MirrorRole::Replica || !self.mirror.is_settled {
            let message = format!("the other site is not ready as a replica: run `{accept}` there");
            return Err(ReplicaError::new(ErrorKind::NotReplica, message));
        }
        if peer.is_some_and(|peer| peer != sender.cluster) {
            let message = format!(
                "the replica follows another cluster: if that one is lost, run `cairn replication \
                 failover -a {account}` at the replica's site"
            );
            return Err(ReplicaError::new(ErrorKind::OtherSource, message));
        }
        let is_new_source = peer.is_none() || sender.term > *term;
        if !is_new_source && (sender.term, sender.checkpoint) < (*term, *checkpoint) {
            let message = format!(
                "the replica may have newer users or buckets than this site. If this site was \
                 restored, run `cairn replication failover -a {account}` there to keep them. If \
                 its data is the latest, as after `stop --all`, run `{accept} --discard` there"
            );
            return Err(ReplicaError::new(ErrorKind::SourceRestored, message));
        }
        if is_new_source && !self.mirror.discards {
            Box::pin(self.check_descent()).await?;
        }
        let now = self.call.gateway.env.now_micros();
        self.update(|mirror| {
            // Until it has a source, the site keeps the term in which it was the source itself.
            if mirror.peer.is_none() || (sender.term, reached) > (mirror.term, mirror.checkpoint) {
                mirror.term = sender.term;
                mirror.checkpoint = reached;
            }
            mirror.peer = Some(sender.cluster);
            if is_new_source {
                mirror.problems.clear();
                if !mirror.discards && !Notice::UncomparedProperties.is_in(&mirror.notes) {
                    mirror.notes.insert(0, Notice::UncomparedProperties.text());
                    mirror.notes = AccountMirror::bounded(std::mem::take(&mut mirror.notes));
                }
            }
            if mirror.contact.is_none_or(|contact| now.abs_diff(contact) >= CONTACT_INTERVAL) {
                mirror.contact = Some(now);
            }
        })
        .await
    }

    /// Rejects a new source that lacks something which this site has shared, and shows the reason at this site too.
    async fn check_descent(&mut self) -> Result<()> {
        let mut job = AccountJob::new(self.call.gateway.clone(), self.mirror.clone());
        let found = descent::check(&mut job, Some(self.sender)).await;
        let unavailable = |Problem(why)| {
            ReplicaError::new(ErrorKind::Unavailable, format!("the replica's site {why}"))
        };
        let descent = found.map_err(unavailable)?;
        let advice = format!(
            "the replica has a state that its new source lacks. At the replica's site, keep it with `cairn \
             replication failover -a {}`",
            self.mirror.account
        );
        if let Some(refusal) = descent.refusal(&self.mirror, &advice) {
            let problems = AccountMirror::bounded(vec![refusal.clone()]);
            self.update(|mirror| mirror.problems.clone_from(&problems)).await?;
            return Err(ReplicaError::new(ErrorKind::SourceRestored, refusal));
        }
        for state in descent.never_sent {
            self.client
                .sites()
                .mark(&self.mirror, &SharedState { mark: Some(NO_MARK), ..state })
                .await?;
        }
        Ok(())
    }

    /// Rejects any sender but the site that has fenced this one, with all that it had received from here.
    async fn check_successor(&self) -> Result<()> {
        let AccountMirror { role, is_settled, overruled_term, checkpoint, .. } = self.mirror;
        let is_successor =
            self.sender.term == overruled_term && self.sender.checkpoint + 1 >= checkpoint;
        if role == MirrorRole::Fenced && is_settled && is_successor {
            return Ok(());
        }
        Err(ReplicaError::rejected("the sender has not taken over from this site"))
    }

    async fn follow_suspension(&self, is_suspended: bool) -> Result<()> {
        let account = &self.mirror.account;
        let was_suspended = self.client.is_account_suspended(account).await?;
        if is_suspended || was_suspended {
            self.client.sites().follow_suspension(&self.mirror, is_suspended).await?;
        }
        if self.client.is_account_suspended(account).await? != was_suspended {
            self.call.gateway.note_change(if is_suspended {
                "suspend the account"
            } else {
                "enable the account"
            });
            self.call.gateway.invalidate_identities(Some(account));
        }
        Ok(())
    }

    fn buckets(&self) -> MirroredBuckets<'_> {
        MirroredBuckets { client: self.client, mirror: &self.mirror }
    }

    fn fenced_buckets(&self) -> FencedBuckets<'_> {
        FencedBuckets { gateway: &self.call.gateway, buckets: self.buckets() }
    }

    fn replicas(&self) -> Replicas<'_> {
        Replicas { gateway: &self.call.gateway, buckets: self.buckets() }
    }

    /// The job would do the same a moment later, but the writers are waiting.
    async fn promote(&mut self) -> Result<()> {
        if !self.mirror.is_settled {
            self.buckets().promote_all(false).await?;
            self.update(|mirror| mirror.is_settled = true).await?;
        }
        Ok(())
    }
}

/// The source would take a rejection as final, and not repeat its call.
fn try_again(error: impl std::fmt::Display) -> ReplicaError {
    ReplicaError::new(ErrorKind::Unavailable, error.to_string())
}

fn check_count(count: usize, max: usize) -> Result<()> {
    if count > max {
        return Err(ReplicaError::rejected(format!("a call can have {max} items")));
    }
    Ok(())
}

fn is_on_partial_change(note: &str) -> bool {
    Notice::PartlyChanged.is(note) || Notice::NotArrived.is(note)
}
