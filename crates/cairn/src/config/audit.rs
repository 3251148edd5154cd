//! The `[audit]` section: the audit log of `cairn server`, `cairn meta` and `cairn gateway`.

use super::{
    section::{ArgExt, section},
    validate::check_path,
    volume::host_name,
};
use crate::failure::usage;
use model::{AccountName, ContainerName};
use std::path::PathBuf;

section! {
    /// `[audit]`
    pub struct AuditSection {}

    /// The flags of `[audit]`.
    #[command(next_help_heading = "Audit log")]
    pub struct AuditFlags {
        /// File that gets a JSON line for each change and each rejection; `-` is standard output
        /// [default: deletions, changes of rights and failed logins go to the ordinary log]
        #[arg(id = "audit_file", long = "audit-file", value_name = "FILE",
              variable = "CAIRN_AUDIT_FILE")]
        file: Option<PathBuf>,
        /// Bucket into which the file's lines are moved every minute
        #[arg(id = "audit_bucket", long = "audit-bucket", value_name = "ACCOUNT/BUCKET",
              variable = "CAIRN_AUDIT_BUCKET")]
        bucket: Option<String>,
        /// Also copy each account's lines below `accounts/ACCOUNT/` in that bucket
        #[arg(id = "audit_by_account", long = "audit-by-account", value_name = "BOOL",
              variable = "CAIRN_AUDIT_BY_ACCOUNT", switch(),
              help_default = false)]
        by_account: Option<bool>,
        /// Also log reads and listings
        #[arg(id = "audit_reads", long = "audit-reads", value_name = "BOOL",
              variable = "CAIRN_AUDIT_READS", switch(),
              help_default = false)]
        reads: Option<bool>,
    }
}

/// The validated settings of an audit log with a file.
#[derive(Debug, Clone)]
pub struct AuditSettings {
    pub file: PathBuf,
    pub bucket: Option<(AccountName, ContainerName)>,
    pub by_account: bool,
    pub reads: bool,
    /// The name of this process in the log.
    pub node: String,
}

impl AuditSection {
    /// Validates the section for the daemon `role`. Returns `None` without a file.
    pub fn settings(self, role: &str) -> anyhow::Result<Option<AuditSettings>> {
        let reads = self.reads.unwrap_or(false);
        let bucket = self.bucket.as_deref().map(parse_bucket).transpose()?;
        let by_account = self.by_account.unwrap_or(false);
        if by_account && bucket.is_none() {
            return Err(usage!(
                "--audit-by-account needs a bucket: set --audit-bucket (`bucket` in [audit])"
            ));
        }
        match self.file {
            None if reads || bucket.is_some() => Err(usage!(
                "--audit-reads and --audit-bucket need an audit log: set --audit-file (`file` in \
                 [audit])"
            )),
            None => Ok(None),
            Some(file) if &file == "-" && bucket.is_some() => Err(usage!(
                "--audit-bucket cannot upload standard output: give --audit-file a path"
            )),
            Some(file) => {
                check_path(&file)?;
                let node = format!("{}/{role}", host_name());
                Ok(Some(AuditSettings { file, bucket, by_account, reads, node }))
            }
        }
    }
}

fn parse_bucket(text: &str) -> anyhow::Result<(AccountName, ContainerName)> {
    match text.trim_end_matches('/').split('/').collect::<Vec<_>>()[..] {
        [account, bucket] if !account.is_empty() => Ok((account.parse()?, bucket.parse()?)),
        _ => Err(usage!(
            "--audit-bucket (`bucket` in [audit]) is {text:?}: write ACCOUNT/BUCKET, such as \
             security/audit"
        )),
    }
}
