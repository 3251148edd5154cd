//! A volume's history and status.

use crate::v1::{self, vitals::Scrub};
use model::{Drive, Error, ScrubStatus, Standing, Vitals, VolumeKind};

/// Converts both ways between two structs that have the same fields.
macro_rules! convert_same_fields {
    ($model:ident, $message:ty: $($field:ident),* $(; $($nested:ident),*)?) => {
        impl From<$model> for $message {
            fn from(value: $model) -> Self {
                Self { $($field: value.$field,)* $($($nested: value.$nested.map(Into::into),)*)? }
            }
        }

        impl From<$message> for $model {
            fn from(value: $message) -> Self {
                Self { $($field: value.$field,)* $($($nested: value.$nested.map(Into::into),)*)? }
            }
        }
    };
}
pub(super) use convert_same_fields;

convert_same_fields!(Drive, v1::Drive: path, device, model, serial);

convert_same_fields!(ScrubStatus, Scrub: read_since, damaged, permille, late, bytes_per_second, requested, trouble);
convert_same_fields!(Vitals, v1::Vitals: latency_micros, slow, clock_ahead_seconds, trouble, shortage; scrub);

impl From<Standing> for v1::Standing {
    fn from(value: Standing) -> Self {
        let Standing { removed, down_since, paused_until, reverted, garbage_allowed, drive, kind } =
            value;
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
    fn from(value: VolumeKind) -> Self {
        Self {
            class: value.class.map(|value| value.to_string()).unwrap_or_default(),
            remote: value.remote,
        }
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
