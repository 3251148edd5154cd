//! The past and the condition of a volume.

use crate::v1::{self, vitals::Scrub};
use model::{Drive, ScrubStatus, Standing, Vitals};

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
alike!(Standing, v1::Standing: removed, down_since, paused_until, reverted, garbage_allowed; drive);
alike!(ScrubStatus, Scrub: read_since, damaged, permille, late, bytes_per_second, requested, trouble);
alike!(Vitals, v1::Vitals: latency_micros, slow, clock_ahead_seconds; scrub);
