//! Event notifications: the rules that select a bucket's events for a webhook, and the messages.

mod configuration;
mod message;
mod name;
#[cfg(test)]
mod tests;

pub use configuration::{ARN, NotificationConfig, NotificationRule};
pub use message::{EventSource, signature};
