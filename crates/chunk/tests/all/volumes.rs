//! Which directories become volumes, and which are rejected.

use crate::support::{CLUSTER, config, disk::FaultyDisk, make_volume, names_in};
use chunk::{
    ChunkDependencies, ChunkServer, Config, VolumeOpenError,
    identity::{KnownVolumes, VolumeIdentity},
};
use disk::OsDisk;
use model::{ClusterId, VolumeId};
use std::{fs, path::Path, sync::Arc, time::Duration};

async fn open(config: Config) -> Result<ChunkServer, VolumeOpenError> {
    ChunkServer::open(config, Arc::new(OsDisk)).await
}

fn config_with_format(dir: &Path, volumes: &[&str]) -> Config {
    Config { format: true, ..config(dir, volumes) }
}

async fn open_error(config: Config) -> VolumeOpenError {
    match open(config).await {
        Ok(_) => panic!("opening must fail"),
        Err(error) => error,
    }
}

#[tokio::test]
async fn an_empty_directory_becomes_a_volume_when_allowed_and_is_found_again() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("a/new/v1");
    let error = open_error(config(dir.path(), &["a/new/v1"])).await;
    assert!(matches!(error, VolumeOpenError::NotFormatted { .. }), "{error}");
    assert!(!path.exists());
    // A new file system has this directory and counts as empty.
    fs::create_dir_all(path.join("lost+found")).unwrap();

    let server = open(config_with_format(dir.path(), &["a/new/v1"])).await.unwrap();
    let identity = server.volumes().all()[0].identity();
    assert_eq!((identity.cluster, identity.id), (None, None));
    assert_eq!(names_in(&path.join("chunks")).len(), 256);
    server.volumes().all()[0].assign_id(VolumeId(7), CLUSTER).await.unwrap();
    server.close().await;
    drop(server);

    let server = open(config(dir.path(), &["a/new/v1"])).await.unwrap();
    let again = server.volumes().all()[0].identity();
    assert_eq!(again, VolumeIdentity { cluster: Some(CLUSTER), id: Some(VolumeId(7)), ..identity });
    assert!(server.volumes().get(VolumeId(7)).is_ok());
    assert!(server.volumes().get(VolumeId(8)).is_err());
}

#[tokio::test]
async fn a_directory_with_unrelated_files_is_not_formatted() {
    let dir = tempfile::tempdir().unwrap();
    fs::create_dir(dir.path().join("v1")).unwrap();
    fs::write(dir.path().join("v1/thesis.tex"), "years of work").unwrap();
    let error = open_error(config_with_format(dir.path(), &["v1"])).await;
    assert!(matches!(error, VolumeOpenError::NotEmpty { .. }), "{error}");
    assert_eq!(names_in(&dir.path().join("v1")), ["thesis.tex"]);
}

#[tokio::test]
async fn files_with_the_names_of_a_volume_are_not_taken_for_interrupted_formatting() {
    for name in ["tmp/0", "tmp", "chunks/00/data", "chunks/data", "standing.json", "lock"] {
        let dir = tempfile::tempdir().unwrap();
        let file = dir.path().join("v1").join(name);
        fs::create_dir_all(file.parent().unwrap()).unwrap();
        fs::write(&file, "{}").unwrap();
        let error = open_error(config_with_format(dir.path(), &["v1"])).await;
        assert!(matches!(error, VolumeOpenError::NotEmpty { .. }), "{name}: {error}");
        assert_eq!(fs::read(&file).unwrap(), b"{}");
    }
}

#[tokio::test]
async fn interrupted_formatting_is_restarted() {
    let dir = tempfile::tempdir().unwrap();
    fs::create_dir_all(dir.path().join("v1/chunks/000")).unwrap();
    fs::write(dir.path().join("v1/formatting"), "").unwrap();
    let server = open(config_with_format(dir.path(), &["v1"])).await.unwrap();
    assert_eq!(server.volumes().all().len(), 1);
    assert!(!dir.path().join("v1/formatting").exists());
}

#[tokio::test]
async fn an_empty_mount_point_of_a_known_volume_is_rejected() {
    let dir = tempfile::tempdir().unwrap();
    make_volume(&dir.path().join("v1"), 1);
    drop(open(config(dir.path(), &["v1"])).await.unwrap());
    fs::rename(dir.path().join("v1"), dir.path().join("away")).unwrap();
    for empty in [false, true] {
        if empty {
            fs::create_dir(dir.path().join("v1")).unwrap();
        }
        let error = open_error(config_with_format(dir.path(), &["v1"])).await;
        assert!(matches!(error, VolumeOpenError::Vanished { .. }), "{error}");
        assert!(error.to_string().contains("mount its disk"), "{error}");
    }
    let optional_volume_config =
        Config { needs_volume: false, ..config_with_format(dir.path(), &["v1"]) };
    let why = open(optional_volume_config).await.unwrap().health().unwrap_err();
    assert!(why.contains("mount its disk") && names_in(&dir.path().join("v1")).is_empty(), "{why}");
    // If another volume works, the server starts without this one.
    make_volume(&dir.path().join("v2"), 2);
    let server = open(config_with_format(dir.path(), &["v1", "v2"])).await.unwrap();
    assert_eq!((server.volumes().all().len(), server.volumes().unserved().len()), (1, 1));
    drop(server);
    // With its disk back, the volume is served again.
    fs::remove_dir(dir.path().join("v1")).unwrap();
    fs::rename(dir.path().join("away"), dir.path().join("v1")).unwrap();
    let server = open(config(dir.path(), &["v1", "v2"])).await.unwrap();
    assert_eq!((server.volumes().all().len(), server.volumes().unserved().len()), (2, 0));
}

/// Creates two volumes that the server in `dir` has served and closed cleanly.
async fn create_known_volumes(dir: &Path) {
    make_volume(&dir.join("v1"), 1);
    make_volume(&dir.join("v2"), 2);
    open(config(dir, &["v1", "v2"])).await.unwrap().close().await;
}

#[tokio::test]
async fn a_bad_known_volume_does_not_block_the_others() {
    let dir = tempfile::tempdir().unwrap();
    create_known_volumes(dir.path()).await;
    let (v1, file) = (dir.path().join("v1"), dir.path().join("v1/volume.json"));
    let intact = fs::read(&file).unwrap();
    let unserved = async || {
        let server = open(config_with_format(dir.path(), &["v1", "v2"])).await.unwrap();
        assert_eq!(server.volumes().all().len(), 1);
        server.close().await;
        server.volumes().unserved_reasons().concat()
    };
    let mut damaged = intact.clone();
    damaged[3] = b'X';
    fs::write(&file, damaged).unwrap();
    let why = unserved().await;
    assert!(why.contains("v1/volume.json is not valid"), "{why}");
    fs::write(&file, intact).unwrap();
    // The disk is not mounted, and the mount point contains a stray file.
    fs::rename(&v1, dir.path().join("away")).unwrap();
    fs::create_dir(&v1).unwrap();
    fs::write(v1.join("note"), "").unwrap();
    let why = unserved().await;
    assert!(why.contains("mount its disk"), "{why}");
    assert_eq!(names_in(&v1), ["note"]);

    // A new path may be a configuration mistake, so it fails the start.
    fs::create_dir(dir.path().join("v3")).unwrap();
    fs::write(dir.path().join("v3/thesis.tex"), "").unwrap();
    let error = open_error(config_with_format(dir.path(), &["v2", "v3"])).await;
    assert!(matches!(error, VolumeOpenError::NotEmpty { .. }), "{error}");
}

/// Waits while the test's clock runs ten times as fast as real time.
async fn wait_fast(event: &str, is_done: impl Fn() -> bool) {
    for _ in 0..6000 {
        if is_done() {
            return;
        }
        std::thread::sleep(Duration::from_millis(5));
        tokio::time::advance(Duration::from_millis(50)).await;
    }
    panic!("not within 30 s: {event}");
}

#[tokio::test(start_paused = true)]
async fn a_volume_that_hangs_at_the_start_is_served_once_it_is_open() {
    let dir = tempfile::tempdir().unwrap();
    create_known_volumes(dir.path()).await;
    let disk = Arc::new(FaultyDisk::default());
    let start = |volumes: &[&str]| {
        let config = config(dir.path(), volumes);
        tokio::spawn(ChunkServer::open_with(config, ChunkDependencies::new(disk.clone())))
    };
    // The disk hangs during identification, or during locking.
    for hanging_path in ["v2", "v2/lock"] {
        *disk.hanging_path.lock() = Some(dir.path().join(hanging_path));
        let starting = start(&["v1", "v2"]);
        wait_fast("the start", || starting.is_finished()).await;
        let server = starting.await.unwrap().unwrap();
        let served: Vec<_> = server.volumes().all().iter().map(|v| v.path().to_owned()).collect();
        assert_eq!(served, [dir.path().join("v1")], "{hanging_path}");
        let why = server.volumes().unserved_reasons().concat();
        assert!(why.contains("it is served as soon as it is open"), "{why}");
        *disk.hanging_path.lock() = None;
        wait_fast("the second volume", || server.volumes().all().len() == 2).await;
        assert!(server.volumes().get(VolumeId(2)).is_ok());
        assert!(server.volumes().unserved().is_empty());
        server.close().await;
    }
    // A server with nothing else to serve waits for the volume.
    *disk.hanging_path.lock() = Some(dir.path().join("v2"));
    let starting = start(&["v2"]);
    let begun = tokio::time::Instant::now();
    wait_fast("time", || begun.elapsed() > Duration::from_secs(15)).await;
    assert!(!starting.is_finished());
    *disk.hanging_path.lock() = None;
    wait_fast("the only volume", || starting.is_finished()).await;
    assert_eq!(starting.await.unwrap().unwrap().volumes().all().len(), 1);
}

#[tokio::test(start_paused = true)]
async fn a_server_that_needs_no_volume_starts_although_its_only_disk_hangs() {
    let dir = tempfile::tempdir().unwrap();
    create_known_volumes(dir.path()).await;
    let disk = Arc::new(FaultyDisk::default());
    *disk.hanging_path.lock() = Some(dir.path().join("v2"));
    let optional_volume_config = Config { needs_volume: false, ..config(dir.path(), &["v2"]) };
    let starting = tokio::spawn(ChunkServer::open_with(
        optional_volume_config,
        ChunkDependencies::new(disk.clone()),
    ));
    wait_fast("the start", || starting.is_finished()).await;
    let server = starting.await.unwrap().unwrap();
    let served = server.volumes().all().len();
    *disk.hanging_path.lock() = None;
    assert_eq!(served, 0);
    wait_fast("the volume", || server.volumes().all().len() == 1).await;
}

#[tokio::test]
async fn volumes_of_other_clusters_are_rejected() {
    let dir = tempfile::tempdir().unwrap();
    let identity = make_volume(&dir.path().join("v1"), 1);
    let other = ClusterId([9; 16]);
    let error = open_error(Config { cluster: Some(other), ..config(dir.path(), &["v1"]) }).await;
    assert!(matches!(error, VolumeOpenError::OtherCluster { .. }), "{error}");
    // The server remembers its cluster, and volumes must agree with each other.
    drop(open(config(dir.path(), &["v1"])).await.unwrap());
    let foreign = VolumeIdentity { cluster: Some(other), identity: "f".repeat(32), ..identity };
    make_volume(&dir.path().join("v2"), 2);
    foreign.write(&OsDisk, &dir.path().join("v2/volume.json")).unwrap();
    let error = open_error(config(dir.path(), &["v2"])).await;
    assert!(matches!(error, VolumeOpenError::OtherCluster { .. }), "{error}");
    // The server's own volumes are served without the foreign one.
    let server = open(config(dir.path(), &["v2", "v1"])).await.unwrap();
    let served: Vec<_> = server.volumes().all().iter().map(|v| v.path().to_owned()).collect();
    assert_eq!(served, [dir.path().join("v1")]);
    let error = server.volumes().unserved();
    let [(unserved, why)] = &error[..] else { panic!("one volume must be unserved") };
    assert_eq!(*unserved, dir.path().join("v2"));
    assert!(why.to_string().contains("belongs to cluster"), "{why}");
    drop(server);
    // Without a record of the cluster, neither volume is accepted.
    fs::remove_file(dir.path().join("data/volumes.json")).unwrap();
    let error = open_error(config(dir.path(), &["v1", "v2"])).await;
    assert!(matches!(error, VolumeOpenError::OtherCluster { .. }), "{error}");
}

#[tokio::test]
async fn the_former_paths_of_moved_volumes_are_forgotten() {
    let dir = tempfile::tempdir().unwrap();
    make_volume(&dir.path().join("v1"), 1);
    make_volume(&dir.path().join("v2"), 2);
    drop(open(config(dir.path(), &["v1", "v2"])).await.unwrap());
    fs::create_dir(dir.path().join("new")).unwrap();
    for volume in ["v1", "v2"] {
        fs::rename(dir.path().join(volume), dir.path().join("new").join(volume)).unwrap();
    }
    drop(open(config(dir.path(), &["new/v1", "new/v2"])).await.unwrap());
    let known = KnownVolumes::read(&OsDisk, &dir.path().join("data")).unwrap();
    let paths: Vec<_> = known.volumes.into_keys().collect();
    assert_eq!(paths, ["new/v1", "new/v2"].map(|volume| dir.path().join(volume)));
}

#[tokio::test]
async fn a_volume_that_is_missing_after_a_move_is_expected_at_its_new_path_alone() {
    let dir = tempfile::tempdir().unwrap();
    make_volume(&dir.path().join("old/v1"), 1);
    make_volume(&dir.path().join("old/v2"), 2);
    drop(open(config(dir.path(), &["old/v1", "old/v2"])).await.unwrap());
    fs::rename(dir.path().join("old"), dir.path().join("new")).unwrap();
    fs::remove_dir_all(dir.path().join("new/v2")).unwrap();
    fs::create_dir(dir.path().join("new/v2")).unwrap();
    for _ in 0..2 {
        let server = open(config_with_format(dir.path(), &["new/v1", "new/v2"])).await.unwrap();
        let error = server.volumes().unserved();
        let [(unserved, why)] = &error[..] else { panic!("one volume must be unserved") };
        assert_eq!(*unserved, dir.path().join("new/v2"));
        assert!(matches!(**why, VolumeOpenError::Vanished { .. }), "{why}");
        let known = KnownVolumes::read(&OsDisk, &dir.path().join("data")).unwrap();
        let paths: Vec<_> = known.volumes.into_keys().collect();
        assert_eq!(paths, ["new/v1", "new/v2"].map(|volume| dir.path().join(volume)));
    }
}

#[tokio::test]
async fn former_paths_of_a_missing_volume_are_forgotten() {
    let dir = tempfile::tempdir().unwrap();
    make_volume(&dir.path().join("v1"), 1);
    make_volume(&dir.path().join("v2"), 2);
    drop(open(config(dir.path(), &["v1", "v2"])).await.unwrap());
    let data = dir.path().join("data");
    let mut known = KnownVolumes::read(&OsDisk, &data).unwrap();
    let second = known.volumes[&dir.path().join("v2")].clone();
    let unconfigured = (dir.path().join("v3"), "f".repeat(32));
    known.volumes.extend([(dir.path().join("former/v2"), second), unconfigured]);
    known.write(&OsDisk, &data).unwrap();
    fs::remove_dir_all(dir.path().join("v2")).unwrap();
    drop(open(config(dir.path(), &["v1", "v2"])).await.unwrap());
    let known = KnownVolumes::read(&OsDisk, &data).unwrap();
    let paths: Vec<_> = known.volumes.into_keys().collect();
    assert_eq!(paths, ["v1", "v2", "v3"].map(|volume| dir.path().join(volume)));
}

#[tokio::test]
async fn a_volume_cannot_be_opened_twice() {
    let dir = tempfile::tempdir().unwrap();
    make_volume(&dir.path().join("v1"), 1);
    std::os::unix::fs::symlink(dir.path().join("v1"), dir.path().join("link")).unwrap();
    for volumes in [["v1", "v1"], ["v1", "link"]] {
        let error = open_error(config(dir.path(), &volumes)).await;
        assert!(matches!(error, VolumeOpenError::Duplicate { .. }), "{error}");
    }
    let server = open(config(dir.path(), &["v1"])).await.unwrap();
    let error = open_error(config(dir.path(), &["v1"])).await;
    assert!(matches!(error, VolumeOpenError::DataDirInUse { .. }), "{error}");
    let elsewhere = Config { data_dir: dir.path().join("data2"), ..config(dir.path(), &["v1"]) };
    let error = open_error(elsewhere.clone()).await;
    assert!(matches!(error, VolumeOpenError::Locked { .. }), "{error}");
    server.close().await;
    open(elsewhere).await.unwrap();
}

#[tokio::test]
async fn invalid_identities_are_rejected() {
    let dir = tempfile::tempdir().unwrap();
    make_volume(&dir.path().join("v1"), 1);
    let file = dir.path().join("v1/volume.json");
    let intact = fs::read_to_string(&file).unwrap();
    for bad in ["", "{}", "[]", &intact.replace("\"fan_out_digits\": 1", "\"fan_out_digits\": 9")] {
        fs::write(&file, bad).unwrap();
        let error = open_error(config_with_format(dir.path(), &["v1"])).await;
        assert!(matches!(error, VolumeOpenError::Malformed { .. }), "{bad}: {error}");
    }
    fs::write(&file, "{\"format\": 4, \"new\": true}").unwrap();
    let error = open_error(config_with_format(dir.path(), &["v1"])).await;
    assert!(matches!(error, VolumeOpenError::NewerFormat { format: 4, .. }), "{error}");
    let none = Config { volumes: Vec::new(), ..config(dir.path(), &[]) };
    assert!(matches!(open_error(none).await, VolumeOpenError::NoVolumes));
}

#[tokio::test]
async fn a_simulated_index_needs_no_files() {
    let dir = tempfile::tempdir().unwrap();
    make_volume(&dir.path().join("v1"), 1);
    let indexes = Arc::new(chunk::index::MemoryIndexes);
    let dependencies = ChunkDependencies { indexes, ..ChunkDependencies::new(Arc::new(OsDisk)) };
    let server = ChunkServer::open_with(config(dir.path(), &["v1"]), dependencies).await.unwrap();
    assert!(!dir.path().join("v1/index").exists());
    assert!(server.health().is_ok());
}
