//! The short form of a trust policy for the tokens of one OIDC provider.

use crate::{
    Code, Result,
    access::{arn, policy::TrustPolicy},
};
use model::{AccountName, Identity, IdentityKind, IdentityName};
use serde_json::json;
use std::collections::BTreeMap;

/// The name of an issuer in records, ARNs and condition keys: its URL without scheme and trailing slash.
pub fn issuer_name(url: &str) -> &str {
    let name = url.strip_prefix("https://").or_else(|| url.strip_prefix("http://"));
    name.unwrap_or(url).trim_end_matches('/')
}

/// The tokens that may assume an IAM role. The role needs both [`policy`](Self::policy) and
/// [`provider`](Self::provider).
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct WebTrust {
    /// The issuer's URL.
    pub issuer: String,
    /// The audience that a token must have.
    pub audience: String,
    /// Each of these claims must have one of its values. The values have no wildcards or variables.
    pub claims: BTreeMap<String, Vec<String>>,
}

impl WebTrust {
    /// The trust policy for a role of `account`, as JSON.
    ///
    /// # Errors
    /// `MalformedPolicy` if the issuer is no URL or that of a discovery document, the audience or a claim is empty, or
    /// [`TrustPolicy::check`] rejects the result.
    pub fn policy(&self, account: Option<&AccountName>) -> Result<String> {
        self.check()?;
        let issuer = issuer_name(&self.issuer);
        let literal = |value: &String| value.replace("${", "${$}{");
        let mut condition =
            json!({"StringEquals": {(format!("{issuer}:aud")): literal(&self.audience)}});
        for (claim, values) in &self.claims {
            condition["ForAnyValue:StringEquals"][format!("{issuer}:{claim}")] =
                values.iter().map(literal).collect();
        }
        let statement = json!({
            "Effect": "Allow",
            "Principal": {"Federated": arn::of(&Identity::new(self.provider_name(account)))},
            "Action": "sts:AssumeRoleWithWebIdentity",
            "Condition": condition,
        });
        let text = format!("{:#}", json!({"Version": "2012-10-17", "Statement": [statement]}));
        TrustPolicy::check(&text, account).map(|()| text)
    }

    fn check(&self) -> Result<()> {
        let is_url = matches!(self.issuer.split_once("://"), Some(("http" | "https", _)))
            && !issuer_name(&self.issuer).is_empty()
            && self.issuer.chars().all(|c| c.is_ascii_graphic() && !"*?#".contains(c));
        let is_incomplete = |(name, values): (&String, &Vec<String>)| {
            name.is_empty() || values.is_empty() || values.iter().any(String::is_empty)
        };
        Err(Code::MalformedPolicy.because(if !is_url {
            "The issuer must be a URL like https://sso.example."
        } else if issuer_name(&self.issuer).ends_with("/.well-known/openid-configuration") {
"Remove /.well-known/openid-configuration from the issuer: use the URL that tokens have as iss."
} else if self.audience.is_empty() {
            "The audience is empty. Use the client ID that the provider writes into its tokens."
        } else if self.claims.iter().any(is_incomplete) {
            "Each claim needs a name and at least one value, and no value may be empty."
        } else {
            return Ok(());
        }))
    }

    /// The name of the account's record of the provider.
    pub fn provider_name(&self, account: Option<&AccountName>) -> IdentityName {
        let name = issuer_name(&self.issuer).to_owned();
        IdentityName { account: account.cloned(), kind: IdentityKind::Provider, name }
    }

    /// The provider's record to write, unless the `stored` one already lists the audience.
    pub fn provider(
        &self,
        account: Option<&AccountName>,
        stored: Option<&Identity>,
    ) -> Option<Identity> {
        let mut provider =
            stored.cloned().unwrap_or_else(|| Identity::new(self.provider_name(account)));
        if provider.audiences.contains(&self.audience) {
            return None;
        }
        provider.audiences.push(self.audience.clone());
        Some(provider)
    }
}
