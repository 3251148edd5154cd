//! Passes libFuzzer's inputs to the target selected by `FUZZ_TARGET`.
#![no_main]

use std::sync::LazyLock;

static TARGET: LazyLock<fuzz::Target> = LazyLock::new(|| {
    let target_name = std::env::var("FUZZ_TARGET").unwrap_or_default();
    let target = fuzz::TARGETS.into_iter().find(|(name, _)| *name == target_name);
    target.expect("FUZZ_TARGET must name a file of seeds/, without .txt").1
});

libfuzzer_sys::fuzz_target!(|input: &[u8]| {
    TARGET(input);
});
