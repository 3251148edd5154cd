//! Fuzzes MinIO's arguments, with spaces between them, and after a `|` its file of variables.

#[path = "../../../crates/cairn/src/minio/arguments.rs"]
mod arguments;
#[path = "../../../crates/cairn/src/minio/env_file.rs"]
mod env_file;

use arguments::MinioArgs;
use std::{ffi::OsString, os::unix::ffi::OsStringExt};

pub fn run(input: &[u8]) -> bool {
    let mut halves = input.splitn(2, |byte| *byte == b'|');
    let has_arguments = parse_arguments(halves.next().unwrap_or_default());
    let has_variables = parse_file(&String::from_utf8_lossy(halves.next().unwrap_or_default()));
    has_arguments && has_variables
}

fn parse_arguments(line: &[u8]) -> bool {
    let words = line.split(|byte| *byte == b' ').map(|word| OsString::from_vec(word.to_vec()));
    let words: Vec<_> = [OsString::from("minio")].into_iter().chain(words).collect();
    let Ok(parsed) = MinioArgs::if_called(&words) else { return false };
    let parsed = parsed.expect("the program is named minio");
    assert!(parsed.directories().len() < words.len());
    assert_eq!(parsed.server_command()[1], "server");
    parsed.check_unsupported().is_ok()
}

fn parse_file(text: &str) -> bool {
    match env_file::parse(text) {
        Ok(assignments) => {
            for (name, value) in assignments {
                assert!(!name.contains(['=', '\n']) && !value.contains('\n'));
            }
            true
        }
        Err(line) => {
            assert!(text.lines().nth(line - 1).is_some_and(|line| !line.contains('=')));
            false
        }
    }
}
