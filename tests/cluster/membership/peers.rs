//! Servers that form a cluster from a list of peers and a shared secret.

use super::TIMEOUT;
use crate::harness::{
    CliOutput, Daemon, Scene, Store, WriteLoad, command, copy, eventually, get, replace,
};
use model::Administrative;
use operator::ClientExt;

/// The addresses and the secret of some servers with one volume each.
struct Servers<'a> {
    scene: &'a Scene,
    addresses: Vec<String>,
}

impl<'a> Servers<'a> {
    fn new(scene: &'a Scene, count: usize) -> Self {
        let secret = scene.path("secret").display().to_string();
        CliOutput::without_credentials(&["secret", "new", &secret]).ok();
        Self { scene, addresses: scene.free_addresses(count) }
    }

    /// Starts server `n`, with the first `peers` servers as its peers.
    fn start(&self, n: usize, peers: usize) -> Daemon {
        self.start_with(n, &format!("--peers {}", self.addresses[..peers].join(",")))
    }

    fn start_with(&self, n: usize, flags: &str) -> Daemon {
        let address = &self.addresses[n];
        let flags = format!(
            "--data {n} --volume {n}/a=host{n}.a --listen {address} --secret secret {flags}"
        );
        server(self.scene, &format!("server{n}"), &flags)
    }

    fn store(&self, n: usize) -> Store {
        Store { credentials: self.scene.path(format!("{n}/credentials.toml")) }
    }

    fn is_ready(&self, n: usize) -> CliOutput {
        CliOutput::without_credentials(&["ready", &self.addresses[n]])
    }
}

fn server(scene: &Scene, name: &str, flags: &str) -> Daemon {
    let line = format!("server --partitions 2 --swift-listen none {flags}");
    scene.daemon(name, &line.split_whitespace().map(str::to_owned).collect::<Vec<_>>())
}

fn wait_for_log(daemon: &Daemon, text: &str) {
    eventually(text, TIMEOUT, || daemon.log_since_start().contains(text).then_some(()));
}

#[test]
fn a_cluster_needs_all_its_peers_to_form_and_then_grows_to_six() {
    let scene = Scene::new();
    let servers = Servers::new(&scene, 6);
    let mut daemons = vec![servers.start(0, 3), servers.start(1, 3)];
    wait_for_log(&daemons[0], &servers.addresses[2]);
    assert!(!scene.path("0/meta").exists());
    servers.is_ready(1).assert_error(1, &["is not ready"]);

    daemons.push(servers.start(2, 3));
    assert_eq!(daemons[0].ready()["default_policy"], "THREECOPIES");
    let voters = |n| {
        let members = servers.store(n).cli(&["member", "list", "--json"]).lines();
        (members.iter().filter(|member| member["votes"] == true).count(), members.len())
    };
    assert_eq!(voters(0), (3, 3), "no server is ready before the metadata is replicated");

    daemons.extend((3..6).map(|n| servers.start(n, 5)));
    for (n, daemon) in daemons.iter_mut().enumerate() {
        daemon.ready();
        CliOutput::without_credentials(&["ready", &servers.addresses[n], "--wait", "2m"]).ok();
    }
    servers.store(5).cli(&["member", "list", "--voters", "5", "--wait", "2m"]).ok();
    assert_eq!(voters(5), (5, 5));
    assert_eq!(servers.store(5).cli(&["volume", "list", "--json"]).lines().len(), 6);
    assert!(!scene.path("5/meta").exists());
    daemons[..5].iter_mut().for_each(Daemon::kill);
    eventually("the sixth is not ready", TIMEOUT, || {
        servers.is_ready(5).code.filter(|it| *it == 1)
    });
    assert!(daemons[5].stop().success());
}

#[test]
fn the_first_peer_returns_without_its_disks_and_replaces_itself() {
    let scene = Scene::new();
    let servers = Servers::new(&scene, 3);
    let mut daemons: Vec<_> = (0..3).map(|n| servers.start(n, 3)).collect();
    daemons.iter_mut().for_each(|daemon| drop(daemon.ready()));
    let client = servers.store(1).client(TIMEOUT);
    let load = WriteLoad::start(&scene, &client, 2, "THREECOPIES", 0);
    load.wait_for_progress();
    let history = load.finish(&scene);

    // While no peer responds, the emptied server must not create a cluster.
    daemons.iter_mut().for_each(Daemon::kill);
    std::fs::remove_dir_all(scene.path("0")).unwrap();
    let mut waiting = servers.start(0, 3);
    wait_for_log(&waiting, "waiting for all peers");
    assert!(waiting.stop().success());

    daemons = (0..3).map(|n| servers.start(n, 3)).collect();
    daemons.iter_mut().for_each(|daemon| drop(daemon.ready()));
    let store = servers.store(0);
    wait_for_log(&daemons[0], "rebuilding it");
    store.cli(&["member", "list", "--voters", "3", "--wait", "2m"]).ok();
    store.cli(&["cluster", "health", "--require-full-redundancy", "--wait", "2m"]).ok();
    let map = scene.run(client.cluster().map()).unwrap();
    let out = map.volumes.iter().filter(|volume| volume.administrative == Administrative::Out);
    assert_eq!(out.map(|volume| volume.location.to_string()).collect::<Vec<_>>(), ["host0.a"]);
    daemons[1].kill();
    history.check(&scene, &store.client(TIMEOUT));
}

#[test]
fn three_servers_without_metadata_are_restored_by_the_printed_command() {
    let scene = Scene::new();
    let servers = Servers::new(&scene, 3);
    let mut daemons: Vec<_> = (0..3).map(|n| servers.start(n, 3)).collect();
    daemons.iter_mut().for_each(|daemon| drop(daemon.ready()));
    let store = servers.store(0);
    let file = scene.file("content", b"saved");
    store.cli(&["object", "put", "--create-bucket", "c", "o", file.to_str().unwrap()]).ok();
    store.cli(&["worker", "run", "backup", "--wait", "2m"]).ok();
    daemons.iter_mut().for_each(Daemon::kill);
    (0..3).for_each(|n| std::fs::remove_dir_all(scene.path(format!("{n}/meta"))).unwrap());
    let run = |line: &str| {
        CliOutput::of(command().args(line.split(' ').skip(1)).current_dir(scene.path("")))
    };

    let [first, second, third] = &servers.addresses[..] else { unreachable!() };
    let refused = run(&format!("cairn rescue 0/a --data 0/meta --address {first}"));
    refused.assert_error(1, &[second, third, "--accept-loss"]);
    assert!(!refused.stderr.contains("--without-backup"), "{}", refused.stderr);
    assert!(!scene.path("0/meta").exists());

    daemons = (0..3).map(|n| servers.start(n, 3)).collect();
    // The log serves an operator who has lost the credentials too.
    for daemon in &daemons {
        wait_for_log(daemon, "waiting to join the cluster");
    }
    let log = daemons[0].log();
    let advised = log.split('`').find(|text| text.starts_with("cairn restore")).unwrap();
    run(advised).assert_error(1, &["stop its server, and repeat this command"]);
    daemons[0].kill();
    let restored = String::from_utf8(run(advised).ok().stdout).unwrap();
    assert!(restored.contains("`cairn recovery show --wait 1h --credentials /"), "{restored}");
    daemons[0] = servers.start(0, 3);
    daemons.iter_mut().for_each(|daemon| drop(daemon.ready()));
    store.cli(&["recovery", "show", "--wait", "2m"]).ok();
    assert_eq!(store.cli(&["object", "get", "c", "o", "-"]).ok().stdout, b"saved");
}

#[test]
fn two_sets_form_and_remember_their_cluster_when_servers_lose_their_metadata() {
    let scene = Scene::new();
    let servers = Servers::new(&scene, 6);
    let (first, second) = servers.addresses.split_at(3);
    let peers = format!("--peers {}/{}", first.join(","), second.join(","));
    let mut daemons: Vec<_> = (0..3).map(|n| servers.start_with(n, &peers)).collect();
    daemons.iter_mut().for_each(|daemon| drop(daemon.ready()));
    // Until the first volumes have registered, all servers on 127.0.0.1 count as one host.
    daemons.extend((3..6).map(|n| servers.start_with(n, &peers)));
    daemons[3..].iter_mut().for_each(|daemon| drop(daemon.ready()));
    let store = servers.store(0);
    store.cli(&["member", "list", "--voters", "6", "--wait", "2m"]).ok();
    let sets_at = |address: &str| -> Vec<_> {
        let members = store.cli(&["member", "list", "--json"]).lines();
        let at_address = members.iter().filter(|member| member["address"] == address);
        at_address.map(|member| member["set"].as_u64().unwrap()).collect()
    };
    assert_eq!(sets_at(&first[2]), [0]);
    assert_eq!(sets_at(&second[2]), [1]);

    // Without the list, only the cluster knows the server's set.
    daemons[5].kill();
    std::fs::remove_dir_all(scene.path("5/meta")).unwrap();
    daemons[5] = servers.start_with(5, "");
    let sets = eventually("the new node has joined", TIMEOUT, || {
        Some(sets_at(&second[2])).filter(|sets| sets.len() == 2)
    });
    assert_eq!(sets, [1, 1]);

    // Only set 1 can tell that the cluster exists.
    daemons[..3].iter_mut().for_each(Daemon::kill);
    for (n, daemon) in daemons[..3].iter_mut().enumerate() {
        std::fs::remove_dir_all(scene.path(n.to_string())).unwrap();
        *daemon = servers.start_with(n, &peers);
    }
    wait_for_log(&daemons[0], "waiting to join the cluster");
}

#[test]
fn a_server_outlives_its_membership() {
    let scene = Scene::new();
    let servers = Servers::new(&scene, 4);
    let join = format!("--join {}", servers.addresses[0]);
    let mut daemons = vec![servers.start_with(0, "")];
    daemons[0].ready();
    daemons.extend((1..3).map(|n| servers.start_with(n, &join)));
    servers.store(0).cli(&["member", "list", "--voters", "3", "--wait", "2m"]).ok();
    daemons.push(servers.start_with(3, &join));
    daemons.iter_mut().for_each(|daemon| drop(daemon.ready()));
    let store = servers.store(0);
    let former = &servers.addresses[0];
    store.cli(&["member", "replace", former]).ok();

    // The settings of the first server name no other node.
    daemons[0].kill();
    daemons[0] = servers.start_with(0, "");
    daemons[0].ready();
    CliOutput::without_credentials(&["ready", former, "--wait", "2m"]).ok();
    let status = eventually("status shows the former member", TIMEOUT, || {
        let status = store.cli(&["cluster", "status", "--wait", "2m", "--json"]).json();
        status["former_members"][0].is_string().then_some(status)
    });
    let note = status["former_members"][0].as_str().unwrap();
    assert!(note.starts_with(&format!("{former} runs without its metadata node")), "{note}");
    assert!(status["healthy"] == true && status["volumes"]["up"] == 4, "{status}");
    store.cli(&["bucket", "create", "later"]).ok();

    let has_problems_metric = |address| get(address, "/metrics").1.contains("\ncairn_problems");
    assert!(has_problems_metric(&servers.addresses[1]) && !has_problems_metric(former));
    store
        .follow("former_member")
        .run("volume drain")
        .by_hand("switch it off", || {
            drop(store.follow("volume_empty").run("volume remove"));
            assert!(daemons[0].stop().success());
        })
        .until_healthy();
}

#[test]
fn a_copy_from_before_the_growth_does_not_serve() {
    let scene = Scene::new();
    let servers = Servers::new(&scene, 3);
    let (data, snapshot) = (scene.path("0"), scene.path("snapshot"));
    let mut first = servers.start_with(0, "");
    first.ready();
    first.stop();
    copy(&data, &snapshot);
    first = servers.start_with(0, "");
    first.ready();
    let join = format!("--join {}", servers.addresses[0]);
    let mut others = [1, 2].map(|n| servers.start_with(n, &join));
    servers.store(0).cli(&["member", "list", "--voters", "3", "--wait", "2m"]).ok();
    eventually("the volume knows the peers", TIMEOUT, || {
        let state = std::fs::read_to_string(data.join("a/standing.json")).ok()?;
        state.contains(&servers.addresses[2]).then_some(())
    });
    first.kill();
    let grown_volume = scene.path("grown-volume");
    copy(&data.join("a"), &grown_volume);

    // Only the settings know a peer.
    replace(&data, &snapshot);
    let exit = servers.start_with(0, &format!("--join {}", servers.addresses[1])).try_ready();
    assert!(exit.unwrap_err().log.contains(&format!("{} reports", servers.addresses[1])));

    // Nothing on the machine does.
    replace(&data, &snapshot);
    assert!(servers.start_with(0, "").exited().log.contains("quarantined"));

    // Only the volume does, and the peers are off.
    others.iter_mut().for_each(Daemon::kill);
    replace(&data, &snapshot);
    replace(&data.join("a"), &grown_volume);
    let exit = servers.start_with(0, "").try_ready();
    assert!(exit.unwrap_err().log.contains("this server's volumes know the metadata nodes"));
}

#[test]
fn separate_stores_do_not_pass_for_a_cluster() {
    let scene = Scene::new();
    let servers = Servers::new(&scene, 3);
    let alone = |n: usize, secret: &str| {
        let address = &servers.addresses[n];
        let flags = format!("--data {n} --volume {n}/a=host{n}.a --listen {address}{secret}");
        server(&scene, &format!("server{n}"), &flags)
    };
    let mut daemons = [0, 1].map(|n| alone(n, " --secret secret"));
    daemons.iter_mut().for_each(|daemon| drop(daemon.ready()));
    daemons[1].stop();
    assert!(servers.start(1, 3).exited().log.contains("separate stores"));
    assert!(alone(1, "").exited().log.contains("set --secret"));
}

#[test]
fn a_restart_does_not_hide_that_the_first_declarations_failed() {
    let scene = Scene::new();
    let start = |policy: &str| {
        let text = format!("account.shop.bucket.logs.storage_policy = '{policy}'");
        scene.file("store.toml", text.as_bytes());
        server(&scene, "server", "--listen 127.0.0.1:0 --apply store.toml").try_ready().is_ok()
    };
    assert_eq!(["EC99", "EC99", "EC42", "EC99"].map(start), [false, false, true, true]);
}

#[test]
fn wrong_settings_create_no_store() {
    let scene = Scene::new();
    let [a, b, c] = &Servers::new(&scene, 3).addresses[..] else { unreachable!() };
    std::fs::create_dir_all(scene.path("minio/.minio.sys")).unwrap();
    for (flags, cause) in [
        (format!("--peers {a},{b} --secret secret"), "three to five"),
        (format!("--peers {a},{b},{b} --secret secret"), "twice"),
        (format!("--peers {a},{b},http://{c} --secret secret"), "HOST:PORT"),
        (format!("--peers {a},{b},{c}"), "secret is missing"),
        (format!("--peers {a},{b},{c} --secret secret --join {b}"), "only one"),
        ("--data d --peers a:1,b:1,c:1 --secret secret".to_owned(), "cannot reach"),
        (format!("--peers {a},{b},{c}/d:1 --secret secret"), "in each replica set"),
        (format!("--data d --peers {a},{b},{c} --secret secret --set 1"), "in set 0"),
        ("--data minio".to_owned(), "MinIO's data"),
    ] {
        let exit = server(&scene, "server", &format!("--listen {a} {flags}")).exited();
        assert!(exit.code == Some(2) && exit.log.contains(cause), "{flags}: {exit:?}");
    }
    assert!(!scene.path("cairn-data").exists() && !scene.path("minio/lock").exists());
}

#[test]
fn an_existing_secret_is_never_replaced() {
    let scene = Scene::new();
    let create = |name: &str| {
        let path = scene.path(name).display().to_string();
        CliOutput::without_credentials(&["secret", "new", &path, "--if-missing"]).ok();
        std::fs::read(path).unwrap()
    };
    assert_eq!(create("other"), create("other"));
    std::fs::create_dir(scene.path("data")).unwrap();
    create("data/secret");
    let exit = server(&scene, "server", "--listen 127.0.0.1:0 --data data --secret other").exited();
    assert!(exit.log.contains("differs from this store's secret"), "{exit:?}");
}
