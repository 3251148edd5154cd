//! `cairn object lock` and `cairn object unlock`.

use super::{Place, names};
use crate::{
    arguments::{LockArgs, ObjectArgs, UnlockArgs},
    command::locks,
    failure::usage,
    output::printable,
};
use model::{Retention, Version};

/// Changes of a version's lock. A part that is absent stays.
struct Changes {
    retention: Option<Option<Retention>>,
    hold: Option<bool>,
    bypass: bool,
}

pub async fn lock(place: &Place, args: LockArgs) -> anyhow::Result<()> {
    let lock = locks::of_version(&args.lock, &place.client).await?.ok_or_else(|| {
        usage!("no lock is given: say --retention-mode with --retain-until, or --legal-hold")
    })?;
    let (retention, hold) = (lock.retention.map(Some), lock.hold.then_some(true));
    change(place, args.object, Changes { retention, hold, bypass: args.bypass_governance }).await
}

pub async fn unlock(place: &Place, args: UnlockArgs) -> anyhow::Result<()> {
    let (retention, hold) = (args.retention.then_some(None), args.legal_hold.then_some(false));
    change(place, args.object, Changes { retention, hold, bypass: args.bypass_governance }).await
}

async fn change(place: &Place, args: ObjectArgs, changes: Changes) -> anyhow::Result<()> {
    let (container, object) = names(&args)?;
    let call = place.client.lock_object(&place.account, &container, &object);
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
    place.changed(&ObjectArgs { version: Some(version.0), ..args }, text).await
}
