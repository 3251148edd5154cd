//! `CheckAccess`: decides a request without making it, with the code and the records that the APIs use.
//!
//! The *asker* calls `CheckAccess`, and the *principal* is the user or IAM role whose request is decided. A user's
//! *base role*, such as reader or admin, gives rights without any policy. `Right`s are ordered, and a role's `reach` is
//! its highest right.

mod api_rules;
mod bucket;

use super::{caller::AuthorizedUser, rights_cache::RightsCache};
use crate::{consensus::partition::RequestError, service::Services};
use api_rules::cluster_right;
use kvstore::Read;
use model::{
    AccessKey, AccountName, Action, Error, Identity, IdentityKind, IdentityName, Protocol, Right,
    Session, Subject,
    action::{Resource, Service, Verb},
};
use proto::v1;
use s3::access::{
    self, AssumeRequest, ConditionContext, Decision, ParsedPrincipal, S3Caller, ServiceRequest, arn,
};
use state::read;
use std::sync::Arc;
use tonic::Request;

/// The `RoleSessionName` that conditions see.
const SESSION_NAME: &str = "check";

/// The caller of `CheckAccess`.
pub(crate) struct Asker {
    /// `None` for a holder of the cluster secret.
    user: Option<AuthorizedUser>,
    /// The node's cache, so that a user's questions share the parsed policies.
    cache: Arc<RightsCache>,
}

pub(crate) fn asker<T>(request: &Request<T>) -> Asker {
    let extensions = request.extensions();
    Asker { user: extensions.get().cloned(), cache: extensions.get().cloned().unwrap_or_default() }
}

impl Asker {
    /// The highest right of the asker's base role.
    fn reach(&self) -> Right {
        let Some(user) = &self.user else { return Right::Daemon };
        user.resolved.caller.signer().map_or(Right::Anyone, |signer| signer.role.reach())
    }
}

fn denied_because(cause: &str) -> v1::CheckAccessResponse {
    v1::CheckAccessResponse { reason: format!("denied because {cause}"), ..Default::default() }
}

fn response(decision: Decision<'_>) -> v1::CheckAccessResponse {
    v1::CheckAccessResponse {
        allowed: decision.is_allowed(),
        reason: decision.to_string(),
        ..Default::default()
    }
}

impl Services {
    pub(crate) async fn check_access(
        &self,
        message: v1::CheckAccessRequest,
        asker: Asker,
    ) -> Result<v1::CheckAccessResponse, RequestError> {
        let action = access::known_action(&message.action).ok_or_else(|| {
            Error::invalid(format!(
                "unknown action \"{:.100}\"; write one like s3:GetObject",
                message.action
            ))
        })?;
        let protocol = parse_protocol(&message.protocol)?;
        let source = message.source.as_deref().map(str::parse).transpose();
        let source = source.map_err(|_| Error::invalid("the source is not an IP address"))?;
        let account = message.account.as_deref().map(str::parse::<AccountName>).transpose()?;
        let name = IdentityName::try_from(message.principal.clone().unwrap_or_default())?;

        let view = self.node.directory().linearizable_view().await?;
        let Some(principal) = asker.cache.parsed_principal(&self.node, &name)? else {
            return Err(no_principal(&*view, &name).into());
        };
        let key = message.key.as_deref().map(|id| find_key(&*view, &name, id)).transpose()?;
        let now = self.node.time() / 1_000_000;
        if let Some(suspension) = principal.identity.suspension {
            return Ok(denied_because(suspension.reason()));
        }
        if let Some(cause) = key.as_ref().and_then(|key| key.denial(now)) {
            return Ok(denied_because(cause));
        }
        if key.is_some() && protocol != Protocol::S3 {
            return Ok(denied_because("access keys work only with S3"));
        }
        let is_role = name.kind == IdentityKind::Role;
        let session = is_role.then(|| simulated_session(&principal, &message));
        if session.is_some() && matches!(protocol, Protocol::Swift | Protocol::Native) {
            return Ok(denied_because("IAM roles work only with S3 and the console"));
        }
        let parse = |text: &str| asker.cache.parsed_policy(&name, text);
        let caller =
            S3Caller::with_shared_policies(&principal, key.as_ref(), session.as_ref(), &parse)?;
        let mut context =
            ConditionContext::new(&caller, protocol, source, !message.plain_http, now);
        context.tls_version = context.secure.then_some(model::iam::TlsVersion::V1_3);
        let resource = message.resource.as_deref();
        let is_in_account = action.rules().resource != Resource::Service;
        if is_in_account {
            drop(view);
            return self.check_in_account(context, action, account, resource, &asker).await;
        }
        let account = account.as_ref().or(name.account.as_ref());
        check_service(&*view, context, action, account, resource)
    }
}

fn parse_protocol(name: &str) -> Result<Protocol, Error> {
    [Protocol::S3, Protocol::Swift, Protocol::Console, Protocol::Native]
        .into_iter()
        .find(|protocol| protocol.as_str() == name)
        .ok_or_else(|| Error::invalid("the protocol must be s3, swift, console or native"))
}

fn no_principal(view: &dyn Read, name: &IdentityName) -> Error {
    let role = name.sibling(IdentityKind::Role, &name.name);
    let hint = if matches!(read::find_identity(view, &role), Ok(Some(_))) {
        "; for the IAM role of that name, add --role"
    } else if name.account.is_none() {
        "; write a name in an account as account:name"
    } else {
        ""
    };
    Error::not_found(Subject::User, format!("there is no {} {name}{hint}", name.kind))
}

fn find_key(view: &dyn Read, user: &IdentityName, id: &str) -> Result<AccessKey, RequestError> {
    match read::find_access_key(view, &id.parse()?)? {
        Some((found, _)) if IdentityName::of_user(&found.user) == *user => Ok(found),
        _ => Err(Error::not_found(Subject::User, format!("{user} has no access key {id}")).into()),
    }
}

/// The session that a caller would get by assuming `role`, with the claims that the question gives.
fn simulated_session(role: &ParsedPrincipal, message: &v1::CheckAccessRequest) -> Session {
    Session {
        principal: role.identity.name.clone(),
        identity_id: role.identity.id,
        session_generation: role.identity.session_generation,
        cluster_generation: role.cluster_generation,
        parent_key: None,
        parent_generation: 0,
        name: SESSION_NAME.to_owned(),
        subject: SESSION_NAME.to_owned(),
        issuer: None,
        claims: message
            .claims
            .iter()
            .map(|claim| (claim.name.clone(), claim.values.clone()))
            .collect(),
        policy: None,
        issued: 0,
        expires: u64::MAX,
    }
}

/// Decides an action that concerns no bucket. Each kind of action has its rule, and a Deny always holds:
///
/// - A `cairn:` action, which administers the cluster, needs a base role that is high enough.
/// - Assuming a role is decided with that role's trust policy.
/// - An action of IAM needs an Allow, except for operators and for users who manage their own access keys.
/// - Any other action of STS or KMS needs no Allow within the principal's account.
fn check_service(
    view: &dyn Read,
    context: ConditionContext<'_>,
    action: Action,
    account: Option<&AccountName>,
    resource: Option<&str>,
) -> Result<v1::CheckAccessResponse, RequestError> {
    let reach = context.caller.signer().map_or(Right::Anyone, |signer| signer.role.reach());
    let is_native = matches!(context.protocol, Protocol::Native | Protocol::Console);
    if action.is_of(Service::Cairn) {
        let needed_right = cluster_right(action);
        if !is_native {
            return Ok(api_rules::no_request(context.protocol, action));
        }
        let is_viewer = context.caller.is_viewer();
        if reach < needed_right && !(is_viewer && api_rules::is_open_to_viewers(action)) {
            return Ok(api_rules::needs_role(needed_right));
        }
        let request =
            ServiceRequest { context, action, account: None, resource: "*", granted: true };
        return Ok(response(access::explain_service(&request)));
    }
    if context.protocol == Protocol::Swift && !action.is_of(Service::Kms) {
        return Ok(api_rules::no_request(context.protocol, action));
    }
    if action == Action::StsAssumeRoleWithWebIdentity {
        return Err(
            Error::invalid(format!("{action} depends on a token, not on a user or role")).into()
        );
    }
    let mut resource = resource.unwrap_or("*").to_owned();
    let is_kind_and_name = resource.contains('/') && !resource.starts_with("arn:");
    if resource != "*" && !is_kind_and_name {
        return Err(
            Error::invalid("expected a resource like user/NAME, role/NAME or key/NAME").into()
        );
    }
    let mut is_on_caller = false;
    if let Some(parts) = arn::IdentityArn::parse(&format!("arn:aws:iam:::{resource}")) {
        let name = IdentityName::new(account.cloned(), parts.kind, parts.name);
        let stored: Option<Identity> = read::find_identity(view, &name)?;
        if action == Action::StsAssumeRole && name.kind == IdentityKind::Role {
            let missing = || Error::not_found(Subject::User, format!("there is no role {name}"));
            return Ok(check_assume_role(context, &stored.ok_or_else(missing)?));
        }
        if let Some(stored) = stored {
            // Policies match the ARN with the identity's path, which the question need not give.
            resource = arn::resource(&name, &stored.path);
        }
        is_on_caller = name.user_name().as_ref() == context.caller.user();
    }
    let is_own_account = account.is_none_or(|owner| context.caller.account_in(owner) == account);
    let is_operator = reach >= Right::Cluster;
    let manages_own_keys = is_native && is_on_caller && api_rules::KEY_ACTIONS.contains(&action);
    let is_iam = action.is_of(Service::Iam);
    // Whether the action needs no Allow.
    let granted = if is_iam { is_operator || manages_own_keys } else { is_own_account };

    // In the native API, an Allow lets a user read identities, but not change them.
    let only_reads =
        action.rules().verb == Verb::Read && action != Action::IamSimulatePrincipalPolicy;
    if is_iam && context.protocol == Protocol::Native && !granted && !only_reads {
        return Ok(api_rules::needs_role(Right::Cluster));
    }
    let request = ServiceRequest { context, action, account, resource: &resource, granted };
    Ok(response(access::explain_service(&request)))
}

fn check_assume_role(context: ConditionContext<'_>, role: &Identity) -> v1::CheckAccessResponse {
    let request = AssumeRequest {
        context,
        role,
        session_name: SESSION_NAME,
        external_id: None,
        web_identity: None,
    };
    response(access::explain_assume(&request))
}
