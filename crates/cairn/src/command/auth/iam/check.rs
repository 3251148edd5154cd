//! `cairn iam check`. A metadata node decides.

use super::lookup;
use crate::{
    arguments::CheckArgs,
    failure::{Exit, usage},
    output::{Output, printable},
};
use anyhow::Result;
use client::{Client, admin::AccessQuestion};
use model::{IdentityKind, IdentityName};
use serde::Serialize;

#[derive(Serialize)]
struct CheckResult {
    allowed: bool,
    reason: String,
    /// What could not be looked up, and may change the decision.
    #[serde(skip_serializing_if = "Option::is_none")]
    incomplete: Option<String>,
}

pub async fn run(client: &Client, args: CheckArgs, output: Output) -> Result<Exit> {
    let action = s3::access::known_action(&args.action)
        .ok_or_else(|| usage!("unknown action {:?}; write one like s3:GetObject", args.action))?;
    let kind = if args.principal.role { IdentityKind::Role } else { IdentityKind::User };
    let mut question = AccessQuestion::new(
        IdentityName::parse(kind, &args.principal.identity.name)?,
        action.name(),
    );
    question.resource = args.resource;
    question.account = args.account;
    question.key = args.key;
    question.claims = lookup::claims(&args.claim)?;
    question.protocol = serde_json::from_value(args.protocol.into())?;
    question.source = args.source_ip;
    question.plain_http = args.plain_http;
    let answer = client.iam().check(question).await?;

    let result = CheckResult {
        allowed: answer.allowed,
        reason: answer.reason,
        incomplete: answer.incomplete,
    };
    output.show(&result, |result| printable(&result.reason))?;
    for note in answer.notes.iter().chain(&result.incomplete) {
        output.note(&format!("note: {}", printable(note)));
    }
    Ok(if result.allowed { Exit::Ok } else { Exit::Failure })
}
