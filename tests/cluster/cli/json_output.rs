//! The output of `--json`: scripts rely on its keys, so none may disappear.

use crate::harness::{CliOutput, Scene, Store, server_arguments};
use serde_json::Value;

/// Asserts that every JSON object that the command printed has these keys. Additional keys are allowed.
#[track_caller]
fn assert_keys(output: CliOutput, keys: &str) -> Vec<Value> {
    let values = output.lines();
    assert!(!values.is_empty(), "nothing was printed");
    for value in &values {
        let object = value.as_object().unwrap();
        for key in keys.split_whitespace() {
            assert!(object.contains_key(key), "{key} is not in {value}");
        }
    }
    values
}

const OBJECT: &str = "name version latest marker drained content size hash md5 mime_type policy \
                      created modified delete_at etag";

#[test]
fn json_output_has_the_documented_keys() {
    let scene = Scene::new();
    let mut server = scene.daemon("server", &server_arguments(&scene, &scene.path("data")));
    let ready = server.ready();
    for key in ["ready", "role", "address", "credentials", "volumes", "metrics", "health"] {
        assert!(ready.get(key).is_some(), "{key} is not in {ready}");
    }
    let store = Store { credentials: ready["credentials"].as_str().unwrap().into() };
    let json = |line: &str| {
        let words: Vec<_> = line.split_whitespace().chain(["--json"]).collect();
        store.cli(&words)
    };
    let file = scene.file("file", b"some bytes");
    let (file_path, tree_path) = (file.to_str().unwrap(), scene.path("tree"));
    std::fs::create_dir(&tree_path).unwrap();
    std::fs::write(tree_path.join("one"), "1").unwrap();
    let tree_path = tree_path.to_str().unwrap();

    assert_keys(json("account create work"), "account created");
    assert_keys(json("account list"), "name");
    assert_keys(
        json("account show work"),
        "name containers objects bytes live_objects live_bytes created properties",
    );
    let container = "account container";
    assert_keys(
        json("container create c w --versioning unlimited"),
        &format!("{container} created"),
    );
    assert_keys(json("container list"), "name objects bytes live_objects live_bytes modified");
    let show_keys = "id policy versioning quota objects bytes live_objects live_bytes frozen snapshot_of \
        created modified properties";
    assert_keys(json("container show c"), &format!("{container} {show_keys}"));

    let object = "account container object";
    let put_keys =
        "etag content version size total hash md5 policy tolerance dropped failures waiting";
    assert_keys(json(&format!("object put c o {file_path}")), &format!("{object} {put_keys}"));
    assert_keys(
        json(&format!("object put c o {file_path} --append --perfdata")),
        &format!("{object} perfdata"),
    );
    let tree = "account container directory transferred transferred_bytes unchanged \
                unchanged_bytes skipped failed";
    let line = "object file outcome bytes";
    let printed = json(&format!("object put -r w {tree_path}")).lines();
    assert_eq!(printed.len(), 2);
    for (value, keys) in printed.iter().zip([line, tree]) {
        assert!(keys.split_whitespace().all(|key| value.get(key).is_some()), "{value}");
    }
    assert_keys(json("object show c o"), &format!("{object} {OBJECT} properties"));
    assert_keys(json("object head c o"), &format!("{object} present"));
    assert_keys(json("object list c"), OBJECT);
    assert_keys(json("object list c --versions --properties"), &format!("{OBJECT} properties"));
    assert_keys(json("object list w --delimiter n --prefix o"), "prefix");
    let get_report = store.cli(&["object", "get", "c", "o", "-", "--json"]).ok();
    let get_report: Value = serde_json::from_str(&get_report.stderr).unwrap();
    for key in "account container object version file bytes size etag".split(' ') {
        assert!(get_report.get(key).is_some(), "{key} is not in {get_report}");
    }
    let located = assert_keys(
        json("object locate c o --chunk-info"),
        &format!("{object} version size policy small"),
    );
    for chunk in located[0]["chunks"].as_array().unwrap() {
        let keys = "extent metachunk position chunk metachunk_length volume address location up \
                    state bytes footer";
        assert!(keys.split_whitespace().all(|key| chunk.get(key).is_some()), "{chunk}");
    }
    let link_keys = "to_account to_container to_object content version size source tolerance dropped \
                  failures";
    assert_keys(json("object link c o c l"), &format!("{object} {link_keys}"));
    let truncate_keys = "version before size rewritten";
    assert_keys(json("object truncate c o 5"), &format!("{object} {truncate_keys}"));
    assert_keys(json("object touch c o"), &format!("{object} done"));
    assert_keys(json("object drain c l"), &format!("{object} done"));
    assert_keys(json("object purge c o --keep 1"), &format!("{object} versions markers"));
    assert_keys(json("object delete c o l"), &format!("{object} version marker"));
    assert_keys(json("container purge c --keep 1"), &format!("{container} versions markers"));
    assert_keys(json("container refresh c"), &format!("{container} exists"));
    assert_keys(json("container touch c"), &format!("{container} exists"));
    let snapshot = "to_account to_container objects bytes imported";
    assert_keys(json("container snapshot w s"), &format!("{container} {snapshot}"));
    assert_keys(json("container flush c --fast"), &format!("{container} versions markers"));
    assert_keys(json("container delete c"), &format!("{container} deleted"));
    assert_keys(json("account refresh work"), "account refreshed");
    assert_keys(json("account flush work"), "account flushed");
    assert_keys(json("account delete work"), "account deleted");

    let status = "cluster healthy problems problem_kinds epoch default_policy nodes partitions \
                  volumes capacity free deletions_queued repairs_queued";
    let status = &assert_keys(json("cluster status"), status)[0];
    for (part, keys) in [
        (&status["nodes"][0], "id address version leads error"),
        (&status["partitions"][0], "id leader replicas term applied"),
        (&status["waiting"], "contents bytes oldest_seconds trouble"),
        (&status["volumes"], "up down locked draining out"),
        (
            &status["repairs"],
            "repaired failed bytes bytes_per_second active postponed without_target unreadable \
             searching",
        ),
    ] {
        assert!(keys.split_whitespace().all(|key| part.get(key).is_some()), "{part}");
    }
    assert_keys(
        json("volume list"),
        "id address location capacity free score liveness administrative",
    );
    assert_keys(json("volume show 1"), "id address location capacity free score");
    assert_keys(json("volume lock 1"), "volume administrative");
    assert_keys(json("volume unlock 1"), "volume administrative");
    assert_keys(json("policy list"), "name method chunk_blocks small default");

    // `set` and `unset` print the state after the change.
    let policy = "policy set MINE plain/nb_copy=2 --default";
    assert_eq!(
        assert_keys(json(policy), "name method chunk_blocks small default")[0]["default"],
        true
    );
    json("account create new").ok();
    json("container create c").ok();
    json(&format!("object put c o {file_path}")).ok();
    for (noun, names) in [("account", "new"), ("container", "c"), ("object", "c o")] {
        let set = json(&format!("{noun} set {names} -p a=b -p c=d")).json();
        assert_eq!(set, json(&format!("{noun} show {names}")).json());
        assert_eq!(set["properties"], serde_json::json!({"a": "b", "c": "d"}));
        let unset = json(&format!("{noun} unset {names} -p a")).json();
        assert_eq!(unset, json(&format!("{noun} show {names}")).json());
        assert_eq!(unset["properties"], serde_json::json!({"c": "d"}));
    }
    for (option, frozen) in [("--frozen", "yes"), ("--thaw", "no")] {
        assert_eq!(json(&format!("container set c {option}")).json()["frozen"], frozen);
    }
    let error: Value = serde_json::from_str(json("object show c none").stderr.trim()).unwrap();
    for key in ["kind", "message"] {
        assert!(error["error"][key].is_string(), "{error}");
    }
}
