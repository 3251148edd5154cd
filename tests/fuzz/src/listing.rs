//! Fuzzes the listings that other stores return to an import or a copy.

pub fn run(input: &[u8]) -> bool {
    provider::api::parse_listing(input).is_ok() || import::parse_swift_listing(input).is_ok()
}
