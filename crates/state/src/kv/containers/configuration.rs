//! Documents of containers. Their revisions are in the container's record.

use super::{Key, Kind, Record};
use model::{ContainerId, DocumentKind};
use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Document(pub(crate) Vec<u8>);

impl Record for Document {}

pub(crate) fn key(container: &ContainerId, kind: DocumentKind) -> Key {
    Key::new(Kind::Document).bytes(&container.0).u8(kind as u8)
}
