//! Volumes that are buckets. The provider is another store, which verifies every signature. `tests/buckets` has
//! other providers, and failures in the middle of uploads.

use crate::harness::{Daemon, Scene, Shell, content, eventually};
use rustix::process::Signal;
use serde_json::Value;
use std::{os::unix::fs::PermissionsExt, time::Duration};

const PATIENCE: Duration = Duration::from_secs(90);

const METADATA: &str =
    "[metadata]\npartitions = 1\ndelete_grace = '1s'\nvolume_grace = '1s'\nupload_limit = '30s'\n";

struct Provider<'a> {
    scene: &'a Scene,
    daemon: Daemon,
    shell: Shell<'a>,
    secret: String,
}

impl<'a> Provider<'a> {
    fn start(scene: &'a Scene) -> Self {
        let (daemon, shell) = Shell::start_by(scene, "provider", METADATA);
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

    /// The settings of a bucket with a prefix.
    fn bucket(&mut self, prefix: &str, key: &str) -> String {
        let (endpoint, key) = (&self.daemon.ready()["s3"], self.scene.path(key));
        format!(
            "[[server.buckets]]\nurl = 's3://cloud/{prefix}'\nendpoint = {endpoint}\nkey_file = {key:?}\ncapacity = '1TiB'\nclass = 'cold'\nbeat = '1500ms'\n"
        )
    }

    fn chunks(&self, prefix: &str) -> Vec<String> {
        let listed =
            self.shell.run(&format!("object list cloud --prefix {prefix}/chunks/ --json")).lines();
        listed.iter().map(|it| it["name"].as_str().unwrap().to_owned()).collect()
    }
}

#[track_caller]
fn wait_for_problem(shell: &Shell, words: &str) -> Value {
    eventually(words, PATIENCE, || {
        Some(shell.store.status()).filter(|it| it["problems"].to_string().contains(words))
    })
}

#[test]
fn contents_in_a_bucket_are_changed_linked_moved_and_deleted() {
    let scene = Scene::new();
    let mut provider = Provider::start(&scene);
    let config =
        [METADATA.to_owned(), provider.bucket("one", "key"), provider.bucket("two", "key")]
            .concat();
    // The hold ends if the provider is slow for three beats, which it may be on a busy machine.
    let config = config.replace("beat = '1500ms'", "beat = '4s'");
    let (server, shell) = Shell::start_by(&scene, "store", &config);
    shell.store.wait_until_healthy();
    shell.run("policy set COLD plain/nb_copy=1 --class cold --chunk-blocks 8").ok();
    shell.run("container create c --policy COLD").ok();
    let volumes = shell.run("volume list --json").lines();
    let [one, two] = ["s3.cloud-one", "s3.cloud-two"]
        .map(|name| &volumes.iter().find(|it| it["location"] == name).unwrap()["id"]);
    shell.run(&format!("volume lock {two}")).ok();
    let bytes = content(1, 1_500_000);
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
    let changed = &[&bytes[..], &bytes].concat()[..2_000_000];
    let check = || {
        assert!(shell.run("object get c l -").ok().out == changed);
        assert!(
            shell.run("object get c o - --range 700000-1600000").ok().out
                == changed[700_000..=1_600_000]
        );
        assert_eq!(shell.text("object get c small -"), "small");
    };
    check();
    eventually("the bucket has the named chunks", PATIENCE, || {
        (provider.chunks("one").len() == 9).then_some(())
    });

    shell.run(&format!("volume unlock {two}")).ok();
    shell.run(&format!("volume drain {one} --wait 50s")).ok();
    eventually("the first bucket is empty", PATIENCE, || {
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
    eventually("the copy is made anew", PATIENCE, || {
        (provider.chunks("one").len() == 1).then_some(())
    });

    shell.run("object delete c o l small twice").ok();
    eventually("the buckets are empty", PATIENCE, || {
        ["one", "two"].iter().all(|it| provider.chunks(it).is_empty()).then_some(())
    });
    let told = server.log()
        + &shell.text("volume list --json")
        + &shell.text(&format!("volume show {one}"));
    assert!(told.contains("s3://cloud/one") && !told.contains(&provider.secret));
}

#[test]
fn a_bucket_that_is_silent_emptied_or_anothers_loses_nothing() {
    let scene = Scene::new();
    let mut provider = Provider::start(&scene);
    let config = METADATA.to_owned() + &provider.bucket("one", "key");
    let (mut server, shell) =
        Shell::start_by(&scene, "store", &(config.clone() + &provider.bucket("two", "wrong")));
    wait_for_problem(&shell, "s3://cloud/two is not used: the provider answers 403");
    let wait_until_held = || {
        eventually("the bucket is held", PATIENCE, || {
            let volumes = shell.run("volume list --json").lines();
            volumes.iter().any(|it| it["remote"] == true && it["score"] != 0).then_some(())
        })
    };
    wait_until_held();
    shell.run("policy set COLD plain/nb_copy=1 --class cold").ok();
    shell.put("c o --policy COLD", "cold");

    let (_other, stranger) = Shell::start_by(&scene, "stranger", &config);
    wait_for_problem(&stranger, "belongs to cluster");

    // A clone of the whole machine is a cluster of its own, and waits.
    server.freeze();
    crate::harness::copy(&scene.path("store"), &scene.path("clone"));
    server.signal(Signal::CONT);
    let (mut twin, clone) = Shell::start_by(&scene, "clone", &config);
    wait_for_problem(&clone, "another server or an earlier start holds it");
    clone.run("object delete c o").ok();
    let since = std::time::Instant::now();
    eventually("the clone has waited for longer than a silence", PATIENCE, || {
        wait_until_held();
        (since.elapsed() > Duration::from_secs(26)).then_some(())
    });
    twin.kill();
    shell.put("c more --policy COLD", "more");
    assert_eq!(shell.text("object get c o -"), "cold");

    provider.daemon.freeze();
    let status = wait_for_problem(&shell, "no answer from the provider");
    provider.daemon.signal(Signal::CONT);
    assert_eq!((&status["repairs_queued"], &status["volumes"]["down"]), (&0.into(), &0.into()));

    provider.shell.run("container flush cloud").ok();
    wait_for_problem(&shell, "has no volume.json now");
    shell.run("object get c o - --timeout 3s").refused_with_notes(3, &[]);
    assert_ne!(shell.run("worker run comparison --wait 5s").code, Some(0));
    assert_eq!(shell.store.status()["repairs_queued"], 0);
    assert!(server.runs());
}
