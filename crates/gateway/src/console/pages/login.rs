//! The ways in: a link that is good once, or name and key.

use crate::console::{
    call::{Call, Visit},
    failure::Failure,
    reply::{self, Outcome, Section},
    session::{self, in_time},
};
use askama::Template;
use client::{Error, ErrorKind, Role, UserKey, UserName};
use http::Uri;
use percent_encoding::percent_decode_str;
use std::net::IpAddr;

#[derive(Template)]
#[template(path = "login.html")]
struct Login<'a> {
    trouble: &'a str,
    name: &'a str,
    is_exposed: bool,
}

#[derive(Template)]
#[template(path = "enter.html")]
struct Enter;

/// Operators begin at Health, all others at Files.
pub async fn home(call: &Call) -> Outcome {
    reply::see(if call.user.role == Role::Operator { "health" } else { "files" })
}

/// The form for name and key.
pub async fn show(visit: &Visit) -> Outcome {
    let outdated = "Your session has ended: the user got another key or role, or was deleted. Log in \
                    with the present key, or ask an operator for it.";
    form(visit, if visit.query.has("outdated") { outdated } else { "" })
}

fn form(visit: &Visit, trouble: &str) -> Outcome {
    let login = Login { trouble, name: visit.text("user"), is_exposed: is_exposed(&visit.base) };
    reply::page(Section::None, "Log in", &login)
}

/// Whether a URL is plain HTTP to another machine.
fn is_exposed(base: &str) -> bool {
    let url: Uri = base.parse().unwrap_or_default();
    let host = url.host().unwrap_or_default().trim_matches(['[', ']']);
    let is_local = host == "localhost" || host.parse::<IpAddr>().is_ok_and(|ip| ip.is_loopback());
    url.scheme_str() != Some("https") && !is_local
}

/// Checks name and key. The store limits the tries.
pub async fn log_in(visit: &Visit) -> Outcome {
    let wrong = || {
        form(visit, "The name or the key is wrong. A user of an account is written account:user.")
    };
    let (name, key) = (visit.text("user").trim(), visit.text("key").trim());
    let (Ok(name), Ok(key)) = (name.parse::<UserName>(), key.parse::<UserKey>()) else {
        return wrong();
    };
    match in_time(async { Ok(Box::pin(visit.gateway.authenticate(&name, &key)).await?) }).await {
        Ok(user) => session::begin(visit, user, "./").await,
        Err(Failure { kind: ErrorKind::Denied | ErrorKind::Unauthenticated, .. }) => wrong(),
        Err(failure) => Err(failure),
    }
}

/// The page behind a link. Its code stands behind `#`, so only the button sends it.
pub async fn show_link(_: &Visit) -> Outcome {
    reply::page(Section::None, "Enter", &Enter)
}

/// Uses up the code of a link.
pub async fn enter(visit: &Visit) -> Outcome {
    let spent = || {
        let trouble = "That link was used already, has expired, is not whole, or is older than the \
                       user's key. The command \"cairn console\" makes a new one. Name and key work too.";
        form(visit, trouble)
    };
    let Some((named, code)) = parse_link(visit.text("link")) else { return spent() };
    let user = in_time(async {
        let Some(user) = visit.gateway.user_now(&named).await? else { return Ok(None) };
        match Box::pin(visit.own_cluster().redeem_login_code(&user, &code)).await {
            Ok(()) => Ok(Some(user)),
            Err(Error::Denied(_)) => Ok(None),
            Err(error) => Err(error.into()),
        }
    });
    match user.await? {
        Some(user) => session::begin(visit, (*user).clone(), "files").await,
        None => spent(),
    }
}

/// `USER.CODE`, alone or behind the `#` of a link.
fn parse_link(link: &str) -> Option<(UserName, [u8; 16])> {
    let (user, code) = link.trim().rsplit('#').next()?.rsplit_once('.')?;
    let user = percent_decode_str(user).decode_utf8().ok()?.parse().ok()?;
    Some((user, hex::decode(code).ok()?.try_into().ok()?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_link_names_its_user_and_its_code() {
        let link = format!(" http://h/enter#a%3Ab.c.{} ", "07".repeat(16));
        assert_eq!(parse_link(&link), Some(("a:b.c".parse().unwrap(), [7; 16])));
        assert_eq!(["", "root.07", "#."].map(parse_link), [None, None, None]);
    }

    #[test]
    fn only_plain_http_to_another_machine_is_exposed() {
        let bases =
            ["http://h:1", "https://h", "http://localhost:1", "http://127.0.0.2", "http://[::1]:1"];
        assert_eq!(bases.map(is_exposed), [true, false, false, false, false]);
    }
}
