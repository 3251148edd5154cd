//! The client library as applications use it, together with the command line.

use crate::harness::{
    Daemon, Scene, Store, content, empty_volume, names, server_arguments, volumes_of, within,
};
use client::{
    Client, Credentials, Error, InContainer, ListedName, ObjectEntry, ObjectName, Source,
    Versioning,
};
use futures::TryStreamExt;
use serde_json::Value;
use std::{path::Path, time::Duration};

const PATIENCE: Duration = Duration::from_secs(40);

/// How often something is looked at that has not happened yet.
const LOOK_EVERY: Duration = Duration::from_millis(25);

fn start(scene: &Scene) -> (Daemon, Store, Value) {
    let mut server = scene.daemon("server", &server_arguments(scene, &scene.path("data")));
    let ready = server.ready();
    let store = Store { credentials: ready["credentials"].as_str().unwrap().into() };
    (server, store, ready)
}

fn files(directory: &Path) -> Vec<String> {
    let entries = std::fs::read_dir(directory).unwrap();
    let mut names: Vec<_> =
        entries.map(|entry| entry.unwrap().file_name().into_string().unwrap()).collect();
    names.sort();
    names
}

#[test]
fn a_file_is_stored_and_fetched_whole_or_not_at_all() {
    let scene = Scene::new();
    let (_server, store, ready) = start(&scene);
    let client = Client::from_credentials(&store.credentials).unwrap();
    let (account, container, cat) = names("photos", "cat.jpg");
    let photos = client.container(&account, &container);
    let bytes = content(1, 300_000);
    let file = scene.file("cat.jpg", &bytes);
    let out = scene.path("out");
    std::fs::create_dir(&out).unwrap();
    let copy = out.join("copy");
    std::fs::write(&copy, "before").unwrap();
    scene.run(async {
        let missing = Source::file(scene.path("none")).await.unwrap_err();
        let why = std::error::Error::source(&missing).unwrap().to_string();
        assert!(why.contains("none: "), "{why}");
        assert!(Source::file(&out).await.is_err(), "a directory has no content");

        let source = Source::file(&file).await.unwrap();
        assert_eq!(source.name().unwrap(), cat);
        let put = photos.put_object(&cat, source).policy("TWOCOPIES".parse().unwrap());
        assert_eq!(put.await.unwrap().size, 300_000);
        assert_eq!(photos.get_object(&cat).await.unwrap().to_file(&copy).await.unwrap(), 300_000);
        assert!(std::fs::read(&copy).unwrap() == bytes);
        assert!(photos.get_object(&cat).await.unwrap().to_file(&out).await.is_err());

        // If an object cannot be read, the file that is there stays as it is.
        std::fs::write(&copy, "before").unwrap();
        for volume in volumes_of(&ready) {
            empty_volume(&volume);
        }
        photos.get_object(&cat).await.unwrap().to_file(&copy).await.unwrap_err();
        assert_eq!(std::fs::read(&copy).unwrap(), b"before");
        assert_eq!(files(&out), ["copy"], "nothing is left beside it");
    });
}

async fn entries(container: &InContainer, pages_of: u32) -> Vec<String> {
    let listed = container.list_objects().limit(pages_of).entries();
    listed.map_ok(|entry| entry.name.to_string()).try_collect().await.unwrap()
}

#[test]
fn listings_of_any_length_are_streams() {
    let scene = Scene::new();
    let (_server, store, _) = start(&scene);
    let client = Client::from_credentials(&store.credentials).unwrap();
    let (account, container, _) = names("many", "any");
    let many = client.container(&account, &container);
    scene.run(async {
        many.create_container().versioning(Versioning::Unlimited).await.unwrap();
        let all: Vec<String> = (0..23).map(|n| format!("{}/{n:02}", n / 10)).collect();
        for name in &all {
            many.put_object(&name.parse().unwrap(), "").await.unwrap();
        }
        for pages_of in [1, 7, 23, 1000] {
            assert_eq!(entries(&many, pages_of).await, all);
        }
        let folded = many.list_objects().delimiter("/").limit(2).all();
        let folded: Vec<ListedName<ObjectEntry>> = folded.try_collect().await.unwrap();
        assert_eq!(folded, ["0/", "1/", "2/"].map(|prefix| ListedName::Prefix(prefix.into())));

        // Deleted objects, alone and beside the others.
        let gone: ObjectName = all[5].parse().unwrap();
        many.delete_object(&gone).await.unwrap();
        assert_eq!(entries(&many, 4).await.len(), 22);
        let marked = |entry: ObjectEntry| async move { Ok(entry.marker.then_some(entry.name)) };
        let beside = many.list_objects().with_deleted(true).limit(4).entries();
        let beside: Vec<ObjectEntry> = beside.try_collect().await.unwrap();
        assert_eq!(beside.iter().map(|entry| entry.name.to_string()).collect::<Vec<_>>(), all);
        let listed = many.list_objects().with_deleted(true).entries().try_filter_map(marked);
        assert_eq!(listed.try_collect::<Vec<_>>().await.unwrap(), [gone]);

        let lists = async {
            loop {
                let mut containers = client.list_containers(&account).limit(1).entries();
                match containers.try_next().await.unwrap() {
                    Some(entry) => return entry.name,
                    None => tokio::time::sleep(LOOK_EVERY).await,
                }
            }
        };
        assert_eq!(within(PATIENCE, "the account lists its container", lists).await, container);
        let mut accounts: Vec<_> = (0..9).map(|n| format!("a{n}").parse().unwrap()).collect();
        for account in &accounts {
            client.create_account(account).await.unwrap();
        }
        accounts.push(account);
        let listed: Vec<_> = client.all_accounts().try_collect().await.unwrap();
        assert_eq!(listed, accounts);
        assert_eq!(client.list_accounts().await.unwrap(), accounts);

        let nowhere = client.container(&accounts[0], &container);
        let refused = nowhere.list_objects().entries().try_next().await;
        assert!(matches!(refused, Err(Error::NoSuchContainer(_))));
    });
}

#[test]
fn a_frozen_container_is_told_from_one_that_is_not_empty() {
    let scene = Scene::new();
    let (_server, store, _) = start(&scene);
    let credentials = Credentials::read(&store.credentials).unwrap();
    let builder = Client::builder().credentials(&credentials).md5(true).autocreate(false);
    let client = builder.build().unwrap();
    let (account, container, object) = names("c", "o");
    let here = client.container(&account, &container);
    scene.run(async {
        let refused = here.put_object(&object, "x").await;
        assert!(matches!(refused, Err(Error::NoSuchContainer(_))), "it is not created");
        here.create_container().versioning(Versioning::Unlimited).await.unwrap();
        let first = here.put_object(&object, "").await.unwrap();
        assert_eq!(first.etag(), "d41d8cd98f00b204e9800998ecf8427e", "an MD5 is computed");
        let second = here.put_object(&object, "x").await.unwrap();
        let method = here.show_object(&object).await.unwrap().method;
        assert_eq!(method, here.locate_object(&object).await.unwrap().object.method);
        assert!(method.is_some());

        here.touch_object(&object).version(first.version).await.unwrap();
        let shown = here.show_object(&object);
        let (old, new) = (shown.version(first.version).await, here.show_object(&object).await);
        let (old, new) = (old.unwrap().entry, new.unwrap().entry);
        assert_eq!(new.version, second.version);
        assert!(old.modified > new.modified);

        let not_empty = here.delete_container().await.unwrap_err();
        assert!(matches!(not_empty, Error::Conflict(_)) && !not_empty.is_frozen());
        client.freeze_container(&account, &container).await.unwrap();
        for frozen in [here.put_object(&object, "y").await.map(drop), here.delete_container().await]
        {
            let frozen = frozen.unwrap_err();
            assert!(matches!(frozen, Error::Conflict(_)) && frozen.is_frozen(), "{frozen}");
        }
    });
}

/// Lines of a log that have a trace id and all of `parts`.
fn traced(log: &str, trace: &str, parts: &[&str]) -> usize {
    let trace = format!("trace={trace}}}");
    log.lines().filter(|l| l.contains(&trace) && parts.iter().all(|part| l.contains(part))).count()
}

#[test]
fn a_request_is_found_in_the_logs_of_servers_by_its_trace_id() {
    let scene = Scene::new();
    let mut arguments = server_arguments(&scene, &scene.path("data"));
    arguments.extend(["--log", "info,transport=debug"].map(str::to_owned));
    let mut server = scene.daemon("server", &arguments);
    let store = Store { credentials: server.ready()["credentials"].as_str().unwrap().into() };
    let client = Client::from_credentials(&store.credentials).unwrap();
    let (account, container, object) = names("c", "o");
    let order = client.traced("order-7".parse().unwrap());
    scene.run(async {
        let put = order.put_object(&account, &container, &object, content(1, 20_000));
        put.policy("TWOCOPIES".parse().unwrap()).await.unwrap();
        client.get_object(&account, &container, &object).await.unwrap().bytes().await.unwrap();
        let none = "none".parse().unwrap();
        let missing = order.show_object(&account, &container, &none).await.unwrap_err();
        assert!(missing.to_string().ends_with(" (trace order-7)"), "{missing}");
    });
    let log = server.log();
    assert!(traced(&log, "order-7", &["Metadata/Commit"]) >= 1);
    assert!(traced(&log, "order-7", &["method=PUT", "/chunks/", "status=201"]) >= 2);
    assert!(traced(&log, "order-7", &["Metadata/ShowObject", "grpc_status=\"5\""]) >= 1);
    assert_eq!(traced(&log, "order-7", &["method=GET"]), 0, "that was another request");

    let show = ["object", "show", "c", "none", "--trace-id", "by-hand"];
    store.cli(&show).refused(5, &["(trace by-hand)"]);
    assert!(traced(&server.log(), "by-hand", &["Metadata/ShowObject"]) >= 1);
    store.cli(&["cluster", "status", "--trace-id", "a b"]).refused(2, &["not a trace id"]);
}

#[test]
fn commands_have_what_the_library_has() {
    let scene = Scene::new();
    let (_server, store, _) = start(&scene);
    let cli = |line: &str| store.cli(&line.split_whitespace().collect::<Vec<_>>());
    let json = |line: &str| cli(&format!("{line} --json"));
    let file = scene.file("file", b"some bytes");
    let f = file.to_str().unwrap();
    cli("container create c --versioning unlimited").ok();
    cli(&format!("object put c o {f} --delete-at 2100-01-01T00:00:00Z")).ok();
    let shown = json("object show c o").json();
    assert_eq!(shown["delete_at"], 4_102_444_800_u64);
    assert!(shown["method"].as_str().unwrap().contains('='), "{shown}");
    cli(&format!("object put c o {f} --delete-at 2001-01-01T00:00:00Z")).refused(2, &["over"]);
    let set = json("object set c o --mime-type text/plain --delete-at 4102444801").json();
    assert_eq!(
        (&set["mime_type"], &set["delete_at"]),
        (&"text/plain".into(), &4_102_444_801_u64.into())
    );
    assert_eq!(json("object unset c o --delete-at").json()["delete_at"], Value::Null);
    cli("object set c o").refused(2, &["--mime-type"]);

    cli(&format!("object put c gone {f}")).ok();
    cli("object delete c gone").ok();
    let listed = json("object list c --with-deleted").lines();
    let listed =
        listed.iter().map(|entry| (entry["name"].as_str().unwrap(), entry["marker"] == true));
    assert_eq!(listed.collect::<Vec<_>>(), [("gone", true), ("o", false)]);

    let policy = "policy set EC ec/algo=liberasurecode_rs_vand,k=4,m=2,distance=1";
    assert_eq!(json(policy).json()["method"], "ec/algo=rs_vand,k=4,m=2");
}
