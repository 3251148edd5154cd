//! Fuzzes MinIO's export of its users: as an archive, and as its files with `|` between them.

use import::users::{BucketNames, translate, translate_files};

const FILES: [&str; 6] =
    ["policies", "users", "groups", "svcaccts", "user_mappings", "group_mappings"];
const ROOT_KEY: (&str, &str) = ("root", "the secret of root");

pub fn run(input: &[u8]) -> bool {
    let paths = FILES.iter().map(|name| format!("iam-assets/{name}.json"));
    let files = paths.zip(input.split(|byte| *byte == b'|').map(<[u8]>::to_vec)).collect();
    let to = BucketNames::default();
    translate_files(&files, ROOT_KEY, &to).or_else(|_| translate(input, ROOT_KEY, &to)).is_ok()
}
