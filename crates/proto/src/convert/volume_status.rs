//! The past and the condition of a volume.

use crate::v1::{self, vitals::Scrub};
use model::{Drive, Error, ScrubStatus, Standing, Vitals, VolumeKind};

/// Converts both ways between two structs that have the same fields.
macro_rules! alike {
    ($model:ident, $message:ty: $($field:ident),* $(; $($nested:ident),*)?) => {
        impl From<$model> for $message {
            fn from(it: $model) -> Self {
                Self { $($field: it.$field,)* $($($nested: it.$nested.map(Into::into),)*)? }
            }
        }

        impl From<$message> for $model {
            fn from(it: $message) -> Self {
                Self { $($field: it.$field,)* $($($nested: it.$nested.map(Into::into),)*)? }
            }
        }
    };
}
pub(super) use alike;

alike!(Drive, v1::Drive: path, device, model, serial);

alike!(ScrubStatus, Scrub: read_since, damaged, permille, late, bytes_per_second, requested, trouble);
alike!(Vitals, v1::Vitals: latency_micros, slow, clock_ahead_seconds, trouble; scrub);

impl From<Standing> for v1::Standing {
    fn from(it: Standing) -> Self {
        let Standing { removed, down_since, paused_until, reverted, garbage_allowed, drive, kind } =
            it;
        let (drive, kind) =
            (drive.map(Into::into), (kind != VolumeKind::default()).then(|| kind.into()));
        Self { removed, down_since, paused_until, reverted, garbage_allowed, drive, kind }
    }
}

impl TryFrom<v1::Standing> for Standing {
    type Error = Error;
    fn try_from(m: v1::Standing) -> Result<Self, Error> {
        let v1::Standing {
            removed,
            down_since,
            paused_until,
            reverted,
            garbage_allowed,
            drive,
            kind,
        } = m;
        let (drive, kind) = (drive.map(Into::into), kind.unwrap_or_default().try_into()?);
        Ok(Self { removed, down_since, paused_until, reverted, garbage_allowed, drive, kind })
    }
}

impl From<VolumeKind> for v1::VolumeKind {
    fn from(it: VolumeKind) -> Self {
        Self { class: it.class.map(|it| it.to_string()).unwrap_or_default(), remote: it.remote }
    }
}

impl TryFrom<v1::VolumeKind> for VolumeKind {
    type Error = Error;
    fn try_from(m: v1::VolumeKind) -> Result<Self, Error> {
        Ok(Self {
            class: (!m.class.is_empty()).then(|| m.class.parse()).transpose()?,
            remote: m.remote,
        })
    }
}
