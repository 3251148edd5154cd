//! `cairn import`.

mod estimate;
mod printer;

pub use printer::Printer;

use super::common::session;
use crate::{
    arguments::{AccountArgs, ImportArgs},
    config::read_key,
    failure::{Exit, usage},
    minio::{
        MinioVariables, expand_directories,
        takeover::{self, MinioSource, Record, Records},
    },
    output::{Output, printable},
};
use ::minio::Drives;
use anyhow::Context;
use import::{Config, Mode, SourceLogin};
use model::{AccountName, DEFAULT_ACCOUNT};
use provider::api::EndpointConfig;
use std::{
    cell::RefCell,
    collections::{BTreeMap, BTreeSet},
    path::{Path, PathBuf},
    rc::Rc,
};

pub async fn run(args: ImportArgs, output: Output) -> anyhow::Result<Exit> {
    let directories = directories(&args)?;
    let records = Records::new(directories.clone())?;
    // Only the server that takes these directories over has this gateway.
    let (gateway, is_takeover, root) = match args.gateway.clone() {
        Some(gateway) => (gateway, false, None),
        None => match records.read()? {
            Some(Record::Unfinished { gateway: Some(gateway), root }) => (gateway, true, root),
            _ => return Err(usage!("--gateway is missing: name the S3 endpoint of this cluster")),
        },
    };
    let mut access =
        AccountArgs { access: args.access.clone(), account: args.account.clone(), cid: false };
    if is_takeover && access.access.credentials.is_none() {
        access.access.credentials = records.credentials();
    }
    let (client, account) = session::open_with_account(&access, output).await?;
    let config = config(args, &directories, gateway, account)?;
    if let SourceLogin::Drives { drives, root: own_root } = &config.login {
        // Without the root, the import would disable its service accounts.
        if root.is_some() && root.as_ref() != own_root.as_ref().map(|key| &key.key_id) {
            return Err(usage!(
                "set MINIO_ROOT_USER and MINIO_ROOT_PASSWORD as they are for the server"
            ));
        }
        for cause in &drives.left_out {
            output.warning(&format!("a drive of MinIO is left out: {cause}"));
        }
    }
    let printer = RefCell::new(Printer::new(output, &config, &directories));
    let result = import::run(&client, &config, &|event| printer.borrow_mut().print(event)).await;
    let mut printer = printer.into_inner();
    printer.finish(result.is_ok());
    result?;
    if let Some(error) = printer.failure {
        return Err(error.into());
    }
    if printer.differs && config.mode != Mode::AcceptDifferences {
        return Ok(Exit::Failure);
    }
    let is_whole = config.mode.finishes() && config.users && config.buckets.is_empty();
    if let Some(estimate) = &printer.estimate
        && is_takeover
        && is_whole
        && config.account.as_str() == DEFAULT_ACCOUNT
    {
        records.finish(estimate, &printer.incomplete)?;
        output.note("the takeover is finished, and the server now serves its clients");
    }
    Ok(Exit::Ok)
}

/// MinIO's directories; none if the source is a URL.
fn directories(args: &ImportArgs) -> anyhow::Result<Vec<PathBuf>> {
    let has_login = args.key_file.is_some() || args.token_file.is_some();
    match &args.source[..] {
        [url]
            if url.contains("://")
                || (has_login && !Path::new(url).exists() && !url.contains('{')) =>
        {
            Ok(Vec::new())
        }
        all if all.iter().any(|source| source.contains("://")) => {
            Err(usage!("the source is one URL, or the directories of a stopped MinIO"))
        }
        all => expand_directories("the source", all.iter().map(String::as_str)),
    }
}

/// Identifies the drives in place of a URL, wherever they are mounted.
fn source_name(drives: &Drives) -> String {
    format!("the drives of MinIO {}", drives.id)
}

/// The settings that finish the import of all of MinIO's buckets and users.
pub fn drives_config(source: &MinioSource, gateway: String, account: AccountName) -> Config {
    let endpoint = |url| EndpointConfig { url, ca_file: None, allow_http: false };
    Config {
        source: endpoint(source_name(&source.drives)),
        login: SourceLogin::Drives { drives: source.drives.clone(), root: source.root.clone() },
        read_login: Rc::new(|| None),
        requester_pays: false,
        region: String::new(),
        gateway: endpoint(gateway),
        account,
        buckets: Vec::new(),
        hidden: BTreeMap::new(),
        users: true,
        discard: false,
        reopen: false,
        read_data: false,
        accepted: BTreeSet::new(),
        public: BTreeSet::new(),
        mode: Mode::Finish,
        concurrency: ImportArgs::CONCURRENCY.into(),
        ignore_etags: false,
        ignores_space: false,
        count_wait: None,
    }
}

fn open_drives(directories: &[PathBuf], key_file: Option<&Path>) -> anyhow::Result<SourceLogin> {
    let mut variables = MinioVariables::new(std::env::vars_os());
    variables.read_files()?;
    let drives = takeover::open_drives(directories, &mut variables)?;
    let root = match key_file {
        Some(file) => Some(read_key(file).map_err(|why| usage!("{why}"))?),
        None => variables.root_key()?,
    };
    Ok(SourceLogin::Drives { drives, root })
}

fn read_login(file: &Path, is_token: bool) -> anyhow::Result<SourceLogin> {
    Ok(match is_token {
        true => SourceLogin::Swift(transport::read_private(file)?.trim().to_owned()),
        false => SourceLogin::S3(read_key(file).map_err(|why| usage!("{why}"))?),
    })
}

fn config(
    args: ImportArgs,
    directories: &[PathBuf],
    gateway: String,
    account: AccountName,
) -> anyhow::Result<Config> {
    let is_token = args.token_file.is_some();
    let file = args.token_file.or(args.key_file);
    let login = match (directories, &file) {
        ([], Some(file)) => read_login(file, is_token)?,
        ([], None) => return Err(usage!("a URL needs --key-file, or for Swift --token-file")),
        _ => open_drives(directories, file.as_deref())?,
    };
    let url = match &login {
        SourceLogin::Drives { drives, .. } => source_name(drives),
        _ => args.source.concat(),
    };
    let file = file.unwrap_or_default();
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
        source: endpoint(url, args.ca_file),
        login,
        read_login: Rc::new(read_again),
        requester_pays: args.requester_pays,
        region: args.region,
        gateway: endpoint(gateway, args.gateway_ca_file),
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
        ignores_space: args.ignore_space,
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
