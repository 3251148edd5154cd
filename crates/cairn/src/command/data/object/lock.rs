//! `cairn object lock` and `cairn object unlock`.

use super::{ObjectContext, parse_names};
use crate::{
    arguments::{LockArgs, ObjectArgs, UnlockArgs},
    command::common::locks,
    failure::usage,
    output::printable,
};
use model::{Lock, Retention, Version};

/// Changes to a version's lock. `None` leaves that part unchanged.
struct LockChanges {
    retention: Option<Option<Retention>>,
    hold: Option<bool>,
    bypass: bool,
}

pub async fn lock(context: &ObjectContext, args: LockArgs) -> anyhow::Result<()> {
    let lock = locks::requested_version_lock(&args.lock, &context.client, context.output)
        .await?
        .ok_or_else(|| {
            usage!("no lock given: pass --retention-mode with --retain-until, or --legal-hold")
        })?;
    let (retention, hold) = (lock.retention.map(Some), lock.hold.then_some(true));
    change(context, args.object, LockChanges { retention, hold, bypass: args.bypass_governance })
        .await
}

pub async fn unlock(context: &ObjectContext, args: UnlockArgs) -> anyhow::Result<()> {
    let (retention, hold) = (args.retention.then_some(None), args.legal_hold.then_some(false));
    change(context, args.object, LockChanges { retention, hold, bypass: args.bypass_governance })
        .await
}

async fn change(
    context: &ObjectContext,
    args: ObjectArgs,
    changes: LockChanges,
) -> anyhow::Result<()> {
    let (container, object) = parse_names(&args)?;
    let call = context.client.lock_object(&context.account, &container, &object);
    let mut call = call.which(args.version.map(Version).into());
    if let Some(retention) = changes.retention {
        call = call.retention(retention);
    }
    if let Some(hold) = changes.hold {
        call = call.hold(hold);
    }
    if changes.bypass {
        call = call.bypass_governance();
    }
    let version = call.await?.version;
    let text = format!("changed the lock of version {version} of {}", printable(object.as_str()));
    let lock = Lock { retention: changes.retention.flatten(), hold: changes.hold == Some(true) };
    let text = text + &locks::version_lines(Some(lock));
    context.report_change(&ObjectArgs { version: Some(version.0), ..args }, text).await
}
