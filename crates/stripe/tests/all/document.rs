//! The example in FORMAT.md matches the code.

use crate::common::{ORIGIN, chunk, name};
use model::Method;
use stripe::ChunkVerifier;

const FORMAT: &str = include_str!("../../FORMAT.md");

#[test]
fn the_worked_example_matches_the_code() {
    let (_, rest) = FORMAT.split_once("```hex\n").unwrap();
    let (example, _) = rest.split_once("```").unwrap();
    let digits: String = example
        .lines()
        .filter_map(|line| line.split(';').next())
        .flat_map(|line| line.chars().filter(|c| !c.is_whitespace()))
        .collect();
    let (encoded, _) = chunk(Method::Erasure { data: 2, parity: 1 }, 1, b"cairn");
    assert_eq!(digits, hex::encode(&encoded), "FORMAT.md, or the code, is wrong");
    let mut verifier = ChunkVerifier::new(&name(1), ORIGIN);
    verifier.push(hex::decode(digits).unwrap()).unwrap();
    verifier.finish().unwrap();
}
