//! Notifications: the events of a bucket that go to a webhook, and the messages that tell them.

mod configuration;
mod message;
mod name;
#[cfg(test)]
mod tests;

pub use configuration::{Configuration, Rule};
pub use message::{Source, signature};
