//! Which crate may depend on which.

use serde_json::Value;
use std::{collections::BTreeMap, path::Path, process::Command};

const PURE: [&str; 9] = [
    "cairn-model",
    "cairn-multimd5",
    "cairn-cipher",
    "cairn-erasure",
    "cairn-stripe",
    "cairn-placement",
    "cairn-diagnosis",
    "s3",
    "state",
];
const RUNTIMES: [&str; 6] = ["tokio", "hyper", "tonic", "openraft", "disk", "cairn-transport"];

/// The packages of the product, as `cargo metadata` describes them.
fn packages() -> Vec<Value> {
    let output = Command::new(env!("CARGO"))
        .args(["metadata", "--no-deps", "--format-version", "1", "--offline", "--manifest-path"])
        .arg(concat!(env!("CARGO_MANIFEST_DIR"), "/Cargo.toml"))
        .output()
        .expect("cargo runs");
    let metadata: Value =
        serde_json::from_slice(&output.stdout).expect("cargo metadata prints JSON");
    let all = list(&metadata["packages"]).iter();
    all.filter(|package| name(package) != "simulation").cloned().collect()
}

fn name(value: &Value) -> String {
    value["name"].as_str().expect("a name").to_owned()
}

fn list(value: &Value) -> &[Value] {
    value.as_array().expect("a list")
}

/// The dependencies of a package, without those of its tests and build script.
fn normal_dependencies(package: &Value) -> impl Iterator<Item = &Value> {
    list(&package["dependencies"]).iter().filter(|dependency| dependency["kind"].is_null())
}

/// The names of each crate's normal dependencies.
fn dependencies() -> BTreeMap<String, Vec<String>> {
    let packages = packages();
    let names = packages.iter().map(|it| (name(it), normal_dependencies(it).map(name).collect()));
    names.collect()
}

#[test]
fn only_tests_enable_the_simulated_disk_and_the_planted_faults() {
    for package in packages() {
        assert!(package["features"]["default"].is_null(), "{}", name(&package));
        for dependency in normal_dependencies(&package) {
            if ["disk", "meta"].contains(&name(dependency).as_str()) {
                assert!(list(&dependency["features"]).is_empty(), "{}", name(&package));
            }
        }
    }
}

#[test]
fn pure_crates_import_no_runtime() {
    let all = dependencies();
    for krate in PURE {
        let uses = &all[krate];
        let runtime = uses.iter().find(|d| RUNTIMES.contains(&d.as_str()));
        assert_eq!(runtime, None, "{krate} is pure");
    }
}

#[test]
fn only_the_kernels_and_the_allocator_have_unsafe_code() {
    let crates = Path::new(env!("CARGO_MANIFEST_DIR")).join("..");
    for entry in std::fs::read_dir(crates).expect("the crates are there") {
        let krate = entry.expect("an entry").path();
        let Ok(manifest) = std::fs::read_to_string(krate.join("Cargo.toml")) else { continue };
        // The workspace's lints forbid `unsafe`. Only a crate with lints of its own can allow it.
        let forbids = manifest.contains("[lints]\nworkspace = true\n")
            || manifest.contains("[lints.rust]\nunsafe_code = \"forbid\"\n");
        assert_eq!(
            !forbids,
            ["allocator", "erasure", "multimd5"].iter().any(|name| krate.ends_with(name)),
            "{krate:?}"
        );
    }
}

#[test]
fn servers_do_not_depend_on_each_other_or_on_the_binary() {
    let all = dependencies();
    let uses = |krate: &str, other: &str| all[krate].iter().any(|d| d == other);
    assert!(!uses("meta", "chunk") && !uses("chunk", "meta"));
    assert!(!uses("cairn-client", "chunk") && !uses("cairn-client", "meta"));
    assert!(!uses("cairn-client", "cairn-operator") && !uses("cairn-client", "cairn-diagnosis"));
    assert!(!uses("meta", "cairn-client") && !uses("packer", "chunk"));
    let packs = |krate: &str| ["cairn", "recovery"].contains(&krate);
    assert!(all.keys().all(|krate| uses(krate, "packer") == packs(krate)));
    assert!(!uses("replication", "cairn-client") && !uses("import", "gateway"));
    assert!(all.values().flatten().all(|d| d != "cairn"));
    assert!(uses("cairn", "meta"), "the test found no dependencies");
}

#[test]
fn only_meta_depends_on_openraft() {
    for (krate, uses) in dependencies() {
        let depends = uses.iter().any(|d| d == "openraft");
        assert_eq!(depends, krate == "meta", "{krate}");
    }
}

#[test]
fn the_gateway_reaches_the_cluster_only_through_the_client_library() {
    let all = dependencies();
    let below = [
        "cairn-proto",
        "tonic",
        "prost",
        "meta",
        "chunk",
        "state",
        "cairn-stripe",
        "wal",
        "kvstore",
    ];
    for krate in ["gateway", "iam", "jobs", "sites", "operate", "gateway-console"] {
        let uses = &all[krate];
        assert_eq!(uses.iter().find(|d| below.contains(&d.as_str())), None, "{krate}");
        assert!(uses.iter().any(|d| d == "cairn-client"), "the test found no dependencies");
    }
}

#[test]
fn the_library_has_no_dependency_of_servers_and_chooses_no_provider_for_rustls() {
    let output = Command::new(env!("CARGO"))
        .args(["tree", "--offline", "--package", "cairn-client", "--edges", "normal"])
        .args(["--prefix", "none", "--format", "{p}|{f}|", "--manifest-path"])
        .arg(concat!(env!("CARGO_MANIFEST_DIR"), "/Cargo.toml"))
        .output()
        .expect("cargo runs");
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    let tree = String::from_utf8_lossy(&output.stdout);
    let features_of = |krate: &str| {
        let line = tree.lines().find(|line| line.starts_with(&format!("{krate} v")))?;
        line.split('|').nth(1)
    };
    for krate in ["axum", "metrics-exporter-prometheus", "metrics-util", "signal-hook-registry"] {
        assert_eq!(features_of(krate), None, "the library depends on {krate}");
    }
    assert_eq!(features_of("cairn-transport"), Some(""));
    assert_eq!(features_of("tonic"), Some("codegen"));
    assert_eq!(features_of("hyper"), Some("client,default,http1,http2"));
    assert_eq!(features_of("rustls"), Some("std"));
}

#[test]
fn the_packaged_binary_optimises_the_crates_that_a_release_build_does_not() {
    let manifest: toml::Table = include_str!("../../Cargo.toml").parse().unwrap();
    let level = |profile: &str, krate: &str| {
        manifest["profile"][profile]["package"].get(krate)?.get("opt-level")?.as_integer()
    };
    let mut cold = dependencies();
    cold.retain(|krate, _| level("release", krate) == Some(0));
    assert!(cold.contains_key("cairn"), "the test found no levels");
    for krate in cold.keys() {
        assert_eq!(level("packaged", krate), Some(2), "{krate}");
    }
}
