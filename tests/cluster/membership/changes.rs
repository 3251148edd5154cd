//! Metadata nodes come and go while clients write.

use super::*;
use crate::harness::{Store, leader_of, volumes_of};

const THREE_VOTERS: &str = "cairn member list --voters 3 --wait 10m";

#[test]
fn one_node_grows_to_three_and_five_and_shrinks_again() {
    let scene = Scene::new();
    let (mut cluster, mut operator) = cluster(&scene, 1, &[3]);
    let (client, founder) = (cluster.store.client(PATIENCE), Role::Meta(0));
    let load = Load::start(&scene, &client, 2, "THREECOPIES", 1);

    // A second node has no vote, and is not missed.
    let second = operator.join(&mut cluster, None);
    operator.wait_for_nodes(1, "waiting");
    cluster.kill(second);
    cluster.kill(founder);
    cluster.restart(&[founder]);
    load.goes_on();

    // Nor does it get one while it is away.
    let third = operator.join(&mut cluster, None);
    cluster.daemon(third).ready();
    eventually("the third node has caught up", PATIENCE, || {
        let listed = operator.run("cairn member list --json").lines();
        let of = |node| {
            listed.iter().find(|it| it["address"] == cluster.address(node)).unwrap()["state"]
                .clone()
        };
        (of(second) == "joining" && of(third) == "waiting").then_some(())
    });
    cluster.restart(&[second]);
    operator.run(THREE_VOTERS).ok();
    load.goes_on();

    let (fourth, fifth) = (operator.join(&mut cluster, None), operator.join(&mut cluster, None));
    operator.run("cairn member list --voters 5 --wait 10m").ok();
    let names =
        |nodes: &[Role]| Vec::from_iter(nodes.iter().map(|&it| cluster.address(it))).join(" ");
    operator
        .run(&format!("cairn member remove {}", names(&[fifth])))
        .refused_with_notes(6, &["two at a time"]);
    operator
        .run(&format!("cairn member remove {}", names(&[third, fourth, fifth])))
        .refused_with_notes(6, &["3 of 5", "cairn restore"]);

    for [one, other] in [[fourth, fifth], [second, third]] {
        operator.means("node4:7800", cluster.address(one));
        operator.means("node5:7800", cluster.address(other));
        assert!(
            operator
                .text("cairn member remove node4:7800 node5:7800")
                .contains("may be switched off")
        );
        cluster.kill(one);
        cluster.kill(other);
        load.goes_on();
    }
    operator.run("cairn member list --voters 1").ok();
    cluster.kill(founder);
    cluster.restart(&[founder]);
    load.goes_on();
    load.finish(&scene).check(&scene, &client);
}

#[test]
fn a_dead_node_and_a_living_leader_are_replaced() {
    let scene = Scene::new();
    let (mut cluster, mut operator) = cluster(&scene, 3, &[3]);
    let (client, dead) = (cluster.store.client(PATIENCE), Role::Meta(2));
    let load = Load::start(&scene, &client, 2, "THREECOPIES", 1);
    let address = cluster.address(dead).to_owned();
    destroy(&mut cluster, &[dead]);
    operator.means("node3:7800", &address);
    operator.run("cairn member replace node3:7800").refused_with_notes(6, &["cairn join"]);
    let wiped = cluster.refused(dead).log;
    assert!(wiped.contains("is no member") && wiped.contains("cairn member replace"), "{wiped}");

    let successor = operator.join(&mut cluster, Some(&address));
    operator.wait_for_nodes(1, "waiting");
    // Two of three voters admit each other, though they are only half of the nodes.
    cluster.kill(successor);
    cluster.kill(Role::Meta(0));
    cluster.restart(&[Role::Meta(0)]);
    cluster.restart(&[successor]);
    operator.run("cairn member replace node3:7800").ok();
    operator.run(THREE_VOTERS).ok();
    load.goes_on();

    let leader = eventually("a leader", PATIENCE, || leader_of(&scene, &client, "load0"));
    let mut staying = vec![Role::Meta(0), Role::Meta(1), successor];
    let leaving =
        staying.remove(staying.iter().position(|&it| cluster.address(it) == leader).unwrap());
    operator.join(&mut cluster, None);
    operator.wait_for_nodes(1, "waiting");
    operator.means("node3:7800", leader);
    operator.run("cairn member replace node3:7800").ok();
    // The new members bear the next loss.
    cluster.kill(leaving);
    cluster.kill(staying[0]);
    load.goes_on();
    let removed = cluster.refused(leaving).log;
    assert!(removed.contains("no member"), "{removed}");
    let done = load.finish(&scene);
    eprintln!("two nodes replaced: the longest stall of a write was {:.2?}", done.longest());
    done.check(&scene, &client);
}

#[test]
fn leaders_are_killed_and_then_everything_is_restarted() {
    let scene = Scene::new();
    let (mut cluster, operator) = cluster(&scene, 3, &[1; 4]);
    let client = cluster.store.client(PATIENCE);
    let load = Load::start(&scene, &client, 2, "THREECOPIES", 1);
    for _ in 0..5 {
        load.goes_on();
        let leader = eventually("a leader", PATIENCE, || leader_of(&scene, &client, "load0"));
        let leader = Role::Meta(cluster.meta_at(&leader));
        cluster.kill(leader);
        load.goes_on();
        cluster.restart(&[leader]);
    }
    let killed = load.finish(&scene);

    let load = Load::start(&scene, &client, 2, "THREECOPIES", 2);
    for role in cluster.roles() {
        cluster.stop(role);
        cluster.restart(&[role]);
        cluster.store.wait_until_healthy();
        load.goes_on();
    }
    let restarted = load.finish(&scene);
    operator.run(THREE_VOTERS).ok();
    for (story, done) in [("five leaders killed", killed), ("a rolling restart", restarted)] {
        let (acknowledged, failed) = done.counts();
        eprintln!(
            "{story}: {acknowledged} writes, {failed} failed; the longest stall was {:.2?}",
            done.longest()
        );
        done.check(&scene, &client);
    }
}

#[test]
fn one_server_becomes_three_and_is_then_not_missed() {
    let scene = Scene::new();
    scene.file("cairn.toml", CONFIG.as_bytes());
    let mut operator = Operator::new(&scene, &scene.path("machine1/credentials.toml"));
    let start = |operator: &Operator, name, line: &str| {
        scene.daemon(name, &operator.arguments(&format!("{line} --swift-listen none")))
    };
    let addresses = scene.free_addresses(3);
    operator.new_machine("node1:7800", &addresses[0]);
    let mut first = start(
        &operator,
        "first",
        "cairn server --config /etc/cairn/cairn.toml --data /var/lib/cairn --listen 127.0.0.1:0",
    );
    let store = Store { credentials: first.ready()["credentials"].as_str().unwrap().into() };
    let objects = Numbered::store(&scene, &store.client(PATIENCE), 0..12);
    first.stop();
    let mut first = start(
        &operator,
        "first",
        "cairn server --config /etc/cairn/cairn.toml --data /var/lib/cairn --listen node1:7800",
    );
    first.ready();

    let mut others =
        [("second", &addresses[1]), ("third", &addresses[2])].map(|(name, address)| {
            operator.new_machine("node2:7800", address);
            operator.invite("cairn token --role server");
            // All are on one machine here, which a location would tell.
            operator.means("/disks/a", format!("{}={name}.a", scene.path(name).display()));
            operator
                .run("cairn join TOKEN --data /var/lib/cairn --listen node2:7800 --volume /disks/a")
                .ok();
            start(&operator, name, "cairn server --config /var/lib/cairn/cairn.toml")
        });
    let volumes: Vec<_> = others.iter_mut().flat_map(|it| volumes_of(&it.ready())).collect();
    operator.run(THREE_VOTERS).ok();
    store.wait_until_packed();
    operator.run("cairn rebalance --wait 1h").ok();
    // A third of the capacity is on each machine, so each is due one copy of everything. A small chunk may stay on a
    // volume of the first machine that has less than its share.
    let sizes = |volume| chunk_files(volume).into_iter().map(|it| it.metadata().unwrap().len());
    for volume in &volumes {
        let large = sizes(volume).filter(|size| *size >= 150_000).count();
        assert_eq!(large, 4, "{:?}", sizes(volume).collect::<Vec<_>>());
    }
    let again = operator.run("cairn rebalance --wait 1h").ok().error;
    assert!(again.ends_with("the rebalance is done\n"), "{again}");
    operator.run("cairn cluster health").ok();

    let client = store.client(PATIENCE);
    Numbered::check(&scene, &client, &objects[..1]);
    first.kill();

    Numbered::check(&scene, &client, &objects);
    Numbered::store(&scene, &client, 12..15);
}
