//! Large objects in a container with a default retention. The manifest's lock would not protect the segments, so each
//! needs a retention of its own.

use crate::{
    objects::resolve::IndirectKind,
    swift::{call::SwiftCall, error::SwiftError},
};
use client::Description;
use http::StatusCode;
use model::{DefaultRetention, Lock, LockMode, Retention};

/// The default retention of the call's container.
pub async fn default_of(call: &SwiftCall) -> Result<Option<DefaultRetention>, SwiftError> {
    let container = call.gateway.container_uncached(call.account(), call.container()?).await?;
    Ok(container.and_then(|container| container.lock?.default))
}

/// Rejects a dynamic large object that would be locked: any later upload can add a segment to it.
///
/// # Errors
/// 409.
pub async fn check_dynamic(call: &SwiftCall, description: &Description) -> Result<(), SwiftError> {
    let kind = IndirectKind::of_version(&description.properties);
    if matches!(kind, Some(IndirectKind::DynamicLargeObject)) && default_of(call).await?.is_some() {
        let text = "The container has a default retention, which cannot protect a dynamic large object. \
                    Upload a static large object, as with `swift upload --use-slo`.";
        return Err(SwiftError::with_message(StatusCode::CONFLICT, text));
    }
    Ok(())
}

/// The lock for a static manifest, whose retention must end no later than that of any segment. Each segment is given by
/// its path, its retention, and its creation in seconds. An empty lock stands for the default retention.
///
/// # Errors
/// 409 if a segment's retention has ended, or is weaker or shorter than the default.
pub fn manifest_lock<'a>(
    default: DefaultRetention,
    segments: impl Iterator<Item = (&'a str, Option<Retention>, u64)>,
    now: u64,
) -> Result<Lock, SwiftError> {
    let period = default.period.seconds();
    let mut until = now + period;
    for (path, retention, created) in segments {
        let covering = retention.filter(|retention| {
            let is_as_strict =
                retention.mode == default.mode || retention.mode == LockMode::Compliance;
            is_as_strict && retention.until > now && retention.until >= created + period
        });
        let Some(retention) = covering else {
            let text = format!(
                "The container has a default retention, which would not protect the segment {path}. \
                 Give the segments' container the same default retention, and upload them again."
            );
            return Err(SwiftError::with_message(StatusCode::CONFLICT, text));
        };
        until = until.min(retention.until);
    }
    let retention = (until < now + period).then_some(Retention { mode: default.mode, until });
    Ok(Lock { retention, hold: false })
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::Period;

    #[test]
    fn a_manifest_is_retained_no_longer_than_its_segments() {
        let default = DefaultRetention { mode: LockMode::Compliance, period: Period::Days(1) };
        let day = default.period.seconds();
        let end = |mode, until, now| {
            let segments = [("c/o", Some(Retention { mode, until }), 100)];
            let lock = manifest_lock(default, segments.into_iter(), now).ok()?;
            Some(lock.retention.map(|retention| retention.until))
        };
        assert_eq!(end(LockMode::Compliance, 100 + day, 200), Some(Some(100 + day)));
        assert_eq!(end(LockMode::Compliance, 2 * day, 200), Some(None));
        assert_eq!(end(LockMode::Compliance, day, 200), None);
        assert_eq!(end(LockMode::Compliance, 100 + day, 2 * day), None);
        assert_eq!(end(LockMode::Governance, 2 * day, 200), None);
    }
}
