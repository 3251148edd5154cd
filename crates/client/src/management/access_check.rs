//! Asks whether a request would be allowed.

use crate::{Error, management::iam::Iam};
use boxed::boxed;
use model::{AccessKeyId, AccountName, IdentityName, Protocol, report::AccessAnswer};
use proto::v1::{self, check_access_request::Claim};
use std::{collections::BTreeMap, net::IpAddr};

/// A request for [`Iam::check`] to decide. Conditions see it without headers.
#[derive(Debug, Clone)]
#[non_exhaustive]
pub struct AccessQuestion {
    /// The user or IAM role that makes the request.
    pub principal: IdentityName,
    /// The action, such as `s3:GetObject`.
    pub action: String,
    /// `BUCKET`, `BUCKET/KEY`, or for IAM and KMS the end of an ARN, such as `user/NAME`.
    pub resource: Option<String>,
    /// The resource's account. Defaults to the principal's, or to the owner of the bucket's name.
    pub account: Option<AccountName>,
    /// The access key that signs the request.
    pub key: Option<AccessKeyId>,
    /// The claims of a role's session.
    pub claims: BTreeMap<String, Vec<String>>,
    /// The API.
    pub protocol: Protocol,
    /// The client's address.
    pub source: Option<IpAddr>,
    /// Whether the request does not use TLS.
    pub plain_http: bool,
}

impl AccessQuestion {
    /// A request through S3 with TLS.
    pub fn new(principal: IdentityName, action: impl Into<String>) -> Self {
        Self {
            principal,
            action: action.into(),
            resource: None,
            account: None,
            key: None,
            claims: BTreeMap::new(),
            protocol: Protocol::S3,
            source: None,
            plain_http: false,
        }
    }
}

impl Iam {
    /// Decides a request without making it. Users may always ask about themselves. Asking about another user of the
    /// account needs the role `admin` or the action `iam:SimulatePrincipalPolicy`.
    #[boxed]
    pub async fn check(&self, question: AccessQuestion) -> Result<AccessAnswer, Error> {
        let request = v1::CheckAccessRequest {
            principal: Some(question.principal.into()),
            action: question.action,
            resource: question.resource,
            account: question.account.map(|account| account.to_string()),
            key: question.key.map(|key| key.to_string()),
            claims: question
                .claims
                .into_iter()
                .map(|(name, values)| Claim { name, values })
                .collect(),
            protocol: question.protocol.as_str().to_owned(),
            source: question.source.map(|address| address.to_string()),
            plain_http: question.plain_http,
        };
        self.client.metadata().check_access(request).await
    }
}
