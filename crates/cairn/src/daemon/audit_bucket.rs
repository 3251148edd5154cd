//! Writes audit lines into a bucket: whole files, and copies for the accounts that the lines are about.

use client::{AccountName, Client, ContainerName, Error, Source, UserName};
use serde::Deserialize;
use std::{collections::BTreeMap, path::Path};
use tokio::io::{AsyncBufReadExt, BufReader};

/// The bytes of a file that are sorted by account at a time.
const BATCH_BYTES: usize = 8 << 20;

/// The bucket of the audit log.
pub struct AuditBucket<'a> {
    pub client: &'a Client,
    pub account: &'a AccountName,
    pub bucket: &'a ContainerName,
    /// Whether it has default encryption.
    pub encrypts: bool,
}

#[derive(Deserialize)]
struct Line {
    account: Option<AccountName>,
    user: Option<String>,
    result: String,
}

impl Line {
    /// The account that was acted on, or else the caller's, as for a login.
    fn owner(&self) -> Option<AccountName> {
        let callers = || self.user.as_ref()?.parse::<UserName>().ok()?.account().cloned();
        self.account.clone().or_else(callers)
    }
}

#[derive(Default)]
struct AccountLines {
    text: Vec<u8>,
    /// Whether any of the requests was allowed.
    was_admitted: bool,
}

impl AuditBucket<'_> {
    /// Stores lines as `NAME.jsonl`.
    pub async fn put(&self, name: &str, lines: Source) -> anyhow::Result<()> {
        let name = format!("{name}.jsonl").parse()?;
        let put = self.client.put_object(self.account, self.bucket, &name, lines);
        let put = if self.encrypts { put.encrypt() } else { put };
        put.mime_type("application/x-ndjson").await?;
        Ok(())
    }

    /// Stores each account's lines of a file below its own prefix. A repetition writes the same objects.
    pub async fn copy_by_account(&self, name: &str, path: &Path) -> anyhow::Result<()> {
        let mut file = BufReader::new(tokio::fs::File::open(path).await?);
        let mut batch = 0;
        while !file.fill_buf().await?.is_empty() {
            batch += 1;
            for (account, lines) in read_batch(&mut file).await? {
                if lines.was_admitted || self.exists(&account).await? {
                    // A slash in a name must not reach into the prefix of another account.
                    let folder = s3::query::escape(account.as_str());
                    self.put(&format!("accounts/{folder}/{name}-{batch}"), lines.text.into())
                        .await?;
                }
            }
        }
        Ok(())
    }

    /// A denied request can name any account.
    async fn exists(&self, account: &AccountName) -> Result<bool, Error> {
        match self.client.show_account(account).await {
            Err(Error::NoSuchAccount(_)) => Ok(false),
            shown => shown.map(|_| true),
        }
    }
}

async fn read_batch(
    file: &mut BufReader<tokio::fs::File>,
) -> std::io::Result<BTreeMap<AccountName, AccountLines>> {
    let mut accounts = BTreeMap::<_, AccountLines>::new();
    let mut bytes = 0;
    let mut text = Vec::new();
    while bytes < BATCH_BYTES && file.read_until(b'\n', &mut text).await? > 0 {
        bytes += text.len();
        if let Ok(line) = serde_json::from_slice::<Line>(&text)
            && let Some(account) = line.owner()
        {
            let lines = accounts.entry(account).or_default();
            lines.was_admitted |= line.result != "denied";
            lines.text.extend_from_slice(&text);
        }
        text.clear();
    }
    Ok(accounts)
}
