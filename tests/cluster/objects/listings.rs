//! Listings, counters, and the removal of all chunks of deleted objects.

use crate::harness::{
    Scene, Store, chunk_files, eventually, names, seeded_bytes, server_arguments, volumes_of,
};
use client::{Client, ListedName, Source};
use serde_json::Value;
use std::{collections::BTreeSet, path::PathBuf, time::Duration};

const TIMEOUT: Duration = Duration::from_secs(40);

const OBJECTS: usize = 300;

fn object_name(n: usize) -> String {
    format!("dir{}/{n:04}", n % 3)
}

async fn fill(client: &Client) {
    let put_object = |n: usize| async move {
        let (account, container, object) = names("listed", &object_name(n));
        let source = Source::from(seeded_bytes(n as u64, n));
        client.put_object(&account, &container, &object, source).await.unwrap();
    };
    futures::StreamExt::for_each_concurrent(futures::stream::iter(0..OBJECTS), 8, put_object).await;
}

fn list_names(store: &Store, options: &[&str]) -> Vec<String> {
    let mut arguments = vec!["object", "list", "listed", "--json"];
    arguments.extend(options);
    let name = |entry: &Value| entry["name"].as_str().map(str::to_owned);
    let prefix = |entry: &Value| Some(format!("{}*", entry["prefix"].as_str()?));
    let lines = store.cli(&arguments).lines();
    lines.iter().map(|entry| name(entry).or_else(|| prefix(entry)).unwrap()).collect()
}

/// Lists all names through the library, in pages of `limit`.
async fn list_in_pages(client: &Client, limit: u32) -> Vec<String> {
    let (account, container, _) = names("listed", "any");
    let mut all_entries = Vec::new();
    let mut next = None;
    loop {
        let mut page = client.list_objects(&account, &container).limit(limit);
        if let Some(next) = next {
            page = page.resume(next);
        }
        let page = page.await.unwrap();
        assert!(page.items.len() <= limit as usize);
        assert!(!page.items.is_empty() || page.next.is_none(), "an empty page is the last");
        for item in page.items {
            let ListedName::Entry(entry) = item else { panic!("a prefix without a delimiter") };
            all_entries.push(entry.name.to_string());
        }
        next = page.next;
        if next.is_none() {
            return all_entries;
        }
    }
}

fn counters(store: &Store) -> (u64, u64) {
    let account = store.cli(&["account", "show", "default", "--json"]).json();
    (account["objects"].as_u64().unwrap(), account["bytes"].as_u64().unwrap())
}

fn count_chunk_files(volumes: &[PathBuf]) -> usize {
    volumes.iter().map(|v| chunk_files(v).len()).sum()
}

#[test]
fn objects_are_listed_counted_and_deleted_to_the_last_file() {
    let scene = Scene::new();
    let mut arguments = server_arguments(&scene, &scene.path("data"));
    arguments.push("--small-bytes=0".to_owned());
    let mut server = scene.daemon("server", &arguments);
    let ready = server.ready();
    let store = Store { credentials: ready["credentials"].as_str().unwrap().into() };
    let volumes = volumes_of(&ready);
    let client = store.client(Duration::from_secs(30));
    // Two copies are enough for a test of listings.
    store.cli(&["container", "create", "listed", "--policy", "TWOCOPIES"]).ok();
    scene.run(fill(&client));

    let all_entries: Vec<_> =
        (0..OBJECTS).map(object_name).collect::<BTreeSet<_>>().into_iter().collect();
    assert_eq!(list_names(&store, &[]), all_entries);
    for limit in [1, 7, 100, 299, 300, 301] {
        if limit > 1 {
            assert_eq!(scene.run(list_in_pages(&client, limit)), all_entries, "pages of {limit}");
        }
        let limit_text = limit.to_string();
        let first_names = list_names(&store, &["--limit", &limit_text]);
        assert_eq!(
            first_names,
            all_entries[..all_entries.len().min(limit as usize)],
            "the first {limit}"
        );
    }
    assert_eq!(list_names(&store, &["--prefix", "dir1/"]), all_entries[100..200]);
    assert_eq!(list_names(&store, &["--prefix", "dir1/00"]).len(), 33);
    assert_eq!(list_names(&store, &["--delimiter", "/"]), ["dir0/*", "dir1/*", "dir2/*"]);
    assert_eq!(list_names(&store, &["--prefix", "dir2/", "--delimiter", "/"]), all_entries[200..]);
    assert_eq!(list_names(&store, &["--marker", &all_entries[41]]), all_entries[42..]);
    assert_eq!(
        list_names(&store, &["--marker", &all_entries[41], "--end-marker", &all_entries[50]]),
        all_entries[42..50]
    );
    assert_eq!(list_names(&store, &["--prefix", "nothing"]), [""; 0]);
    let backwards: Vec<_> = all_entries.iter().rev().cloned().collect();
    assert_eq!(list_names(&store, &["--reverse"]), backwards);
    assert_eq!(list_names(&store, &["--reverse", "--limit", "7"]), backwards[..7]);
    assert_eq!(
        list_names(&store, &["--reverse", "--delimiter", "/"]),
        ["dir2/*", "dir1/*", "dir0/*"]
    );
    let reverse_range =
        ["--reverse", "--marker", &all_entries[50], "--end-marker", &all_entries[41]];
    assert_eq!(list_names(&store, &reverse_range), backwards[OBJECTS - 50..OBJECTS - 42]);
    let containers = store.cli(&["container", "list", "--reverse", "--json"]).lines();
    assert_eq!(containers[0]["name"], "listed");

    let bytes: u64 = (0..OBJECTS as u64).sum();
    let container_info = store.cli(&["container", "show", "listed", "--json"]).json();
    assert_eq!(
        (&container_info["objects"], &container_info["bytes"]),
        (&OBJECTS.into(), &bytes.into())
    );
    eventually("the account's counters are updated", TIMEOUT, || {
        (counters(&store) == (OBJECTS as u64, bytes)).then_some(())
    });

    // Each object that is not empty has two chunks.
    assert_eq!(count_chunk_files(&volumes), 2 * (OBJECTS - 1));
    let half: Vec<_> = all_entries.iter().step_by(2).map(String::as_str).collect();
    let mut delete = vec!["object", "delete", "listed"];
    delete.extend(&half);
    store.cli(&delete).ok();
    let rest: Vec<_> = all_entries.iter().skip(1).step_by(2).cloned().collect();
    assert_eq!(list_names(&store, &[]), rest);
    eventually("the chunks of the deleted half are gone", TIMEOUT, || {
        let count = count_chunk_files(&volumes);
        (count <= 2 * rest.len()).then(|| assert_eq!(count, 2 * rest.len()))
    });

    // Delete the rest, and kill the server before it has removed their chunks.
    let mut delete = vec!["object", "delete", "listed"];
    delete.extend(rest.iter().map(String::as_str));
    store.cli(&["worker", "set", "deletions", "--pause", "1h"]).ok();
    store.cli(&delete).ok();
    server.kill();
    assert!(count_chunk_files(&volumes) > 0, "the chunks were removed before the kill");
    let mut server = scene.daemon("server", &arguments);
    server.ready();
    store.wait_until_healthy();
    assert_eq!(list_names(&store, &[]), [""; 0]);
    store.cli(&["worker", "set", "deletions", "--resume"]).ok();
    eventually("no chunk is left", TIMEOUT, || (count_chunk_files(&volumes) == 0).then_some(()));
    eventually("nothing is queued", TIMEOUT, || {
        (store.status()["deletions_queued"] == 0).then_some(())
    });
    eventually("the account's counters are updated", TIMEOUT, || {
        (counters(&store) == (0, 0)).then_some(())
    });
    store.cli(&["container", "delete", "listed"]).ok();
    let output = store.cli(&["container", "show", "listed"]);
    output.assert_error(5, &["listed"]);
    assert_eq!(server.stop().code(), Some(0));
}

/// Lists the name and version of all entries through the command line. Each page starts after the last entry of the
/// previous one.
fn versions_by_markers(store: &Store, limit: usize) -> Vec<(String, u64)> {
    let mut all_entries: Vec<(String, u64)> = Vec::new();
    loop {
        let mut line: Vec<String> =
            ["object", "list", "c", "--versions", "--json"].map(str::to_owned).into();
        line.extend(["--limit".to_owned(), limit.to_string()]);
        if let Some((name, version)) = all_entries.last() {
            let version = version.to_string();
            line.extend(["--marker", name, "--version-marker", &version].map(str::to_owned));
        }
        let page = store.cli(&line).lines();
        assert!(page.len() <= limit);
        if page.is_empty() {
            return all_entries;
        }
        all_entries.extend(page.iter().map(|entry| {
            (entry["name"].as_str().unwrap().to_owned(), entry["version"].as_u64().unwrap())
        }));
    }
}

#[test]
fn pages_of_any_size_lose_no_version() {
    let scene = Scene::new();
    let mut server = scene.daemon("server", &server_arguments(&scene, &scene.path("data")));
    let store = Store { credentials: server.ready()["credentials"].as_str().unwrap().into() };
    store.cli(&["container", "create", "c", "--versioning", "unlimited"]).ok();
    let file = scene.file("file", b"");
    let file = file.to_str().unwrap();
    for object in ["a", "b", "k", "k", "k", "k", "z", "z"] {
        store.cli(&["object", "put", "c", object, file]).ok();
    }
    store.cli(&["object", "delete", "c", "b"]).ok();
    let all_entries: Vec<_> = store.cli(&["object", "list", "c", "--versions", "--json"]).lines();
    let all_entries: Vec<_> = all_entries
        .iter()
        .map(|e| (e["name"].as_str().unwrap().to_owned(), e["version"].as_u64().unwrap()))
        .collect();
    assert_eq!(all_entries.iter().map(|(name, _)| &name[..]).collect::<String>(), "abbkkkkzz");
    for limit in 1..=3 {
        assert_eq!(versions_by_markers(&store, limit), all_entries, "pages of {limit}");
    }
}
