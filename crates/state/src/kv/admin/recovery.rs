//! The last restore.

use super::{Key, Kind, Record};

impl Record for model::Recovery {}

pub(crate) fn key() -> Key {
    Key::new(Kind::Recovery)
}
