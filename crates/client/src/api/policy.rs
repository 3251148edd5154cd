//! Moves stored versions to another policy.

use crate::{
    Client, Error,
    builder::{OBJECTS_PER_CALL, awaitable, check_count, names_revision, takes_conditions},
    rpc::{container_handle::ContainerHandle, metadata::call},
};
use boxed::boxed;
use model::{
    AccountName, ClusterMap, Condition, ContainerName, Goals, ObjectName, PolicyName, Version,
    Which,
};
use proto::{
    convert::{conditions_to, which_to},
    v1::{
        self, change_policies_request::Item, change_policies_response::outcome::Outcome,
        metadata_client::MetadataClient,
    },
};
use serde::Serialize;
use std::{sync::Arc, time::Duration};
use tokio::time::{Instant, sleep};

/// The shortest and the longest pause between two polls. The pause grows with the time waited.
const POLL_PAUSES: (Duration, Duration) = (Duration::from_millis(20), Duration::from_secs(2));

impl Client {
    /// Has the servers re-encode a version under another policy, in the background. The version stays readable, and
    /// keeps its number, times, ETag, checksums, lock and encryption. The request replaces an earlier one.
    ///
    /// A change to the version's own policy converts the data that predates a redefinition of that policy. For a
    /// version of several parts or extents it is always queued, and the servers look for such data.
    ///
    /// If the change is already queued or done, the call changes nothing and checks no conditions. It fails for a
    /// delete marker, for discarded data, in a frozen container, and if a locked version would get less parity.
    pub fn change_policy(
        &self,
        account: &AccountName,
        container: &ContainerName,
        object: &ObjectName,
        policy: PolicyName,
    ) -> ChangePolicy {
        ChangePolicy {
            handle: self.handle(account, container),
            object: object.clone(),
            which: Which::Current,
            conditions: Vec::new(),
            policy,
            wait: Duration::ZERO,
        }
    }

    /// Like [`Client::change_policy`] for many versions in a container, without waiting. Returns the results in input
    /// order. If the whole call fails, some changes may be queued; repeating it is safe.
    #[boxed]
    pub async fn change_policies(
        &self,
        account: &AccountName,
        container: &ContainerName,
        policy: PolicyName,
        objects: Vec<(ObjectName, Which, Vec<Condition>)>,
    ) -> Result<Vec<Result<PolicyChange, Error>>, Error> {
        let (handle, mut outcomes) = (self.handle(account, container), Vec::new());
        for batch in objects.chunks(OBJECTS_PER_CALL) {
            outcomes.extend(queue(&handle, &policy, batch).await?);
        }
        Ok(outcomes)
    }

    /// Fetches the current map, with the redundancy goals of its epoch. For gateways.
    #[doc(hidden)]
    #[boxed]
    pub async fn map_and_goals(&self) -> Result<(Arc<ClusterMap>, Arc<Goals>), Error> {
        self.inner.metadata.leader_map().await?;
        self.inner
            .metadata
            .known_map_and_goals()
            .ok_or_else(|| Error::internal("the cluster map was not cached"))
    }
}

/// The state of a version's change of policy.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct PolicyChange {
    /// The version.
    pub version: Version,
    /// The target. As in an upload, a redundancy goal or a rule for small objects may replace the requested policy.
    pub policy: PolicyName,
    /// Whether this call queued the change. Otherwise the change was already queued or done.
    pub queued: bool,
    /// Whether all data has moved.
    pub done: bool,
    /// Why the change cannot proceed now. It stays queued, and the servers keep trying.
    pub stuck: Option<String>,
}

impl PolicyChange {
    fn from_message(message: v1::PolicyChange) -> Result<Self, Error> {
        let v1::PolicyChange { version, policy, queued, done, stuck } = message;
        Ok(Self { version: Version(version), policy: policy.parse()?, queued, done, stuck })
    }
}

/// Queues a change of policy when awaited.
#[must_use = "nothing happens until it is awaited"]
pub struct ChangePolicy {
    handle: ContainerHandle,
    object: ObjectName,
    which: Which,
    conditions: Vec<Condition>,
    policy: PolicyName,
    wait: Duration,
}

awaitable!(ChangePolicy => PolicyChange);
names_revision!(ChangePolicy);
takes_conditions!(ChangePolicy: conditions);

impl ChangePolicy {
    /// Waits up to this long for the change to be [done](PolicyChange::done) or [stuck](PolicyChange::stuck). The wait
    /// fails with [`Error::Conflict`] if another request replaces this one.
    pub fn wait(mut self, wait: Duration) -> Self {
        self.wait = wait;
        self
    }

    async fn run(self) -> Result<PolicyChange, Error> {
        let Self { handle, object, which, conditions, policy, wait } = self;
        let (started, batch) = (Instant::now(), [(object.clone(), which, conditions)]);
        let mut change = queue(&handle, &policy, &batch).await?.remove(0)?;
        while !change.done && change.stuck.is_none() && started.elapsed() < wait {
            let pause = (started.elapsed() / 8).clamp(POLL_PAUSES.0, POLL_PAUSES.1);
            sleep(pause.min(wait.saturating_sub(started.elapsed()))).await;
            let request = v1::ShowPolicyChangeRequest {
                account: handle.account.to_string(),
                container: handle.container.to_string(),
                object: object.to_string(),
                version: change.version.0,
                policy: change.policy.to_string(),
            };
            let (metadata, route) = (&handle.metadata, handle.route());
            let state =
                call!(metadata, route, Read, MetadataClient::show_policy_change, request).await?;
            change = PolicyChange { queued: change.queued, ..PolicyChange::from_message(state)? };
        }
        Ok(change)
    }
}

/// Sends one request, and returns exactly one result for each version.
async fn queue(
    handle: &ContainerHandle,
    policy: &PolicyName,
    batch: &[(ObjectName, Which, Vec<Condition>)],
) -> Result<Vec<Result<PolicyChange, Error>>, Error> {
    let (metadata, route) = (&handle.metadata, handle.route());
    let item = |(object, which, conditions): &(ObjectName, Which, Vec<Condition>)| Item {
        object: object.to_string(),
        which: which_to(*which),
        conditions: conditions_to(conditions.clone()),
    };
    let request = v1::ChangePoliciesRequest {
        request_id: metadata.request_id(),
        account: handle.account.to_string(),
        container: handle.container.to_string(),
        policy: policy.to_string(),
        items: batch.iter().map(item).collect(),
    };
    let response = call!(metadata, route, Write, MetadataClient::change_policies, request).await?;
    check_count(batch.len(), response.outcomes.len())?;
    let outcome = |o: v1::change_policies_response::Outcome| match o.outcome {
        Some(Outcome::Change(change)) => PolicyChange::from_message(change),
        Some(Outcome::Failed(failure)) => Err(metadata.embedded_error(route, failure)),
        None => Err(Error::internal("the response lacks the result for an object")),
    };
    Ok(response.outcomes.into_iter().map(outcome).collect())
}
