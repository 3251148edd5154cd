//! Expands the forms in which MinIO and RustFS take several disks: `/disk{1...4}`, and paths with spaces between them.

use super::VolumeSpec;
use crate::failure::usage;
use anyhow::Result;
use std::path::Path;

/// The most volumes that one setting expands to. More are a typing error.
pub const MAX_EXPANDED: usize = 1024;

/// Linux's limit for a path. It also bounds the recursion over the ranges, and the padding of their numbers.
const MAX_PATH_BYTES: usize = 4096;

/// Expands each volume that is not a directory of that very name.
pub fn expand(specs: &[VolumeSpec]) -> Result<Vec<VolumeSpec>> {
    let mut expanded = Vec::new();
    for spec in specs {
        let Some(text) = spec.path.to_str() else {
            expanded.push(spec.clone());
            continue;
        };
        if is_literal(text) {
            expanded.push(spec.clone());
            continue;
        }
        let mut paths = Vec::new();
        for word in split(text.trim())? {
            paths.extend(
                expand_ranges(word).map_err(|cause| usage!("the volume {text:?} {cause}"))?,
            );
            if paths.len() > MAX_EXPANDED {
                return Err(usage!("the volume {text:?} has more than {MAX_EXPANDED} directories"));
            }
        }
        if paths.len() > 1 && spec.location.is_some() {
            return Err(usage!(
                "the volumes {text:?} cannot share a location: leave it out, or list each volume \
                 with its own, separated by commas"
            ));
        }
        expanded
            .extend(paths.into_iter().map(|path| VolumeSpec { path: path.into(), ..spec.clone() }));
    }
    Ok(expanded)
}

/// Earlier releases made one volume of a pattern or a list, and its chunks must stay readable.
fn is_literal(text: &str) -> bool {
    let is_pattern = text.contains("...") || text.contains(" /");
    if !is_pattern {
        return Path::new(text).exists();
    }
    let is_volume = Path::new(text).join("volume.json").exists();
    if is_volume {
        tracing::warn!(
            "{text:?} is taken as one directory, because a volume of that name exists. To use the \
             disks that it lists, add them with commas, and drain this volume"
        );
    }
    is_volume
}

/// Splits a list with spaces. A single path may have spaces too, as in `/mnt/My Disk`.
fn split(text: &str) -> Result<Vec<&str>> {
    if text.contains("://") {
        return Err(usage!(
            "the volume {text:?} is a URL: give each server only its own directories, and list the \
             servers in --peers (CAIRN_PEERS)"
        ));
    }
    if text.starts_with(['"', '\'', '[']) || text.ends_with(['"', '\'']) {
        return Err(usage!("the volume {text:?} has a quote or a bracket: write only the path"));
    }
    let words: Vec<_> = text.split_whitespace().collect();
    let is_rooted = |word: &str| ["/", "./", "../"].iter().any(|start| word.starts_with(start));
    let is_path = |word: &&str| {
        let is_pattern = word.contains('{') && !is_rooted(text);
        is_rooted(word) || is_pattern || Path::new(word).is_dir()
    };
    let is_list = words.len() > 1 && words.iter().all(is_path);
    let has_second_path = words.iter().skip(1).any(|word| is_rooted(word));
    let has_other_separator = text.contains(";/") || text.contains(":/");
    let has_bare_names = words.len() > 1 && !text.contains('/');
    let is_unclear = if is_list {
        text.contains('=')
    } else {
        has_second_path || has_other_separator || has_bare_names
    };
    if is_unclear {
        return Err(usage!(
            "the volume {text:?} looks like several: separate volumes with commas, or create the \
             directory if it is one"
        ));
    }
    Ok(if is_list { words } else { vec![text] })
}

/// Expands each `{FIRST...LAST}`. A leading zero pads the numbers. The error completes a sentence.
fn expand_ranges(text: &str) -> Result<Vec<String>, String> {
    if text.len() > MAX_PATH_BYTES {
        return Err(format!("is longer than {MAX_PATH_BYTES} bytes"));
    }
    let malformed = || {
        "has a brace that is no range: write three dots between rising numbers, as in \
         /disk{1...4}, and commas only between whole paths"
            .to_owned()
    };
    let Some((before, rest)) = text.split_once('{') else {
        return if text.contains('}') { Err(malformed()) } else { Ok(vec![text.to_owned()]) };
    };
    let (range, after) = rest.split_once('}').ok_or_else(malformed)?;
    let (first, last) = range.split_once("...").ok_or_else(malformed)?;
    let width = if first.starts_with('0') { first.len() } else { 0 };
    let first: u32 = first.parse().map_err(|_| malformed())?;
    let last: u32 = last.parse().map_err(|_| malformed())?;
    if first > last || before.contains('}') {
        return Err(malformed());
    }
    let endings = expand_ranges(after)?;
    if ((last - first) as usize + 1) * endings.len() > MAX_EXPANDED {
        return Err(format!("has more than {MAX_EXPANDED} directories"));
    }
    let paths = (first..=last).flat_map(|number| {
        endings.iter().map(move |ending| format!("{before}{number:0width$}{ending}"))
    });
    Ok(paths.collect())
}

#[cfg(test)]
mod tests {
    use super::*;
    use rand::{RngExt, SeedableRng, rngs::StdRng};

    fn paths(text: &str) -> Result<String> {
        let specs = expand(&[text.parse()?])?;
        Ok(Vec::from_iter(specs.iter().map(|spec| spec.path.to_string_lossy())).join("|"))
    }

    #[test]
    fn patterns_and_lists_are_expanded() {
        for (text, expected) in [
            ("/d{1...3}", "/d1|/d2|/d3"),
            ("/d{09...11}/v", "/d09/v|/d10/v|/d11/v"),
            ("/s{0...1}/d{1...2}", "/s0/d1|/s0/d2|/s1/d1|/s1/d2"),
            ("/a{1...2}  ./b", "/a1|/a2|./b"),
            ("/mnt/My Disk/v \r", "/mnt/My Disk/v"),
            ("/mnt/My Disk{1...2}", "/mnt/My Disk1|/mnt/My Disk2"),
        ] {
            assert_eq!(paths(text).unwrap(), expected);
        }
    }

    #[test]
    fn every_pattern_expands_within_the_limits_or_is_named() {
        let zeros = format!("{{{}1...2}}", "0".repeat(70_000));
        let nested = "{1...1}".repeat(20_000);
        let pieces = [
            "{1...3}",
            "{08...11}",
            "{1...1000}",
            "{0...4294967295}",
            "{+1...2}",
            "{",
            "}",
            "...",
            "7",
            "é",
            " ./d",
            "/",
            &zeros,
            &nested,
        ];
        let mut accepted = 0;
        for seed in 0..1000 {
            let mut random = StdRng::seed_from_u64(seed);
            let chosen = (0..=seed % 5).map(|_| pieces[random.random_range(0..pieces.len())]);
            let text = format!("./d{}", String::from_iter(chosen));
            let spec = VolumeSpec { path: text.clone().into(), location: None, class: None };
            match expand(&[spec]) {
                Ok(specs) => {
                    accepted += 1;
                    assert!((1..=MAX_EXPANDED).contains(&specs.len()), "seed {seed}");
                    let mut paths = specs.iter().map(|spec| spec.path.to_string_lossy());
                    assert!(paths.all(|path| !path.contains(['{', '}'])), "seed {seed}");
                }
                Err(error) => assert!(error.to_string().contains(&text), "seed {seed}"),
            }
        }
        assert!((100..900).contains(&accepted), "{accepted} patterns were accepted");
        assert!(paths("./a{1...1000} ./b{1...1000}").is_err());
    }

    #[test]
    fn unclear_forms_are_rejected_with_the_cause() {
        for (text, cause) in [
            ("/d{1..4}", "three dots"),
            ("/d{4...1}", "three dots"),
            ("/d{a...d}", "three dots"),
            ("${DISKS}", "three dots"),
            ("/d{1...100}{1...100}", "more than 1024"),
            ("http://node{1...4}/data", "--peers"),
            ("/d{1...2}=host.disk", "cannot share a location"),
            ("/a=h.a /b=h.b", "with commas"),
            ("'/a'", "has a quote"),
            ("/a;/b", "with commas"),
            ("/a # my disk", "comment"),
            ("/a /b #ssd/new", "comment"),
            ("disk1 disk2", "with commas"),
        ] {
            let message = paths(text).unwrap_err().to_string();
            assert!(message.contains(cause), "{text}: {message}");
        }
    }
}
