//! Chunks without an owner go to the trash and then away; no other chunk does.

use super::*;
use crate::harness::{Drive, Format, Load};
use std::{io::Write, net::TcpStream, time::Instant};

/// Links a chunk's file under old names that no metadata have.
fn add_strays(file: &Path, count: u16) {
    let name: client::ChunkName = file.file_name().unwrap().to_str().unwrap().parse().unwrap();
    for number in 0..count {
        let mut stray = client::ChunkName { write: client::WriteId::new(1, 0), ..name };
        stray.blob.0[4..6].copy_from_slice(&number.to_be_bytes());
        stray.blob.0[6] ^= 1;
        std::fs::hard_link(file, file.with_file_name(stray.to_string())).unwrap();
    }
}

#[test]
fn the_chunks_of_killed_writers_and_gateways_go_while_others_write() {
    let scene = Scene::new();
    let cluster = cluster(&scene, "upload_limit = \"5s\"", 1, &[2, 2, 2, 2]);
    let (store, volumes) = (&cluster.store, cluster.all_volumes());
    let files = || volumes.iter().map(|it| chunk_files(it).len()).sum::<usize>();
    run(store, "policy set SMALL ec/algo=rs_vand,k=4,m=2 --chunk-blocks 2 --default").ok();
    put(&scene, store, "SMALL", 0..30);
    let strand = |body: &mut dyn Write| {
        let before = files();
        body.write_all(&content(1, 8 << 20)).unwrap();
        eventually("the upload has chunks", PATIENCE, || (files() >= before + 6).then_some(()));
    };
    let mut writer = store.spawn(&["object", "put", "c", "half", "-"]);
    strand(writer.stdin.as_mut().unwrap());
    writer.kill().unwrap();
    writer.wait().unwrap();

    let (meta, secret) =
        (cluster.address(Role::Meta(0)), scene.path("secret").display().to_string());
    let [swift, admin] = &scene.free_addresses(2)[..] else { unreachable!() };
    let line = format!(
        "gateway --listen {swift} --admin-listen {admin} --cdn-listen none --meta {meta} --secret {secret}"
    );
    let mut gateway = scene.daemon("gateway", &line.split(' ').map(Into::into).collect::<Vec<_>>());
    gateway.ready();
    let key = run(store, "user create default:u --role admin --json").json()["key"].clone();
    let login = format!(
        "GET /auth/v1.0 HTTP/1.1\r\nhost: h\r\nconnection: close\r\nx-auth-user: default:u\r\nx-auth-key: {}\r\n\r\n",
        key.as_str().unwrap()
    );
    let answer = String::from_utf8(crate::harness::request(swift, login.as_bytes())).unwrap();
    let token = answer.lines().find(|it| it.to_lowercase().starts_with("x-auth-token")).unwrap();
    let mut upload = TcpStream::connect(swift).unwrap();
    write!(upload, "PUT /v1/AUTH_default/c/x HTTP/1.1\r\nhost: h\r\n{token}\r\ncontent-length: 99000000\r\n\r\n").unwrap();
    strand(&mut upload);
    gateway.kill();

    // The fence passes, again and again, while objects are committed and a third of all are deleted.
    let client = store.client(PATIENCE);
    let (load, since) = (Load::start(&scene, &client, 2, "SMALL", 0), Instant::now());
    run(store, "worker set comparison --period 2s").ok();
    run(store, "object delete c 0 1 2 3 4 5 6 7 8 9").ok();
    let trash = || volumes.iter().map(|it| trash_of(it)).sum::<usize>();
    eventually("garbage is in the trash", PATIENCE, || (trash() > 0).then_some(()));
    eventually("each writer has stored objects meanwhile", PATIENCE, || {
        (load.fewest_acknowledged(since) > 2).then_some(())
    });
    load.finish(&scene).check(&scene, &client);
    settle(&scene, store, &volumes);
    eventually("the trash is purged", PATIENCE, || (trash() == 0).then_some(()));
    check(&scene, store, 10..30);
}

#[test]
fn much_garbage_waits_for_the_operator_and_a_crash_costs_no_named_chunk() {
    let scene = Scene::new();
    let mut cluster = cluster(&scene, "upload_limit = \"2s\"", 1, &[3]);
    put(&scene, &cluster.store, "THREECOPIES", 0..5);
    let volumes = cluster.all_volumes();
    let (volume, id) = (&volumes[0], numbered(&volumes[0]));
    cluster.kill(Role::Chunk(0));
    let file = chunk_files(volume).remove(0);
    add_strays(&file, 1500);
    add_strays(&chunk_files(&volumes[2])[0], 10);
    std::fs::remove_file(chunk_files(&volumes[1]).remove(0)).unwrap();
    // The indexes are built anew while the first pass begins.
    cluster.restart(&[Role::Chunk(0)]);
    let store = &cluster.store;
    run(store, "worker set comparison --period 1s").ok();
    health_when(store, "the brake holds", |health| finds(health, "garbage_held"));

    // Further passes neither take more nor purge.
    let (files, trash) = (chunk_files(volume).len(), trash_of(volume));
    for _ in 0..4 {
        compare(store);
    }
    assert!(files >= 505 && chunk_files(volume).len() == files && trash_of(volume) == trash);
    assert_eq!(chunk_files(&volumes[2]).len() + trash_of(&volumes[2]), 15, "nor on another volume");
    let listed = run(store, &format!("garbage list {id} --json")).lines();
    assert!(
        listed.len() >= 500 && listed.iter().all(|it| it["bytes"].as_u64() > Some(30_000)),
        "{listed:?}"
    );
    run(store, &format!("garbage allow {id}")).ok();
    settle(&scene, store, &volumes);
    health_when(store, "the brake is free", |health| !finds(health, "garbage_held"));
    check(&scene, store, 0..5);
}

#[test]
fn a_named_chunk_in_the_trash_is_read_and_put_back_and_stops_purging() {
    let scene = Scene::new();
    let mut cluster =
        cluster(&scene, "upload_limit = \"2s\"\ndefault_policy = \"SINGLE\"", 1, &[1]);
    put(&scene, &cluster.store, "SINGLE", 0..1);
    let volume = &cluster.all_volumes()[0];
    let file = chunk_files(volume).remove(0);

    cluster.kill(Role::Chunk(0));
    add_strays(&file, 1);
    cluster.restart(&[Role::Chunk(0)]);
    eventually("the stray is in the trash", PATIENCE, || {
        compare(&cluster.store);
        (trash_of(volume) == 1).then_some(())
    });

    cluster.kill(Role::Chunk(0));
    std::fs::rename(&file, volume.join("trash").join(file.file_name().unwrap())).unwrap();
    cluster.restart(&[Role::Chunk(0)]);
    let store = &cluster.store;
    store.wait_until_healthy();
    check(&scene, store, 0..1);
    run(store, "worker set comparison --period 1s").ok();
    health_when(store, "the alarm", |health| finds(health, "named_in_trash"));
    compare(store);
    compare(store);
    assert!(file.exists() && trash_of(volume) == 1);
    run(store, &format!("garbage allow {}", numbered(volume))).ok();
    eventually("the stray is purged", PATIENCE, || (trash_of(volume) == 0).then_some(()));
    check(&scene, store, 0..1);
}

#[test]
fn a_comparison_right_after_a_power_cut_takes_no_committed_chunk() {
    let scene = Scene::heavy();
    let Some(drive) = Drive::new(&scene, Format::Ext4) else { return };
    let config = format!(
        "{CONFIG}reserve = \"16MiB\"\nupload_limit = \"2s\"\ndefault_policy = \"SINGLE\"\n"
    );
    let mut cluster = Cluster::start_in(&scene, drive.path(), &config, 1, &[1]);
    run(&cluster.store, "worker set comparison --period 1s").ok();
    put(&scene, &cluster.store, "SINGLE", 0..20);
    cluster.kill_all_after(|| drive.cut());
    drive.restore().unwrap();
    // A stray shows when the comparison has judged the volume.
    let volumes = cluster.all_volumes();
    let committed = chunk_files(&volumes[0]);
    add_strays(&committed[0], 1);
    cluster.restart(&cluster.roles());
    settle(&scene, &cluster.store, &volumes);
    assert!(committed.len() == 20 && committed.iter().all(|file| file.exists()));
    check(&scene, &cluster.store, 0..20);
}

#[test]
fn a_volume_whose_index_is_half_built_is_left_out_of_the_comparison() {
    let scene = Scene::new();
    let mut cluster = cluster(&scene, "default_policy = \"SINGLE\"", 1, &[1]);
    put(&scene, &cluster.store, "SINGLE", 0..20);
    let volume = &cluster.all_volumes()[0];
    cluster.kill(Role::Chunk(0));
    // The new index ends at a directory that cannot be listed.
    let directories = (0x80..=0xff).map(|number| volume.join(format!("chunks/{number:02x}")));
    let blocked = { directories }.find(|it| std::fs::remove_dir(it).is_ok()).unwrap();
    std::fs::write(&blocked, "").unwrap();
    cluster.restart(&[Role::Chunk(0)]);
    cluster.store.wait_until_healthy();
    run(&cluster.store, "worker run comparison --wait 50s").refused_with_notes(1, &["left out"]);
    assert!(trash_of(volume) == 0 && cluster.store.status()["repairs_queued"] == 0);
    check(&scene, &cluster.store, 0..20);
}
