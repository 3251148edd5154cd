//! Policies of buckets and of access keys, in IAM's language.
//!
//! Unknown elements, actions, operators and condition keys are refused, so no statement is ignored.
//! Policies are stored as they were sent: the parser must never refuse a text that it once accepted.

mod condition;
mod json;
mod key;
mod network;
mod pattern;
mod principal;
mod statement;
#[cfg(test)]
mod tests;

use crate::{Result, access::request::Request};
use json::{Json, malformed};
use model::{AccountName, ContainerName};
use pattern::Trial;
use statement::{Dialect, Statement};

pub(super) use principal::Verdict;

/// The longest policy, in bytes.
const MOST_BYTES: usize = 20 * 1024;

/// A policy.
#[derive(Debug, Clone)]
pub struct Policy {
    text: String,
    /// Absent: the policy denies everything.
    statements: Option<Vec<Statement>>,
}

impl Policy {
    /// Reads the policy of a bucket. Each statement names its principals.
    pub fn of_bucket(text: &str) -> Result<Self> {
        Self::parse(text, true)
    }

    /// Reads the policy of an access key. No statement names a principal.
    pub fn of_key(text: &str) -> Result<Self> {
        Self::parse(text, false)
    }

    /// The stand-in for a stored policy that cannot be read.
    pub fn deny_all() -> Self {
        Self { text: String::new(), statements: None }
    }

    fn parse(text: &str, principals: bool) -> Result<Self> {
        if text.len() > MOST_BYTES {
            return Err(malformed(format!("it is longer than {MOST_BYTES} bytes")));
        }
        let json = Json::parse(text)?;
        let members = json.only("the policy", &["Version", "Id", "Statement"])?;
        let variables = match members.get("Version").map(|it| it.text("Version")).transpose()? {
            Some("2012-10-17") => true,
            Some("2008-10-17") | None => false,
            Some(_) => return Err(malformed("Version must be 2012-10-17")),
        };
        let listed = members.get("Statement").map(Json::items).unwrap_or_default();
        if listed.is_empty() {
            return Err(malformed("it needs a Statement"));
        }
        let parse = |json| Statement::parse(json, Dialect { principals, variables });
        let statements = listed.iter().map(parse).collect::<Result<_>>()?;
        Ok(Self { text: text.to_owned(), statements: Some(statements) })
    }

    /// The policy as it was sent.
    pub fn text(&self) -> &str {
        &self.text
    }

    /// Refuses resources outside of the bucket, since they would have no effect.
    pub fn check_resources(&self, bucket: &ContainerName) -> Result<()> {
        if self.statements.iter().flatten().all(|it| it.is_about(bucket.as_str())) {
            return Ok(());
        }
        Err(malformed(format!("each Resource must be arn:aws:s3:::{bucket} or lie below it")))
    }

    /// Whether it allows something to callers that it fixes neither by name nor by address.
    pub fn is_public(&self) -> bool {
        self.statements.iter().flatten().any(Statement::is_public)
    }

    /// Whether it allows something to callers outside of an account.
    pub fn allows_outsiders(&self, owner: &AccountName) -> bool {
        self.statements.iter().flatten().any(|it| it.allows_outsiders(owner))
    }

    /// Its verdict on a request. A policy that takes too many steps denies.
    pub(super) fn judge(&self, request: &Request<'_>) -> Verdict {
        let Some(statements) = &self.statements else { return Verdict::Denies };
        let (action, resource) = (request.action.to_ascii_lowercase(), request.resource());
        let trial = Trial::new(request);
        let verdicts = statements.iter().map(|it| it.judge(&trial, &action, &resource));
        let verdict = verdicts.max().unwrap_or(Verdict::Silent);
        if trial.steps.are_spent() { Verdict::Denies } else { verdict }
    }
}
