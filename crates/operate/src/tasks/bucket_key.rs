//! The user and the policy of an access key that reaches only some buckets.

use super::TaskContext;
use crate::usage;
use client::{Error, UserName, admin::AccessQuestion};
use logging::printable;
use model::{AccountName, Action, ContainerName, Identity, IdentityName, Right, Subject};
use s3::access::{BucketAccess, bucket_key_policy};
use serde_json::Value;

/// Begins the name of a user that exists only to own the keys for some buckets.
const APPLICATION_PREFIX: &str = "app-";

/// The name of the inline policy that gives such a user all its rights.
const USER_POLICY: &str = "buckets";

/// More would not fit into a key's policy.
const MAX_BUCKETS: usize = 100;

/// A request for such a key.
pub(super) struct BucketKey {
    user: UserName,
    /// Whether Cairn has chosen the user, which may not exist yet.
    is_for_application: bool,
    buckets: Vec<ContainerName>,
    access: BucketAccess,
}

impl BucketKey {
    /// Chooses the user, unless one is named.
    pub(super) fn new(
        cx: &TaskContext,
        user: Option<UserName>,
        account: Option<AccountName>,
        mut buckets: Vec<ContainerName>,
        access: BucketAccess,
    ) -> anyhow::Result<Self> {
        buckets.sort();
        buckets.dedup();
        if !(1..=MAX_BUCKETS).contains(&buckets.len()) {
            return Err(usage!("a key for buckets needs 1 to {MAX_BUCKETS} of them"));
        }
        for bucket in &buckets {
            s3::route::check_bucket_name(bucket.as_str()).map_err(|rule| {
                let name = printable(bucket.as_str());
                usage!("access keys are for S3, which cannot reach bucket {name}. {}", rule.message)
            })?;
        }
        let (user, is_for_application) = match (user, &cx.caller) {
            (Some(_), _) if account.is_some() => {
                return Err(usage!(
                    "the buckets are those of the user's account: leave account out"
                ));
            }
            (Some(user), _) => (user, false),
            (None, Some((caller, role))) if role.is_of_account() => {
                (UserName::new(Some(cx.account_or_own(account)?), caller.user())?, false)
            }
            // An operator's key would reach every account if its policy were ever removed.
            (None, _) => (application_user(cx.account_or_own(account)?, &buckets)?, true),
        };
        Ok(Self { user, is_for_application, buckets, access })
    }

    /// Checks the buckets, and returns the key's user and policy. Creates the application's user if it is missing. An
    /// existing user never gains a right, because somebody may know its password.
    pub(super) async fn prepare(
        self,
        cx: &TaskContext,
    ) -> anyhow::Result<(UserName, Option<String>)> {
        self.check_buckets(cx).await?;
        if !(self.is_for_application && self.create_user(cx).await?) {
            self.check_rights(cx).await?;
        }
        Ok((self.user, Some(format!("{:#}", policy_for(&self.buckets, self.access)?))))
    }

    /// Creates a member whose password nobody knows, and returns false if it exists. It may write, because the next key
    /// may not be read-only.
    async fn create_user(&self, cx: &TaskContext) -> anyhow::Result<bool> {
        let mut user = Identity::new(IdentityName::of_user(&self.user));
        let policy = policy_for(&self.buckets, BucketAccess::ReadWrite)?;
        user.inline_policies.insert(USER_POLICY.to_owned(), format!("{policy:#}"));
        match cx.client.iam().create_user(&user).await {
            Err(Error::AlreadyExists(_)) => Ok(false),
            created => Ok(created.map(|_| true)?),
        }
    }

    /// A mistyped name would give a key that reaches nothing.
    async fn check_buckets(&self, cx: &TaskContext) -> anyhow::Result<()> {
        let account = cx.account_or_own(self.user.account().cloned())?;
        for bucket in &self.buckets {
            match cx.client.show_container_with_role(&account, bucket).await {
                Err(Error::NoSuchContainer(_) | Error::NoSuchAccount(_)) => {
                    let message = format!("no such bucket: {bucket} in account {account}");
                    return Err(model::Error::not_found(Subject::Container, message).into());
                }
                Ok((_, role)) if role.replica && self.access == BucketAccess::ReadWrite => {
                    return Err(usage!(
                        "bucket {bucket} is a read-only replica: make the key read-only"
                    ));
                }
                // A user who may only upload cannot look at the bucket.
                Ok(_) | Err(Error::Denied(_)) => {}
                Err(error) => return Err(error.into()),
            }
        }
        Ok(())
    }

    /// A role that has the rights is enough, because a `Deny` may depend on the request.
    async fn check_rights(&self, cx: &TaskContext) -> anyhow::Result<()> {
        let (right, action, verb, advice) = match self.access {
            BucketAccess::Read => (Right::Read, Action::GetObject, "read", ""),
            BucketAccess::ReadWrite => {
                (Right::Write, Action::PutObject, "write", "make the key read-only, or ")
            }
        };
        let role = match &cx.caller {
            Some((caller, role)) if *caller == self.user => *role,
            _ => cx.client.users().show(&self.user).await?.role,
        };
        if role.reach() >= right {
            return Ok(());
        }
        for bucket in &self.buckets {
            let mut question =
                AccessQuestion::new(IdentityName::of_user(&self.user), action.name());
            question.resource = Some(format!("{bucket}/*"));
            if !cx.client.iam().check(question).await?.allowed {
                return Err(usage!(
                    "user {} may not {verb} everywhere in bucket {bucket}, and a key never has more \
                     rights than its user: {advice}name another user",
                    printable(&self.user.to_string())
                ));
            }
        }
        Ok(())
    }
}

/// One policy with the statements of all buckets.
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

/// The buckets of a key's policy, if that is exactly the policy of a key for buckets.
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
