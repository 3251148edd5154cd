//! The XML of requests and responses.

mod element;
mod read;
mod write;

pub use element::{XmlElement, malformed};
pub(crate) use write::is_forbidden;
pub use write::{DECLARATION, XmlWriter, lossy};
