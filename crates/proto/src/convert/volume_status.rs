//! A volume's history and status.

use crate::v1::{self, vitals::Scrub};
use model::{Class, Drive, Error, ScrubStatus, Standing, Vitals, VolumeKind};

convert_infallible!(Drive <=> v1::Drive { path, device, model, serial });

convert_infallible!(ScrubStatus <=> Scrub {
    read_since, damaged, permille, late, bytes_per_second, requested, trouble,
});

convert!(Vitals <=> v1::Vitals {
    latency_micros, slow, clock_ahead_seconds, trouble, shortage, disk, few_inodes, reserve,
    scrub, absence,
});

fn kind_from(message: Option<v1::VolumeKind>) -> Result<VolumeKind, Error> {
    message.unwrap_or_default().try_into()
}

fn kind_to(kind: VolumeKind) -> Option<v1::VolumeKind> {
    if kind == VolumeKind::default() { None } else { Some(kind.into()) }
}

convert!(Standing <=> v1::Standing {
    removed, down_since, paused_until, reverted, garbage_allowed, drive,
    kind: (kind_from, kind_to),
});

fn class_from(name: String) -> Result<Option<Class>, Error> {
    if name.is_empty() { Ok(None) } else { name.parse().map(Some) }
}

fn class_to(class: Option<Class>) -> String {
    class.map(|class| class.to_string()).unwrap_or_default()
}

convert!(VolumeKind <=> v1::VolumeKind { class: (class_from, class_to), remote });
