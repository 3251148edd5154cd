//! Cluster TLS, join tokens, and rotation of the cluster secret.

use super::*;
use crate::harness::{Store, get};
use operator::ClientExt;

#[test]
fn machines_join_with_tokens_and_use_only_tls() {
    let scene = Scene::new();
    scene.file("cairn.toml", CONFIG.as_bytes());
    let (store, addresses) =
        (Store { credentials: scene.path("credentials.toml") }, scene.free_addresses(2));
    let mut operator = ManualRunner::new(&scene, &store.credentials);
    operator.new_machine("node1:7800", &addresses[0]);
    operator.run("cairn secret new /etc/cairn/secret").ok();
    let meta = "cairn meta --config /etc/cairn/cairn.toml --data /var/lib/cairn --listen node1:7800 --secret /etc/cairn/secret";
    let mut meta = scene.daemon("meta", &operator.arguments(meta));
    meta.ready();
    let create = "cairn user create root --role operator --secret-file /etc/cairn/secret --meta node1:7800 --out /etc/cairn/credentials.toml";
    assert_eq!(get(&addresses[0], "/v1/volumes").0, 401);
    assert_eq!(get(&addresses[0], "/health/live").0, 200);
    operator.run(create).ok();

    let join = |machine: &str| {
        let volumes =
            ["a", "b", "c"].map(|disk| format!("--volume /backups/{machine}-{disk}")).join(" ");
        format!("cairn join TOKEN --data /backups/{machine} --listen {} {volumes}", addresses[1])
    };
    operator.create_token("cairn token --role chunk --lifetime 1s");
    let (expiring, created) = (operator.substitutions["TOKEN"].clone(), std::time::Instant::now());
    operator.create_token("cairn token --role chunk");
    let valid = operator.substitutions["TOKEN"].clone();
    let outputs = std::thread::scope(|scope| {
        let run = |machine| {
            let arguments = operator.arguments(&join(machine));
            scope.spawn(move || CliOutput::without_credentials(&arguments))
        };
        ["one", "other"].map(run).map(|thread| thread.join().unwrap())
    });
    let winner = match outputs.each_ref().map(|output| output.code == Some(0)) {
        [true, false] => "one",
        [false, true] => "other",
        _ => panic!("{outputs:?}"),
    };
    let mut chunk = scene.daemon(
        "chunk",
        &operator.arguments(&format!("cairn chunk --config /backups/{winner}/cairn.toml")),
    );
    chunk.ready();
    store.wait_until_healthy();
    let client = store.client(TIMEOUT);
    NumberedObject::check(&scene, &client, &NumberedObject::store(&scene, &client, 0..6));
    store.wait_until_packed();

    // A console token cannot be used as a join token, nor the reverse.
    let (cluster, root) =
        (client.cluster(), client::admin::TokenKind::Console("root".parse().unwrap()));
    let [console, machine] = [root, client::admin::TokenKind::Machine]
        .map(|kind| scene.run(cluster.create_token(kind, TIMEOUT)).unwrap());
    assert!(scene.run(console.redeem(&addresses[..1], TIMEOUT)).is_err());
    assert!(scene.run(cluster.redeem_console_token(&machine.secret)).is_err());
    assert!(scene.run(machine.redeem(&addresses[..1], TIMEOUT)).is_ok());
    assert_eq!(
        scene.run(cluster.redeem_console_token(&console.secret)).unwrap().to_string(),
        "root"
    );
    assert!(scene.run(cluster.redeem_console_token(&console.secret)).is_err());

    // A token holds the cluster's public key and then the token's secret. Character 60 is in the secret.
    let with_changed_character = |at: usize| {
        format!(
            "{}{}{}",
            &valid[..at],
            if &valid[at..=at] == "A" { 'B' } else { 'A' },
            &valid[at + 1..]
        )
    };
    eventually("the short-lived token has expired", TIMEOUT, || {
        (created.elapsed() > Duration::from_secs(2)).then_some(())
    });
    for (token, expected) in [
        (&valid[..], "cairn token"),
        (&expiring, "cairn token"),
        (&with_changed_character(60), "cairn token"),
        (&valid[..30], "whole line"),
    ] {
        operator.substitute("TOKEN", token);
        let output = operator.run(&join("late"));
        assert!(output.code != Some(0) && output.stderr.contains(expected), "{output:?}");
        assert!(!scene.path("late/secret").exists());
    }
    assert!(!meta.log().contains(&valid[7..]));
}

#[test]
fn secret_is_rotated_in_three_steps_without_downtime() {
    let scene = Scene::new();
    let (mut cluster, operator) = start_cluster(&scene, 1, &[2, 2]);
    let client = cluster.store.client(TIMEOUT);
    let key = operator.run("cairn key create root --json").json();
    std::fs::copy(scene.path("secret"), scene.path("old")).unwrap();
    let (mut objects, next) = (Vec::new(), "cairn secret next /etc/cairn/secret");
    for step in 1..=3 {
        if step == 3 {
            operator.run(next).assert_error_with_notes(6, &["wait a day"]);
        }
        assert!(operator.text(&format!("{next} --now")).contains(&format!("step {step} of 3")));
        for daemon_id in cluster.daemon_ids() {
            operator.run(next).assert_error_with_notes(6, &[cluster.address(daemon_id), "restart"]);
            cluster.stop(daemon_id);
            cluster.restart(&[daemon_id]);
            cluster.store.wait_until_healthy();
            let first = objects.len() as u64;
            objects.extend(NumberedObject::store(&scene, &client, first..first + 3));
            NumberedObject::check(&scene, &client, &objects[..2]);
        }
    }
    assert!(operator.text("cairn secret status /etc/cairn/secret").contains("starts a rotation"));
    NumberedObject::check(&scene, &client, &objects);
    let meta = cluster.address(DaemonId::Meta(0));
    let old = operator.run(&format!("cairn user list --secret-file /etc/cairn/old --meta {meta}"));
    assert!(old.code != Some(0), "{old:?}");
    let [old_secret, new_secret] =
        ["old", "secret"].map(|file| std::fs::read_to_string(scene.path(file)).unwrap());
    let public_key = |text: &str| transport::Secret::parse(text).unwrap().public_key();
    assert_eq!(public_key(&old_secret), public_key(&new_secret));
    assert_ne!(public_key(&old_secret), public_key(new_secret.split("identity").next().unwrap()));
    // A new access key is encrypted with the master key, which the new secret must be able to decrypt.
    assert_ne!(operator.run("cairn key create root --json").json(), key);
}
