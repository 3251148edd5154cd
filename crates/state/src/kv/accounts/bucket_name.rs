//! Claims of bucket names, each in the slot of its name.

use super::{Key, Kind, Record};
use model::{Claim, ContainerName};

impl Record for Claim {}

pub(crate) fn key(bucket: &ContainerName) -> Key {
    Key::new(Kind::Bucket).name(bucket.as_str())
}
