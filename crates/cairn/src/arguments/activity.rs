//! The arguments of `cairn top` and `cairn trace`.

use super::ConnectionArgs;
use crate::config::TimeSpan;
use clap::{Args, ValueEnum, value_parser};
use model::{AccessKeyId, AccountName, ContainerName, UserName};
use std::{net::IpAddr, num::NonZeroUsize, str::FromStr};

/// The store, and the account whose requests to show.
#[derive(Debug, Args)]
pub struct ActivityScope {
    /// Only this account [default: your own account, or the whole cluster for an operator]
    #[arg(long, short = 'a', value_name = "ACCOUNT")]
    pub account: Option<AccountName>,
    #[command(flatten)]
    pub access: ConnectionArgs,
}

/// `cairn top`.
#[derive(Debug, Args)]
#[command(after_help = "\
Shows a verdict on speed, the requests by key, bucket and address, and the longest requests. On a
terminal, redraws every two seconds until you press Ctrl-C. Otherwise, and with --json, prints once.

Examples:
  cairn top
  cairn top --account acme --window 1m --sort errors --once")]
pub struct TopCommand {
    #[command(flatten)]
    pub scope: ActivityScope,
    /// Time to look back, from 5s to 1m
    #[arg(long, value_name = "TIME", default_value = "15s")]
    pub window: TimeSpan,
    /// Order of the tables; time is the total duration of the requests
    #[arg(long, value_enum, value_name = "ORDER", default_value = "bytes")]
    pub sort: SortOrder,
    /// Maximum number of rows in each table
    #[arg(long, value_name = "N", default_value_t = 10, value_parser = value_parser!(u16).range(1..=256))]
    pub rows: u16,
    /// Print once, also on a terminal
    #[arg(long)]
    pub once: bool,
}

/// The figure by which `cairn top` sorts.
#[derive(Debug, Clone, Copy, ValueEnum)]
pub enum SortOrder {
    Bytes,
    Requests,
    Errors,
    Time,
}

/// `cairn trace`.
#[derive(Debug, Args)]
#[command(after_help = "\
Prints a line for each request that matches all filters, until you press Ctrl-C. A line can take a
few seconds to appear. A trace never delays requests: if it falls behind, it drops lines and
says so on standard error.

Examples:
  cairn trace --bucket photos --prefix 2026/
  cairn trace --status 5xx --count 10 --json
  cairn trace --user acme:etl --slower-than 500ms")]
pub struct TraceCommand {
    #[command(flatten)]
    pub scope: ActivityScope,
    /// Only requests for this bucket
    #[arg(long, value_name = "BUCKET")]
    pub bucket: Option<ContainerName>,
    /// Only objects whose names begin with this text
    #[arg(long, value_name = "PREFIX")]
    pub prefix: Option<String>,
    /// Only requests of this user, such as acme:etl
    #[arg(long, value_name = "USER")]
    pub user: Option<UserName>,
    /// Only requests of this access key and its sessions
    #[arg(long, value_name = "ID")]
    pub key: Option<AccessKeyId>,
    /// Only requests from this IP address
    #[arg(long, value_name = "IP")]
    pub address: Option<IpAddr>,
    /// Only this HTTP status, such as 404, or this class, such as 5xx
    #[arg(long, value_name = "STATUS")]
    pub status: Option<StatusRange>,
    /// Only requests with a status of 400 or more
    #[arg(long, conflicts_with = "status")]
    pub errors: bool,
    /// Only requests that took at least this long
    #[arg(long, value_name = "TIME")]
    pub slower_than: Option<TimeSpan>,
    /// Stop after this many requests
    #[arg(long, value_name = "N")]
    pub count: Option<NonZeroUsize>,
}

/// HTTP statuses, both bounds included.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct StatusRange {
    pub min: u16,
    pub max: u16,
}

impl StatusRange {
    pub const ERRORS: Self = Self { min: 400, max: 599 };
}

impl FromStr for StatusRange {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        if let Ok(status @ 100..=599) = text.parse::<u16>() {
            return Ok(Self { min: status, max: status });
        }
        match text.strip_suffix("xx").map(str::parse::<u16>) {
            Some(Ok(class @ 1..=5)) => Ok(Self { min: class * 100, max: class * 100 + 99 }),
            _ => Err("expected a status such as 404, or a class such as 5xx"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_status_is_a_number_or_a_class() {
        assert_eq!(StatusRange::from_str("404"), Ok(StatusRange { min: 404, max: 404 }));
        assert_eq!(StatusRange::from_str("5xx"), Ok(StatusRange { min: 500, max: 599 }));
        for text in ["", "0", "5", "600", "xx", "6xx", "40x", "999xx"] {
            assert!(StatusRange::from_str(text).is_err(), "{text}");
        }
    }
}
