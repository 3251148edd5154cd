//! Swift's TempAuth login, and token validation.

use crate::{
    http::{headers, path::escape},
    objects::gateway::Gateway,
    swift::{
        access::caller::AuthenticatedUser,
        error::{SwiftError, SwiftResult},
        path::{AccountPrefix, SwiftAccount},
        web::cdn_url,
    },
};
use client::{
    AccountName, Error, UserKey, UserName,
    admin::{Role, User},
};
use http::{HeaderMap, Method, Response, StatusCode, header};
use model::{ErrorCause, IdentityName};
use s3::access::{ParsedPrincipal, S3Caller};
use std::sync::Arc;
use transport::{Claims, full_body};

/// The prefix of the tokens that this gateway mints, as in Swift.
const MINTED_PREFIX: &str = "AUTH_tk";

/// The prefix of all tokens that this gateway validates.
const PREFIX: &str = "AUTH_";

/// The maximum length of a token.
const MAX_TOKEN_BYTES: usize = 2048;

/// Converts a token to its Keystone form, in upper case. The case records how the user logged in, and gateways
/// that ignore the difference still accept the token. Changing the case gains nothing, because every user can
/// log in both ways.
pub fn to_keystone_form(token: &str) -> String {
    match token.strip_prefix(MINTED_PREFIX) {
        Some(digits) => format!("{MINTED_PREFIX}{}", digits.to_ascii_uppercase()),
        None => token.to_owned(),
    }
}

/// A user who logged in, and the account it works in.
pub struct LoginResult {
    pub user: User,
    /// The account whose storage URL the user receives.
    pub account: SwiftAccount,
}

impl Gateway {
    /// Authenticates a user. If that fails for `account:user`, tries the user of that name without an account.
    ///
    /// # Errors
    /// 401 if the name or the key is wrong, and 429 after too many failures.
    pub async fn log_in(&self, name: &str, key: &str) -> Result<LoginResult, SwiftError> {
        let unauthorized = || SwiftError::new(StatusCode::UNAUTHORIZED);
        let (account, user) = name.split_once(':').unwrap_or(("", name));
        let key: UserKey = key.parse().map_err(|_| unauthorized())?;
        let user_name = match account {
            "" => UserName::new(None, user),
            account => {
                account.parse().and_then(|account: AccountName| UserName::new(Some(account), user))
            }
        };
        let user_name = user_name.map_err(|_| unauthorized())?;
        // A failure counts for both names, so that the throttle does not reveal which exist. A name that cannot
        // succeed comes last, so that a valid login counts as no failure.
        let mut second = user_name.account().and_then(|_| UserName::new(None, user).ok());
        let mut first = user_name;
        if let Some(second) = &mut second
            && self.user(second).await?.is_some()
            && self.user(&first).await?.is_none()
        {
            std::mem::swap(&mut first, second);
        }
        let mut authenticated = self.authenticate(&first, &key).await;
        if let (Err(Error::Denied(_) | Error::Exhausted(_)), Some(second)) =
            (&authenticated, &second)
        {
            authenticated = match (authenticated, self.authenticate(second, &key).await) {
                (Err(earlier), Err(later @ (Error::Denied(_) | Error::Exhausted(_)))) => {
                    Err(std::cmp::max_by_key(earlier, later, seconds_to_wait))
                }
                (_, later) => later,
            };
        }
        let user = match authenticated {
            Ok(user) => user,
            Err(Error::Denied(_)) => return Err(unauthorized()),
            Err(error @ Error::Exhausted(_)) => {
                let response =
                    SwiftError::with_message(StatusCode::TOO_MANY_REQUESTS, error.to_string());
                return Err(response.header(header::RETRY_AFTER, seconds_to_wait(&error)));
            }
            Err(error) => return Err(error.into()),
        };
        // A user without an account works in the requested account, or else in the account with the user's name.
        let working_account = match (user.name.account(), account) {
            (Some(own), _) => own.clone(),
            (None, "") => user.name.user().parse().map_err(|_| unauthorized())?,
            (None, requested) => requested.parse().map_err(|_| unauthorized())?,
        };
        Ok(LoginResult { user, account: SwiftAccount::of(&working_account) })
    }

    /// Mints a token, and returns it with its expiry in seconds since 1970.
    pub fn mint_token(&self, user: &User) -> (String, u64) {
        let expires = self.env.now_seconds() + self.config.token_lifetime.as_secs();
        let claims = Claims {
            user: user.name.clone(),
            role: user.role,
            expires,
            revision: user.revision,
            access_key: None,
        };
        (format!("{MINTED_PREFIX}{}", self.tokens.mint(&claims)), expires)
    }

    /// A token's claims, if it is valid and its user has not changed since.
    pub async fn verify_token(&self, token: &str) -> Result<Option<Claims>, SwiftError> {
        Ok(self.resolve_token(token).await?.map(|(claims, _)| claims))
    }

    async fn resolve_token(
        &self,
        token: &str,
    ) -> SwiftResult<Option<(Claims, Arc<ParsedPrincipal>)>> {
        let signed = token.strip_prefix(MINTED_PREFIX).filter(|_| token.len() <= MAX_TOKEN_BYTES);
        let now = self.env.now_seconds();
        let Some(claims) = signed.and_then(|signed| self.tokens.verify(signed, now)) else {
            return Ok(None);
        };
        let lifetime = self.config.token_lifetime.as_secs();
        if claims.outlasts(now, lifetime)
            && claims.is_misdated(now, lifetime, self.log_time_ahead().await?)
        {
            return Ok(None);
        }
        let name = IdentityName::of_user(&claims.user);
        let mut user = self.principal(&name).await?;
        if user.as_ref().is_some_and(|user| user.credential_generation < claims.revision) {
            user = Box::pin(self.principal_uncached(&name)).await?;
        }
        Ok(user
            .filter(|user| user.credential_generation == claims.revision)
            .map(|user| (claims, user)))
    }

    /// The user that a request's tokens identify, who becomes its sender; `None` without a token of this gateway.
    ///
    /// # Errors
    /// 401 for an invalid token with this gateway's prefix.
    pub async fn authenticated_user(
        &self,
        headers: &HeaderMap,
    ) -> Result<Option<AuthenticatedUser>, SwiftError> {
        let text = |name: &str| headers.get(name).and_then(|value| value.to_str().ok());
        let token = text("x-auth-token").or_else(|| text("x-storage-token"));
        let Some(token) = token.filter(|token| !token.is_empty()) else { return Ok(None) };
        let Some((claims, principal)) = self.resolve_token(token).await? else {
            self.note_invalid_credential("the token is invalid, expired or revoked", None);
            return match token.starts_with(PREFIX) {
                true => Err(SwiftError::new(StatusCode::UNAUTHORIZED)),
                false => Ok(None),
            };
        };
        self.set_sender(S3Caller::logged_in(&principal), principal);
        let with_service = match text("x-service-token") {
            Some(token) => {
                self.verify_token(token).await?.is_some_and(|service| service.role == Role::Service)
            }
            None => false,
        };
        let by_keystone =
            !token.bytes().skip(MINTED_PREFIX.len()).any(|digit| digit.is_ascii_lowercase());
        Ok(Some(AuthenticatedUser {
            name: claims.user,
            role: claims.role,
            has_service_token: with_service,
            by_keystone,
        }))
    }
}

/// The delay that a throttled login names; 0 for other errors.
fn seconds_to_wait(error: &Error) -> u32 {
    let Error::Exhausted(cause) = error else { return 0 };
    match cause.cause() {
        Some(ErrorCause::LoginThrottled { seconds }) => *seconds,
        _ => 1,
    }
}

/// Handles a TempAuth login. `account` is the user's account, if the path has it.
pub async fn handle(
    gateway: &Gateway,
    method: &Method,
    account: Option<&str>,
    headers: &HeaderMap,
    base: &str,
) -> SwiftResult {
    if *method != Method::GET {
        return Err(SwiftError::new(StatusCode::METHOD_NOT_ALLOWED));
    }
    let text =
        |name: &str| headers.get(name).and_then(|value| std::str::from_utf8(value.as_bytes()).ok());
    let user = text("x-auth-user").or_else(|| text("x-storage-user"));
    let key = text("x-auth-key").or_else(|| text("x-storage-pass"));
    let (Some(user), Some(key)) = (user, key) else {
        return Err(SwiftError::new(StatusCode::UNAUTHORIZED));
    };
    let name = match account {
        Some(account) => {
            let user = user.strip_prefix(&format!("{account}:")).unwrap_or(user);
            format!("{account}:{user}")
        }
        None => user.to_owned(),
    };
    let login = gateway.log_in(&name, key).await?;
    let (token, expires) = gateway.mint_token(&login.user);
    let remaining = expires.saturating_sub(gateway.env.now_seconds());
    let mut response = Response::new(full_body(""));
    let response_headers = response.headers_mut();
    let path = escape(&format!("{}{}", AccountPrefix::Auth.as_str(), login.account.owner));
    for (name, text) in [
        ("x-storage-url", format!("{base}/v1/{path}")),
        ("x-auth-token", token.clone()),
        ("x-storage-token", token),
        ("x-auth-token-expires", remaining.to_string()),
        ("content-type", "text/plain; charset=UTF-8".to_owned()),
    ] {
        headers::set(response_headers, name, &text);
    }
    if let Some(cdn) = cdn_url::base_url(gateway, base) {
        headers::set(response_headers, "x-cdn-management-url", &format!("{cdn}/v1/{path}"));
    }
    Ok(response)
}
