//! `cairn ready`: the health check of an image that has no shell and no HTTP client.

use super::common::{readiness, waiting};
use crate::{
    arguments::ReadyCommand,
    config::{DEFAULT_DATA, DEFAULT_LISTEN, moved_address, store_directory},
    failure::usage,
    output::{Output, printable},
};
use diagnosis::outage::Readiness;
use serde::Serialize;
use std::{path::PathBuf, time::Duration};

/// The timeout of one check.
const TIMEOUT: Duration = Duration::from_secs(4);

#[derive(Serialize)]
struct ReadyView<'a> {
    ready: bool,
    address: &'a str,
}

pub async fn run(command: ReadyCommand, output: Output) -> anyhow::Result<()> {
    let variable = |name| {
        let value = operate::apply::cleaned(&std::env::var(name).ok()?).to_owned();
        (!value.is_empty()).then_some(value)
    };
    let given = command.address.or(variable("CAIRN_ADMIN_LISTEN")).or(variable("CAIRN_LISTEN"));
    let given = given.as_deref().map(parse_address).transpose()?;
    // A server that is starting may not have moved its port yet.
    let current_address = || given.clone().unwrap_or_else(default_address);
    let wait = command.wait.map(|span| span.0).unwrap_or_default();
    let request = async || Ok(check(&current_address()).await);
    let result = waiting::poll(wait, output, request, |result| result.clone().err()).await?;
    let address = &current_address();
    let body = result.map_err(|reason| anyhow::anyhow!("{address} is not ready: {reason}"))?;
    for warning in body.lines().filter_map(|line| line.strip_prefix("warning: ")) {
        output.warning(&printable(warning));
    }
    Ok(output.show(&ReadyView { ready: true, address }, |_| format!("{address} is ready"))?)
}

/// The address of the store that other commands would find. If its server has moved, the default is another program's.
fn default_address() -> String {
    let variable = |name| std::env::var_os(name).filter(|value| !value.is_empty());
    let mut directories = Vec::new();
    if let Some(file) = variable("CAIRN_CREDENTIALS") {
        directories.push(PathBuf::from(file).with_file_name(""));
    } else {
        directories.push(PathBuf::from(DEFAULT_DATA));
        directories.extend(variable("CAIRN_DATA").map(PathBuf::from));
        directories
            .extend(variable("CAIRN_CREDENTIALS_DIRS").iter().flat_map(std::env::split_paths));
    }
    let mut stores = directories.iter().filter_map(|directory| store_directory(directory).ok());
    let store = stores.find(|store| store.join("lock").exists());
    store.and_then(|store| moved_address(&store)).unwrap_or_else(|| DEFAULT_LISTEN.to_owned())
}

/// The `HOST:PORT` to connect to. A wildcard address means this machine.
fn parse_address(text: &str) -> anyhow::Result<String> {
    let address = text.strip_prefix("http://").unwrap_or(text);
    let address = address.trim_end_matches("/health/ready").trim_end_matches('/');
    let is_host = |host: &str| host.bytes().all(|byte| byte.is_ascii_graphic() && byte != b'/');
    match address.rsplit_once(':').map(|(host, port)| (host, port.parse::<u16>())) {
        Some(("0.0.0.0" | "", Ok(port))) => Ok(format!("127.0.0.1:{port}")),
        Some(("[::]", Ok(port))) => Ok(format!("[::1]:{port}")),
        Some((host, Ok(_))) if is_host(host) => Ok(address.to_owned()),
        _ => Err(usage!(
            "cannot check {text:?}: write HOST:PORT or http://HOST:PORT. If S3 uses HTTPS, check \
             the daemon's own address, such as {DEFAULT_LISTEN}"
        )),
    }
}

/// The response of a ready daemon, or why it is not ready.
async fn check(address: &str) -> Result<String, String> {
    let response = tokio::time::timeout(TIMEOUT, readiness::fetch(address)).await;
    let response = response.map_err(|_| format!("no response within {TIMEOUT:?}"))?;
    match response.map_err(|error| format!("{error}; check that the daemon runs there"))? {
        Some(Readiness::Ready(body)) => Ok(body),
        Some(Readiness::NotReady(reason)) => Err(printable(&reason)),
        _ => Err("this port has no readiness check; use the --listen address of a server, or the \
                  --admin-listen address of a gateway"
            .to_owned()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn listen_addresses_and_urls_are_understood() {
        for (text, address) in [
            ("0.0.0.0:7800", "127.0.0.1:7800"),
            ("[::]:7800", "[::1]:7800"),
            ("http://store:9000/", "store:9000"),
            ("http://store:7800/health/ready", "store:7800"),
        ] {
            assert_eq!(parse_address(text).unwrap(), address);
        }
        for text in ["https://store:9000", "store", "store:9000/bucket", "a\r\nb:1"] {
            assert!(parse_address(text).is_err(), "{text}");
        }
    }
}
