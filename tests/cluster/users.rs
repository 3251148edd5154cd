//! Users, roles, logins and capabilities.

use crate::harness::{
    CHUNKED_BYTES, CliOutput, Daemon, DaemonId, Scene, Store, TestCluster, chunk_files, eventually,
    names, read_volume_id, seeded_bytes, server_arguments,
};
use client::{Client, Error, UserKey, UserName, types::ChunkName};
use std::{
    io::{Read, Write},
    os::unix::fs::PermissionsExt,
    time::{Duration, Instant},
};
use transport::{Bearer, CAPABILITY, HttpPool, Secret, Verbs, full_body};

const TIMEOUT: Duration = Duration::from_secs(40);

/// Starts a single server with these options, and returns it with the operator's access.
fn start(scene: &Scene, options: &[&str]) -> (Daemon, Store) {
    let mut arguments = server_arguments(scene, &scene.path("data"));
    arguments.extend(options.iter().map(|o| (*o).to_owned()));
    let mut server = scene.daemon("server", &arguments);
    let ready = server.ready();
    let store = Store { credentials: ready["credentials"].as_str().unwrap().into() };
    (server, store)
}

impl Store {
    /// Creates a user with a generated key, and returns that user's access.
    #[track_caller]
    fn with_user(&self, scene: &Scene, name: &str, role: &str) -> Store {
        let credentials = scene.path(format!("{}.toml", name.replace(':', "-")));
        let out_path = credentials.to_str().unwrap();
        self.cli(&["user", "create", "--create-account", name, "--role", role, "--out", out_path])
            .ok();
        let mode = std::fs::metadata(&credentials).unwrap().permissions().mode();
        assert_eq!(mode & 0o777, 0o600);
        Store { credentials }
    }

    /// Returns access as an existing user with this key.
    fn as_user(&self, scene: &Scene, name: &str, key: &str) -> Store {
        let text = std::fs::read_to_string(&self.credentials).unwrap();
        let mut table: toml::Table = toml::from_str(&text).unwrap();
        table.insert("user".into(), name.into());
        table.insert("key".into(), key.into());
        let credentials = scene.file("as-user.toml", toml::to_string(&table).unwrap().as_bytes());
        let private = std::fs::Permissions::from_mode(0o600);
        std::fs::set_permissions(&credentials, private).unwrap();
        Store { credentials }
    }

    fn key(&self) -> String {
        let text = std::fs::read_to_string(&self.credentials).unwrap();
        let table: toml::Table = toml::from_str(&text).unwrap();
        table["key"].as_str().unwrap().to_owned()
    }

    fn client_with_short_deadline(&self) -> Client {
        self.client(Duration::from_secs(10))
    }
}

/// The exit code and the error message of a command.
fn code_and_error(output: &CliOutput) -> (Option<i32>, String) {
    (output.code, output.stderr.clone())
}

#[test]
fn users_are_created_changed_and_deleted_and_keys_are_never_logged() {
    let scene = Scene::new();
    let (mut server, store) = start(&scene, &["--log", "trace"]);
    let list = ["container", "list"];
    let mut keys = vec![store.key()];

    // A generated key is shown once.
    let created = store
        .cli(&["user", "create", "--create-account", "acme:alice", "--role", "writer", "--json"])
        .json();
    assert_eq!(
        (created["user"].as_str(), created["account"].as_str()),
        (Some("acme:alice"), Some("acme"))
    );
    let generated = created["key"].as_str().unwrap().to_owned();
    store.as_user(&scene, "acme:alice", &generated).cli(&["container", "create", "c"]).ok();
    let lookup = store.cli(&["user", "show", "acme:alice", "--json"]);
    assert!(!String::from_utf8_lossy(&lookup.stdout).contains(&generated));
    assert_eq!(lookup.json()["role"], "writer");
    keys.push(generated);

    // A chosen key can come from the command line, a file or standard input.
    let forms: [&[&str]; 2] = [
        &[
            "user",
            "create",
            "--account",
            "acme",
            "--user",
            "bob",
            "--key",
            "bobs own key",
            "--role",
            "reader",
        ],
        &["user", "set", "acme:bob", "--key-file", "KEYFILE"],
    ];
    let file = scene.file("key", b"the key of the file\nand what is behind it\n");
    for (form, key) in forms.iter().zip(["bobs own key", "the key of the file"]) {
        let form: Vec<_> =
            form.iter().map(|w| if *w == "KEYFILE" { file.to_str().unwrap() } else { w }).collect();
        let output = store.cli(&form).ok();
        assert!(!String::from_utf8_lossy(&output.stdout).contains(key), "a given key is not shown");
        store.as_user(&scene, "acme:bob", key).cli(&list).ok();
        keys.push(key.to_owned());
    }
    let mut child = store.spawn(&["user", "set", "acme:bob", "--key-file", "-"]);
    child.stdin.take().unwrap().write_all(b"from standard input").unwrap();
    CliOutput::finish(child).ok();
    store.as_user(&scene, "acme:bob", "from standard input").cli(&list).ok();
    keys.push("from standard input".to_owned());

    // A wrong key and an unknown user get the same error.
    let errors: Vec<_> =
        [("acme:bob", "bobs own key"), ("acme:nobody", "bobs own key"), ("x", "y")]
            .iter()
            .map(|(user, key)| code_and_error(&store.as_user(&scene, user, key).cli(&list)))
            .collect();
    assert_eq!(errors[0].0, Some(4));
    assert!(errors[0].1.contains("the user or the password is wrong"), "{}", errors[0].1);
    assert!(errors.iter().all(|error| *error == errors[0]), "{errors:?}");

    let users = store.cli(&["user", "list", "--json"]).lines();
    let users: Vec<_> = users.iter().map(|u| u["user"].as_str().unwrap()).collect();
    assert_eq!(users, ["operator", "acme:alice", "acme:bob"]);
    let account_users = store.cli(&["user", "list", "--account", "acme"]).ok();
    assert_eq!(
        String::from_utf8_lossy(&account_users.stdout).lines().count(),
        3,
        "two users and a heading"
    );

    // Invalid commands get specific errors.
    let assert_rejected = |line: &str, code, expected: &[&str]| {
        store.cli(&line.split_whitespace().collect::<Vec<_>>()).assert_error(code, expected);
    };
    assert_rejected("user create acme:alice --role writer", 6, &["already exists", "user set"]);
    assert_rejected("user create carol --role writer", 2, &["default:carol"]);
    assert_rejected("user create acme:carol --role operator", 2, &["no account", "carol"]);
    assert_rejected("user create acme:a:b --role reader", 2, &["colons"]);
    assert_rejected("user show acme:carol", 5, &["acme:carol"]);
    assert_rejected("user set acme:alice", 2, &["--role"]);
    assert_rejected("user delete acme:carol", 5, &["acme:carol"]);
    assert_rejected("user delete operator", 6, &["last operator"]);
    assert_rejected("user set operator --role reseller", 6, &["last operator"]);
    assert_rejected("user create acme:carol --role reader --ask-key", 2, &["--password-file"]);
    let out_path = store.credentials.to_str().unwrap().to_owned();
    assert_rejected(
        &format!("user create acme:carol --role reader --out {out_path}"),
        6,
        &["credentials"],
    );
    assert_rejected("user show acme:carol", 5, &["acme:carol"]);
    let unknown = store.cli(&["user", "create", "acme:carol", "--role", "king"]);
    assert_eq!(unknown.code, Some(2), "{}", unknown.stderr);

    store.cli(&["user", "set", "acme:bob", "--role", "admin"]).ok();
    let bob = store.as_user(&scene, "acme:bob", "from standard input");
    bob.cli(&["account", "set", "acme", "--property", "k=v"]).ok();
    store.cli(&["user", "delete", "acme:bob"]).ok();
    bob.cli(&list).assert_error(4, &["the user or the password is wrong"]);

    // A second operator may delete the first. A restart does not create it again.
    let root = store.with_user(&scene, "root", "operator");
    keys.push(root.key());
    root.cli(&["user", "delete", "operator"]).ok();
    store.cli(&list).assert_error(4, &[]);
    assert_eq!(server.stop().code(), Some(0));
    let log = server.log();
    assert!(log.len() > 10_000, "the trace log is enabled");
    for key in &keys {
        assert!(!log.contains(key), "a key is in the log");
        let encoded: String = key.bytes().map(|byte| format!("{byte:02x}")).collect();
        assert!(!log.contains(&encoded), "a key is in the log, encoded");
    }
    assert!(!log.contains("panicked"), "{log}");

    let mut server = scene.daemon("server", &server_arguments(&scene, &scene.path("data")));
    server.ready();
    store.cli(&list).assert_error(4, &[]);
    assert_eq!(server.stop().code(), Some(0));
}

#[test]
fn users_are_confined_to_their_account_and_learn_nothing_about_others() {
    let scene = Scene::new();
    let (mut server, store) = start(&scene, &[]);
    let file = scene.file("file", &seeded_bytes(3, 300_000));
    let file_path = file.to_str().unwrap();
    for account in ["ours", "theirs"] {
        store
            .cli(&["object", "put", "--create-bucket", "c", "o", file_path, "--account", account])
            .ok();
    }
    for role in ["writer", "admin", "reader"] {
        let user = store.with_user(&scene, &format!("ours:{role}"), role);
        // A user's own account is the default.
        assert_eq!(user.cli(&["object", "get", "c", "o", "-"]).ok().stdout.len(), 300_000);
        user.cli(&["object", "locate", "c", "o", "--check"]).ok();
        // In another account, existing and missing names get the same error.
        let commands: [(&[&str], &[&str]); 9] = [
            (&["account", "show", "theirs"], &["account", "show", "nobodys"]),
            (&["container", "list", "-a", "theirs"], &["container", "list", "-a", "nobodys"]),
            (&["container", "show", "c"], &["container", "show", "missing"]),
            (&["container", "create", "c"], &["container", "create", "missing"]),
            (&["container", "delete", "c"], &["container", "delete", "missing"]),
            (&["object", "list", "c"], &["object", "list", "missing"]),
            (&["object", "show", "c", "o"], &["object", "show", "c", "missing"]),
            (&["object", "get", "c", "o", "-"], &["object", "get", "missing", "o", "-"]),
            (&["object", "delete", "c", "o"], &["object", "delete", "missing", "missing"]),
        ];
        for (existing, missing) in commands {
            let run_in_other_account = |words: &[&str]| {
                let mut words = words.to_vec();
                if words[0] != "account" && !words.contains(&"-a") {
                    words.extend(["-a", "theirs"]);
                }
                user.cli(&words)
            };
            let (existing, missing) =
                (run_in_other_account(existing), run_in_other_account(missing));
            existing.assert_error(4, &["may not do this"]);
            assert_eq!(code_and_error(&existing), code_and_error(&missing));
        }
        let put = user.cli(&["object", "put", "c", "new", file_path, "-a", "theirs"]);
        put.assert_error(4, &["may not do this"]);

        // Only operators administer the cluster, and only resellers and operators see other accounts.
        let cluster: [&[&str]; 10] = [
            &["account", "list"],
            &["account", "create", "another"],
            &["account", "delete", "ours"],
            &["cluster", "status"],
            &["volume", "lock", "1"],
            &["policy", "set", "OURS", "plain/nb_copy=2"],
            &["user", "list"],
            &["user", "show", "ours:writer"],
            &["user", "create", "ours:x", "--role", "admin"],
            &["user", "set", "ours:writer", "--role", "admin"],
        ];
        for words in cluster {
            user.cli(words).assert_error(4, &["may not do this"]);
        }
        // The rights of each role in its own account.
        let assert_allowed = |words: &[&str], allowed: bool| match allowed {
            true => drop(user.cli(words).ok()),
            false => user.cli(words).assert_error(4, &["may not do this"]),
        };
        assert_allowed(&["account", "set", "ours", "--property", "k=v"], role == "admin");
        let writes = role != "reader";
        assert_allowed(&["object", "put", "--create-bucket", "d", "o", file_path], writes);
        assert_allowed(&["object", "set", "c", "o", "--property", "k=v"], writes);
        assert_allowed(&["container", "create", role], writes);
        assert_allowed(&["container", "delete", role], writes);
        assert_allowed(&["object", "list", "c"], true);
    }
    // These roles get rights only from a gateway's ACLs. They have none in the native API, even in their own account.
    for role in ["member", "service"] {
        let user = store.with_user(&scene, &format!("ours:{role}"), role);
        let commands: [&[&str]; 6] = [
            &["account", "show", "ours"],
            &["container", "list"],
            &["container", "create", "new"],
            &["object", "list", "c"],
            &["object", "get", "c", "o", "-"],
            &["object", "put", "c", "new", file_path],
        ];
        for words in commands {
            user.cli(words).assert_error(4, &["may not do this"]);
        }
    }
    let reseller = store.with_user(&scene, "shop", "reseller");
    reseller.cli(&["account", "create", "another"]).ok();
    assert_eq!(reseller.cli(&["account", "list", "--json"]).lines().len(), 4);
    reseller.cli(&["object", "put", "c", "new", file_path, "-a", "theirs"]).ok();
    for words in [&["user", "list"][..], &["volume", "lock", "1"], &["cluster", "status"]] {
        reseller.cli(words).assert_error(4, &["may not do this"]);
    }
    assert_eq!(server.stop().code(), Some(0));
}

#[test]
fn token_is_renewed_until_the_user_is_deleted_or_its_key_changes() {
    let scene = Scene::new();
    let (mut server, store) = start(&scene, &["--token-lifetime", "2s"]);
    let (account, container, _) = names("c", "o");
    let writer = |name: &str| {
        store.with_user(&scene, &format!("default:{name}"), "writer").client_with_short_deadline()
    };
    let (kept_user, deleted_user) = (writer("stays"), writer("goes"));
    scene.run(async { kept_user.create_container(&account, &container).await }).unwrap();
    scene.run(async { deleted_user.show_container(&account, &container).await }).unwrap();
    store.cli(&["user", "delete", "default:goes"]).ok();
    let deleted = Instant::now();
    let rejection = eventually("the deleted user is rejected", TIMEOUT, || {
        let lookup = scene.run(async { deleted_user.show_container(&account, &container).await });
        lookup.err().map(|error| (error, deleted.elapsed()))
    });
    assert!(matches!(rejection.0, Error::Denied(_)), "{:?}", rejection.0);
    // The remaining user's token is renewed several times, transparently.
    let until = Instant::now() + Duration::from_secs(5);
    while Instant::now() < until {
        scene.run(async { kept_user.show_container(&account, &container).await }).unwrap();
        std::thread::sleep(Duration::from_millis(50));
    }
    // A new key invalidates the logins with the old one.
    store.cli(&["user", "set", "default:stays", "--new-key"]).ok();
    eventually("the old key is rejected", TIMEOUT, || {
        scene.run(async { kept_user.show_container(&account, &container).await }).err()
    });
    assert_eq!(server.stop().code(), Some(0));
}

#[test]
fn chunk_server_requires_a_valid_capability() {
    let scene = Scene::new();
    let mut cluster = TestCluster::start(&scene, 1, &[3]);
    let file = scene.file("file", &seeded_bytes(5, CHUNKED_BYTES));
    let alice = cluster.store.with_user(&scene, "acme:alice", "writer");
    let put = [
        "object",
        "put",
        "--create-bucket",
        "c",
        "o",
        file.to_str().unwrap(),
        "--policy",
        "TWOCOPIES",
    ];
    alice.cli(&put).ok();
    let volume = cluster.all_volumes().into_iter().find(|v| !chunk_files(v).is_empty()).unwrap();
    let id = read_volume_id(&volume);
    let name = chunk_files(&volume)[0].file_name().unwrap().to_str().unwrap().to_owned();
    let chunk: ChunkName = name.parse().unwrap();
    let address = cluster.address(DaemonId::Chunk(0)).to_owned();
    let cluster_secret = || Secret::read(&scene.path("secret")).unwrap();
    let status = |method: &str, capability: Option<String>| {
        let path = format!("/v1/volumes/{}/chunks/{name}", id.0);
        let mut request = http::Request::builder().method(method).uri(path);
        if let Some(capability) = capability {
            request = request.header(CAPABILITY, capability);
        }
        let request = request.body(full_body("")).unwrap();
        let pool = HttpPool::new(cluster_secret().connector(), Bearer::default());
        scene.run(pool.send(&address, request)).unwrap().status().as_u16()
    };
    let mint = |secret: Secret, expires| {
        secret.keys().capabilities.mint(&chunk.blob, id, Verbs::GET, expires).to_text()
    };
    assert_eq!(status("GET", Some(mint(cluster_secret(), u64::MAX))), 200);
    for method in ["GET", "HEAD", "DELETE", "PUT", "COPY"] {
        assert_eq!(status(method, None), 401, "{method}");
    }
    assert_eq!(status("DELETE", Some(mint(cluster_secret(), u64::MAX))), 403, "another verb");
    assert_eq!(status("GET", Some(mint(cluster_secret(), 1_700_000_000))), 403, "expired");
    assert_eq!(status("GET", Some(mint(Secret::new([1; 32]), u64::MAX))), 403, "foreign");
    assert_eq!(alice.cli(&["object", "get", "c", "o", "-"]).ok().stdout.len(), CHUNKED_BYTES);
    for daemon_id in cluster.daemon_ids() {
        assert!(!cluster.daemon(daemon_id).log().contains(&alice.key()));
    }
}

#[test]
fn long_transfers_renew_their_capabilities() {
    let scene = Scene::new();
    let (mut server, store) = start(&scene, &["--capability-lifetime", "2s"]);
    let alice = store.with_user(&scene, "acme:alice", "writer");
    store.cli(&["policy", "set", "SMALL", "ec/algo=rs_vand,k=4,m=2", "--chunk-blocks", "4"]).ok();
    let bytes = seeded_bytes(8, 16 << 20);
    let mut child =
        alice.spawn(&["object", "put", "--create-bucket", "c", "o", "-", "--policy", "SMALL"]);
    let mut input = child.stdin.take().unwrap();
    for piece in bytes.chunks(2 << 20) {
        input.write_all(piece).unwrap();
        std::thread::sleep(Duration::from_millis(600));
    }
    drop(input);
    CliOutput::finish(child).ok();
    let mut child = alice.spawn(&["object", "get", "c", "o", "-"]);
    let mut output = child.stdout.take().unwrap();
    let mut downloaded = Vec::new();
    let mut piece = vec![0; 2 << 20];
    while downloaded.len() < bytes.len() {
        let length = piece.len().min(bytes.len() - downloaded.len());
        output.read_exact(&mut piece[..length]).unwrap();
        downloaded.extend_from_slice(&piece[..length]);
        std::thread::sleep(Duration::from_millis(600));
    }
    drop(output);
    assert!(downloaded == bytes);
    let status = eventually("the command exits", TIMEOUT, || child.try_wait().unwrap());
    assert_eq!(status.code(), Some(0));
    assert_eq!(server.stop().code(), Some(0));
}

#[test]
fn login_works_on_any_metadata_node_and_survives_the_loss_of_one() {
    let scene = Scene::new();
    let mut cluster = TestCluster::start(&scene, 3, &[1, 1]);
    let alice = cluster.store.with_user(&scene, "acme:alice", "writer");
    let text = std::fs::read_to_string(&alice.credentials).unwrap();
    let table: toml::Table = toml::from_str(&text).unwrap();
    for number in 0..3 {
        let address = cluster.address(DaemonId::Meta(number)).to_owned();
        let mut single_node = table.clone();
        single_node.insert("address".into(), address.into());
        let path =
            scene.file(&format!("one-{number}"), toml::to_string(&single_node).unwrap().as_bytes());
        std::fs::set_permissions(&path, std::fs::Permissions::from_mode(0o600)).unwrap();
        let created = format!("by-{number}");
        Store { credentials: path }.cli(&["container", "create", &created]).ok();
    }
    let file = scene.file("file", &seeded_bytes(5, 200_000));
    let put = [
        "object",
        "put",
        "--create-bucket",
        "c",
        "o",
        file.to_str().unwrap(),
        "--policy",
        "TWOCOPIES",
    ];
    alice.cli(&put).ok();
    // A daemon may verify any user's key, and so may a user who knows their own key.
    let secret = Secret::read(&scene.path("secret")).unwrap();
    let addresses: Vec<_> = (0..3).map(|n| cluster.address(DaemonId::Meta(n)).to_owned()).collect();
    let daemon = Client::builder().seeds(addresses).access_key(secret.access_key());
    let daemon = daemon.connector(secret.connector()).deadline(TIMEOUT);
    let name = |text: &str| text.parse().unwrap();
    let key: UserKey = alice.key().parse().unwrap();
    for client in [daemon.build().unwrap(), alice.client(TIMEOUT)] {
        let authenticate = |user: UserName, key: UserKey| {
            let users = client.users();
            scene.run(async move { users.authenticate(&user, &key).await })
        };
        let user = authenticate(name("acme:alice"), key.clone()).unwrap();
        assert_eq!((user.name, user.role), (name("acme:alice"), client::admin::Role::Writer));
        let guess: UserKey = "a guess".parse().unwrap();
        for (user, key) in
            [("acme:alice", guess.clone()), ("acme:nobody", guess), ("alice", key.clone())]
        {
            let error = authenticate(name(user), key).unwrap_err();
            assert!(matches!(error, Error::Denied(_)), "{error:?}");
            assert_eq!(error.to_string(), "the user or the password is wrong");
        }
    }
    cluster.kill(DaemonId::Meta(0));
    eventually("the other nodes accept the login", TIMEOUT, || {
        let downloaded = alice.cli(&["object", "get", "c", "o", "-"]);
        (downloaded.code == Some(0)).then(|| assert_eq!(downloaded.stdout.len(), 200_000))
    });
    cluster.restart(&[DaemonId::Meta(0)]);
    cluster.store.wait_until_healthy();
}

#[test]
fn if_missing_keeps_only_the_credentials_of_the_same_user() {
    let scene = Scene::new();
    let (_server, store) = start(&scene, &[]);
    let file = scene.path("out.toml");
    let create = |name| {
        let out = file.to_str().unwrap();
        store.cli(&["user", "create", name, "--role", "operator", "--out", out, "--if-missing"])
    };
    create("first").ok();
    let written = std::fs::read(&file).unwrap();
    create("first").ok();
    assert_ne!(create("second").code, Some(0));
    assert_eq!(std::fs::read(&file).unwrap(), written);
}
