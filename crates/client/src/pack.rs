//! Reads and writes of whole blobs, for the packer of a metadata node. This module is not part of the library's API: it
//! needs a daemon's client, and accepts the node's responses as protobuf messages.

mod read;
mod write;

pub use read::BlobReader;
pub use write::{NewBlob, StreamedBlob, WrittenBlob};

use crate::{Client, Error, read::small_reader};
use boxed::boxed;
use bytes::Bytes;
use model::{AccountName, ContainerName, ErrorKind, Subject};
use proto::v1;

/// Reads all data of a located small object, as stored (without decrypting it).
#[boxed]
pub async fn read_located(
    client: &Client,
    account: &AccountName,
    container: &ContainerName,
    located: v1::LocateResponse,
) -> Result<Bytes, model::Error> {
    let handle = client.handle(account, container);
    small_reader::read_located(&client.inner, handle, located).await.map_err(to_service_error)
}

/// Converts a client error into the form that services return.
fn to_service_error(error: Error) -> model::Error {
    let subject = match error.kind() {
        ErrorKind::NotFound | ErrorKind::Corrupt | ErrorKind::Drained => Subject::Object,
        ErrorKind::Exhausted => Subject::Volume,
        _ => Subject::Request,
    };
    model::Error { subject, ..error.into_model() }
}
