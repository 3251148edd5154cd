//! Metadata nodes are added, replaced and removed while clients write.

use super::*;
use crate::harness::{Store, leader_of, volumes_of};
use operator::ClientExt;

const THREE_VOTERS: &str = "cairn member list --voters 3 --wait 10m";

#[test]
fn one_node_grows_to_three_and_five_and_shrinks_again() {
    let scene = Scene::new();
    let (mut cluster, mut operator) = start_cluster(&scene, 1, &[3]);
    let (client, first_node) = (cluster.store.client(TIMEOUT), DaemonId::Meta(0));
    let load = WriteLoad::paced(&scene, &client, 2, "THREECOPIES", 1);

    // A second node is not a voter, so the cluster works without it.
    let second = operator.join(&mut cluster, None);
    operator.wait_for_nodes(1, "waiting");
    cluster.kill(second);
    cluster.kill(first_node);
    cluster.restart(&[first_node]);
    load.wait_for_progress();

    // The second node does not become a voter while it is down, even after a third has joined.
    let third = operator.join(&mut cluster, None);
    cluster.daemon(third).ready();
    eventually("the third node has caught up", TIMEOUT, || {
        let members = operator.run("cairn member list --json").lines();
        let state_of = |node| {
            members.iter().find(|member| member["address"] == cluster.address(node)).unwrap()["state"]
                .clone()
        };
        (state_of(second) == "joining" && state_of(third) == "waiting").then_some(())
    });
    cluster.restart(&[second]);
    operator.run(THREE_VOTERS).ok();
    load.wait_for_progress();

    let (fourth, fifth) = (operator.join(&mut cluster, None), operator.join(&mut cluster, None));
    operator.run("cairn member list --voters 5 --wait 10m").ok();
    let names = |nodes: &[DaemonId]| {
        Vec::from_iter(nodes.iter().map(|&node| cluster.address(node))).join(" ")
    };
    operator
        .run(&format!("cairn member remove {}", names(&[fifth])))
        .assert_error_with_notes(6, &["two at a time"]);
    operator
        .run(&format!("cairn member remove {}", names(&[third, fourth, fifth])))
        .assert_error_with_notes(6, &["3 of 5", "cairn cluster status"]);

    for [one, other] in [[fourth, fifth], [second, third]] {
        operator.substitute("node4:7800", cluster.address(one));
        operator.substitute("node5:7800", cluster.address(other));
        assert!(
            operator
                .text("cairn member remove node4:7800 node5:7800")
                .contains("You can shut it down")
        );
        cluster.kill(one);
        cluster.kill(other);
        load.wait_for_progress();
    }
    operator.run("cairn member list --voters 1").ok();
    cluster.kill(first_node);
    cluster.restart(&[first_node]);
    load.wait_for_progress();
    load.finish(&scene).check(&scene, &client);
}

#[test]
fn dead_node_and_running_leader_are_replaced() {
    let scene = Scene::new();
    let (mut cluster, mut operator) = start_cluster(&scene, 3, &[3]);
    let (client, dead) = (cluster.store.client(TIMEOUT), DaemonId::Meta(2));
    let load = WriteLoad::paced(&scene, &client, 2, "THREECOPIES", 1);
    let address = cluster.address(dead).to_owned();
    destroy(&mut cluster, &[dead]);
    operator.substitute("node3:7800", &address);
    operator.run("cairn member replace node3:7800").assert_error_with_notes(6, &["cairn join"]);
    let wiped_log = cluster.expect_startup_failure(dead).log;
    assert!(
        wiped_log.contains("is not a member") && wiped_log.contains("cairn member replace"),
        "{wiped_log}"
    );

    let successor = operator.join(&mut cluster, Some(&address));
    operator.wait_for_nodes(1, "waiting");
    // With the successor down, only two of the four nodes run. They still admit each other after a restart, because
    // they are two of the three voters.
    cluster.kill(successor);
    cluster.kill(DaemonId::Meta(0));
    cluster.restart(&[DaemonId::Meta(0)]);
    cluster.restart(&[successor]);
    load.wait_for_progress();
    let outage_history = load.finish(&scene);

    // From here on, a majority of the voters keeps running.
    let load = WriteLoad::paced(&scene, &client, 2, "THREECOPIES", 2);
    operator.run("cairn member replace node3:7800").ok();
    operator.run(THREE_VOTERS).ok();
    load.wait_for_progress();

    let leader = eventually("a leader", TIMEOUT, || leader_of(&scene, &client, "load0"));
    let mut staying = vec![DaemonId::Meta(0), DaemonId::Meta(1), successor];
    let leaving =
        staying.remove(staying.iter().position(|&node| cluster.address(node) == leader).unwrap());
    operator.join(&mut cluster, None);
    operator.wait_for_nodes(1, "waiting");
    operator.substitute("node3:7800", leader);
    operator.run("cairn member replace node3:7800").ok();
    // The new membership tolerates another failure.
    cluster.kill(leaving);
    cluster.kill(staying[0]);
    load.wait_for_progress();
    let removed_log = cluster.expect_startup_failure(leaving).log;
    assert!(removed_log.contains("no longer a member"), "{removed_log}");
    for (scenario, history) in
        [("the majority lost", outage_history), ("two nodes replaced", load.finish(&scene))]
    {
        eprintln!("{scenario}: the longest stall was {:.2?}", history.longest_write());
        history.check(&scene, &client);
    }
}

#[test]
fn leaders_are_killed_and_then_everything_is_restarted() {
    let scene = Scene::new();
    let (mut cluster, operator) = start_cluster(&scene, 3, &[1; 4]);
    let client = cluster.store.client(TIMEOUT);
    let load = WriteLoad::start(&scene, &client, 2, "THREECOPIES", 1);
    for _ in 0..5 {
        load.wait_for_progress();
        let leader = eventually("a leader", TIMEOUT, || leader_of(&scene, &client, "load0"));
        let leader = DaemonId::Meta(cluster.meta_at(&leader));
        cluster.kill(leader);
        load.wait_for_progress();
        cluster.restart(&[leader]);
    }
    let crash_history = load.finish(&scene);

    let load = WriteLoad::paced(&scene, &client, 2, "THREECOPIES", 2);
    for daemon_id in cluster.daemon_ids() {
        cluster.stop(daemon_id);
        cluster.restart(&[daemon_id]);
        cluster.store.wait_until_healthy();
        load.wait_for_progress();
    }
    let restart_history = load.finish(&scene);
    operator.run(THREE_VOTERS).ok();
    for (scenario, history) in
        [("five leaders killed", crash_history), ("a rolling restart", restart_history)]
    {
        let (acknowledged, failed) = history.counts();
        eprintln!(
            "{scenario}: {acknowledged} writes, {failed} failed; the longest stall was {:.2?}",
            history.longest_write()
        );
        history.check(&scene, &client);
    }
}

#[test]
fn one_server_grows_to_three_and_can_then_fail() {
    let scene = Scene::new();
    scene.file("cairn.toml", CONFIG.as_bytes());
    let mut operator = ManualRunner::new(&scene, &scene.path("machine1/credentials.toml"));
    let start = |operator: &ManualRunner, name, line: &str| {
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
    let objects = NumberedObject::store(&scene, &store.client(TIMEOUT), 0..12);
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
            operator.create_token("cairn token --role server");
            // All servers run on one machine, so the location is given explicitly to simulate separate hosts.
            operator.substitute("/disks/a", format!("{}={name}.a", scene.path(name).display()));
            let joined = operator.run(
                "cairn join TOKEN --data /var/lib/cairn --listen node2:7800 --volume /disks/a",
            );
            assert!(joined.ok().stderr.contains("cairn redundancy set"));
            start(&operator, name, "cairn server --config /var/lib/cairn/cairn.toml")
        });
    let volumes: Vec<_> =
        others.iter_mut().flat_map(|server| volumes_of(&server.ready())).collect();
    operator.run(THREE_VOTERS).ok();
    store.wait_until_packed();
    operator.run("cairn redundancy set --yes --force").ok();
    assert!(operator.text("cairn redundancy show --wait 1d").contains("1 host and 1 more disk"));
    operator.run("cairn rebalance --wait 1h").ok();
    // Each machine has a third of the capacity, so each should get one copy of everything. A small chunk may stay on a
    // volume of the first machine that has less than its share.
    let sizes = |volume| {
        // A merged pack may be deleted meanwhile.
        chunk_files(volume).into_iter().filter_map(|file| Some(file.metadata().ok()?.len()))
    };
    for volume in &volumes {
        let large = sizes(volume).filter(|size| *size >= 150_000).count();
        assert_eq!(large, 4, "{:?}", sizes(volume).collect::<Vec<_>>());
    }
    let second_run = operator.run("cairn rebalance --wait 1h").ok().stderr;
    assert!(second_run.ends_with("the rebalance is done\n"), "{second_run}");
    operator.run("cairn cluster health").ok();

    let client = store.client(TIMEOUT);
    NumberedObject::check(&scene, &client, &objects[..1]);
    eventually("the credentials have all members", TIMEOUT, || {
        let credentials = client::Credentials::read(&store.credentials).unwrap();
        (credentials.addresses().len() == 3).then_some(())
    });
    first.kill();

    NumberedObject::check(&scene, &client, &objects);
    NumberedObject::store(&scene, &client, 12..15);
    operator.run("cairn member list --timeout 1m").ok();

    // The other nodes log the unresponsive node once, with its address.
    let logs = || others.iter().map(|server| server.log()).collect::<String>();
    let names_the_node =
        |line: &str| line.contains("does not respond") && line.contains(&addresses[0]);
    eventually("the unresponsive node is logged", TIMEOUT, || {
        logs().lines().any(names_the_node).then_some(())
    });
    assert!(!logs().contains("openraft::replication"), "{}", logs());

    // The first server can rejoin after losing its metadata.
    std::fs::remove_dir_all(scene.path("machine1/meta")).unwrap();
    operator.substitute("/var/lib/cairn", scene.path("machine1").display());
    let mut first = start(
        &operator,
        "first",
        "cairn server --config /etc/cairn/cairn.toml --data /var/lib/cairn --listen node1:7800",
    );
    first.ready();
    let replace = format!("cairn member replace {}", addresses[0]);
    assert!(first.log().contains(&replace), "{}", first.log());
    operator.run(&replace).ok();
    operator.run(THREE_VOTERS).ok();
    operator.run("cairn backup /backups/cairn.backup").ok();

    // Health tells a stopped server from a dead disk.
    others[1].stop();
    eventually("health advises starting the server", TIMEOUT, || {
        let health = String::from_utf8(operator.run("cairn cluster health").stdout).unwrap();
        health.contains("next: start the server on third").then_some(())
    });

    // After a restore on the second machine, the first has no member to replace.
    first.kill();
    others[0].kill();
    for directory in ["machine1/meta", "machine2/meta"] {
        std::fs::remove_dir_all(scene.path(directory)).unwrap();
    }
    operator.substitute("/var/lib/cairn", scene.path("machine2").display());
    operator.substitute("node2:7800", &addresses[1]);
    operator
        .run("cairn restore /backups/cairn.backup --data /var/lib/cairn/meta --address node2:7800")
        .ok();
    let _restored = start(&operator, "restored", "cairn server --config /var/lib/cairn/cairn.toml");
    operator.run("cairn member list --timeout 1m").ok();
    operator.substitute("/var/lib/cairn", scene.path("machine1").display());
    let rejoined = start(
        &operator,
        "rejoined",
        "cairn server --config /etc/cairn/cairn.toml --data /var/lib/cairn --listen node1:7800",
    );
    operator.wait_for_nodes(1, "waiting");
    let log = rejoined.log();
    assert!(log.contains("as a new node") && !log.contains("member replace"), "{log}");
}

#[test]
fn goal_lets_a_cluster_shrink_below_the_width_of_its_code() {
    let scene = Scene::new();
    let (cluster, mut operator) = start_cluster(&scene, 3, &[2; 4]);
    let client = cluster.store.client(TIMEOUT);
    operator.run("cairn redundancy set --yes --force").ok();
    let objects = NumberedObject::store(&scene, &client, 0..12);
    operator.run("cairn worker run backup --wait 10m").ok();
    cluster.store.wait_until_packed();
    let volumes = scene.run(client.cluster().volumes()).unwrap();
    operator.substitute("node4", volumes[0].location.host());

    let members = [1, 2].map(|index| cluster.address(DaemonId::Meta(index))).join(" ");
    operator.run(&format!("cairn member remove {members}")).assert_error(6, &["needs 3 members"]);
    operator.run("cairn host drain node4").assert_error(6, &["cairn redundancy set"]);
    operator.run("cairn redundancy set --without node4 --yes --force").ok();
    operator.run("cairn redundancy show --wait 1d").ok();
    operator.run("cairn host drain node4 --wait 1d").ok();
    operator.run("cairn host remove node4").ok();
    assert!(operator.text("cairn redundancy show --wait 1d").contains("1 host and 1 more disk"));
    NumberedObject::check(&scene, &client, &objects);
}
