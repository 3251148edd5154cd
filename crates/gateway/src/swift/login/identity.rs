//! Requests to the identity service, and authentication of their callers.

use crate::{
    http::{body::RequestPayload, time},
    objects::gateway::Gateway,
    swift::{
        error::SwiftError,
        login::{catalog, tempauth},
        path::SwiftAccount,
        web::cdn_url,
    },
};
use client::{AccountName, UserName};
use http::{HeaderMap, StatusCode, request::Parts};
use transport::Claims;

/// The maximum size of a token request.
const MAX_REQUEST_BYTES: usize = 64 * 1024;

/// A request to the identity service.
pub(super) struct IdentityRequest<'a> {
    pub(super) gateway: &'a Gateway,
    /// Scheme and host under which the client reaches this gateway.
    pub(super) base: &'a str,
    pub(super) parts: &'a Parts,
    /// The path below the version.
    pub(super) path: &'a str,
    pub(super) body: Option<&'a mut RequestPayload>,
}

/// An authenticated user.
pub(super) struct KeystoneSession {
    pub(super) claims: Claims,
    pub(super) token: String,
    /// The account that the user works in, if it belongs to one or requested one.
    pub(super) account: Option<SwiftAccount>,
}

pub(super) fn unauthorized() -> SwiftError {
    SwiftError::with_message(
        StatusCode::UNAUTHORIZED,
        "The request you have made requires authentication.",
    )
}

/// The token in a header.
pub(super) fn header<'a>(headers: &'a HeaderMap, name: &str) -> Option<&'a str> {
    headers.get(name).and_then(|value| value.to_str().ok())
}

impl IdentityRequest<'_> {
    /// The addresses and regions for the catalog.
    pub(super) fn endpoints(&self) -> catalog::CatalogEndpoints<'_> {
        let regions = &self.gateway.config.regions;
        catalog::CatalogEndpoints {
            base: self.base,
            cdn: cdn_url::base_url(self.gateway, self.base),
            regions,
        }
    }

    /// Parses the JSON body.
    pub(super) async fn json<T: serde::de::DeserializeOwned>(&mut self) -> Result<T, SwiftError> {
        let bytes = match &mut self.body {
            Some(body) => body.collect(MAX_REQUEST_BYTES).await?,
            None => bytes::Bytes::new(),
        };
        serde_json::from_slice(&bytes)
            .map_err(|error| SwiftError::bad_request(format!("Invalid request body: {error}")))
    }

    /// Checks a user's key. A name without an account is looked up in the `requested` account.
    pub(super) async fn log_in_with_key(
        &self,
        name: &str,
        key: &str,
        requested: Option<&str>,
    ) -> Result<KeystoneSession, SwiftError> {
        let full_name = match requested {
            Some(account) if !name.contains(':') => format!("{account}:{name}"),
            _ => name.to_owned(),
        };
        let login = self.gateway.log_in(&full_name, key).await.map_err(|error| {
            match error.status == StatusCode::UNAUTHORIZED {
                true => unauthorized(),
                false => error,
            }
        })?;
        let account = account_of(&login.user.name, requested)?.unwrap_or(login.account);
        let (token, expires) = self.gateway.mint_token(&login.user);
        let token = tempauth::to_keystone_form(&token);
        let (user, role, revision) = (login.user.name, login.user.role, login.user.revision);
        let claims = Claims { user, role, expires, revision, access_key: None };
        Ok(KeystoneSession { claims, token, account: Some(account) })
    }

    /// Checks a token.
    pub(super) async fn log_in_with_token(
        &self,
        token: &str,
        requested: Option<&str>,
    ) -> Result<KeystoneSession, SwiftError> {
        let claims = self.gateway.verify_token(token).await?.ok_or_else(unauthorized)?;
        let account = account_of(&claims.user, requested)?;
        Ok(KeystoneSession { claims, token: tempauth::to_keystone_form(token), account })
    }

    pub(super) async fn caller(&self) -> Result<KeystoneSession, SwiftError> {
        let token = header(&self.parts.headers, "x-auth-token").ok_or_else(unauthorized)?;
        self.log_in_with_token(token, None).await
    }
}

/// The account that a user works in: its own, or the `requested` one if it has none.
pub(super) fn account_of(
    user: &UserName,
    requested: Option<&str>,
) -> Result<Option<SwiftAccount>, SwiftError> {
    match (user.account(), requested) {
        (Some(user_account), requested) => {
            match requested.is_none_or(|requested| requested == user_account.as_str()) {
                true => Ok(Some(SwiftAccount::of(user_account))),
                false => Err(unauthorized()),
            }
        }
        (None, Some(requested)) => {
            let name: AccountName = requested.parse().map_err(|_| unauthorized())?;
            Ok(Some(SwiftAccount::of(&name)))
        }
        (None, None) => Ok(None),
    }
}

/// Formats a time with microseconds, as Keystone does.
pub(super) fn format_time(seconds: u64) -> String {
    format!("{}Z", time::format_iso(seconds.saturating_mul(1_000_000)))
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;
    use proptest::prelude::*;
    use serde_json::{Value, json};

    /// Arbitrary JSON built from the keywords of token requests.
    pub fn json() -> impl Strategy<Value = Value> {
        const WORDS: [&str; 16] = [
            "auth",
            "identity",
            "scope",
            "methods",
            "password",
            "token",
            "user",
            "id",
            "name",
            "domain",
            "project",
            "unscoped",
            "tenantName",
            "passwordCredentials",
            "username",
            "apiKeyCredentials",
        ];
        let word = || prop::sample::select(WORDS.to_vec()).prop_map(str::to_owned);
        let leaf = prop_oneof![
            Just(Value::Null),
            any::<bool>().prop_map(Value::from),
            any::<u64>().prop_map(Value::from),
            word().prop_map(Value::from),
            any::<String>().prop_map(Value::from),
        ];
        let inner = leaf.prop_recursive(6, 64, 6, move |inner| {
            prop_oneof![
                prop::collection::vec(inner.clone(), 0..4).prop_map(Value::from),
                prop::collection::vec((word(), inner), 0..6)
                    .prop_map(|members| Value::Object(members.into_iter().collect())),
            ]
        });
        // Otherwise most inputs would be rejected at their first member.
        (inner.clone(), inner).prop_map(|(identity, scope)| {
            json!({ "auth": { "identity": identity, "scope": scope, "tenantName": "a" } })
        })
    }

    #[test]
    fn only_users_without_an_account_can_choose_one() {
        let account = |user: &str, requested: Option<&str>| {
            let result = account_of(&user.parse().unwrap(), requested);
            result.map(|a| a.map(|a| a.owner)).map_err(|error| error.status.as_u16())
        };
        assert_eq!(account("a:u", None), Ok(Some("a".into())));
        assert_eq!(account("a:u", Some("a")), Ok(Some("a".into())));
        assert_eq!(account("a:u", Some("b")), Err(401));
        assert_eq!(account("root", Some("b")), Ok(Some("b".into())));
        assert_eq!(account("root", Some("")), Err(401));
        assert_eq!(account("root", None), Ok(None));
    }
}
