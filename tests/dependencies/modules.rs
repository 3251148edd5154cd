//! The folders of each crate stay small, and import each other in one direction.

use crate::imports::{self, ImportGraph, ItemPath};
use std::{
    collections::{BTreeMap, BTreeSet},
    path::Path,
};

/// The top-level modules of the large crates, in layers from the bottom up. A module may import only modules of
/// lower layers, so those in the same layer are independent of each other.
const LAYERS: [(&str, &str); 5] = [
    ("gateway", "env < http < config < objects < webhook < swift s3 < public < serve"),
    ("sites", "source_settings stored_data < replica < account bucket < orders api"),
    (
        "client",
        "error < range counters memory random timings < rpc < read < write < client < credentials \
         < builder < management < api < in_container pack < admin requests types",
    ),
    (
        "meta",
        "config < error < seams < storage < peers < consensus < node < startup < backup < worker \
         < service < packs upkeep",
    ),
    (
        "chunk",
        "error < paths < identity < state_file < inspect < index < config < engine < volume < jobs < api < server",
    ),
];

const MAX_MODULES_IN_FOLDER: usize = 30;
const MAX_MODULES_IN_CYCLE: usize = 4;

fn all_crates() -> Vec<String> {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("..");
    let paths = folder.read_dir().unwrap().map(|entry| entry.unwrap().path());
    let crates = paths.filter(|path| path.join("Cargo.toml").exists());
    crates.map(|path| path.file_name().unwrap().to_str().unwrap().to_owned()).collect()
}

/// The imports that do not point to a lower layer.
fn upward_imports(graph: &ImportGraph, layers: &str) -> Vec<String> {
    let layers: Vec<_> = layers.split(" < ").collect();
    let layer = |module: &[String]| match module.first() {
        None => layers.len(),
        Some(top) => (layers.iter().position(|layer| layer.split(' ').any(|name| name == top)))
            .unwrap_or_else(|| panic!("add the module {top} to LAYERS")),
    };
    let imports = graph.iter().flat_map(|(from, all)| all.iter().map(move |to| (from, to)));
    let upward =
        imports.filter(|(from, to)| from.first() != to.first() && layer(from) <= layer(to));
    upward.map(|(from, to)| format!("{} imports {}", from.join("::"), to.join("::"))).collect()
}

/// The imports between modules of the same folder. A module counts together with its submodules.
fn between_siblings(graph: &ImportGraph) -> ImportGraph {
    let mut siblings = ImportGraph::new();
    for (from, to) in graph.iter().flat_map(|(from, all)| all.iter().map(move |to| (from, to))) {
        if let Some(depth) = from.iter().zip(to).position(|(a, b)| a != b) {
            siblings.entry(from[..=depth].to_vec()).or_default().insert(to[..=depth].to_vec());
        }
    }
    siblings
}

/// The groups of modules in which each imports all others, directly or not.
fn cycles(graph: &ImportGraph) -> BTreeSet<Vec<String>> {
    let reachable_from = |start| {
        let (mut reached, mut next) = (BTreeSet::<&ItemPath>::new(), vec![start]);
        while let Some(module) = next.pop() {
            next.extend(graph.get(module).into_iter().flatten().filter(|to| reached.insert(*to)));
        }
        (start, reached)
    };
    let reachable: BTreeMap<_, _> = graph.keys().map(reachable_from).collect();
    let groups = reachable.iter().map(|(module, reached)| {
        let leads_back = |other: &&&ItemPath| {
            reachable.get(*other).is_some_and(|theirs| theirs.contains(module))
        };
        reached.iter().filter(leads_back).map(|other| other.join("::")).collect::<Vec<_>>()
    });
    groups.filter(|group| !group.is_empty()).collect()
}

#[test]
fn modules_import_only_lower_layers() {
    for (name, layers) in LAYERS {
        assert_eq!(upward_imports(&imports::of_crate(name), layers), [""; 0], "in {name}");
    }
}

#[test]
fn no_folder_has_too_many_modules() {
    for name in all_crates() {
        let mut counts = BTreeMap::<String, usize>::new();
        for (_, folder) in imports::of_crate(&name).keys().filter_map(|path| path.split_last()) {
            *counts.entry(folder.join("/")).or_default() += 1;
        }
        counts.retain(|_, count| *count > MAX_MODULES_IN_FOLDER);
        assert!(counts.is_empty(), "group the modules of these folders of {name}: {counts:?}");
    }
}

#[test]
fn no_folder_has_a_long_import_cycle() {
    for name in all_crates() {
        let mut cycles = cycles(&between_siblings(&imports::of_crate(&name)));
        cycles.retain(|cycle| cycle.len() > MAX_MODULES_IN_CYCLE);
        assert!(cycles.is_empty(), "modules of {name} import each other: {cycles:?}");
    }
}

#[test]
fn the_only_cycle_of_files_in_the_gateway_is_that_of_nested_manifests() {
    let expected = [
        "objects::large::dlo",
        "objects::large::segments",
        "objects::large::slo",
        "objects::reader",
    ];
    assert_eq!(Vec::from_iter(cycles(&imports::of_crate("gateway"))), [expected]);
}

#[test]
fn upward_imports_and_cycles_are_detected() {
    let sources = [
        ("lib", "pub use swift::call::Call as SwiftCall;"),
        ("http", "// crate::s3::put\nmod tests { use crate::s3; }"),
        ("s3/mod", ""),
        ("s3/put", "use crate::{\n    http::{self, Body},\n    SwiftCall,\n};"),
        ("swift", ""),
        ("swift/call", "fn f() { super::super::s3::put::g(); }"),
    ];
    let graph = imports::of_sources(sources.map(|(file, text)| (file.into(), text.into())));
    assert_eq!(
        upward_imports(&graph, "http < s3 swift"),
        ["s3::put imports swift::call", "swift::call imports s3::put"]
    );
    assert_eq!(Vec::from_iter(cycles(&graph)), [["s3::put", "swift::call"]]);
    assert_eq!(Vec::from_iter(cycles(&between_siblings(&graph))), [["s3", "swift"]]);
}
