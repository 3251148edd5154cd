//! Serves the calls of the other site of an account mirror.

use super::{
    body::BodyReader,
    error::{ReplicaError, Result},
};
use crate::{
    objects::{audit_trail::event_on, cluster_access::ClusterAccess},
    s3::{
        call::S3Call,
        error::{S3Error, S3Result},
    },
    sites::replica::{
        replicas::{Replicas, note_without_source},
        roles::MirroredBuckets,
    },
};
use audit::{Event, Kind};
use client::{AccountName, Client, Hash, Properties, Which};
use http::Response;
use model::{
    Quota,
    sites::{AccountMirror, MirrorRole, SharedChange, SharedOutcome},
};
use replication::{
    ErrorKind,
    account::{
        AccountCall, AccountReply, MAX_BUCKETS, MAX_ITEMS, PARTLY_CHANGED, SiteState, fingerprint,
    },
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
        AccountCall::Hello | AccountCall::ListShared(_) | AccountCall::FindNamesakes(_) => {
            Kind::Read
        }
        AccountCall::Share(_) | AccountCall::TakeOver => Kind::Rights,
        AccountCall::Accept(_) | AccountCall::Finish { .. } => Kind::Change,
    };
    let event = Event { kind, ..event_on("s3:ReplicateObject", Some(account), None, None) };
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
                self.admit().await?;
                return self.list_shared(theirs).await;
            }
            AccountCall::Share(changes) => {
                self.admit().await?;
                let outcomes = self.share(changes).await?;
                self.note_partial_changes().await?;
                return Ok(AccountReply::Outcomes(outcomes));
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
                let mut notes = self.mirror.notes.clone();
                notes.retain(|note| note.ends_with(PARTLY_CHANGED));
                notes.extend(deleted.iter().map(note));
                let notes = AccountMirror::bounded(notes);
                self.set_properties(properties).await?;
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
        if (sender.term, sender.checkpoint) < (*term, *checkpoint) {
            let message = format!(
                "the replica may have newer users or buckets than this site. If this site was \
                 restored, run `cairn replication failover -a {account}` there to keep them. If \
                 its data is the latest, as after `stop --all`, run `{accept} --discard` there"
            );
            return Err(ReplicaError::new(ErrorKind::SourceRestored, message));
        }
        let now = self.call.gateway.env.now_micros();
        self.update(|mirror| {
            mirror.peer = Some(sender.cluster);
            if (sender.term, sender.checkpoint) > (mirror.term, mirror.checkpoint) {
                mirror.term = sender.term;
                mirror.checkpoint = sender.checkpoint;
            }
            if mirror.contact.is_none_or(|contact| now.abs_diff(contact) >= CONTACT_INTERVAL) {
                mirror.contact = Some(now);
            }
        })
        .await
    }

    fn buckets(&self) -> MirroredBuckets<'_> {
        MirroredBuckets { client: self.client, mirror: &self.mirror }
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

    async fn list_shared(&self, theirs: Hash) -> Result<AccountReply> {
        let mut items = Vec::new();
        for state in self.client.sites().shared(&self.mirror.account).await? {
            let Some(mark) = state.mark else { continue };
            // An item that was changed here is sent again, and keeps only its own restrictions.
            let is_unchanged = state.digest == Some(mark.local);
            items.push((state.name, if is_unchanged { mark.source } else { Hash([0; 32]) }));
        }
        Ok(AccountReply::Shared((fingerprint(&items) != theirs).then_some(items)))
    }

    async fn share(&self, changes: Vec<SharedChange>) -> Result<Vec<SharedOutcome>> {
        check_count(changes.len(), MAX_ITEMS)?;
        // Without a bucket, there is no outdated object that a new right could open.
        let has_buckets = match self.client.show_account(&self.mirror.account).await {
            Err(error) if error.kind() == client::ErrorKind::NotFound => false,
            account => account?.containers > 0,
        };
        let mut outcomes = Vec::new();
        for mut change in changes {
            change.is_early &= has_buckets;
            let verb = if change.item.is_some() { "set" } else { "delete" };
            self.call.gateway.note_change(&format!("{verb} {}", change.name));
            let outcome = self.client.sites().import(&self.mirror, &change).await;
            self.call.gateway.invalidate_identities(Some(&self.mirror.account));
            outcomes.push(outcome?);
        }
        Ok(outcomes)
    }

    /// Names the identities whose rights a failover would leave incomplete.
    async fn note_partial_changes(&mut self) -> Result<()> {
        let mut notes = Vec::new();
        for state in self.client.sites().shared(&self.mirror.account).await? {
            if state.mark.is_some_and(|mark| mark.source == Hash([0; Hash::LEN])) {
                notes.push(format!("{} {PARTLY_CHANGED}", state.name));
            }
        }
        let others = self.mirror.notes.iter().filter(|note| !note.ends_with(PARTLY_CHANGED));
        notes.extend(others.cloned());
        let notes = AccountMirror::bounded(notes);
        self.update(|mirror| mirror.notes.clone_from(&notes)).await
    }

    /// Each site has its own quotas.
    async fn set_properties(&self, mut theirs: Properties) -> Result<()> {
        let account = &self.mirror.account;
        let mut own = self.client.show_account(account).await?.properties;
        for properties in [&mut own, &mut theirs] {
            properties.retain(|key, _| {
                !Quota::ACCOUNT_PROPERTIES.iter().any(|quota| quota.eq_ignore_ascii_case(key))
            });
        }
        if own == theirs {
            return Ok(());
        }
        let mut update = self.client.update_account(account);
        for key in own.into_keys().filter(|key| !theirs.contains_key(key)) {
            update = update.remove(key);
        }
        self.call.gateway.note_change("the properties of the account");
        update.set_all(theirs).await?;
        self.call.gateway.invalidate_account(account);
        Ok(())
    }
}

fn check_count(count: usize, max: usize) -> Result<()> {
    if count > max {
        return Err(ReplicaError::rejected(format!("a call can have {max} items")));
    }
    Ok(())
}
