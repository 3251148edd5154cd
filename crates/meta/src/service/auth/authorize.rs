//! Decides a user's call. Policies are evaluated here and never in the state machine, whose replay must not depend on
//! a parser.
//!
//! A user's *base role*, such as reader or admin, gives rights without any policy. `Right`s are ordered, and a role's
//! `reach` is its highest right. `Needs` lists the policy actions that the call requires.
//!
//! The decision has two steps: `resource` finds the account and the bucket, and checks that the user may reach that
//! account. `authorize` then decides the actions.

mod access_key;
mod bucket;
mod encryption_keys;
mod foreign;
mod key_reads;
mod key_writes;
mod redirects;
mod response;

use super::{
    caller::{AuthorizedUser, DeniedItems, denial},
    encryption,
    needs::{Need, Needs, Scope},
    rights::check_account,
    rights_cache::RightsCache,
    service_needs,
};
use crate::{consensus::partition::RequestError, node::Node};
use bucket::{BucketDecider, BucketView};
use model::{AccountName, Action, ContainerId, ContainerName, Error, Right, action::Service};
use proto::{ResourceNames, v1};
use std::{any::Any, collections::BTreeMap, sync::Arc, time::Duration};
use transport::{AdmittedCall, Claims, SupervisedCall, denied};

/// The RPCs on a container that the directory's leader serves.
const SERVED_BY_DIRECTORY: [&str; 3] = ["GetDataKey", "GenerateDataKey", "CreateShareLink"];

/// A user's call, with all that its authorization reads.
pub(super) struct UserCall<'a> {
    pub(super) node: &'a Node,
    pub(super) cache: &'a RightsCache,
    pub(super) call: &'a Arc<SupervisedCall>,
    pub(super) claims: &'a Claims,
    pub(super) request: &'a dyn ResourceNames,
    pub(super) needs: &'a Needs<'a>,
}

/// The account and the bucket that the actions of a call concern.
pub(super) struct CallResource {
    pub(super) account: AccountName,
    /// `None` for a call on the account itself.
    bucket: Option<ContainerName>,
}

/// The buckets that a call's actions concern besides the request's own, by name.
type OtherBuckets<'a> = BTreeMap<&'a str, BucketView>;

/// Which replica of a bucket's partition may decide a call.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Replica {
    /// A follower redirects the call, as its handler would.
    Leader,
    Any,
}

impl<'a> UserCall<'a> {
    /// Confines the caller to an account, and returns the call's resource; `None` if no action concerns an account or
    /// a bucket. Nothing of another account is looked up before this, so a denial does not reveal what exists.
    pub(super) async fn resource(&self) -> Result<Option<CallResource>, RequestError> {
        if self.needs.concerns_share_links {
            return Ok(None);
        }
        let right = self.call.rpc.right;
        let reach = self.claims.admitted_right();
        // For some calls, no Allow of a policy can replace the base role.
        if self.needs.base_role && reach < right {
            return Err(denied().into());
        }
        let admitted = AdmittedCall { caller: self.call.caller.clone(), right };
        let message: &dyn Any = self.request;
        if let Some(request) = message.downcast_ref::<v1::ContainerRequest>()
            && !request.id.is_empty()
        {
            // The request names its container by id, so only the container's record tells the account.
            let id = ContainerId::try_from(&request.id[..])?;
            let view = self.node.partition_for_container(&id)?.linearizable_view().await?;
            let found = match state::read::show_container(&*view, &id) {
                // A missing container must look like one of another account.
                Err(state::Failure::Rejected(_))
                    if reach < Right::Accounts || self.claims.access_key.is_some() =>
                {
                    return Err(denied().into());
                }
                found => found?,
            };
            admitted.check(&found.account)?;
            access_key::check_names(
                self.claims,
                Some(found.account.as_str()),
                Some(found.name.as_str()),
            )?;
            return Ok(Some(CallResource { account: found.account, bucket: Some(found.name) }));
        }
        access_key::check_names(self.claims, self.request.account(), self.request.container())?;
        check_account(&admitted, reach, self.request.account())?;
        if self.needs.actions.is_empty() && !self.shows_properties() {
            return Ok(None);
        }
        let account = self.request.account().unwrap_or_default().parse()?;
        let bucket = self.request.container().map(str::parse).transpose()?;
        Ok(Some(CallResource { account, bucket }))
    }

    /// Decides the call from replicas that have all changes older than `max_age`.
    pub(super) async fn authorize(
        &self,
        resource: Option<&CallResource>,
        max_age: Duration,
    ) -> Result<AuthorizedUser, RequestError> {
        let Some(CallResource { account, bucket: name }) = resource else {
            return self.resolve_user(max_age).await;
        };
        let is_served_by_directory = SERVED_BY_DIRECTORY.contains(&self.call.rpc.name);
        let replica = if is_served_by_directory { Replica::Any } else { Replica::Leader };
        let bucket = match name.clone() {
            Some(name) if is_served_by_directory => {
                Box::pin(self.bucket_in_any_set(account, name, max_age)).await?
            }
            name => self.local_bucket(account, name, replica, max_age).await?,
        };
        let mut other_buckets = OtherBuckets::new();
        for need in &self.needs.actions {
            if let Some(other) = need.bucket
                && !other_buckets.contains_key(other)
            {
                let view =
                    Box::pin(self.bucket_in_any_set(account, other.parse()?, max_age)).await?;
                other_buckets.insert(other, view);
            }
        }
        let user = self.resolve_user(max_age).await?;
        let decider = self.decider(&user, account, &bucket);

        // A policy may demand encryption too. The error of the bucket's settings comes before that denial, because the
        // client library reacts to it by encrypting. Only a user who may write to the bucket gets that error.
        if self.needs.stores_data
            && let Some(name) = name
        {
            decider.check(&Need::new(self.call.rpc.action, Scope::Any))?;
            let new_encryption = self.needs.data.encryption.as_ref();
            encryption::check_settings(name.as_str(), &bucket.settings, new_encryption)?;
        }
        let denied_items = self.check_actions(&decider, &other_buckets)?;
        decider.check_key_write()?;
        decider.check_redirects(self.request)?;
        self.check_public_access_block(&bucket)?;
        self.check_encryption_keys(&user, account).await?;

        let sees_grants = self.shows_properties()
            && decider.check(&Need::new(Action::GetBucketAcl, Scope::Bucket)).is_ok();
        let depends_on_object = decider.has_access_key()
            || s3::access::needs_object_tags(&user.context(), &bucket.settings);
        Ok(AuthorizedUser { sees_grants, denied_items, depends_on_object, ..user })
    }

    fn decider(
        &self,
        user: &'a AuthorizedUser,
        account: &'a AccountName,
        bucket: &'a BucketView,
    ) -> BucketDecider<'a> {
        let reach = self.claims.admitted_right();
        BucketDecider { node: self.node, user, reach, needs: self.needs, account, bucket }
    }

    /// Decides each action of the call. A request for many objects fails only if all its items are denied. Otherwise
    /// the denied items are returned.
    fn check_actions(
        &self,
        decider: &BucketDecider<'_>,
        other_buckets: &OtherBuckets<'_>,
    ) -> Result<DeniedItems, Error> {
        let mut denied_items = DeniedItems::new();
        let without_data = Needs::default();
        for need in &self.needs.actions {
            let bucket = match need.bucket {
                Some(other) => &other_buckets[other],
                None => decider.bucket,
            };
            let needs = if need.is_on_source { &without_data } else { self.needs };
            let decision = BucketDecider { bucket, needs, ..*decider }.check(need);
            if let Err(error) = decision {
                let Some(item) = need.item else { return Err(error) };
                denied_items.entry(item).or_insert(error);
            }
        }
        let is_denied =
            |need: &Need<'_>| need.item.is_some_and(|item| denied_items.contains_key(&item));
        if let Some(first_error) = denied_items.values().next()
            && self.needs.actions.iter().all(is_denied)
        {
            return Err(first_error.clone());
        }
        Ok(denied_items)
    }

    /// Rejects opening the bucket to anonymous callers, if its public access block forbids that.
    fn check_public_access_block(&self, bucket: &BucketView) -> Result<(), Error> {
        if self.needs.publishes && bucket.settings.public_access_block().block_acls {
            let reason = "the grant is public, and BlockPublicAcls is set";
            return Err(denial(Action::PutBucketAcl, reason));
        }
        Ok(())
    }

    /// Whether the response has properties, which may include Swift's grants. The decision then also says whether the
    /// user may see those.
    fn shows_properties(&self) -> bool {
        matches!(self.call.rpc.name, "ShowAccount" | "ShowContainer")
    }

    /// Resolves the caller, and makes the checks that concern no bucket.
    async fn resolve_user(&self, max_age: Duration) -> Result<AuthorizedUser, RequestError> {
        let rpc = self.call.rpc;
        let session = self.call.origin.session.as_ref();
        let resolved = self.cache.user(self.node, self.claims, session, max_age).await?;
        let user = AuthorizedUser::new(self.call.clone(), resolved, self.node.time() / 1_000_000);
        access_key::check_limits(&user)?;
        let has_session = user.resolved.caller.session().is_some();
        // Only the base role allows this call, and a session or access key with a policy has less than its base role.
        if self.needs.base_role && user.resolved.caller.is_narrowed() {
            let holder = if has_session { "session" } else { "access key" };
            let reason = format!("the {holder}'s policy does not allow it");
            return Err(denial(rpc.action, reason).into());
        }
        // Below the role operator, the RPCs with an action of IAM manage the user's own access keys.
        let is_operator = self.claims.role.reach() >= Right::Cluster;
        if rpc.action.is_of(Service::Iam) && !is_operator {
            if has_session {
                return Err(denial(rpc.action, "a session has no access keys").into());
            }
            if user.resolved.has_limited_parent && rpc.effect == proto::Effect::Rights {
                let reason = "an access key with an expiry or limits cannot change access keys";
                return Err(denial(rpc.action, reason).into());
            }
            user.check_not_denied(rpc.action, self.claims.user.account(), &user.resolved.resource)?;
        }
        service_needs::check_request(self.node, &user, self.request, self.needs)?;
        Ok(user)
    }

    /// Reads a bucket from the local replica. Without a `name`, reads the account's partition.
    async fn local_bucket(
        &self,
        account: &AccountName,
        name: Option<ContainerName>,
        replica: Replica,
        max_age: Duration,
    ) -> Result<BucketView, RequestError> {
        let name = name.map(|name| (ContainerId::of(account, &name), name));
        let slot = match &name {
            Some((id, _)) => id.slot(),
            None => account.slot(),
        };
        let partition = self.node.partition_for_slot(slot)?;
        if replica == Replica::Leader {
            partition.check_is_leader()?;
        }
        self.cache.confirm(self.node, partition, max_age).await?;
        let view = partition.local_view();
        let settings = match &name {
            Some((id, _)) => self.cache.bucket(&*view, id)?,
            None => self.cache.no_settings.clone(),
        };
        Ok(BucketView { name, settings, view })
    }
}
