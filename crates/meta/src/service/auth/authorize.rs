//! Decides a user's call. Policies are evaluated here and never in the state machine, whose replay must not depend on
//! a parser.

mod bucket;
mod foreign;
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
use model::{
    AccountName, Action, ContainerId, ContainerName, PoliciesBind, Right, action::Service,
};
use proto::{ResourceNames, v1};
use std::{any::Any, collections::BTreeMap, sync::Arc, time::Duration};
use transport::{AdmittedCall, Claims, SupervisedCall, denied};

/// The RPCs on a container that the directory's leader serves.
const SERVED_BY_DIRECTORY: [&str; 2] = ["GetDataKey", "GenerateDataKey"];

/// A user's call, with all that its authorization reads.
pub(super) struct UserCall<'a> {
    pub(super) node: &'a Node,
    pub(super) cache: &'a RightsCache,
    pub(super) call: &'a Arc<SupervisedCall>,
    pub(super) claims: &'a Claims,
    pub(super) request: &'a dyn ResourceNames,
    pub(super) needs: &'a Needs<'a>,
}

impl UserCall<'_> {
    /// Confines the caller to an account, and returns the account and the bucket that the call's actions concern.
    /// Nothing of another account is looked up before this, so a denial does not reveal what exists.
    pub(super) async fn resource(
        &self,
    ) -> Result<Option<(AccountName, Option<ContainerName>)>, RequestError> {
        let (right, reach) = (self.call.rpc.right, self.claims.role.reach());
        if self.needs.base_role && reach < right {
            return Err(denied().into());
        }
        let admitted = AdmittedCall { caller: self.call.caller.clone(), right };
        let message: &dyn Any = self.request;
        if let Some(by_id) =
            message.downcast_ref::<v1::ContainerRequest>().filter(|m| !m.id.is_empty())
        {
            let id = ContainerId::try_from(&by_id.id[..])?;
            let view = self.node.partition_for_container(&id)?.linearizable_view().await?;
            let found = match state::read::show_container(&*view, &id) {
                Err(state::Failure::Rejected(_)) if reach < Right::Accounts => {
                    return Err(denied().into());
                }
                found => found?,
            };
            admitted.check(&found.account)?;
            return Ok(Some((found.account, Some(found.name))));
        }
        check_account(&admitted, reach, self.request.account())?;
        if self.needs.actions.is_empty() && !self.shows_properties() {
            return Ok(None);
        }
        let account = self.request.account().unwrap_or_default().parse()?;
        Ok(Some((account, self.request.container().map(str::parse).transpose()?)))
    }

    /// Decides the call from replicas that have all changes older than `max_age`.
    pub(super) async fn authorize(
        &self,
        resource: Option<&(AccountName, Option<ContainerName>)>,
        max_age: Duration,
    ) -> Result<AuthorizedUser, RequestError> {
        let Some((account, name)) = resource else { return self.user(max_age).await };
        let must_lead = !SERVED_BY_DIRECTORY.contains(&self.call.rpc.name);
        let bucket = match name.clone() {
            Some(name) if !must_lead => {
                Box::pin(self.bucket_in_any_set(account, name, max_age)).await?
            }
            name => self.bucket(account, name, must_lead, max_age).await?,
        };
        let mut others = BTreeMap::new();
        for need in &self.needs.actions {
            if let Some(other) = need.bucket.filter(|other| !others.contains_key(other)) {
                others.insert(
                    other,
                    Box::pin(self.bucket_in_any_set(account, other.parse()?, max_age)).await?,
                );
            }
        }
        let mut user = self.user(max_age).await?;
        let reach = self.claims.role.reach();
        let decider = |bucket| BucketDecider {
            node: self.node,
            user: &user,
            reach,
            needs: self.needs,
            account,
            bucket,
        };

        // A policy may demand encryption too. This error comes first, because the library reacts to it.
        if let (true, Some(name)) = (self.needs.stores_data, name) {
            decider(&bucket).check(&Need::new(self.call.rpc.action, Scope::Any))?;
            encryption::check_settings(
                name.as_str(),
                &bucket.settings,
                self.needs.data.encryption.as_ref(),
            )?;
        }
        let mut denied_items = DeniedItems::new();
        for need in &self.needs.actions {
            let bucket = need.bucket.map_or(&bucket, |other| &others[other]);
            if let Err(error) = decider(bucket).check(need) {
                let Some(item) = need.item else { return Err(error.into()) };
                denied_items.entry(item).or_insert(error);
            }
        }
        let is_denied =
            |need: &Need<'_>| need.item.is_some_and(|item| denied_items.contains_key(&item));
        if let Some(error) =
            denied_items.values().next().filter(|_| self.needs.actions.iter().all(is_denied))
        {
            return Err(error.clone().into());
        }
        decider(&bucket).check_redirects(self.request)?;
        if self.needs.publishes
            && user.resolved.bind == PoliciesBind::All
            && bucket.settings.public_access_block().block_acls
        {
            return Err(denial(
                Action::PutBucketAcl,
                "the grant is public, and BlockPublicAcls is set",
            )
            .into());
        }
        if let Some(encryption) = &self.needs.data.encryption {
            if let Some(own) = self.claims.user.account() {
                encryption::check_owner(encryption, own)?;
            }
            encryption::check_readable(encryption, account)?;
        }
        if self.needs.decrypts {
            self.check_all_keys(&user, account)?;
        }
        let sees_grants = self.shows_properties()
            && decider(&bucket).check(&Need::new(Action::GetBucketAcl, Scope::Bucket)).is_ok();
        user.depends_on_tags = s3::access::needs_object_tags(&user.context(), &bucket.settings);
        Ok(AuthorizedUser { sees_grants, denied_items, ..user })
    }

    /// Rejects a user whom a policy denies decrypting with one of the account's KMS keys.
    fn check_all_keys(
        &self,
        user: &AuthorizedUser,
        account: &AccountName,
    ) -> Result<(), RequestError> {
        let check = |key: &str| {
            user.check_not_denied(Action::KmsDecrypt, Some(account), &format!("key/{key}"))
        };
        let (view, mut after) = (self.node.directory().local_view(), None);
        loop {
            let (mut keys, more) =
                state::read::list_kms_keys(&*view, Some(account), after.as_ref())?;
            keys.iter().try_for_each(|key| check(&key.name))?;
            if !more {
                // This name stands for the keys that are created later.
                return Ok(check("*")?);
            }
            after = keys.pop();
        }
    }

    fn shows_properties(&self) -> bool {
        matches!(self.call.rpc.name, "ShowAccount" | "ShowContainer")
    }

    /// Resolves the caller, and makes the checks that concern no bucket.
    async fn user(&self, max_age: Duration) -> Result<AuthorizedUser, RequestError> {
        let (rpc, session) = (self.call.rpc, self.call.origin.session.as_ref());
        let resolved = self.cache.user(self.node, self.claims, session, max_age).await?;
        let user = AuthorizedUser::new(self.call.clone(), resolved, self.node.time() / 1_000_000);
        if self.needs.base_role && user.resolved.caller.is_narrowed() {
            return Err(denial(rpc.action, "the session's policy does not allow it").into());
        }
        if rpc.action.is_of(Service::Iam) && self.claims.role.reach() < Right::Cluster {
            if session.is_some() {
                return Err(denial(rpc.action, "a session has no access keys").into());
            }
            user.check_not_denied(rpc.action, self.claims.user.account(), &user.resolved.resource)?;
        }
        service_needs::check_request(self.node, &user, self.request, self.needs)?;
        Ok(user)
    }

    /// Reads a bucket, or an account without one, from the local replica. With `must_lead`, redirects the call as its
    /// handler would.
    async fn bucket(
        &self,
        account: &AccountName,
        name: Option<ContainerName>,
        must_lead: bool,
        max_age: Duration,
    ) -> Result<BucketView, RequestError> {
        let name = name.map(|name| (ContainerId::of(account, &name), name));
        let slot = name.as_ref().map_or_else(|| account.slot(), |(id, _)| id.slot());
        let partition = self.node.partition_for_slot(slot)?;
        if must_lead {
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
