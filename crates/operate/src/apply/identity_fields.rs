//! The values in the tables of users, groups and IAM roles.

use super::fields::{count, size, string};
use anyhow::{Context, Result, bail};
use model::Limits;
use s3::access::WebTrust;
use std::collections::BTreeSet;
use toml::de::DeValue;

pub fn names(value: &DeValue) -> Result<BTreeSet<String>> {
    let items = value.as_array().context("expected a list, such as [\"a\", \"b\"]")?;
    items.iter().map(|item| Ok(string(item.get_ref())?.to_owned())).collect()
}

pub fn small_count(value: &DeValue) -> Result<u32> {
    count(value)?.try_into().ok().context("the number is too large")
}

/// Parses a table of limits, or `false` for none.
pub fn limits(value: &DeValue) -> Result<Limits> {
    let mut limits = Limits::default();
    if value.as_bool() == Some(false) {
        return Ok(limits);
    }
    let table =
        value.as_table().context("expected false, or a table such as { requests = 500 }")?;
    for (name, value) in table.iter().filter(|(_, value)| value.get_ref().as_bool() != Some(false))
    {
        let (name, value): (&str, _) = (name.get_ref(), value.get_ref());
        match name {
            "requests" => limits.requests = Some(small_count(value).context("requests")?),
            "bytes" => limits.bytes = Some(size(value).context("bytes")?),
            "transfers" => limits.transfers = Some(small_count(value).context("transfers")?),
            _ => bail!("unknown field `{name}`; the fields here are requests, bytes, transfers"),
        }
    }
    Ok(limits)
}

pub fn web_trust(value: &DeValue) -> Result<WebTrust> {
    let mut trust = WebTrust::default();
    let table = value.as_table().context("expected a table with issuer, audience and claims")?;
    for (name, value) in table.iter() {
        let (name, value): (&str, _) = (name.get_ref(), value.get_ref());
        match name {
            "issuer" => trust.issuer = string(value).context("issuer")?.to_owned(),
            "audience" => trust.audience = string(value).context("audience")?.to_owned(),
            "claims" => {
                for (claim, values) in value.as_table().context("claims: expected a table")?.iter()
                {
                    let claim = claim.get_ref().to_string();
                    let values =
                        claim_values(values.get_ref()).context(format!("claims.{claim}"))?;
                    trust.claims.insert(claim, values);
                }
            }
            _ => bail!("unknown field `{name}`; the fields here are issuer, audience, claims"),
        }
    }
    Ok(trust)
}

fn claim_values(value: &DeValue) -> Result<Vec<String>> {
    match value {
        DeValue::String(text) => Ok(vec![text.to_string()]),
        DeValue::Boolean(flag) => Ok(vec![flag.to_string()]),
        DeValue::Table(_) => bail!("a name with a dot needs quotes"),
        _ => names(value).map(Vec::from_iter),
    }
}
