//! Named policies, groups, IAM roles and limits.

use super::UserAccess;
use crate::config::TimeSpan;
use clap::{ArgGroup, Args, Subcommand};
use model::{AccessKeyId, AccountName, Role};
use std::{net::IpAddr, path::PathBuf};

/// `cairn iam`.
#[derive(Debug, Args)]
pub struct IamCommand {
    #[command(flatten)]
    pub connection: UserAccess,
    #[command(subcommand)]
    pub action: IamAction,
}

/// The commands for identities.
#[derive(Debug, Subcommand)]
pub enum IamAction {
    /// Manage named policies
    #[command(subcommand)]
    Policy(NamedPolicyAction),
    /// Manage groups of users
    #[command(subcommand)]
    Group(GroupAction),
    /// Manage the policies and groups of a user
    #[command(subcommand)]
    User(UserRightsAction),
    /// Manage IAM roles, which give temporary keys to users and web identities
    #[command(subcommand)]
    Role(RoleAction),
    /// Limit the requests and bandwidth of a user, access key or IAM role
    #[command(after_help = "\
Each gateway counts alone. Limits that you do not name stay as they are.

Examples:
  cairn iam limit acme:loki --requests 500 --bytes 100MB
  cairn iam limit acme:analyst --role --transfers none")]
    Limit(LimitArgs),
    /// Show whether a user or IAM role may do an action, and why
    #[command(after_help = "\
The exit code is 0 if the action is allowed, and 1 if it is denied. Conditions see a request without
headers. Users may ask about themselves, and admins about the users of their account.

Examples:
  cairn iam check acme:loki s3:DeleteObject logs/a
  cairn iam check acme:analyst --role s3:ListBucket logs/2027/
  cairn iam check acme:alice iam:CreateUser user/bob")]
    Check(CheckArgs),
    /// End all temporary keys and single sign-on sessions of a user or IAM role
    #[command(after_help = "\
Logins, temporary keys and share links end within five seconds. Access keys and passwords stay
valid.

Example: cairn iam revoke acme:analyst --role")]
    Revoke(PrincipalArgs),
}

/// `cairn iam policy`.
#[derive(Debug, Subcommand)]
pub enum NamedPolicyAction {
    /// Create a policy, or replace its text
    #[command(after_help = "Example: cairn iam policy put acme:write-logs write-logs.json")]
    Put {
        #[command(flatten)]
        policy: IdentityArg,
        /// Policy (JSON); `-` is standard input
        file: PathBuf,
    },
    /// Create or replace the policies that MinIO has exported
    #[command(after_help = "\
`mc admin cluster iam export` writes a ZIP archive that contains the file. If any policy is invalid,
none is imported.

Example: cairn iam policy import acme iam-assets/policies.json")]
    Import {
        /// Account that gets the policies
        account: AccountName,
        /// JSON object with a policy for each name; `-` is standard input
        file: PathBuf,
    },
    /// List named policies
    #[command(after_help = "Example: cairn iam policy list acme")]
    List(AccountFilter),
    /// Show a named or built-in policy, and its holders
    #[command(after_help = "Example: cairn iam policy show acme:write-logs")]
    Show(IdentityArg),
    /// Delete a policy that is not attached
    #[command(after_help = "Example: cairn iam policy delete acme:write-logs")]
    Delete(IdentityArg),
}

/// `cairn iam group`.
#[derive(Debug, Subcommand)]
pub enum GroupAction {
    /// Create a group
    #[command(after_help = "Example: cairn iam group create acme:loggers --attach write-logs")]
    Create(AttachmentArgs),
    /// Attach and detach policies; `cairn iam user set` changes the members
    #[command(after_help = "Example: cairn iam group set acme:loggers --detach write-logs")]
    Set(AttachmentArgs),
    /// List groups
    #[command(after_help = "Example: cairn iam group list acme")]
    List(AccountFilter),
    /// Show a group's policies and members
    #[command(after_help = "Example: cairn iam group show acme:loggers")]
    Show(IdentityArg),
    /// Delete a group without members
    #[command(after_help = "Example: cairn iam group delete acme:loggers")]
    Delete(IdentityArg),
}

/// `cairn iam user`.
#[derive(Debug, Subcommand)]
pub enum UserRightsAction {
    /// Change a user's policies and groups
    #[command(after_help = "Example: cairn iam user set acme:loki --join loggers")]
    Set {
        #[command(flatten)]
        attachments: AttachmentArgs,
        /// Add the user to a group; may be repeated
        #[arg(long, value_name = "GROUP")]
        join: Vec<String>,
        /// Remove the user from a group; may be repeated
        #[arg(long, value_name = "GROUP")]
        leave: Vec<String>,
    },
    /// Show a user's policies, groups and limits
    #[command(after_help = "Example: cairn iam user show acme:loki")]
    Show(IdentityArg),
}

/// `cairn iam role`.
#[derive(Debug, Subcommand)]
pub enum RoleAction {
    /// Create an IAM role
    #[command(after_help = "\
Examples:
  cairn iam role create acme:analyst --issuer https://sso.example --audience cairn \\
      --claim groups=data --attach AmazonS3ReadOnlyAccess
  cairn iam role create acme:deploy --trust-file trust.json --base-role writer")]
    Create(RoleArgs),
    /// Change an IAM role; --issuer and --trust-file replace its whole trust policy
    #[command(after_help = "Example: cairn iam role set acme:analyst --max-session 8h")]
    Set(RoleArgs),
    /// List IAM roles
    #[command(after_help = "Example: cairn iam role list acme")]
    List(AccountFilter),
    /// Show an IAM role with its ARN and trust policy
    #[command(after_help = "Example: cairn iam role show acme:analyst")]
    Show(IdentityArg),
    /// Delete an IAM role, which ends its sessions
    #[command(after_help = "Example: cairn iam role delete acme:analyst")]
    Delete(IdentityArg),
}

/// The name of an identity.
#[derive(Debug, Args)]
pub struct IdentityArg {
    /// Name: account:name, or just the name for operators and resellers
    pub name: String,
}

/// The account of a listing.
#[derive(Debug, Args)]
pub struct AccountFilter {
    /// Only this account
    pub account: Option<AccountName>,
}

/// An identity, and changes to its policies.
#[derive(Debug, Args)]
pub struct AttachmentArgs {
    #[command(flatten)]
    pub identity: IdentityArg,
    /// Attach a policy of the same account, or a built-in one; may be repeated
    #[arg(long, value_name = "POLICY")]
    pub attach: Vec<String>,
    /// Detach a policy, or delete an inline policy; may be repeated
    #[arg(long, value_name = "POLICY")]
    pub detach: Vec<String>,
}

/// The settings of an IAM role.
#[derive(Debug, Args)]
pub struct RoleArgs {
    #[command(flatten)]
    pub attachments: AttachmentArgs,
    /// Trust the tokens of this OIDC issuer, which the gateways' settings must list
    #[arg(long, value_name = "URL", requires = "audience")]
    pub issuer: Option<String>,
    /// Audience that the tokens must have
    #[arg(long, requires = "issuer")]
    pub audience: Option<String>,
    /// Claim that the tokens must have; repeat a name to accept any of several values
    #[arg(long, value_name = "NAME=VALUE", requires = "issuer")]
    pub claim: Vec<String>,
    /// Trust policy (JSON); `-` is standard input
    #[arg(long, value_name = "FILE", conflicts_with_all = ["issuer", "audience", "claim"])]
    pub trust_file: Option<PathBuf>,
    /// Rights besides the policies, as for a user; a role without an account needs operator or reseller
    #[arg(long, value_name = "ROLE")]
    pub base_role: Option<Role>,
    /// Longest session, from 15m to 12h; one hour for a new role
    #[arg(long, value_name = "TIME")]
    pub max_session: Option<TimeSpan>,
}

/// A user or an IAM role.
#[derive(Debug, Args)]
pub struct PrincipalArgs {
    #[command(flatten)]
    pub identity: IdentityArg,
    /// The name is that of an IAM role, not of a user
    #[arg(long)]
    pub role: bool,
}

/// `cairn iam limit`.
#[derive(Debug, Args)]
#[command(group(ArgGroup::new("limit").required(true).multiple(true)))]
pub struct LimitArgs {
    #[command(flatten)]
    pub principal: PrincipalArgs,
    /// Limit only this access key of the user
    #[arg(long, value_name = "ID", conflicts_with = "role")]
    pub key: Option<AccessKeyId>,
    /// Requests per second, or `none`
    #[arg(long, value_name = "NUMBER", group = "limit")]
    pub requests: Option<String>,
    /// Bytes per second, or `none`
    #[arg(long, value_name = "SIZE", group = "limit")]
    pub bytes: Option<String>,
    /// Concurrent uploads and downloads, or `none`
    #[arg(long, value_name = "NUMBER", group = "limit")]
    pub transfers: Option<String>,
}

/// `cairn iam check`.
#[derive(Debug, Args)]
pub struct CheckArgs {
    #[command(flatten)]
    pub principal: PrincipalArgs,
    /// Action, such as s3:GetObject
    pub action: String,
    /// BUCKET/KEY, or BUCKET/PREFIX for a listing; for other services the ARN's end, such as role/NAME
    pub resource: Option<String>,
    /// Account of the resource [default: the caller's, or the owner of the bucket's name]
    #[arg(long)]
    pub account: Option<AccountName>,
    /// Access key that signs the request
    #[arg(long, value_name = "ID", conflicts_with = "role")]
    pub key: Option<AccessKeyId>,
    /// Claim of the role's session; may be repeated
    #[arg(long, value_name = "NAME=VALUE", requires = "role")]
    pub claim: Vec<String>,
    /// API of the request
    #[arg(long, default_value = "s3", value_parser = ["s3", "swift", "console", "native"])]
    pub protocol: String,
    /// Address of the client
    #[arg(long, value_name = "ADDRESS")]
    pub source_ip: Option<IpAddr>,
    /// The request does not use TLS
    #[arg(long)]
    pub plain_http: bool,
}
