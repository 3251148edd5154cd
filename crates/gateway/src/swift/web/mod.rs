//! Features for browsers: static websites (`staticweb`), form uploads (`formpost`), `cors`, `domain_remap`, and public
//! containers (`cdn`, `cdn_url`).

pub mod cdn;
pub mod cdn_url;
pub mod cors;
pub mod domain_remap;
pub mod formpost;
pub mod staticweb;
