//! The data of small objects, and its location.

use crate::v1::{
    self,
    small_content::{Packed, Place},
};
use model::{BlobId, Error, SmallPlace};
use prost::bytes::Bytes;
use std::fmt;

impl fmt::Debug for v1::SmallBytes {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} bytes", self.bytes.len())
    }
}

impl From<Bytes> for v1::SmallBytes {
    fn from(bytes: Bytes) -> Self {
        Self { bytes }
    }
}

impl From<v1::SmallBytes> for Bytes {
    fn from(v1::SmallBytes { bytes }: v1::SmallBytes) -> Self {
        bytes
    }
}

impl From<SmallPlace> for Place {
    fn from(place: SmallPlace) -> Self {
        match place {
            SmallPlace::Waiting { number } => Self::Waiting(number),
            SmallPlace::Packed { pack, offset } => {
                Self::Packed(Packed { pack: pack.0.to_vec(), offset })
            }
        }
    }
}

impl TryFrom<Place> for SmallPlace {
    type Error = Error;
    fn try_from(m: Place) -> Result<Self, Error> {
        Ok(match m {
            Place::Waiting(number) => Self::Waiting { number },
            Place::Packed(Packed { pack, offset }) => {
                Self::Packed { pack: BlobId::try_from(&pack[..])?, offset }
            }
        })
    }
}
