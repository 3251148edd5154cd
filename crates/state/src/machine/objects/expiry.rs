//! Versions that go by themselves when their time has come.

use super::{
    Context, container, event, remove,
    revisions::{Next, Object, Revisions},
};
use crate::{Answer, Expire, Failure, MAX_EXPIRED, kv::head::Versioned};
use model::Error;

/// Removes the versions whose time has come, as far as the bounds of one command let it.
pub(super) fn expire(cx: &mut Context, command: &Expire) -> Result<Answer, Failure> {
    if command.versions.len() > MAX_EXPIRED {
        let count = command.versions.len();
        let message = format!("at most {MAX_EXPIRED} versions expire at once, not {count}");
        return Err(Error::invalid(message).into());
    }
    let id = &command.container;
    let mut container = container::writable(cx, id)?;
    let (mut versions, mut looked_at, mut rows) = (0, 0, 0);
    for (name, version) in &command.versions {
        if rows > remove::ROWS_AT_ONCE {
            break;
        }
        looked_at += 1;
        let object = Object { container: id, name };
        let mut revisions = Revisions::open(cx, &mut container, object)?;
        // A pointer of the first release has just left its time to the revision below it.
        let has_let_go = revisions.newest().is_some_and(|(_, head)| head.has_let_go(cx.passed()));
        if has_let_go {
            revisions.make_current(cx, None, None)?;
            event::deleted(cx, &revisions, (None, None), event::BY_ITSELF)?;
        }
        let expired = revisions.find(cx, *version)?.filter(|(_, head)| head.is_over(cx.passed()));
        versions += u32::from(has_let_go || expired.is_some() || revisions.pointer.is_some());
        if let Some(expired) = expired {
            rows += remove::rows_of(&expired.1);
            remove_one(cx, &mut revisions, expired, command.delete_grace)?;
        }
    }
    if versions > 0 {
        container.modified = cx.now();
        container::save(cx, id, &container)?;
    }
    Ok(Answer::Expired { versions, looked_at })
}

/// Removes a version for good. Where an older one would show through, a delete marker takes its
/// place.
fn remove_one(
    cx: &mut Context,
    revisions: &mut Revisions,
    expired: Versioned,
    grace: u64,
) -> Result<(), Failure> {
    let (version, head) = &expired;
    let (over, numbered) = (head.delete_at, !head.is_null(*version));
    let was_current = revisions.named(cx)?.is_some_and(|(current, _)| current == *version);
    event::removed(cx, revisions, &expired, event::BY_ITSELF)?;
    revisions.take(cx, expired, Next::Newest, grace)?;
    let shown = revisions.newest().filter(|(_, older)| was_current && !older.is_marker());
    if let Some(policy) = shown.map(|(_, older)| older.policy.clone()) {
        revisions.mark(cx, numbered, policy, over)?;
    }
    Ok(())
}
