//! TLS between machines, tokens, and a secret that changes.

use super::*;
use crate::harness::{Store, get};

#[test]
fn machines_join_by_tokens_and_speak_nothing_but_tls() {
    let scene = Scene::new();
    scene.file("cairn.toml", format!("[cluster]\ntls = 'required'\n{CONFIG}").as_bytes());
    let (store, addresses) =
        (Store { credentials: scene.path("credentials.toml") }, scene.free_addresses(2));
    let mut operator = Operator::new(&scene, &store.credentials);
    operator.new_machine("node1:7800", &addresses[0]);
    operator.run("cairn secret new /etc/cairn/secret").ok();
    let meta = "cairn meta --config /etc/cairn/cairn.toml --data /var/lib/cairn --listen node1:7800 --secret /etc/cairn/secret";
    let mut meta = scene.daemon("meta", &operator.arguments(meta));
    meta.ready();
    let create = "cairn user create root --role operator --secret-file /etc/cairn/secret --meta node1:7800 --out /etc/cairn/credentials.toml";
    let plain = operator.run(&format!("{create} --timeout 3s"));
    assert!(plain.code != Some(0) && plain.error.contains("TLS"), "{plain:?}");
    assert_eq!(get(&addresses[0], "/health/live").0, 200);
    operator.run(&format!("{create} --cluster-tls used")).ok();

    let join = |machine: &str| {
        let volumes =
            ["a", "b", "c"].map(|it| format!("--volume /backups/{machine}-{it}")).join(" ");
        format!("cairn join TOKEN --data /backups/{machine} --listen {} {volumes}", addresses[1])
    };
    operator.invite("cairn token --role chunk --lifetime 1s");
    let (expiring, made) = (operator.words["TOKEN"].clone(), std::time::Instant::now());
    operator.invite("cairn token --role chunk");
    let good = operator.words["TOKEN"].clone();
    let answers = std::thread::scope(|scope| {
        let run = |machine| {
            let arguments = operator.arguments(&join(machine));
            scope.spawn(move || Answer::bare(&arguments))
        };
        ["one", "other"].map(run).map(|it| it.join().unwrap())
    });
    let winner = match answers.each_ref().map(|it| it.code == Some(0)) {
        [true, false] => "one",
        [false, true] => "other",
        _ => panic!("{answers:?}"),
    };
    let mut chunk = scene.daemon(
        "chunk",
        &operator.arguments(&format!("cairn chunk --config /backups/{winner}/cairn.toml")),
    );
    chunk.ready();
    store.wait_until_healthy();
    let client = store.client(PATIENCE);
    Numbered::check(&scene, &client, &Numbered::store(&scene, &client, 0..6));
    store.wait_until_packed();

    // Neither kind of token serves as the other.
    let (cluster, root) = (client.cluster(), client::TokenKind::Console("root".parse().unwrap()));
    let [console, machine] = [root, client::TokenKind::Machine]
        .map(|kind| scene.run(cluster.create_token(kind, PATIENCE)).unwrap());
    assert!(scene.run(console.redeem(&addresses[..1], PATIENCE)).is_err());
    assert!(scene.run(cluster.redeem_console_token(&machine.secret)).is_err());
    assert!(scene.run(machine.redeem(&addresses[..1], PATIENCE)).is_ok());
    assert_eq!(
        scene.run(cluster.redeem_console_token(&console.secret)).unwrap().to_string(),
        "root"
    );
    assert!(scene.run(cluster.redeem_console_token(&console.secret)).is_err());

    // The key comes first in a token, then its secret.
    let changed = |at: usize| {
        format!(
            "{}{}{}",
            &good[..at],
            if &good[at..=at] == "A" { 'B' } else { 'A' },
            &good[at + 1..]
        )
    };
    eventually("the short token is over", PATIENCE, || {
        (made.elapsed() > Duration::from_secs(2)).then_some(())
    });
    for (token, says) in [
        (&good[..], "cairn token"),
        (&expiring, "cairn token"),
        (&changed(60), "cairn token"),
        (&good[..30], "whole line"),
    ] {
        operator.means("TOKEN", token);
        let answer = operator.run(&join("late"));
        assert!(answer.code != Some(0) && answer.error.contains(says), "{answer:?}");
        assert!(!scene.path("late/secret").exists());
    }
    assert!(!meta.log().contains(&good[7..]));
}

#[test]
fn the_secret_changes_in_three_steps_while_the_cluster_works() {
    let scene = Scene::new();
    let (mut cluster, operator) = cluster(&scene, 1, &[2, 2]);
    let client = cluster.store.client(PATIENCE);
    let key = operator.run("cairn key create root --json").json();
    std::fs::copy(scene.path("secret"), scene.path("old")).unwrap();
    let (mut objects, next) = (Vec::new(), "cairn secret next /etc/cairn/secret");
    for step in 1..=3 {
        if step == 3 {
            operator.run(next).refused_with_notes(6, &["wait a day"]);
        }
        assert!(operator.text(&format!("{next} --now")).contains(&format!("step {step} of 3")));
        for role in cluster.roles() {
            operator.run(next).refused_with_notes(6, &[cluster.address(role), "restart"]);
            cluster.stop(role);
            cluster.restart(&[role]);
            cluster.store.wait_until_healthy();
            let first = objects.len() as u64;
            objects.extend(Numbered::store(&scene, &client, first..first + 3));
            Numbered::check(&scene, &client, &objects[..2]);
        }
    }
    assert!(operator.text("cairn secret status /etc/cairn/secret").contains("begins a change"));
    Numbered::check(&scene, &client, &objects);
    let meta = cluster.address(Role::Meta(0));
    let old = operator.run(&format!("cairn user list --secret-file /etc/cairn/old --meta {meta}"));
    assert!(old.code != Some(0), "{old:?}");
    let [stolen, now] =
        ["old", "secret"].map(|file| std::fs::read_to_string(scene.path(file)).unwrap());
    let public_key = |text: &str| transport::Secret::parse(text).unwrap().public_key();
    assert_eq!(public_key(&stolen), public_key(&now));
    assert_ne!(public_key(&stolen), public_key(now.split("identity").next().unwrap()));
    // A new key is sealed by the master key, which the new secret opens.
    assert_ne!(operator.run("cairn key create root --json").json(), key);
}
