//! Whole blobs, for the packer of a metadata node. This is no part of the library's API: it needs a
//! daemon's client, and takes the node's answers as messages.

mod read;
mod write;

pub use read::BlobReader;
pub use write::{NewBlob, WrittenBlob};

use crate::{Client, Error, small};
use boxed::boxed;
use bytes::Bytes;
use model::{AccountName, ContainerName, ErrorKind, Subject};
use proto::v1;

/// Reads the whole of a small content that was located, as it is stored.
#[boxed]
pub async fn read_located(
    client: &Client,
    account: &AccountName,
    container: &ContainerName,
    located: v1::LocateResponse,
) -> Result<Bytes, model::Error> {
    let place = client.place(account, container);
    small::read_located(&client.inner, place, located).await.map_err(reported)
}

/// An error as services report it.
fn reported(error: Error) -> model::Error {
    let subject = match error.kind() {
        ErrorKind::NotFound | ErrorKind::Corrupt | ErrorKind::Drained => Subject::Object,
        ErrorKind::Exhausted => Subject::Volume,
        _ => Subject::Request,
    };
    model::Error::new(error.kind(), subject, error.to_string())
}
