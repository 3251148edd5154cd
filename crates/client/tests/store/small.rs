//! Small objects, as callers of the library see them.

mod lost;
mod network;
mod reads;
mod writes;

use crate::cluster::object;
use bytes::Bytes;
use cairn_client::{InContainer, admin::SmallPlace};

async fn read(container: &InContainer, name: &str) -> Bytes {
    container.get_object(&object(name)).await.unwrap().bytes().await.unwrap()
}

async fn place(container: &InContainer, name: &str) -> Option<SmallPlace> {
    container.place_of_object(&object(name)).await.unwrap().small
}
