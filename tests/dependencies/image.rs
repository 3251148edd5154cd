//! The build of the container images receives every source file, and is the same for both.

use std::{fs, path::Path};

fn assert_no_entry_is_named(directory: &Path, names: &[&str]) {
    for entry in fs::read_dir(directory).unwrap().map(Result::unwrap) {
        let path = entry.path();
        let is_ignored = names.iter().any(|name| entry.file_name() == *name);
        assert!(!is_ignored, ".dockerignore drops {}: rename it", path.display());
        if path.is_dir() {
            assert_no_entry_is_named(&path, names);
        }
    }
}

#[test]
fn dockerignore_drops_no_source() {
    let top = Path::new(env!("CARGO_MANIFEST_DIR")).join("../..");
    let patterns = fs::read_to_string(top.join(".dockerignore")).unwrap();
    let names: Vec<_> = patterns.lines().filter_map(|line| line.strip_prefix("**/")).collect();
    assert!(names.contains(&"target"), "{names:?}");
    for entry in fs::read_dir(top.join("crates")).unwrap() {
        let source = entry.unwrap().path().join("src");
        if source.is_dir() {
            assert_no_entry_is_named(&source, &names);
        }
    }
}

/// The long suite `image` runs only the first.
#[test]
fn both_images_have_the_same_build_stage() {
    let deploy = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../deploy");
    let [plain, compat] = ["Containerfile", "Containerfile.compat"].map(|name| {
        let text = fs::read_to_string(deploy.join(name)).unwrap();
        let (_, rest) = text.split_once(" AS build\n").unwrap();
        rest.split_once("\nFROM ").unwrap().0.to_owned()
    });
    assert_eq!(plain, compat);
}
