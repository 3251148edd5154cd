//! Applying a file of declarations.

use super::UserAccess;
use clap::Args;
use std::path::PathBuf;

/// `cairn apply`.
#[derive(Debug, Args)]
#[command(after_help = "\
Only the fields in the file change, and no bucket or account is ever deleted. A second run changes
nothing; an interrupted run completes when it is repeated. A file looks like this:

  [account.acme.bucket.logs]
  versioning = true
  [account.acme.user.loki]
  base_role = \"writer\"
  keys.LOKI1.secret = { env = \"LOKI_SECRET\" }

Examples:
  cairn apply store.toml --plan
  cairn apply store.toml --confirm logs")]
pub struct ApplyCommand {
    /// TOML file with the declarations
    pub file: PathBuf,
    /// Print the changes without making them
    #[arg(long)]
    pub plan: bool,
    /// Allow new expiry rules, object lock or a change of replication on this existing bucket; repeatable
    #[arg(long, value_name = "BUCKET")]
    pub confirm: Vec<String>,
    #[command(flatten)]
    pub connection: UserAccess,
}
