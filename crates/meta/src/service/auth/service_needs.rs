//! Decides the actions of a call that concern no bucket.
//!
//! A native call that reads or changes users, identities or keys has a `cairn:` action of its own. It also needs the
//! actions that the IAM API or KMS has for the same effects, so that a policy holds whichever API a user takes.
//!
//! Those are the call's *equivalent* actions. For an operator, only a Deny rejects them. Other users may make some
//! administrative calls too, but only within their own account, and with an Allow for each equivalent action.

use super::{
    caller::{AuthorizedUser, denial},
    match_message,
    needs::Needs,
};
use crate::{consensus::partition::RequestError, node::Node};
use kvstore::Read;
use model::{
    AccountName, Action, Error, Identity, IdentityKind, IdentityName, KmsKey, Right, UserName,
    action::{IdentityVerb, Service},
};
use proto::{ResourceNames, convert::role_from, v1};
use s3::access::{ServiceRequest, arn, explain_service};
use state::{Failure, read};
use std::any::Any;
use transport::{Caller, denied};

/// Actions of IAM or KMS on one resource.
struct ServiceNeeds {
    actions: Vec<Action>,
    account: Option<AccountName>,
    /// The end of the ARN, or `*`.
    resource: String,
}

impl ServiceNeeds {
    fn on_account(account: Option<AccountName>, action: Action) -> Self {
        Self { actions: vec![action], account, resource: "*".to_owned() }
    }

    fn on_identity(identity: &Identity, actions: &[Action]) -> Self {
        Self {
            actions: actions.to_vec(),
            account: identity.name.account.clone(),
            resource: arn::resource(&identity.name, &identity.path),
        }
    }

    /// With `granted`, only a Deny rejects an action.
    fn check(&self, user: &AuthorizedUser, granted: bool) -> Result<(), Error> {
        let account = self.account.as_ref();
        let resource = self.resource.as_str();
        for &action in &self.actions {
            let request =
                ServiceRequest { context: user.context(), action, account, resource, granted };
            let decision = explain_service(&request);
            if !decision.is_allowed() {
                return Err(denial(action, decision));
            }
        }
        Ok(())
    }
}

/// Decides the RPC's own `cairn:` action, unless `needs` has it and it is decided with the bucket, and then the
/// equivalent actions.
pub(super) fn check_request(
    node: &Node,
    user: &AuthorizedUser,
    request: &dyn ResourceNames,
    needs: &Needs<'_>,
) -> Result<(), RequestError> {
    let Caller::User(claims) = &user.call.caller else { return Err(denied().into()) };
    let rpc = user.call.rpc;
    let message: &dyn Any = request;
    if let Some(check) = message.downcast_ref::<v1::CheckAccessRequest>() {
        return check_access_query(node, user, &claims.user, check);
    }
    let has_policies = user.resolved.caller.has_policies();
    if has_policies && rpc.action.is_of(Service::Cairn) && !needs.has(rpc.action) {
        user.check_not_denied(rpc.action, None, "*")?;
    }
    if needs.concerns_share_links {
        return Ok(());
    }
    if has_policies && message.is::<v1::SetAccountMirrorRequest>() {
        let text = "a mirror copies all objects and secret keys of an account, which no policy can \
                    limit: run this command as an operator without policies";
        return Err(Error::new(model::ErrorKind::Denied, model::Subject::Request, text).into());
    }
    let is_operator = claims.role.reach() >= Right::Cluster;
    // Some administrative RPCs are open to all users. Below the role operator, each equivalent action needs an Allow.
    let needs_allow = !is_operator && rpc.right == Right::Known && rpc.action.is_of(Service::Cairn);
    // An operator needs no Allow, but a Deny holds.
    let may_be_denied = is_operator && has_policies;
    if !needs_allow && !may_be_denied {
        return Ok(());
    }
    let view = node.directory().local_view();
    let equivalent = equivalent_needs(&*view, rpc.name, message)?;
    let is_in_own_account = |needs: &ServiceNeeds| {
        needs.account.is_some() && needs.account.as_ref() == claims.user.account()
    };
    let can_be_allowed = !equivalent.is_empty() && equivalent.iter().all(is_in_own_account);
    if needs_allow && !can_be_allowed {
        return Err(denied().into());
    }
    for needs in &equivalent {
        needs.check(user, is_operator)?;
    }
    Ok(())
}

/// A listing of identities has their policies, so the user must be allowed to read each.
pub(super) fn check_response(user: &AuthorizedUser, response: &dyn Any) -> Result<(), Error> {
    let Some(page) = response.downcast_ref::<v1::IdentityPage>() else { return Ok(()) };
    let Some(signer) = user.resolved.caller.signer() else { return Err(denied()) };
    let is_operator = signer.role.reach() >= Right::Cluster;
    let is_unrestricted = is_operator && !user.resolved.caller.has_policies();
    if user.call.rpc.name != "ListIdentities" || is_unrestricted {
        return Ok(());
    }
    for message in &page.identities {
        let mut identity = Identity::new(message.name.clone().unwrap_or_default().try_into()?);
        identity.path.clone_from(&message.path);
        needs_to_read(&identity).check(user, is_operator)?;
    }
    Ok(())
}

/// Decides whom a user may ask about with `CheckAccess`. Users may always ask about themselves. Another principal must
/// be in an account that the user reaches, and the user needs the role `admin` or an Allow.
fn check_access_query(
    node: &Node,
    user: &AuthorizedUser,
    name: &UserName,
    message: &v1::CheckAccessRequest,
) -> Result<(), RequestError> {
    let principal = IdentityName::try_from(message.principal.clone().unwrap_or_default())?;
    let reach = user.resolved.caller.signer().map_or(Right::Anyone, |signer| signer.role.reach());
    let reaches = |account: Option<&AccountName>| match account {
        _ if reach >= Right::Cluster => true,
        Some(account) if reach >= Right::Accounts => account.as_str() != model::SYSTEM_ACCOUNT,
        account => account.is_some() && account == name.account(),
    };
    let account = message.account.as_deref().map(str::parse::<AccountName>).transpose()?;
    if account.is_some() && !reaches(account.as_ref()) {
        return Err(denied().into());
    }
    let asks_about_self =
        principal == IdentityName::of_user(name) && user.call.origin.session.is_none();
    if asks_about_self {
        // The answer for another source address could reveal what a Deny hides from the user's real address.
        if message.source.is_some() {
            user.check_not_denied(user.call.rpc.action, None, "*")?;
        }
        return Ok(());
    }
    if !reaches(principal.account.as_ref()) {
        return Err(denied().into());
    }
    user.check_not_denied(user.call.rpc.action, None, "*")?;
    let identity = stored_or_empty(&*node.directory().local_view(), principal)?;
    let needs = ServiceNeeds::on_identity(&identity, &[Action::IamSimulatePrincipalPolicy]);
    Ok(needs.check(user, reach >= Right::Manage)?)
}

/// The stored identity, or an empty one with that name.
fn stored_or_empty(view: &dyn Read, name: IdentityName) -> Result<Identity, Failure> {
    Ok(read::find_identity(view, &name)?.unwrap_or_else(|| Identity::new(name)))
}

/// The actions that the IAM API, or KMS, has for the effects of a request.
fn equivalent_needs(
    view: &dyn Read,
    rpc: &str,
    message: &dyn Any,
) -> Result<Vec<ServiceNeeds>, Failure> {
    let on_user = |name: &UserName, actions: &[Action]| -> Result<_, Failure> {
        Ok(vec![ServiceNeeds::on_identity(
            &stored_or_empty(view, IdentityName::of_user(name))?,
            actions,
        )])
    };
    let on_key_owner = |key: &str, action: Action| -> Result<_, Failure> {
        match read::find_access_key(view, &key.parse()?)? {
            Some((found, _)) => on_user(&found.user, &[action]),
            None => Ok(vec![ServiceNeeds::on_account(None, action)]),
        }
    };
    let on_account = |account: Option<&str>, action: Action| -> Result<_, Failure> {
        Ok(vec![ServiceNeeds::on_account(account.map(str::parse).transpose()?, action)])
    };
    match_message!(message as m {
        IdentityName => {
            let name = IdentityName::try_from(m.clone())?;
            Ok(vec![match rpc {
                "ListIdentities" | "ListIdentityNames" => {
                    ServiceNeeds::on_account(name.account, IdentityVerb::List.on(name.kind))
                }
                "ListHolders" if name.kind == IdentityKind::Policy => {
                    ServiceNeeds::on_identity(&stored_or_empty(view, name)?, &[Action::IamListEntitiesForPolicy])
                }
                _ => needs_to_read(&stored_or_empty(view, name)?),
            }])
        },
        PutIdentityRequest => {
            let new = Identity::try_from(m.identity.clone().unwrap_or_default())?;
            needs_to_write(view, &new)
        },
        DeleteIdentityRequest => {
            let identity = stored_or_empty(view, m.name.clone().unwrap_or_default().try_into()?)?;
            Ok(vec![ServiceNeeds::on_identity(&identity, &[IdentityVerb::Delete.on(identity.name.kind)])])
        },
        PutUserRequest => {
            let actions = applying([
                (m.create, Action::IamCreateUser),
                (!m.create && role_from(m.role()).is_some(), Action::IamUpdateUser),
                (!m.create && m.key.is_some(), Action::IamUpdateLoginProfile),
            ]);
            on_user(&m.name.parse()?, &actions)
        },
        DeleteUserRequest => on_user(&m.name.parse()?, &[Action::IamDeleteUser]),
        UserRequest => on_user(&m.name.parse()?, &[Action::IamGetUser]),
        ListUsersRequest => on_account(m.account.as_deref(), Action::IamListUsers),
        CreateAccessKeyRequest => on_user(&m.user.parse()?, &[Action::IamCreateAccessKey]),
        SetSecretKeyRequest => on_user(&m.user.parse()?, &[Action::IamCreateAccessKey]),
        UpdateAccessKeyRequest => on_key_owner(&m.id, Action::IamUpdateAccessKey),
        DeleteAccessKeyRequest => on_key_owner(&m.id, Action::IamDeleteAccessKey),
        ListAccessKeysRequest => match &m.user {
            Some(user) => on_user(&user.parse()?, &[Action::IamListAccessKeys]),
            None => on_account(None, Action::IamListAccessKeys),
        },
        ListKmsKeysRequest => on_account(m.account.as_deref(), Action::KmsListKeys),
        DeleteKmsKeyRequest => Ok(vec![ServiceNeeds {
            actions: vec![Action::KmsDeleteKey],
            account: Some(m.account.parse()?),
            resource: format!("key/{}", m.name),
        }]),
        PutKmsKeyRequest => {
            let new = KmsKey::try_from(m.key.clone().unwrap_or_default())?;
            let name = model::KmsKeyRef::Name(new.name.clone());
            let old = read::find_kms_key(view, &new.account, &name)?;
            let actions = applying([
                (old.as_ref().is_none_or(|old| old.versions.len() < new.versions.len()), Action::KmsCreateKey),
                (old.as_ref().is_some_and(|old| !old.enabled && new.enabled), Action::KmsEnableKey),
                (old.as_ref().is_some_and(|old| old.enabled && !new.enabled), Action::KmsDisableKey),
            ]);
            Ok(vec![ServiceNeeds {
                actions,
                resource: format!("key/{}", new.name),
                account: Some(new.account),
            }])
        },
        _ => Ok(Vec::new()),
    })
}

/// The actions whose condition holds.
fn applying<const N: usize>(actions: [(bool, Action); N]) -> Vec<Action> {
    actions.into_iter().filter_map(|(applies, action)| applies.then_some(action)).collect()
}

/// A native call returns the whole identity, for which the IAM API has several calls.
fn needs_to_read(identity: &Identity) -> ServiceNeeds {
    let kind = identity.name.kind;
    let has_policies =
        matches!(kind, IdentityKind::User | IdentityKind::Group | IdentityKind::Role);
    let mut actions = vec![IdentityVerb::Get.on(kind)];
    actions.extend(applying([
        (has_policies, IdentityVerb::GetInline.on(kind)),
        (has_policies, IdentityVerb::ListAttached.on(kind)),
        (kind == IdentityKind::User, Action::IamListGroupsForUser),
        (kind == IdentityKind::Policy, Action::IamGetPolicyVersion),
    ]));
    ServiceNeeds::on_identity(identity, &actions)
}

/// The actions of IAM that turn an identity into `new`, apart from those on its groups.
fn changing_actions(old: &Identity, new: &Identity, is_new: bool) -> Vec<Action> {
    let kind = new.name.kind;
    let puts_inline =
        new.inline_policies.iter().any(|(name, text)| old.inline_policies.get(name) != Some(text));
    let deletes_inline =
        old.inline_policies.keys().any(|name| !new.inline_policies.contains_key(name));
    let mut actions = applying([
        (!new.policies.is_subset(&old.policies), IdentityVerb::Attach.on(kind)),
        (!old.policies.is_subset(&new.policies), IdentityVerb::Detach.on(kind)),
        (puts_inline, IdentityVerb::PutInline.on(kind)),
        (deletes_inline, IdentityVerb::DeleteInline.on(kind)),
    ]);
    if is_new {
        actions.push(IdentityVerb::Create.on(kind));
    } else {
        actions.extend(updating_actions(old, new));
    }
    actions
}

/// The further actions that changing an existing identity needs. For a new identity, the action that creates it covers
/// all these fields.
fn updating_actions(old: &Identity, new: &Identity) -> Vec<Action> {
    let kind = new.name.kind;
    let changes_settings = old.base_role != new.base_role
        || old.max_session_seconds != new.max_session_seconds
        || old.limits != new.limits
        || old.key_limits != new.key_limits
        || old.path != new.path
        || old.description != new.description
        || old.thumbprints != new.thumbprints
        || old.login_profile != new.login_profile
        || old.session_generation != new.session_generation;
    let sets_tag = new.tags.iter().any(|(key, value)| old.tags.get(key) != Some(value));
    let removes_tag = old.tags.keys().any(|key| !new.tags.contains_key(key));
    let removes_audience = old.audiences.iter().any(|audience| !new.audiences.contains(audience));
    let deletes_version = old.versions.keys().any(|id| !new.versions.contains_key(id));
    applying([
        (changes_settings, IdentityVerb::Update.on(kind)),
        (sets_tag, IdentityVerb::Tag.on(kind)),
        (removes_tag, IdentityVerb::Untag.on(kind)),
        (old.trust_policy != new.trust_policy, Action::IamUpdateAssumeRolePolicy),
        (old.versions != new.versions, Action::IamCreatePolicyVersion),
        (old.default_version != new.default_version, Action::IamSetDefaultPolicyVersion),
        (old.audiences != new.audiences, Action::IamAddClientIDToOpenIDConnectProvider),
        (removes_audience, Action::IamRemoveClientIDFromOpenIDConnectProvider),
        (old.thumbprints != new.thumbprints, Action::IamUpdateOpenIDConnectProviderThumbprint),
        (deletes_version, Action::IamDeletePolicyVersion),
    ])
}

/// The actions that storing `new` needs: on the identity, and on each group that it joins or leaves.
fn needs_to_write(view: &dyn Read, new: &Identity) -> Result<Vec<ServiceNeeds>, Failure> {
    let old = read::find_identity(view, &new.name)?;
    let is_new = old.is_none();
    let old = old.unwrap_or_else(|| Identity::new(new.name.clone()));
    let actions = changing_actions(&old, new, is_new);
    let mut needs = vec![ServiceNeeds::on_identity(if is_new { new } else { &old }, &actions)];
    for group in old.groups.symmetric_difference(&new.groups) {
        let action = if new.groups.contains(group) {
            Action::IamAddUserToGroup
        } else {
            Action::IamRemoveUserFromGroup
        };
        let group = stored_or_empty(view, new.name.sibling(IdentityKind::Group, group))?;
        needs.push(ServiceNeeds::on_identity(&group, &[action]));
    }
    Ok(needs)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_change_needs_the_action_that_the_iam_api_has_for_it() {
        let bare =
            Identity::new(IdentityName::new(None, IdentityKind::Provider, "sso.example.com"));
        let mut full = bare.clone();
        full.audiences.extend(["app".to_owned()]);
        full.thumbprints.extend(["a".repeat(40)]);
        let removal = changing_actions(&full, &bare, false);
        assert!(removal.contains(&Action::IamRemoveClientIDFromOpenIDConnectProvider));
        assert!(removal.contains(&Action::IamUpdateOpenIDConnectProviderThumbprint));
        let addition = changing_actions(&bare, &full, false);
        assert!(!addition.contains(&Action::IamRemoveClientIDFromOpenIDConnectProvider));
        assert_eq!(changing_actions(&full, &full, false), []);
    }
}
