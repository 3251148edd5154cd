//! The condition keys that exist for the actions of every service, and the claims of tokens.

use super::dialect::{PolicyDialect, PolicyKind};
use crate::{
    access::{arn, request::AnyRequest},
    sts::referred_claim,
    time,
};
use model::AccountName;

/// The account and user ID of anonymous callers.
pub const ANONYMOUS: &str = "anonymous";

/// The keys about parts of AWS that no request to Cairn comes from or through: organizations, services that act for a
/// user, VPCs, access points and devices for MFA. AWS leaves them out of such requests too.
const ABSENT_KEYS: &str = "aws:principalorgid aws:principalorgpaths aws:resourceorgid aws:resourceorgpaths \
    aws:sourcearn aws:sourceaccount aws:sourceowner aws:sourceorgid aws:sourceorgpaths aws:calledvia \
    aws:calledviafirst aws:calledvialast aws:principalservicename aws:principalservicenameslist \
    aws:sourcevpc aws:sourcevpcarn aws:sourcevpce aws:vpcsourceip aws:vpceaccount aws:vpceorgid \
    aws:vpceorgpaths aws:ec2instancesourcevpc aws:ec2instancesourceprivateipv4 s3:dataaccesspointarn \
    s3:dataaccesspointaccount s3:accesspointnetworkorigin aws:multifactorauthage aws:sourceidentity";

type ReadValue = fn(AnyRequest<'_>) -> Option<String>;

#[derive(Debug, Clone)]
pub enum GlobalKey {
    SourceIp,
    UserId,
    Other(ReadValue),
    PrincipalAccount,
    PrincipalArn,
    ResourceAccount,
    /// MinIO's `aws:groups`.
    Groups,
    /// One of [`ABSENT_KEYS`].
    Absent,
    /// `ISSUER:CLAIM` or, for any issuer, `jwt:CLAIM`.
    Claim {
        issuer: Option<String>,
        name: String,
    },
}

impl GlobalKey {
    pub fn parse(text: &str, dialect: &PolicyDialect) -> Option<Self> {
        if let Some(claim) = Self::parse_claim(text, dialect) {
            return Some(claim);
        }
        Some(match text.to_ascii_lowercase().as_str() {
            "aws:principalaccount" => Self::PrincipalAccount,
            "aws:principalarn" => Self::PrincipalArn,
            "aws:resourceaccount" | "s3:resourceaccount" => Self::ResourceAccount,
            "aws:sourceip" => Self::SourceIp,
            "aws:userid" => Self::UserId,
            "aws:username" => Self::Other(|request| {
                let user = request.signer().filter(|signer| signer.role_session().is_none())?;
                Some(user.user.user().to_owned())
            }),
            "aws:principaltype" => Self::Other(|request| {
                Some(String::from(match request.signer() {
                    Some(signer) if signer.role_session().is_some() => "AssumedRole",
                    Some(_) => "User",
                    None => "Anonymous",
                }))
            }),
            "aws:principalisawsservice" | "aws:viaawsservice" => {
                Self::Other(|_| Some("false".into()))
            }
            "aws:securetransport" => {
                Self::Other(|request| Some(request.context().secure.to_string()))
            }
            "aws:currenttime" => Self::Other(|request| Some(time::iso(request.context().now))),
            "aws:epochtime" => Self::Other(|request| Some(request.context().now.to_string())),
            "aws:referer" => Self::Other(|request| request.context().header("referer")),
            "aws:useragent" => Self::Other(|request| request.context().header("user-agent")),
            "cairn:protocol" => {
                Self::Other(|request| Some(request.context().protocol.as_str().into()))
            }
            "sts:externalid" if dialect.kind == PolicyKind::Trust => {
                Self::Other(|request| request.assume()?.external_id.map(str::to_owned))
            }
            "sts:rolesessionname" if dialect.kind == PolicyKind::Trust => {
                Self::Other(|request| Some(request.assume()?.session_name.to_owned()))
            }
            "aws:groups" => Self::Groups,
            "cairn:baserole" => {
                Self::Other(|request| Some(request.signer()?.role.as_str().to_owned()))
            }
            // As at AWS, only temporary keys have these two.
            "aws:multifactorauthpresent" => {
                Self::Other(|request| request.context().caller.session().map(|_| "false".into()))
            }
            "aws:tokenissuetime" => Self::Other(|request| {
                let context = request.context();
                Some(time::iso(context.caller.session()?.issue_time(context.now)))
            }),
            name if ABSENT_KEYS.split_whitespace().any(|absent| absent == name) => Self::Absent,
            _ => return None,
        })
    }

    /// Issuers and claims may both contain colons, so the longest of the policy's issuers counts. A bucket policy has
    /// no claims: sessions do not carry those that only a bucket names.
    fn parse_claim(text: &str, dialect: &PolicyDialect) -> Option<Self> {
        let after = |prefix: &str| {
            text.strip_prefix(prefix)?.strip_prefix(':').filter(|name| !name.is_empty())
        };
        let issuers = dialect.issuers.iter().filter(|issuer| after(issuer).is_some());
        let issuer = issuers.max_by_key(|issuer| issuer.len()).cloned();
        let name = after(issuer.as_deref().unwrap_or("jwt"))
            .filter(|_| dialect.kind != PolicyKind::Bucket)?;
        dialect.needs.borrow_mut().claims.insert(name.to_owned());
        Some(Self::Claim { issuer, name: name.to_owned() })
    }

    /// `aws:username` does not: every account can have a user of the same name.
    pub fn identifies_caller(&self) -> bool {
        matches!(
            self,
            Self::SourceIp
                | Self::UserId
                | Self::PrincipalAccount
                | Self::PrincipalArn
                | Self::Absent
        )
    }

    /// Whether the key is a claim that the token only refers to, or that no policy named when the session began.
    /// Another account's groups are unknown too: that account can give them any name. So is an address behind a proxy
    /// that is not trusted.
    pub fn is_unknown(&self, request: AnyRequest<'_>) -> bool {
        if matches!(self, Self::SourceIp) {
            return request.context().hides_source;
        }
        if matches!(self, Self::Groups) {
            let has_groups = request.signer().is_some_and(|signer| !signer.groups.is_empty());
            return has_groups && !request.is_same_account();
        }
        let Self::Claim { name, .. } = self else { return false };
        if let Some(token) = request.web_identity() {
            return referred_claim(token.claims, name).is_some();
        }
        let session = request.context().caller.session();
        session
            .is_some_and(|session| session.issuer.is_some() && !session.claims.contains_key(name))
    }

    /// The key's values. An account appears by its name, and an ARN has no path.
    pub fn values(&self, request: AnyRequest<'_>) -> Vec<String> {
        Vec::from_iter(match self {
            Self::Other(read) => read(request),
            Self::Absent => None,
            Self::Groups => {
                return request.signer().map(|signer| signer.groups.clone()).unwrap_or_default();
            }
            Self::SourceIp => request.context().source.map(|ip| ip.to_canonical().to_string()),
            Self::UserId | Self::PrincipalAccount if request.signer().is_none() => {
                Some(ANONYMOUS.to_owned())
            }
            Self::UserId => request.signer().map(|signer| signer.user.to_string()),
            Self::PrincipalAccount => request.acting_account().map(AccountName::to_string),
            Self::ResourceAccount => request.account().map(AccountName::to_string),
            Self::PrincipalArn => request.signer().map(|signer| signer.named_arns[0].clone()),
            Self::Claim { issuer, name } => {
                return claim(request, issuer.as_deref(), name).cloned().unwrap_or_default();
            }
        })
    }

    pub fn has_spellings(&self) -> bool {
        matches!(self, Self::PrincipalAccount | Self::PrincipalArn | Self::ResourceAccount)
    }

    /// Whether another spelling of the key's value passes a test: one with the path or, if `by_number`, with the
    /// account's number.
    pub fn any_spelling(
        &self,
        request: AnyRequest<'_>,
        by_number: bool,
        passes: &dyn Fn(&str) -> bool,
    ) -> bool {
        let number_passes = |account: Option<&AccountName>| {
            by_number && account.is_some() && passes(&arn::account_id(account))
        };
        match (self, request.signer()) {
            (Self::PrincipalAccount, _) => number_passes(request.acting_account()),
            (Self::ResourceAccount, _) => number_passes(request.account()),
            (Self::PrincipalArn, Some(signer)) => {
                let numbered = signer.numbered_arns.iter().filter(|_| by_number);
                signer.named_arns[1..].iter().chain(numbered).any(|arn| passes(arn))
            }
            _ => false,
        }
    }
}

fn claim<'a>(request: AnyRequest<'a>, issuer: Option<&str>, name: &str) -> Option<&'a Vec<String>> {
    let Some(assume) = request.assume() else {
        return request.context().caller.session()?.claims.get(name);
    };
    let token =
        assume.web_identity.filter(|token| issuer.is_none_or(|issuer| issuer == token.issuer))?;
    // AWS and Ceph also call the audience `app_id`.
    token.claims.get(name).or_else(|| token.claims.get("aud").filter(|_| name == "app_id"))
}
