//! The runner of all background work, in metadata nodes and chunk servers.
//!
//! A worker is a [`Work`] that takes bounded steps. [`run`] takes them while the worker is on duty,
//! and outlasts its errors and panics: a process that ended for one bad record would meet it again, and
//! so would the next leader. A [`Meter`] shows the worker's state, and a [`Pace`] limits its rate.
//!
//! Two leaders may overlap for moments, so every step must bear being done twice.
#![forbid(unsafe_code)]

mod meter;
mod pace;
mod runner;

pub use meter::{Meter, Reading};
pub use pace::Pace;
pub use runner::{Next, Work, run};
