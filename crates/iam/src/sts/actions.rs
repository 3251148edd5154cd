//! The calls of STS: their parameters and their responses.

use crate::{
    call::QueryCall,
    sts::assume::{self, DEFAULT_SECONDS, MAX_NAME_BYTES, SessionRequest},
};
use gateway::{
    Gateway,
    objects::cluster_access::ClusterAccess,
    s3::error::{Result, S3Error},
};
use model::{AccountNumber, Action, IdentityKind, IdentityName, Session};
use s3::{
    Code,
    access::{Policy, ServiceRequest, arn},
    iam::{Parameters, render::unique_id},
    signature::unknown_key,
    sts::WebToken,
    time,
    xml::lossy,
};

// AWS's limits.
const MIN_SECONDS: u32 = 900;
const MAX_ROLE_SECONDS: u32 = 12 * 3600;
const MAX_USER_SECONDS: u32 = Session::MAX_SECONDS as u32;
const MAX_POLICY_BYTES: usize = 2048;

/// AWS's clients demand a role. MinIO's users give this one to get their own rights.
const PLACEHOLDER_ARN: &str = "arn:xxx:xxx:xxx:xxxx";

/// Serves a call.
pub async fn run(call: &mut QueryCall<'_>) -> Result<()> {
    let mut request = SessionRequest::default();
    let session = match call.action {
        Action::StsAssumeRole => Box::pin(assume_role(call, &mut request)).await,
        Action::StsAssumeRoleWithWebIdentity => {
            Box::pin(assume_with_token(call, &mut request)).await
        }
        Action::StsGetSessionToken => {
            let seconds =
                call.parameters.number("DurationSeconds", MIN_SECONDS..=MAX_USER_SECONDS)?;
            request.seconds = seconds.or(Some(MAX_ROLE_SECONDS));
            call.parameters.finish()?;
            Box::pin(own_session(call, &mut request)).await
        }
        _ => return caller_identity(call).await,
    };
    call.reason = request.denial;
    let session = session?;
    let key = assume::temporary_key(call.gateway, &session).await?;
    call.target = Some(session.user_name().to_string());
    call.reason = Some(format!("issued the temporary key {}", key.id));
    call.result.element("Credentials", |xml| {
        xml.text("AccessKeyId", &key.id).text("SecretAccessKey", key.secret.reveal());
        xml.text("SessionToken", &key.token).text("Expiration", time::iso(session.expires));
    });
    if session.principal.kind == IdentityKind::Role {
        call.result.element("AssumedRoleUser", |xml| {
            xml.text("Arn", arn::of_session(&session))
                .text("AssumedRoleId", assumed_role_id(&session));
        });
    }
    Ok(())
}

async fn assume_role(call: &mut QueryCall<'_>, request: &mut SessionRequest) -> Result<Session> {
    let role = call.parameters.optional("RoleArn").filter(|arn| arn != PLACEHOLDER_ARN);
    request.external_id = call.parameters.optional("ExternalId");
    read_options(&mut call.parameters, request, role.is_some())?;
    let Some(role) = role else { return own_session(call, request).await };
    let role = RoleArn::resolve(call.gateway, &role).await?;
    if call.gateway.config.s3.ignore_unknown_roles && !role.exists(call.gateway).await? {
        return own_session(call, request).await;
    }
    let role = role.into_name(request).map_err(with_placeholder_advice)?;
    call.target = Some(role.to_string());
    let session = request.for_signer(call.gateway, call.context(), Some(&role)).await;
    session.map_err(with_placeholder_advice)
}

/// All denials with a hidden cause get the advice, so the message does not reveal whether the role exists.
fn with_placeholder_advice(S3Error(mut error): S3Error) -> S3Error {
    if error.cause == Some(s3::ErrorCause::HiddenDenial) {
        let advice = format!("For a key with your own rights, use the RoleArn {PLACEHOLDER_ARN}");
        error.message = format!("{} {advice}", error.message).into();
    }
    S3Error(error)
}

async fn own_session(call: &QueryCall<'_>, request: &mut SessionRequest) -> Result<Session> {
    call.gateway.decide_service(&ServiceRequest {
        context: call.context(),
        action: call.action,
        account: call.caller.user().and_then(|user| user.account()),
        resource: "*",
        granted: true,
    })?;
    request.for_signer(call.gateway, call.context(), None).await
}

async fn assume_with_token(
    call: &mut QueryCall<'_>,
    request: &mut SessionRequest,
) -> Result<Session> {
    let (gateway, parameters) = (call.gateway, &mut call.parameters);
    let (role, text) = (parameters.required("RoleArn")?, parameters.required("WebIdentityToken")?);
    read_options(parameters, request, true)?;
    let token = WebToken::parse(&text)?;
    let provider = gateway.providers.iter().find(|known| known.is_issuer(token.issuer()));
    let provider = provider.ok_or_else(|| {
        Code::InvalidIdentityToken.because(format!(
            "The gateway's settings have no [[oidc]] with the token's issuer \"{:.200}\".",
            lossy(token.issuer())
        ))
    })?;
    // Nothing is looked up in the cluster for a caller without a valid token.
    let token = provider.verify(&token, gateway.env.now_seconds()).await?;
    call.subject = Some(token.subject.clone());
    let role = RoleArn::resolve(gateway, &role).await?.into_name(request)?;
    call.target = Some(role.to_string());
    let (session, audience) = request.for_token(gateway, (provider, &token), &role).await?;
    call.result.text("SubjectFromWebIdentityToken", lossy(&token.subject));
    call.result.text("Provider", &provider.config.issuer).text("Audience", lossy(&audience));
    Ok(session)
}

/// Reads the parameters that both ways to assume a role have, and rejects any that remain.
fn read_options(
    parameters: &mut Parameters,
    request: &mut SessionRequest,
    needs_name: bool,
) -> s3::Result<()> {
    let seconds = parameters.number("DurationSeconds", MIN_SECONDS..=MAX_ROLE_SECONDS)?;
    let name = parameters.optional("RoleSessionName").unwrap_or_default();
    let is_valid =
        (2..=MAX_NAME_BYTES).contains(&name.len()) && name.chars().all(assume::is_name_character);
    if !is_valid && (needs_name || !name.is_empty()) {
        let message = "RoleSessionName must have 2 to 64 letters, digits or characters of _+=,.@-";
        return Err(Code::ValidationError.because(message));
    }
    (request.name, request.seconds) = (name, seconds.or(Some(DEFAULT_SECONDS)));
    request.policy = parameters.optional("Policy");
    if let Some(policy) = &request.policy {
        if policy.len() > MAX_POLICY_BYTES {
            return Err(Code::PackedPolicyTooLarge.because("Policy is longer than 2,048 bytes."));
        }
        Policy::check_identity(policy)?;
    }
    // SDKs send empty lists.
    for list in ["Tags", "TransitiveTagKeys", "PolicyArns"] {
        if !parameters.list(list).is_empty() {
            return Err(Code::ValidationError.because(format!("{list} is not supported.")));
        }
    }
    parameters.finish()
}

/// What the parameter `RoleArn` refers to.
enum RoleArn {
    Malformed,
    UnknownAccountNumber,
    /// The role need not exist.
    Name(IdentityName),
}

impl RoleArn {
    /// A role's name is unique in the account, so the path does not matter.
    async fn resolve(gateway: &Gateway, text: &str) -> Result<Self> {
        let arn = arn::IdentityArn::parse(text).filter(|arn| arn.kind == IdentityKind::Role);
        let Some(arn) = arn else { return Ok(Self::Malformed) };
        let mut name = IdentityName::new(None, IdentityKind::Role, arn.name);
        if name.check().is_err() {
            return Ok(Self::Malformed);
        }
        if let Ok(number) = arn.account.parse::<AccountNumber>() {
            let account =
                ClusterAccess::of_gateway(gateway).client().iam().account_of(number).await?;
            let Some(account) = account else { return Ok(Self::UnknownAccountNumber) };
            name.account = Some(account);
        } else if !arn.account.is_empty() {
            let Ok(account) = arn.account.parse() else { return Ok(Self::Malformed) };
            name.account = Some(account);
        }
        Ok(Self::Name(name))
    }

    async fn exists(&self, gateway: &Gateway) -> Result<bool> {
        let Self::Name(name) = self else { return Ok(false) };
        Ok(gateway.principal_uncached(name).await?.is_some())
    }

    fn into_name(self, request: &mut SessionRequest) -> Result<IdentityName> {
        match self {
            Self::Malformed => {
                let message = "RoleArn must look like arn:aws:iam::ACCOUNT:role/NAME.";
                Err(Code::ValidationError.because(message).into())
            }
            Self::UnknownAccountNumber => Err(request.deny("no account has this number")),
            Self::Name(name) => Ok(name),
        }
    }
}

fn assumed_role_id(session: &Session) -> String {
    format!("{}:{}", unique_id(IdentityKind::Role, session.identity_id), session.name)
}

/// As at AWS, no policy can deny this call.
async fn caller_identity(call: &mut QueryCall<'_>) -> Result<()> {
    call.parameters.finish()?;
    let (user, caller_arn) = call.caller.user().zip(call.caller.arn()).ok_or_else(unknown_key)?;
    let account = arn::account_id(user.account());
    let id = match call.caller.session() {
        Some(session) if session.principal.kind == IdentityKind::Role => assumed_role_id(session),
        _ if caller_arn == format!("arn:aws:iam::{account}:root") => account.clone(),
        _ => {
            let principal = call.gateway.principal(&IdentityName::of_user(user)).await?;
            unique_id(IdentityKind::User, principal.ok_or_else(unknown_key)?.identity.id)
        }
    };
    call.result.text("Arn", lossy(&caller_arn)).text("UserId", id).text("Account", account);
    Ok(())
}
