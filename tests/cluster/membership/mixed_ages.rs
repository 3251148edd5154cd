//! The directory is restored from one backup, and the data partitions from another.

use super::*;
use crate::harness::{CHUNKED_BYTES, seeded_bytes, volumes_of};
use disk::{OpenMode, OsDisk};
use meta::backup::{ChosenPartition, OfflineSource, write_backup};
use model::PartitionId;
use std::sync::Arc;

/// Combines two backups, as a restore does with sources that each lack some partitions. Returns what the restore says.
fn restore_mixed(
    scene: &Scene,
    operator: &mut ManualRunner,
    cluster: &mut TestCluster,
    directory: &str,
    data: &str,
) -> Value {
    let seams = meta::Seams {
        disk: Arc::new(OsDisk),
        connector: Arc::new(transport::TcpConnector),
        clock: Arc::new(|| 0),
        random: Arc::new(|buffer: &mut [u8]| rand::fill(buffer)),
        stores: Arc::new(meta::FjallStores { cache_bytes: 1 << 20 }),
    };
    let open = |name| scene.run(OfflineSource::open_file(&scene.path(name), &seams)).unwrap();
    let directory = open(directory);
    let data = open(data);
    let mut chosen = BTreeMap::new();
    for id in data.summary.states.keys() {
        let source = if *id == PartitionId::DIRECTORY { &directory } else { &data };
        chosen.insert(*id, ChosenPartition { source, times: source.summary.states[id].times });
    }
    let path = scene.path("mixed");
    let file = seams.disk.open(&path, OpenMode::CreateNew).unwrap();
    scene.run(write_backup(&chosen, &*file, &path)).unwrap();

    operator.new_machine("node1:7800", cluster.address(DaemonId::Meta(0)));
    destroy(cluster, &[DaemonId::Meta(0)]);
    let restore = "cairn restore /backups/mixed --data /var/lib/cairn/new --address node1:7800";
    let restored = operator.run(&format!("{restore} --json")).json();
    operator.start_restored(cluster);
    restored
}

#[test]
fn newer_objects_keep_their_disks_policy_and_key_under_an_older_directory() {
    let scene = Scene::new();
    let (mut cluster, mut operator) = start_cluster(&scene, 1, &[3]);
    let data = seeded_bytes(1, CHUNKED_BYTES);
    operator.substitute("FILE", scene.file("data", &data).display());
    operator.run("cairn object put --create-bucket early o FILE --encrypt").ok();
    operator.run("cairn backup /backups/older").ok();

    let arguments = cluster.arguments(DaemonId::Chunk(0)).iter();
    let mut arguments = Vec::from_iter(arguments.map(|it| it.replace("chunk0", "late")));
    let mut late_server = scene.daemon("late", &arguments);
    let late = volumes_of(&late_server.ready());
    let late_ids = || Vec::from_iter(late.iter().map(|volume| read_volume_id(volume)));
    eventually("the new volumes are up", TIMEOUT, || {
        (cluster.store.status()["volumes"]["up"] == 6).then_some(())
    });
    operator.volume_command("lock", &cluster.volumes(0));
    operator.run("cairn storage-policy set LATE plain/nb_copy=3").ok();
    operator.run("cairn kms create default:late").ok();
    operator.run("cairn bucket create photos --policy LATE").ok();
    operator.run("cairn object put photos o FILE --kms-key late").ok();
    operator.run("cairn backup /backups/newer").ok();
    let ids = late_ids();
    late_server.kill();

    let restored = restore_mixed(&scene, &mut operator, &mut cluster, "older", "newer");
    let said = restored["disagreements"].to_string();
    let stand_in = format!("default:recovered-{}-1", restored["era"]);
    assert!(said.contains("storage policy LATE") && said.contains(&stand_in), "{said}");
    assert!(ids.iter().all(|id| said.contains(&format!("volume {id} has data"))), "{said}");
    // The disks that only the chunk maps know hold the recovery up.
    let silent = eventually("the known volumes are searched", TIMEOUT, || {
        let shown = operator.run("cairn recovery show --json");
        let report: Value = serde_json::from_slice(&shown.stdout).ok()?;
        (report["searched"].as_array()?.len() == 3).then(|| report["silent"].clone())
    });
    assert_eq!(silent.as_array().unwrap().len(), 3, "{silent}");
    operator.run("cairn recovery finish").assert_error_with_notes(6, &[]);

    // In the reverse order, new numbers would differ from the former ones.
    let first_volume = arguments.iter().position(|it| it == "--volume").unwrap();
    arguments.swap(first_volume + 1, first_volume + 5);
    let mut late_server = scene.daemon("late", &arguments);
    late_server.ready();
    assert_eq!(operator.wait_for_search()["adopted"], 0);
    assert_eq!(late_ids(), ids);

    operator.run("cairn kms create default:late").ok();
    let read = || operator.run("cairn object get photos o -");
    assert!(read().stderr.contains("is disabled"));
    operator.run(&format!("cairn kms enable {stand_in}")).ok();
    assert!(read().ok().stdout == data);
    operator.run("cairn object put --create-bucket photos new FILE").ok();
}

#[test]
fn a_later_tenant_does_not_get_a_bucket_that_has_returned() {
    let scene = Scene::new();
    let (mut cluster, mut operator) = start_cluster(&scene, 1, &[3]);
    operator.run("cairn user create --create-account acme:first --role admin --out /etc/cairn/first.toml").ok();
    operator.run("cairn bucket create photos -a acme").ok();
    operator.run("cairn backup /backups/older").ok();
    operator.run("cairn bucket delete photos -a acme").ok();
    eventually("the account is deleted", TIMEOUT, || {
        (operator.run("cairn account delete acme").code == Some(0)).then_some(())
    });
    operator.run("cairn user create --create-account acme:second --role admin --out /etc/cairn/second.toml").ok();
    operator.run("cairn backup /backups/newer").ok();

    let restored = restore_mixed(&scene, &mut operator, &mut cluster, "newer", "older");
    let said = restored["disagreements"].to_string();
    assert!(said.contains("cairn account set acme --enable"), "{said}");
    let tenant = ManualRunner::new(&scene, &scene.path("second.toml"));
    let refused = tenant.run("cairn bucket show photos");
    assert!(refused.stderr.contains("suspended"), "{}", refused.stderr);
    operator.run("cairn bucket show photos -a acme").ok();
    operator.run("cairn account set acme --enable").ok();
    eventually("the suspension has ended", TIMEOUT, || {
        (tenant.run("cairn bucket show photos").code == Some(0)).then_some(())
    });
}
