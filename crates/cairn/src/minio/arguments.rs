//! MinIO's command line.

use crate::failure::usage;
use clap::{Parser, Subcommand};
use std::{
    ffi::OsString,
    path::{Path, PathBuf},
};

/// MinIO's flags that tune its process or its log file. Each takes a value.
const IGNORED_FLAGS: [&str; 14] = [
    "--conn-user-timeout",
    "--crossdomain-xml",
    "--dns-cache-ttl",
    "--idle-timeout",
    "--listeners",
    "--log-dir",
    "--log-prefix",
    "--log-size",
    "--max-idle-conns-per-host",
    "--memlimit",
    "--read-header-timeout",
    "--recv-buf-size",
    "--send-buf-size",
    "--shutdown-timeout",
];

/// Cairn, started with MinIO's arguments and variables
#[derive(Debug, Parser)]
#[command(name = "cairn", bin_name = "minio", version, args_override_self = true)]
#[command(after_help = "Other settings are the CAIRN_ variables of `cairn server --help`.")]
pub struct MinioArgs {
    /// Address of the S3 API [default: :9000]
    #[arg(long, global = true, value_name = "[HOST]:PORT")]
    pub(super) address: Option<String>,
    /// Address of the web console [default: port 9001 on the host of the S3 API]
    #[arg(long, global = true, value_name = "[HOST]:PORT")]
    pub(super) console_address: Option<String>,
    /// Directory with public.crt and private.key, for HTTPS [default: ~/.minio/certs]
    #[arg(long, short = 'S', global = true, value_name = "DIR")]
    pub(super) certs_dir: Option<PathBuf>,
    #[arg(long, short = 'C', global = true, hide = true)]
    pub(super) config_dir: Option<PathBuf>,
    /// Log only warnings and errors
    #[arg(long, short, global = true)]
    pub quiet: bool,
    /// Print and log JSON
    #[arg(long, global = true)]
    json: bool,
    #[arg(long, global = true, hide = true)]
    anonymous: bool,
    #[arg(long, global = true, hide = true)]
    compat: bool,
    #[arg(long, global = true, hide = true)]
    no_compat: bool,
    #[arg(long, global = true, hide = true)]
    ftp: Option<String>,
    #[arg(long, global = true, hide = true)]
    sftp: Option<String>,
    #[arg(long, global = true, hide = true)]
    log_compress: bool,
    #[arg(skip)]
    ignored: Vec<&'static str>,
    #[command(subcommand)]
    command: MinioCommand,
}

#[derive(Debug, Subcommand)]
enum MinioCommand {
    /// Run a single server, with the key in MINIO_ROOT_USER and MINIO_ROOT_PASSWORD
    Server {
        /// Data directory, or one for each disk, as in /data{1...4} [default: /bitnami/minio/data if that is mounted, otherwise /data]
        #[arg(value_name = "DIR")]
        directories: Vec<String>,
    },
}

impl MinioArgs {
    /// Parses a command line if its program is named `minio`.
    pub fn if_called(words: &[OsString]) -> Result<Option<Self>, clap::Error> {
        let is_minio = words.first().is_some_and(|program| Path::new(program).ends_with("minio"));
        if !is_minio {
            return Ok(None);
        }
        let mut kept = Vec::new();
        let mut ignored = Vec::new();
        let mut words = words.iter().cloned().map(with_two_dashes);
        while let Some(word) = words.next() {
            let name = word.to_str().and_then(|text| text.split('=').next());
            let Some(flag) = IGNORED_FLAGS.into_iter().find(|flag| name == Some(flag)) else {
                kept.push(word);
                continue;
            };
            ignored.push(flag);
            if word == flag {
                words.next();
            }
        }
        let parsed = Self::try_parse_from(kept)?;
        ignored.extend(parsed.log_compress.then_some("--log-compress"));
        Ok(Some(Self { ignored, ..parsed }))
    }

    /// The command line of `cairn` that the translation completes.
    pub fn server_command(&self) -> Vec<OsString> {
        let mut words = vec!["cairn", "server"];
        if self.json {
            words.extend(["--json", "--log-format=json"]);
        }
        words.into_iter().map(OsString::from).collect()
    }

    /// Refuses or warns of the flags that Cairn has no setting for.
    pub(super) fn check_unsupported(&self) -> anyhow::Result<()> {
        if self.anonymous {
            return Err(usage!(
                "Cairn cannot hide names and addresses in its log. Remove --anonymous, and restrict \
                 who reads the log"
            ));
        }
        if self.ftp.is_some() || self.sftp.is_some() {
            return Err(usage!(
                "Cairn has no FTP or SFTP server. Remove --ftp and --sftp, and run one in front of \
                 S3, for example `rclone serve`"
            ));
        }
        if self.compat || self.no_compat {
            tracing::warn!(
                "--compat and --no-compat are ignored: Cairn always computes S3's ETags"
            );
        }
        if self.config_dir.is_some() {
            tracing::warn!(
                "--config-dir is ignored, except for a certificate in its folder `certs`"
            );
        }
        if !self.ignored.is_empty() {
            tracing::warn!("these flags are ignored: {}", self.ignored.join(", "));
        }
        Ok(())
    }

    pub(super) fn directories(&self) -> &[String] {
        let MinioCommand::Server { directories } = &self.command;
        directories
    }
}

/// Go's programs accept `-address` for `--address`.
fn with_two_dashes(word: OsString) -> OsString {
    match word.to_str().and_then(|text| text.strip_prefix('-')) {
        Some(name) if name.len() > 1 && name.starts_with(char::is_lowercase) => {
            format!("--{name}").into()
        }
        _ => word,
    }
}
