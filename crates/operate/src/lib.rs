//! The tasks of administration. They print nothing, so the command line, the console and the admin API run the same
//! ones.
//!
//! - `tasks` has one definition for each task: its request, its procedure and its result.
//! - `view` is what a task shows to a person, in a terminal or on a page.
//! - `api` serves them over HTTP, and describes them in OpenAPI.
//! - `apply` brings the store to a declared state.

pub mod api;
pub mod apply;
pub mod failure;
pub mod identity;
pub mod tasks;
pub mod view;
