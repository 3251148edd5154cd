//! The client library as applications use it, together with the command line.

use crate::harness::{
    CHUNKED_BYTES, Daemon, Scene, Store, empty_volume, names, seeded_bytes, server_arguments,
    volumes_of, within,
};
use client::{
    Client, Credentials, Error, InContainer, ListedName, ObjectEntry, ObjectName, Source,
    Versioning,
};
use futures::TryStreamExt;
use serde_json::Value;
use std::{path::Path, time::Duration};

const TIMEOUT: Duration = Duration::from_secs(40);

/// The pause between two checks of a condition.
const POLL_INTERVAL: Duration = Duration::from_millis(25);

fn start(scene: &Scene) -> (Daemon, Store, Value) {
    let mut server = scene.daemon("server", &server_arguments(scene, &scene.path("data")));
    let ready = server.ready();
    let store = Store { credentials: ready["credentials"].as_str().unwrap().into() };
    (server, store, ready)
}

fn file_names(directory: &Path) -> Vec<String> {
    let entries = std::fs::read_dir(directory).unwrap();
    let mut names: Vec<_> =
        entries.map(|entry| entry.unwrap().file_name().into_string().unwrap()).collect();
    names.sort();
    names
}

#[test]
fn file_upload_and_download_are_atomic() {
    let scene = Scene::new();
    let (_server, store, ready) = start(&scene);
    let client = Client::from_credentials(&store.credentials).unwrap();
    let (account, container, cat) = names("photos", "cat.jpg");
    let photos = client.container(&account, &container);
    let bytes = seeded_bytes(1, 300_000);
    let file = scene.file("cat.jpg", &bytes);
    let out = scene.path("out");
    std::fs::create_dir(&out).unwrap();
    let copy = out.join("copy");
    std::fs::write(&copy, "before").unwrap();
    scene.run(async {
        photos.create_container().await.unwrap();
        let missing = Source::file(scene.path("none")).await.unwrap_err();
        let reason = std::error::Error::source(&missing).unwrap().to_string();
        assert!(reason.contains("none: "), "{reason}");
        assert!(Source::file(&out).await.is_err(), "a directory is not a valid source");

        let source = Source::file(&file).await.unwrap();
        assert_eq!(source.name().unwrap(), cat);
        let put = photos.put_object(&cat, source).policy("TWOCOPIES".parse().unwrap());
        assert_eq!(put.await.unwrap().size, 300_000);
        assert_eq!(photos.get_object(&cat).await.unwrap().to_file(&copy).await.unwrap(), 300_000);
        assert!(std::fs::read(&copy).unwrap() == bytes);
        assert!(photos.get_object(&cat).await.unwrap().to_file(&out).await.is_err());

        // A failed download leaves the existing file unchanged.
        std::fs::write(&copy, "before").unwrap();
        for volume in volumes_of(&ready) {
            empty_volume(&volume);
        }
        photos.get_object(&cat).await.unwrap().to_file(&copy).await.unwrap_err();
        assert_eq!(std::fs::read(&copy).unwrap(), b"before");
        assert_eq!(file_names(&out), ["copy"], "no temporary file is left");
    });
}

async fn entries(container: &InContainer, page_size: u32) -> Vec<String> {
    let listed = container.list_objects().limit(page_size).entries();
    listed.map_ok(|entry| entry.name.to_string()).try_collect().await.unwrap()
}

#[test]
fn listings_of_any_length_are_streams() {
    let scene = Scene::new();
    let (_server, store, _) = start(&scene);
    let client = Client::from_credentials(&store.credentials).unwrap();
    let (account, container, _) = names("many", "any");
    let in_container = client.container(&account, &container);
    scene.run(async {
        in_container.create_container().versioning(Versioning::Unlimited).await.unwrap();
        let all_names: Vec<String> = (0..23).map(|n| format!("{}/{n:02}", n / 10)).collect();
        for name in &all_names {
            in_container.put_object(&name.parse().unwrap(), "").await.unwrap();
        }
        for page_size in [1, 7, 23, 1000] {
            assert_eq!(entries(&in_container, page_size).await, all_names);
        }
        let prefixes = in_container.list_objects().delimiter("/").limit(2).all();
        let prefixes: Vec<ListedName<ObjectEntry>> = prefixes.try_collect().await.unwrap();
        assert_eq!(prefixes, ["0/", "1/", "2/"].map(|prefix| ListedName::Prefix(prefix.into())));

        // Listings with and without deleted objects.
        let deleted_name: ObjectName = all_names[5].parse().unwrap();
        in_container.delete_object(&deleted_name).await.unwrap();
        assert_eq!(entries(&in_container, 4).await.len(), 22);
        let marker_name =
            |entry: ObjectEntry| async move { Ok(entry.marker.then_some(entry.name)) };
        let with_deleted = in_container.list_objects().with_deleted(true).limit(4).entries();
        let with_deleted: Vec<ObjectEntry> = with_deleted.try_collect().await.unwrap();
        assert_eq!(
            with_deleted.iter().map(|entry| entry.name.to_string()).collect::<Vec<_>>(),
            all_names
        );
        let listed =
            in_container.list_objects().with_deleted(true).entries().try_filter_map(marker_name);
        assert_eq!(listed.try_collect::<Vec<_>>().await.unwrap(), [deleted_name]);

        let first_container = async {
            loop {
                let mut containers = client.list_containers(&account).limit(1).entries();
                match containers.try_next().await.unwrap() {
                    Some(entry) => return entry.name,
                    None => tokio::time::sleep(POLL_INTERVAL).await,
                }
            }
        };
        assert_eq!(
            within(TIMEOUT, "the account lists its container", first_container).await,
            container
        );
        let mut accounts: Vec<_> = (0..9).map(|n| format!("a{n}").parse().unwrap()).collect();
        for account in &accounts {
            client.create_account(account).await.unwrap();
        }
        accounts.extend([account, "default".parse().unwrap()]);
        accounts.dedup();
        let listed: Vec<_> = client.all_accounts().try_collect().await.unwrap();
        assert_eq!(listed, accounts);
        assert_eq!(client.list_accounts().await.unwrap(), accounts);

        let missing_container = client.container(&accounts[0], &container);
        let rejected = missing_container.list_objects().entries().try_next().await;
        assert!(matches!(rejected, Err(Error::NoSuchContainer(_))));
    });
}

#[test]
fn errors_distinguish_a_frozen_container_from_a_non_empty_one() {
    let scene = Scene::new();
    let (_server, store, _) = start(&scene);
    let credentials = Credentials::read(&store.credentials).unwrap();
    let client = Client::builder().credentials(&credentials).build().unwrap();
    let (account, container, object) = names("c", "o");
    let in_container = client.container(&account, &container);
    scene.run(async {
        let rejected = in_container.put_object(&object, "x").await;
        assert!(
            matches!(rejected, Err(Error::NoSuchContainer(_))),
            "the container is not created automatically"
        );
        in_container.create_container().versioning(Versioning::Unlimited).await.unwrap();
        let first = in_container.put_object(&object, "").await.unwrap();
        assert_eq!(
            first.etag(),
            "d41d8cd98f00b204e9800998ecf8427e",
            "an MD5 is computed by default"
        );
        let second = in_container.put_object(&object, "x").await.unwrap();
        let method = in_container.show_object(&object).await.unwrap().method;
        assert_eq!(method, in_container.locate_object(&object).await.unwrap().object.method);
        assert!(method.is_some());

        in_container.touch_object(&object).version(first.version).await.unwrap();
        let show = in_container.show_object(&object);
        let (old, new) =
            (show.version(first.version).await, in_container.show_object(&object).await);
        let (old, new) = (old.unwrap().entry, new.unwrap().entry);
        assert_eq!(new.version, second.version);
        assert!(old.modified > new.modified);

        let not_empty = in_container.delete_container().await.unwrap_err();
        assert!(matches!(not_empty, Error::Conflict(_)) && !not_empty.is_frozen());
        client.freeze_container(&account, &container).await.unwrap();
        for frozen in [
            in_container.put_object(&object, "y").await.map(drop),
            in_container.delete_container().await,
        ] {
            let frozen = frozen.unwrap_err();
            assert!(matches!(frozen, Error::Conflict(_)) && frozen.is_frozen(), "{frozen}");
        }
    });
}

/// Counts the lines of a log that have this trace ID and contain all of `parts`.
fn count_traced_lines(log: &str, trace: &str, parts: &[&str]) -> usize {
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
    let traced_client = client.traced("order-7".parse().unwrap());
    scene.run(async {
        client.create_container(&account, &container).await.unwrap();
        let put =
            traced_client.put_object(&account, &container, &object, seeded_bytes(1, CHUNKED_BYTES));
        put.policy("TWOCOPIES".parse().unwrap()).await.unwrap();
        client.get_object(&account, &container, &object).await.unwrap().bytes().await.unwrap();
        let missing_name = "none".parse().unwrap();
        let missing =
            traced_client.show_object(&account, &container, &missing_name).await.unwrap_err();
        assert!(missing.to_string().ends_with(" (trace order-7)"), "{missing}");
    });
    let log = server.log();
    assert!(count_traced_lines(&log, "order-7", &["Metadata/Commit"]) >= 1);
    assert!(count_traced_lines(&log, "order-7", &["method=PUT", "/chunks/", "status=201"]) >= 2);
    assert!(
        count_traced_lines(&log, "order-7", &["Metadata/ShowObject", "grpc_status=\"5\""]) >= 1
    );
    assert_eq!(
        count_traced_lines(&log, "order-7", &["method=GET"]),
        0,
        "the GET has another trace ID"
    );

    let show = ["object", "show", "c", "none", "--trace-id", "by-hand"];
    store.cli(&show).assert_error(5, &["(trace by-hand)"]);
    assert!(count_traced_lines(&server.log(), "by-hand", &["Metadata/ShowObject"]) >= 1);
    store.cli(&["cluster", "status", "--trace-id", "a b"]).assert_error(2, &["not a trace id"]);
}

#[test]
fn command_line_offers_the_options_of_the_library() {
    let scene = Scene::new();
    let (_server, store, _) = start(&scene);
    let cli = |line: &str| store.cli(&line.split_whitespace().collect::<Vec<_>>());
    let json = |line: &str| cli(&format!("{line} --json"));
    let file = scene.file("file", b"some bytes");
    let file_path = file.to_str().unwrap();
    cli("container create c --versioning unlimited").ok();
    cli(&format!("object put c o {file_path} --delete-at 2100-01-01T00:00:00Z")).ok();
    let object_info = json("object show c o").json();
    assert_eq!(object_info["delete_at"], 4_102_444_800_u64);
    assert!(object_info["method"].as_str().unwrap().contains('='), "{object_info}");
    cli(&format!("object put c o {file_path} --delete-at 2001-01-01T00:00:00Z"))
        .assert_error(2, &["is in the past"]);
    let set = json("object set c o --mime-type text/plain --delete-at 4102444801").json();
    assert_eq!(
        (&set["mime_type"], &set["delete_at"]),
        (&"text/plain".into(), &4_102_444_801_u64.into())
    );
    assert_eq!(json("object unset c o --delete-at").json()["delete_at"], Value::Null);
    cli("object set c o").assert_error(2, &["--mime-type"]);

    cli(&format!("object put c gone {file_path}")).ok();
    cli("object delete c gone").ok();
    let listed = json("object list c --with-deleted").lines();
    let listed =
        listed.iter().map(|entry| (entry["name"].as_str().unwrap(), entry["marker"] == true));
    assert_eq!(listed.collect::<Vec<_>>(), [("gone", true), ("o", false)]);

    let policy = "policy set EC ec/algo=liberasurecode_rs_vand,k=4,m=2,distance=1";
    assert_eq!(json(policy).json()["method"], "ec/algo=rs_vand,k=4,m=2");
}
