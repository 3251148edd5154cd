//! Remote volumes. The provider is a second Cairn server, which verifies every signature. `tests/buckets` covers other
//! providers, and failures during uploads.

use crate::harness::{Daemon, Scene, TestShell, eventually, seeded_bytes};
use rustix::process::Signal;
use serde_json::{Value, json};
use std::{os::unix::fs::PermissionsExt, time::Duration};

const TIMEOUT: Duration = Duration::from_secs(90);

const METADATA: &str =
    "[metadata]\npartitions = 1\ndelete_grace = '1s'\nvolume_grace = '1s'\nupload_limit = '30s'\n";

struct TestProvider<'a> {
    scene: &'a Scene,
    daemon: Daemon,
    shell: TestShell<'a>,
    secret: String,
}

impl<'a> TestProvider<'a> {
    fn start(scene: &'a Scene) -> Self {
        let (daemon, shell) = TestShell::start_named(scene, "provider", METADATA);
        shell.run("container create cloud --policy SINGLE").ok();
        shell.run("user create default:cloud --role admin").ok();
        let key = shell.json("key create default:cloud");
        let secret = key["secret_key"].as_str().unwrap().to_owned();
        for (name, secret) in [("key", &*secret), ("wrong", "a wrong key")] {
            let file = scene.file(
                name,
                format!("key_id = {}\nkey = {secret:?}\n", key["access_key"]).as_bytes(),
            );
            std::fs::set_permissions(file, PermissionsExt::from_mode(0o600)).unwrap();
        }
        Self { scene, daemon, shell, secret }
    }

    /// The configuration of a remote volume with this prefix.
    fn volume_config(&mut self, prefix: &str, key: &str) -> String {
        let (endpoint, key) = (&self.daemon.ready()["s3"], self.scene.path(key));
        format!(
            "[[server.buckets]]\nurl = 's3://cloud/{prefix}'\nendpoint = {endpoint}\nkey_file = {key:?}\ncapacity = '1TiB'\nclass = 'cold'\nbeat = '1500ms'\n"
        )
    }

    fn chunks(&self, prefix: &str) -> Vec<String> {
        let entries =
            self.shell.run(&format!("object list cloud --prefix {prefix}/chunks/ --json")).lines();
        entries.iter().map(|entry| entry["name"].as_str().unwrap().to_owned()).collect()
    }
}

#[track_caller]
fn wait_for_problem(shell: &TestShell, words: &str) -> Value {
    eventually(words, TIMEOUT, || {
        Some(shell.store.status()).filter(|status| status["problems"].to_string().contains(words))
    })
}

#[test]
fn objects_on_remote_volumes_are_changed_linked_moved_and_deleted() {
    let scene = Scene::new();
    let mut provider = TestProvider::start(&scene);
    let config = [
        METADATA.to_owned(),
        provider.volume_config("one", "key"),
        provider.volume_config("two", "key"),
    ]
    .concat();
    // The lease expires if the provider is slow for three renewal periods, which can happen on a busy machine.
    let config = config.replace("beat = '1500ms'", "beat = '4s'");
    let (server, shell) = TestShell::start_named(&scene, "store", &config);
    shell.store.wait_until_healthy();
    shell.run("policy set COLD plain/nb_copy=1 --class cold --chunk-blocks 8").ok();
    shell.run("container create c --policy COLD").ok();
    let volumes = shell.run("volume list --json").lines();
    let port =
        provider.daemon.ready()["s3"].as_str().unwrap().rsplit(':').next().unwrap().to_owned();
    let [one, two] = ["one", "two"]
        .map(|prefix| format!("127-0-0-1-{port}.cloud-{prefix}"))
        .map(|name| &volumes.iter().find(|volume| volume["location"] == name).unwrap()["id"]);
    shell.run(&format!("volume lock {two}")).ok();
    let bytes = seeded_bytes(1, 1_500_000);
    let file = scene.file("file", &bytes).display().to_string();
    for line in [
        "put c plain FILE --policy EC42",
        "put c o FILE",
        "put c o FILE --append",
        "truncate c o 2000000",
        "link c o c l",
    ] {
        shell.run(&format!("object {}", line.replace("FILE", &file))).ok();
    }
    shell.put("c small", "small");
    let expected_bytes = &[&bytes[..], &bytes].concat()[..2_000_000];
    let check = || {
        assert!(shell.run("object get c l -").ok().stdout == expected_bytes);
        assert!(
            shell.run("object get c o - --range 700000-1600000").ok().stdout
                == expected_bytes[700_000..=1_600_000]
        );
        assert_eq!(shell.text("object get c small -"), "small");
    };
    check();
    eventually("the bucket has exactly the referenced chunks", TIMEOUT, || {
        (provider.chunks("one").len() == 9).then_some(())
    });

    shell.run(&format!("volume unlock {two}")).ok();
    shell.run(&format!("volume drain {one} --wait 50s")).ok();
    eventually("the first bucket is empty", TIMEOUT, || {
        provider.chunks("one").is_empty().then_some(())
    });
    shell.run("worker run comparison --wait 50s").ok();
    shell.run("worker run scrub --wait 50s").ok();
    check();

    // Two copies are repaired from each other.
    shell.run(&format!("volume unlock {one}")).ok();
    shell.run("policy set BOTH plain/nb_copy=2 --class cold").ok();
    shell.run(&format!("object put c twice {file} --policy BOTH")).ok();
    provider.shell.run(&format!("object delete cloud {}", provider.chunks("one")[0])).ok();
    shell.run("worker run comparison --wait 50s").ok();
    eventually("the copy is rebuilt", TIMEOUT, || {
        (provider.chunks("one").len() == 1).then_some(())
    });

    shell.run("object delete c o l small twice").ok();
    eventually("the buckets are empty", TIMEOUT, || {
        ["one", "two"].iter().all(|prefix| provider.chunks(prefix).is_empty()).then_some(())
    });
    let printed = server.log()
        + &shell.text("volume list --json")
        + &shell.text(&format!("volume show {one}"));
    assert!(printed.contains("s3://cloud/one") && !printed.contains(&provider.secret));
}

#[test]
fn lifecycle_rules_move_objects_to_a_provider_and_back() {
    let scene = Scene::new();
    let mut provider = TestProvider::start(&scene);
    let volume = provider.volume_config("one", "key").replace("beat = '1500ms'", "beat = '4s'");
    let config = format!("{METADATA}[s3]\nlifecycle_day = '2s'\n{volume}");
    let (_server, shell) = TestShell::start_named(&scene, "store", &config);
    shell.store.wait_until_healthy();
    let cold = "policy set GLACIER_IR plain/nb_copy=1 --class cold";
    shell.run(&format!("{cold} --small-bytes 10 --small-policy EC42")).ok();
    let objects = [("large", 1_500_000), ("small", 3000), ("tiny", 4)].map(|(name, size)| {
        let bytes = seeded_bytes(1, size);
        shell
            .run(&format!(
                "object put --create-bucket logs {name} {}",
                scene.file(name, &bytes).display()
            ))
            .ok();
        (name, bytes, shell.json(&format!("object show logs {name}")))
    });
    let declarations =
        scene.file("apply.toml", b"[account.default.bucket.logs]\nlifecycle_file = 'rules.json'");

    for (class, policy, remote_chunks) in [("GLACIER_IR", "GLACIER_IR", 2), ("STANDARD", "EC42", 0)]
    {
        let rule =
            json!({"Status": "Enabled", "Transitions": [{"Days": 0, "StorageClass": class}]});
        scene.file("rules.json", json!({"Rules": [rule]}).to_string().as_bytes());
        shell.run(&format!("apply {}", declarations.display())).ok();
        eventually("the objects have moved", TIMEOUT, || {
            let entries = shell.run("object list logs --json").lines();
            let have_moved =
                entries.iter().map(|entry| &entry["policy"]).eq([policy, policy, "EC42"]);
            (have_moved && provider.chunks("one").len() == remote_chunks).then_some(())
        });
        for (name, bytes, before) in &objects {
            assert!(shell.run(&format!("object get logs {name} -")).ok().stdout == *bytes);
            let after = shell.json(&format!("object show logs {name}"));
            for field in ["version", "modified", "etag"] {
                assert_eq!(after.get(field), Some(&before[field]), "{field} of {name}");
            }
        }
    }
}

/// Keeps the volumes of a copied store away from the original, which has the same cluster id. They would otherwise follow
/// whichever of the two has the newer map.
fn forget_metadata_nodes(store: &std::path::Path) {
    for folder in ["volumes", "buckets"] {
        for volume in std::fs::read_dir(store.join(folder)).unwrap() {
            let path = volume.unwrap().path().join("standing.json");
            // A volume that never started has no state.
            let Ok(bytes) = std::fs::read(&path) else { continue };
            let mut state: Value = serde_json::from_slice(&bytes).unwrap();
            state["nodes"] = Value::Array(Vec::new());
            std::fs::write(&path, state.to_string()).unwrap();
        }
    }
}

#[test]
fn a_provider_that_responds_again_ends_the_problem() {
    let scene = Scene::new();
    let mut provider = TestProvider::start(&scene);
    let config = METADATA.to_owned() + &provider.volume_config("one", "key");
    let (_server, shell) = TestShell::start_named(&scene, "store", &config);
    shell.store.wait_until_healthy();
    provider.daemon.freeze();
    let step = shell.store.follow("bucket_trouble");
    step.by_hand("check the provider", || provider.daemon.signal(Signal::CONT)).until_healthy();
}

#[test]
fn unresponsive_emptied_or_foreign_provider_bucket_causes_no_deletion_or_repair() {
    let scene = Scene::new();
    let mut provider = TestProvider::start(&scene);
    let config = METADATA.to_owned() + &provider.volume_config("one", "key");
    let (mut server, shell) = TestShell::start_named(
        &scene,
        "store",
        &(config.clone() + &provider.volume_config("two", "wrong")),
    );
    wait_for_problem(&shell, "cannot use the bucket s3://cloud/two: the provider returned 403");
    let wait_for_lease = || {
        eventually("the server holds the lease", TIMEOUT, || {
            let volumes = shell.run("volume list --json").lines();
            volumes
                .iter()
                .any(|volume| volume["remote"] == true && volume["score"] != 0)
                .then_some(())
        })
    };
    wait_for_lease();
    shell.run("policy set COLD plain/nb_copy=1 --class cold").ok();
    shell.put("c o --policy COLD", "cold");

    let (_other, foreign) = TestShell::start_named(&scene, "stranger", &config);
    wait_for_problem(&foreign, "belongs to cluster");

    // A clone of the whole machine acts as a separate cluster, and waits for the lease.
    server.freeze();
    crate::harness::copy(&scene.path("store"), &scene.path("clone"));
    server.signal(Signal::CONT);
    forget_metadata_nodes(&scene.path("clone"));
    let (mut clone_server, clone) = TestShell::start_named(&scene, "clone", &config);
    wait_for_problem(&clone, "another server or an earlier start holds its lease");
    clone.run("object delete c o").ok();
    // Longer than a lease takes to expire.
    std::thread::sleep(Duration::from_secs(26));
    wait_for_lease();
    clone_server.kill();
    shell.put("c more --policy COLD", "more");
    assert_eq!(shell.text("object get c o -"), "cold");

    provider.daemon.freeze();
    let status = wait_for_problem(&shell, "no response from the provider");
    provider.daemon.signal(Signal::CONT);
    assert_eq!((&status["repairs_queued"], &status["volumes"]["down"]), (&0.into(), &0.into()));

    provider.shell.run("container flush cloud").ok();
    wait_for_problem(&shell, "has no volume.json now");
    shell.run("object get c o - --timeout 3s").assert_error_with_notes(3, &[]);
    assert_ne!(shell.run("worker run comparison --wait 5s").code, Some(0));
    assert_eq!(shell.store.status()["repairs_queued"], 0);
    assert!(server.is_running());
}
