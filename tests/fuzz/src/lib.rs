//! Fuzz targets for the parsers of S3, IAM, STS, import, replication, compressed data and MinIO's drives.
//! `tests/run --long fuzz` runs them.
//!
//! Each target has a file in `seeds/` with one valid input per line, where `\r\n` stands for CRLF. A binary input
//! follows `base64:`. This file is also the gateway's test `fuzz`, which runs the targets on their seeds.

mod chunks;
mod drives;
mod form;
mod frames;
mod head;
mod iam;
mod listing;
mod minio;
mod policy;
mod replica;
mod token;
mod trust;
mod users;
mod xml;

// Two private files of the gateway, followed by stand-ins for the modules that `reader.rs` imports.
#[path = "../../../crates/gateway/src/http/form_data.rs"]
mod form_data;
#[path = "../../../crates/gateway/src/s3/form/reader.rs"]
mod form_reader;
mod http {
    pub mod form_data {
        pub use crate::form_data::*;
    }
}
mod s3 {
    pub mod body {
        pub type Frames = futures::stream::BoxStream<'static, s3::Result<bytes::Bytes>>;
    }
}

// A stand-in for the macro that MinIO's arguments import.
mod failure {
    pub use anyhow::anyhow as usage;
}

/// Returns whether an input is accepted. Panics if a parser violates an invariant.
pub type Target = fn(&[u8]) -> bool;

/// Every target, by its name.
pub const TARGETS: [(&str, Target); 14] = [
    ("chunks", chunks::run),
    ("drives", drives::run),
    ("form", form::run),
    ("frames", frames::run),
    ("head", head::run),
    ("iam", iam::run),
    ("listing", listing::run),
    ("minio", minio::run),
    ("policy", policy::run),
    ("replica", replica::run),
    ("token", token::run),
    ("trust", trust::run),
    ("users", users::run),
    ("xml", xml::run),
];

/// The time of all requests: 20130524T000000Z.
const NOW: u64 = 1_369_353_600;

/// Returns the value, or `None` if the input is rejected. No input may cause an internal server error.
fn accepted<T>(outcome: ::s3::Result<T>) -> Option<T> {
    outcome.inspect_err(|error| assert_ne!(error.code.status(), 500, "{error}")).ok()
}

/// Parses a constant.
fn constant<T: std::str::FromStr<Err: std::fmt::Debug>>(text: &str) -> T {
    text.parse().expect("the constant is valid")
}

/// Splits an input as a network might: one piece, or pieces whose size depends on the input's length.
fn pieces(input: &[u8], in_one_piece: bool) -> Vec<bytes::Bytes> {
    let size = if in_one_piece { usize::MAX } else { 1 + input.len() % 23 + input.len() / 200 };
    input.chunks(size).map(bytes::Bytes::copy_from_slice).collect()
}

#[test]
fn every_seed_is_accepted() {
    for (name, target) in TARGETS {
        let path = format!("{}/../../tests/fuzz/seeds/{name}.txt", env!("CARGO_MANIFEST_DIR"));
        let seeds = std::fs::read_to_string(path).unwrap();
        let input = |line: &str| match line.strip_prefix("base64:") {
            Some(text) => base64::Engine::decode(&base64::prelude::BASE64_STANDARD, text).unwrap(),
            None => line.replace(r"\r\n", "\r\n").into_bytes(),
        };
        let is_rejected = |line: &&str| !target(&input(line));
        assert_eq!(seeds.lines().filter(is_rejected).collect::<Vec<_>>(), [""; 0], "{name}");
    }
}
