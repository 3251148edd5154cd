//! The logged-in user: a user with a password or with the declared access key, or the session of an IAM role after a
//! single sign-on.

use client::{UserName, admin::Role};
use gateway::{Gateway, objects::error::Error};
use model::{IdentityKind, IdentityName, Session};
use s3::access::S3Caller;

/// The sender of a request.
#[derive(Clone)]
pub struct ConsoleUser {
    /// The name of the user or of the session.
    pub name: UserName,
    /// The base role.
    pub role: Role,
    /// The user's credential generation; 0 for an IAM role.
    pub revision: u64,
    /// The session of the IAM role, or the one that ties the login to its access key; `None` after a password.
    pub session: Option<Session>,
    /// The caller with its policies. It has a session only after a single sign-on.
    pub caller: S3Caller,
}

impl ConsoleUser {
    /// Looks up the rights of a verified login. `None` if its user, role or key was revoked.
    pub async fn identify(
        gateway: &Gateway,
        name: &UserName,
        revision: u64,
        session: Option<&Session>,
    ) -> Result<Option<Self>, Error> {
        let (caller, revision) = match session {
            Some(session) if session.principal.kind == IdentityKind::Role => {
                (gateway.identify_session(session).await?, 0)
            }
            _ => (identify_user(gateway, name, revision, session).await?, revision),
        };
        Ok(caller.and_then(|caller| {
            let role = caller.signer()?.role;
            Some(Self { name: name.clone(), role, revision, session: session.cloned(), caller })
        }))
    }

    /// The caller with its present policies; fails after a revocation. Requests that handle many files call this for
    /// each.
    pub async fn current(&self, gateway: &Gateway) -> Result<S3Caller, Error> {
        let user = Self::identify(gateway, &self.name, self.revision, self.session.as_ref());
        Ok(Box::pin(user).await?.ok_or(Error::Denied)?.caller)
    }
}

/// The user or IAM role whose rights a login has.
pub fn principal_of(name: &UserName, session: Option<&Session>) -> IdentityName {
    session.map_or_else(|| IdentityName::of_user(name), |session| session.principal.clone())
}

async fn identify_user(
    gateway: &Gateway,
    name: &UserName,
    revision: u64,
    key_login: Option<&Session>,
) -> Result<Option<S3Caller>, Error> {
    let identity = IdentityName::of_user(name);
    let user = match gateway.principal(&identity).await? {
        Some(user) if user.credential_generation >= revision => Some(user),
        // The login may be newer than the cached user.
        _ => Box::pin(gateway.principal_uncached(&identity)).await?,
    };
    let user = user.filter(|user| {
        user.credential_generation == revision && user.identity.suspension.is_none()
    });
    let Some(user) = user else { return Ok(None) };
    let Some(session) = key_login else {
        return Ok(Some(gateway.set_sender(S3Caller::logged_in(&user), user)));
    };
    let caller = Box::pin(gateway.identify_key_login(session)).await?;
    if user.base_role != Role::Operator {
        return Ok(caller);
    }
    let Some(id) = &session.parent_key else { return Ok(None) };
    let operator = gateway.access_key(id).await?.and_then(|key| gateway.operator_of(&key));
    Ok(caller.filter(|_| operator.as_ref() == Some(name)))
}
