//! Dependencies between the crates, and between the modules of the gateway, point one way.

use std::{
    collections::{BTreeMap, BTreeSet},
    path::Path,
    process::Command,
};

const PURE: [&str; 9] =
    ["model", "checksum", "erasure", "layout", "recovery", "placement", "diagnosis", "s3", "state"];
const RUNTIMES: [&str; 6] = ["tokio", "hyper", "tonic", "openraft", "disk", "transport"];

/// Each crate of the workspace with what it depends on, tests and build scripts apart.
fn dependencies() -> BTreeMap<String, Vec<String>> {
    let output = Command::new(env!("CARGO"))
        .args(["metadata", "--no-deps", "--format-version", "1", "--offline", "--manifest-path"])
        .arg(concat!(env!("CARGO_MANIFEST_DIR"), "/Cargo.toml"))
        .output()
        .expect("cargo runs");
    let metadata: serde_json::Value =
        serde_json::from_slice(&output.stdout).expect("cargo metadata prints JSON");
    let name = |v: &serde_json::Value| v["name"].as_str().expect("a name").to_owned();
    let list = |v: &serde_json::Value| v.as_array().expect("a list").clone();
    list(&metadata["packages"])
        .iter()
        .map(|package| {
            let normal = list(&package["dependencies"]).into_iter().filter(|d| d["kind"].is_null());
            (name(package), normal.map(|d| name(&d)).collect())
        })
        .collect()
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
fn only_kernels_have_unsafe_code() {
    let crates = Path::new(env!("CARGO_MANIFEST_DIR")).join("..");
    for entry in std::fs::read_dir(crates).expect("the crates are there") {
        let krate = entry.expect("an entry").path();
        let Ok(manifest) = std::fs::read_to_string(krate.join("Cargo.toml")) else { continue };
        // The workspace's lints forbid it; a crate that has its own can allow it.
        let forbids = manifest.contains("[lints]\nworkspace = true\n")
            || manifest.contains("[lints.rust]\nunsafe_code = \"forbid\"\n");
        assert_eq!(
            !forbids,
            krate.ends_with("erasure") || krate.ends_with("checksum"),
            "{krate:?}"
        );
    }
}

#[test]
fn metadata_and_chunk_servers_know_nothing_of_each_other_and_nothing_knows_the_binary() {
    let all = dependencies();
    let uses = |krate: &str, other: &str| all[krate].iter().any(|d| d == other);
    assert!(!uses("meta", "chunk") && !uses("chunk", "meta"));
    assert!(!uses("cairn-client", "chunk") && !uses("cairn-client", "meta"));
    assert!(!uses("meta", "cairn-client") && !uses("packer", "chunk"));
    assert!(all.keys().all(|krate| uses(krate, "packer") == (krate == "cairn")));
    assert!(all.values().flatten().all(|d| d != "cairn"));
    assert!(uses("cairn", "meta"), "the check sees dependencies at all");
}

#[test]
fn consensus_is_known_to_metadata_servers_alone() {
    for (krate, uses) in dependencies() {
        let knows = uses.iter().any(|d| d == "openraft");
        assert_eq!(knows, krate == "meta", "{krate}");
    }
}

#[test]
fn gateways_see_the_client_library_and_no_protocol_between_daemons() {
    let uses = &dependencies()["gateway"];
    let below = ["proto", "tonic", "prost", "meta", "chunk", "state", "layout", "wal", "store"];
    assert_eq!(uses.iter().find(|d| below.contains(&d.as_str())), None);
    assert!(uses.iter().any(|d| d == "cairn-client"), "the check sees dependencies at all");
}

/// Modules by their paths, each with the modules that it imports.
type Modules = BTreeMap<String, BTreeSet<String>>;

/// The paths of the use tree at the start of a text.
fn leaves(tree: &str) -> Vec<String> {
    let (mut paths, mut groups, mut path) = (Vec::new(), Vec::new(), String::new());
    for c in tree.chars() {
        match c {
            c if c.is_alphanumeric() || "_:".contains(c) => path.push(c),
            '{' if path.is_empty() || path.ends_with("::") => groups.push(path.clone()),
            _ => {
                if groups.last() != Some(&path) {
                    paths.push(path);
                }
                if c == '}' {
                    groups.pop();
                }
                let Some(group) = groups.last() else { break };
                path = group.clone();
            }
        }
    }
    paths
}

/// The imports among modules, of which the source is given. Comments and tests do not count.
fn imports(sources: &BTreeMap<String, String>) -> Modules {
    let owner = |path: String| {
        let path = format!("{path}::");
        sources.keys().rfind(|module| path.starts_with(&format!("{module}::"))).cloned()
    };
    let mut modules = Modules::new();
    for (module, text) in sources {
        let lines = text.lines().take_while(|line| !line.ends_with("mod tests {"));
        let code =
            lines.filter(|line| !line.trim().starts_with("//")).collect::<Vec<_>>().join("\n");
        assert!(!code.contains("super::"), "{module} must import by paths that begin with `crate`");
        let paths = code.split("crate::").skip(1).flat_map(leaves);
        // Names that belong to no module are those that the root exports.
        let used = paths.map(|path| owner(path).unwrap_or_else(|| "lib".to_owned()));
        modules.insert(module.clone(), used.filter(|used| used != module).collect());
    }
    modules
}

fn gateway_modules() -> Modules {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("../gateway/src");
    let (mut sources, mut paths) = (BTreeMap::new(), vec![root.clone()]);
    while let Some(path) = paths.pop() {
        if let Ok(entries) = std::fs::read_dir(&path) {
            paths.extend(entries.map(|entry| entry.expect("an entry").path()));
        } else if !path.ends_with("tests.rs") {
            let name = path.strip_prefix(&root).expect("it is below the root").to_string_lossy();
            let module = name.trim_end_matches(".rs").trim_end_matches("/mod").replace('/', "::");
            sources.insert(module, std::fs::read_to_string(&path).expect("a source file"));
        }
    }
    imports(&sources)
}

/// The modules that import themselves by way of others.
fn in_circles(modules: &Modules) -> Vec<&str> {
    let returns = |start: &&String| {
        let (mut seen, mut next) = (BTreeSet::new(), vec![*start]);
        while let Some(module) = next.pop() {
            next.extend(modules[module].iter().filter(|used| seen.insert(*used)));
        }
        seen.contains(start)
    };
    modules.keys().filter(returns).map(String::as_str).collect()
}

/// Imports from a room that is not below the importer's. Protocols are side by side.
fn trespasses(modules: &Modules) -> Vec<String> {
    let room = |module: &str| module.split("::").next().unwrap_or_default().to_owned();
    let floor = |module: &str| match room(module).as_str() {
        "seams" => 0,
        "http" => 1,
        "config" => 2,
        "objects" => 3,
        "swift" | "s3" | "console" => 4,
        "serve" => 5,
        "lib" => 6,
        other => panic!("give the room {other} a floor"),
    };
    let pairs = modules.iter().flat_map(|(from, used)| used.iter().map(move |to| (from, to)));
    let wrong = pairs.filter(|(from, to)| room(from) != room(to) && floor(from) <= floor(to));
    wrong.map(|(from, to)| format!("{from} imports {to}")).collect()
}

#[test]
fn rooms_of_the_gateway_import_only_rooms_below_them() {
    assert_eq!(trespasses(&gateway_modules()), [""; 0]);
}

#[test]
fn the_only_circle_in_the_gateway_is_that_of_nesting_manifests() {
    let nesting = [
        "objects::large::dlo",
        "objects::large::segments",
        "objects::large::slo",
        "objects::reader",
    ];
    assert_eq!(in_circles(&gateway_modules()), nesting);
}

#[test]
fn protocols_that_import_each_other_are_found() {
    let sources = [
        ("http", "// crate::s3::put"),
        ("s3::put", "use crate::{\n    http,\n    swift::{call::{self, Call}},\n};"),
        ("swift", ""),
        ("swift::call", "fn f() { crate::s3::put::g(); }"),
    ];
    let modules = imports(&sources.map(|(name, text)| (name.to_owned(), text.to_owned())).into());
    assert_eq!(
        trespasses(&modules),
        ["s3::put imports swift::call", "swift::call imports s3::put"]
    );
    assert_eq!(in_circles(&modules), ["s3::put", "swift::call"]);
}
