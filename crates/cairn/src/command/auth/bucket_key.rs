//! `cairn key create --bucket`: the user and the policy of an access key that reaches only some buckets.

use super::user;
use crate::{
    arguments::NewKey,
    command::common::{input, missing},
    failure::usage,
    output::printable,
};
use client::{Client, Error, UserName, admin::AccessQuestion};
use model::{AccountName, Action, ContainerName, Identity, IdentityName, Right, Subject};
use operator::ClientExt;
use s3::access::{BucketAccess, bucket_key_policy};
use serde_json::Value;

/// Begins the name of a user that exists only to own the keys for some buckets.
const APPLICATION_PREFIX: &str = "app-";

/// The name of the inline policy that gives such a user all its rights.
const USER_POLICY: &str = "buckets";

/// A validated request for such a key.
pub struct BucketKey {
    pub user: UserName,
    /// Whether Cairn has chosen the user, which may not exist yet.
    is_for_application: bool,
    buckets: Vec<ContainerName>,
    access: BucketAccess,
}

impl BucketKey {
    /// Chooses the user, and checks that the buckets exist. `own_account` is the account of the credentials.
    pub async fn plan(
        client: &Client,
        args: &NewKey,
        own_account: AccountName,
    ) -> anyhow::Result<Self> {
        let mut buckets = input::parse_all(&args.buckets, input::container)?;
        buckets.sort();
        buckets.dedup();
        for bucket in &buckets {
            s3::route::check_bucket_name(bucket.as_str()).map_err(|rule| {
                let name = printable(bucket.as_str());
                usage!("access keys are for S3, which cannot reach bucket {name}. {}", rule.message)
            })?;
        }
        // The first call logs in.
        client.cluster().cached_map().await?;
        let caller = client.logged_in_user().filter(|user| user.role.is_of_account());
        let selector = &args.selector;
        let account = selector.account.as_deref().map(input::account).transpose()?;
        let (user, is_for_application) = match caller {
            _ if selector.name.is_some() || selector.user.is_some() => {
                (user::parse_user_name(selector)?, false)
            }
            Some(caller) => {
                (UserName::new(Some(account.unwrap_or(own_account)), caller.name.user())?, false)
            }
            // An operator's key would reach every account if its policy were ever removed.
            None => (application_user(account.unwrap_or(own_account), &buckets)?, true),
        };
        let access = if args.read_only { BucketAccess::Read } else { BucketAccess::ReadWrite };
        let key = Self { user, is_for_application, buckets, access };
        key.check_buckets(client).await?;
        Ok(key)
    }

    /// Creates the application's user if it is missing, or else checks that the user has the key's rights. An
    /// existing user never gains a right, because somebody may know its password.
    pub async fn prepare_user(&self, client: &Client) -> anyhow::Result<()> {
        if self.is_for_application {
            // A member whose password nobody knows. It may write, because the next key may not be read-only.
            let mut user = Identity::new(IdentityName::of_user(&self.user));
            let policy = policy_for(&self.buckets, BucketAccess::ReadWrite)?;
            user.inline_policies.insert(USER_POLICY.to_owned(), format!("{policy:#}"));
            match client.iam().create_user(&user).await {
                Err(Error::AlreadyExists(_)) => {}
                created => return Ok(created.map(drop)?),
            }
        }
        self.check_rights(client).await
    }

    /// The key's own policy.
    pub fn policy(&self) -> anyhow::Result<String> {
        Ok(format!("{:#}", policy_for(&self.buckets, self.access)?))
    }

    /// What the key may do, as a sentence.
    pub fn text(&self) -> String {
        let verbs = match self.access {
            BucketAccess::Read => "list and read",
            BucketAccess::ReadWrite => "list, read, write and delete",
        };
        let names = Vec::from_iter(self.buckets.iter().map(ContainerName::as_str));
        format!("The key can only {verbs} objects in {}.", names.join(", "))
    }

    /// A mistyped name would give a key that reaches nothing.
    async fn check_buckets(&self, client: &Client) -> anyhow::Result<()> {
        let account = match self.user.account() {
            Some(account) => account.clone(),
            None => model::DEFAULT_ACCOUNT.parse()?,
        };
        for bucket in &self.buckets {
            match client.show_container(&account, bucket).await {
                Err(Error::NoSuchContainer(_) | Error::NoSuchAccount(_)) => {
                    let advice = missing::advice(client, &account, bucket).await;
                    let message = format!("no such bucket: {bucket} in account {account}{advice}");
                    return Err(model::Error::not_found(Subject::Container, message).into());
                }
                // A user who may only upload cannot look at the bucket.
                Ok(_) | Err(Error::Denied(_)) => {}
                Err(error) => return Err(error.into()),
            }
        }
        Ok(())
    }

    /// As in the console, a role that has the rights is enough, because a `Deny` may depend on the request.
    async fn check_rights(&self, client: &Client) -> anyhow::Result<()> {
        let (right, action, verb, advice) = match self.access {
            BucketAccess::Read => (Right::Read, Action::GetObject, "read", ""),
            BucketAccess::ReadWrite => {
                (Right::Write, Action::PutObject, "write", "add --read-only, or ")
            }
        };
        let role = match client.logged_in_user() {
            Some(caller) if caller.name == self.user => caller.role,
            _ => client.users().show(&self.user).await?.role,
        };
        if role.reach() >= right {
            return Ok(());
        }
        for bucket in &self.buckets {
            let mut question =
                AccessQuestion::new(IdentityName::of_user(&self.user), action.name());
            question.resource = Some(format!("{bucket}/*"));
            if !client.iam().check(question).await?.allowed {
                return Err(usage!(
                    "{} may not {verb} everywhere in bucket {bucket}, and a key never has more \
                     rights than its user: {advice}name another user",
                    printable(&self.user.to_string())
                ));
            }
        }
        Ok(())
    }
}

/// The policy of the console's keys for one bucket, with the statements of all buckets.
fn policy_for(buckets: &[ContainerName], access: BucketAccess) -> anyhow::Result<Value> {
    let mut policy = Value::Null;
    let mut statements = Vec::new();
    for bucket in buckets {
        policy = serde_json::from_str(&bucket_key_policy(bucket, access)?)?;
        statements.extend(serde_json::from_value::<Vec<Value>>(policy["Statement"].take())?);
    }
    policy["Statement"] = statements.into();
    Ok(policy)
}

/// The buckets of a key's policy, if that is exactly what `--bucket` or the console writes.
pub fn describe_policy(text: &str) -> Option<String> {
    let policy: Value = serde_json::from_str(text).ok()?;
    let resources = policy["Statement"].as_array()?.iter().map(|it| it["Resource"].as_str());
    let names = resources.filter_map(|resource| resource?.strip_prefix("arn:aws:s3:::"));
    let names = Vec::from_iter(names.filter(|name| !name.contains('/')));
    let buckets: Vec<_> = names.iter().map(|name| name.parse().ok()).collect::<Option<_>>()?;
    let (_, suffix) = [(BucketAccess::ReadWrite, ""), (BucketAccess::Read, " (read-only)")]
        .into_iter()
        .find(|(access, _)| policy_for(&buckets, *access).is_ok_and(|it| it == policy))?;
    Some(printable(&format!("s3://{}{suffix}", names.join(", s3://"))))
}

/// The user is named after the buckets, so that `cairn key list` and `cairn top` show what its keys are for.
fn application_user(account: AccountName, buckets: &[ContainerName]) -> anyhow::Result<UserName> {
    let names = Vec::from_iter(buckets.iter().map(ContainerName::as_str));
    let mut name = format!("{APPLICATION_PREFIX}{}", names.join("+"));
    // S3's bucket names are ASCII.
    name.truncate(UserName::MAX_USER_BYTES);
    Ok(UserName::new(Some(account), &name)?)
}
