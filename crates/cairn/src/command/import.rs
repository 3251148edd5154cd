//! `cairn import`.

mod printer;

use super::common::session;
use crate::{
    arguments::{AccountArgs, ImportArgs},
    config::read_key,
    failure::{Exit, usage},
    output::{Output, printable},
};
use anyhow::Context;
use import::{Config, Mode, SourceLogin};
use model::AccountName;
use printer::Printer;
use provider::api::EndpointConfig;
use std::{
    cell::RefCell,
    collections::{BTreeMap, BTreeSet},
    path::Path,
    rc::Rc,
};

pub async fn run(args: ImportArgs, output: Output) -> anyhow::Result<Exit> {
    let access =
        AccountArgs { access: args.access.clone(), account: args.account.clone(), cid: false };
    let (client, account) = session::open_with_account(&access, output).await?;
    let config = config(args, account)?;
    let printer = RefCell::new(Printer::new(output, &config));
    let result = import::run(&client, &config, &|event| printer.borrow_mut().print(event)).await;
    let mut printer = printer.into_inner();
    printer.finish(result.is_ok());
    result?;
    match printer.failure {
        Some(error) => Err(error.into()),
        None if printer.differs && config.mode != Mode::AcceptDifferences => Ok(Exit::Failure),
        None => Ok(Exit::Ok),
    }
}

fn read_login(file: &Path, is_token: bool) -> anyhow::Result<SourceLogin> {
    Ok(match is_token {
        true => SourceLogin::Swift(transport::read_private(file)?.trim().to_owned()),
        false => SourceLogin::S3(read_key(file).map_err(|why| usage!("{why}"))?),
    })
}

fn config(args: ImportArgs, account: AccountName) -> anyhow::Result<Config> {
    let is_token = args.token_file.is_some();
    let file = args.token_file.or(args.key_file).unwrap_or_default();
    let login = read_login(&file, is_token)?;
    // A pipe can be read only once, and a file is empty while it is rewritten.
    let read_again = move || {
        let has_content = file.metadata().is_ok_and(|found| found.is_file() && found.len() > 0);
        if has_content { read_login(&file, is_token).ok() } else { None }
    };
    let mut buckets = Vec::new();
    for bucket in &args.bucket {
        let (old, new) = bucket.split_once('=').unwrap_or((bucket, bucket));
        if old.is_empty() || bucket.contains('/') {
            return Err(usage!("--bucket takes the name of a whole bucket, or OLD=NEW"));
        }
        buckets.push((old.to_owned(), new.parse()?));
    }
    let endpoint = |url, ca_file| EndpointConfig { url, ca_file, allow_http: args.allow_http };
    Ok(Config {
        source: endpoint(args.url, args.ca_file),
        login,
        read_login: Rc::new(read_again),
        requester_pays: args.requester_pays,
        region: args.region,
        gateway: endpoint(args.gateway, args.gateway_ca_file),
        account,
        buckets,
        hidden: args.also.as_deref().map(read_hidden).transpose()?.unwrap_or_default(),
        users: args.users,
        discard: args.discard,
        reopen: args.reopen,
        read_data: args.read_data,
        accepted: args.accept.into_iter().collect(),
        public: args.allow_public.into_iter().collect(),
        mode: match (args.plan, args.finish, args.accept_differences) {
            (true, ..) => Mode::Plan,
            (_, false, _) => Mode::Copy,
            (_, true, false) => Mode::Finish,
            (_, true, true) => Mode::AcceptDifferences,
        },
        concurrency: args.concurrency.into(),
        ignore_etags: args.ignore_etags,
        count_wait: args.count_wait.map(|wait| wait.0),
    })
}

fn read_hidden(file: &Path) -> anyhow::Result<BTreeMap<String, BTreeSet<String>>> {
    let text = std::fs::read(file)
        .and_then(|bytes| model::text::decode(&bytes))
        .with_context(|| format!("cannot read {}", file.display()))?;
    let mut hidden = BTreeMap::<_, BTreeSet<_>>::new();
    for line in text.lines().filter(|line| !line.is_empty()) {
        let invalid = || usage!("{}: {} is not BUCKET/NAME", file.display(), printable(line));
        let (bucket, name) = line.split_once('/').ok_or_else(invalid)?;
        hidden.entry(bucket.to_owned()).or_default().insert(name.to_owned());
    }
    Ok(hidden)
}
