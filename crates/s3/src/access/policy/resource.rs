//! The elements `Resource` and `NotResource`.

use super::{
    ALLOCATION_BYTES,
    dialect::PolicyDialect,
    json::malformed,
    pattern::{PolicyEvaluation, PolicyPattern},
};
use crate::{
    Result,
    access::{arn, request::Keys},
};
use model::{Action, action::Service};

/// An ARN, possibly with wildcards and variables.
#[derive(Debug, Clone)]
pub struct ResourcePattern {
    scope: ArnScope,
    /// The part after the account.
    name: PolicyPattern,
}

#[derive(Debug, Clone)]
enum ArnScope {
    Everything,
    S3,
    /// The account is a name, a number, `*`, or empty for the caller's own.
    Service {
        service: String,
        account: String,
    },
}

impl ResourcePattern {
    /// Parses a resource. Those of other services than S3 are accepted only with `other_services`.
    pub fn parse(text: &str, other_services: bool, dialect: &PolicyDialect) -> Result<Self> {
        let parse = |scope, name: &str| {
            Ok(Self { scope, name: PolicyPattern::parse(name, true, dialect)? })
        };
        if text == "*" {
            return parse(ArnScope::Everything, text);
        }
        let name =
            ["arn:aws:s3:::", "arn:aws:s3:*:*:"].iter().find_map(|arn| text.strip_prefix(arn));
        if let Some(name) = name.filter(|name| !name.is_empty()) {
            return parse(ArnScope::S3, name);
        }
        let normalized = text.replacen(":${aws:PrincipalAccount}:", "::", 1).replacen(
            "arn:minio:kms:::",
            "arn:aws:kms:::key/",
            1,
        );
        let mut fields: Vec<_> = normalized.splitn(6, ':').collect();
        if fields.last() == Some(&"*") {
            fields.resize(6, "*");
        }
        let is_plain = |field: &str| !field.contains(['*', '?', '$']);
        match fields[..] {
            ["arn", "aws", service, _region, account, name]
                if other_services
                    && !["", "s3"].contains(&service)
                    && is_plain(service)
                    && service == service.to_lowercase()
                    && (account == "*" || is_plain(account))
                    && !name.is_empty() =>
            {
                parse(ArnScope::Service { service: service.into(), account: account.into() }, name)
            }
            _ => Err(malformed(format!(
                "{text:?} is not a valid resource; use arn:aws:s3:::BUCKET/KEY{}",
                if other_services { " or arn:aws:iam::ACCOUNT:user/NAME" } else { "" }
            ))),
        }
    }

    /// An upper estimate of the memory, without the bytes of the texts.
    pub fn bytes(&self) -> usize {
        let texts = if matches!(self.scope, ArnScope::Service { .. }) { 2 } else { 0 };
        size_of::<Self>() + texts * ALLOCATION_BYTES + self.name.heap_bytes()
    }

    /// The pattern for `BUCKET/KEY`, if the resource can be one of S3.
    pub fn in_s3(&self) -> Option<&PolicyPattern> {
        matches!(self.scope, ArnScope::Everything | ArnScope::S3).then_some(&self.name)
    }

    /// Whether the resource can be that of an action of IAM, STS or KMS.
    pub fn fits_service_of(&self, action: Action) -> bool {
        match &self.scope {
            ArnScope::Everything => true,
            ArnScope::S3 => false,
            ArnScope::Service { .. } if action.is_of(Service::Cairn) => false,
            ArnScope::Service { service, .. } => {
                service == if action.is_of(Service::Kms) { "kms" } else { "iam" }
            }
        }
    }

    /// Rejects a resource of KMS that matches no key.
    pub fn check_kms_key(&self) -> Result<()> {
        let is_kms = matches!(&self.scope, ArnScope::Service { service, .. } if service == "kms");
        if is_kms && !self.name.can_be_kms_key() {
            return Err(malformed(
                "a resource of KMS can never match; write the key ACCOUNT:NAME as \
                 arn:aws:kms:*:ACCOUNT:key/NAME",
            ));
        }
        Ok(())
    }

    /// Whether the request's resource matches. The request may stand for many keys, or lack the value of a variable:
    /// `certainly` then asks for a match in all cases, and otherwise one case suffices.
    pub fn matches(&self, evaluation: &PolicyEvaluation<'_>, certainly: bool) -> bool {
        let (request, text) = (evaluation.request, evaluation.resource.as_str());
        let matches = match (&self.scope, request.s3()) {
            (ArnScope::Everything, _) => return true,
            (ArnScope::S3, Some(request)) if self.name.can_start_like(text) => {
                evaluation.if_known(|| match request.keys {
                    Keys::Named => self.name.matches(evaluation, text),
                    _ if certainly => self.name.matches_all_with_prefix(evaluation, text),
                    _ => self.name.matches_any_with_prefix(evaluation, text),
                })
            }
            (ArnScope::Service { account, .. }, None) if self.fits_service_of(request.action()) => {
                let is_in_account = account == "*"
                    || arn::is_account(account, request.account())
                    || account.is_empty() && request.account() == request.acting_account();
                let matches = |text: &str| is_in_account && self.name.matches(evaluation, text);
                evaluation.if_known(|| {
                    matches(text) || without_path(text).is_some_and(|text| matches(&text))
                })
            }
            _ => return false,
        };
        matches.unwrap_or(!certainly)
    }
}

/// Turns `user/team/bob` into `user/bob`.
fn without_path(resource: &str) -> Option<String> {
    let (kind, rest) = resource.split_once('/')?;
    let (_, name) = rest.rsplit_once('/')?;
    ["user", "group", "role", "policy"].contains(&kind).then(|| format!("{kind}/{name}"))
}
