//! A bucket as a website: index and error documents, and redirects.

mod configuration;
mod redirect;
mod routing;
#[cfg(test)]
mod tests;

pub use configuration::Configuration;
pub use redirect::{Redirect, Visit, check_redirect_location};
