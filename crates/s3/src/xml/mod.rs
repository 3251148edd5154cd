//! The XML of requests and answers.

mod element;
mod read;
mod write;

pub use element::{Element, malformed};
pub use write::{DECLARATION, Writer};
