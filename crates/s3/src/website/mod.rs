//! A bucket as a website: index and error documents, and redirects.

mod configuration;
mod redirect;
mod routing;
#[cfg(test)]
mod tests;

pub use configuration::WebsiteConfig;
pub use redirect::{WebsiteRedirect, WebsiteRequest, check_redirect_location};
