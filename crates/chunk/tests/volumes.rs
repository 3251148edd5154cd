//! Which directories become volumes, and which are refused.
#![allow(clippy::unwrap_used, reason = "a test may")]

mod support;

use chunk::{
    ChunkServer, Config, OpenError, Seams,
    identity::{Identity, Memory},
};
use disk::OsDisk;
use model::{ClusterId, VolumeId};
use std::{fs, path::Path, sync::Arc, time::Duration};
use support::{CLUSTER, config, disk::FaultyDisk, make_volume, names_in};

async fn open(config: Config) -> Result<ChunkServer, OpenError> {
    ChunkServer::open(config, Arc::new(OsDisk)).await
}

fn formatting(dir: &Path, volumes: &[&str]) -> Config {
    Config { format: true, ..config(dir, volumes) }
}

async fn refusal(config: Config) -> OpenError {
    match open(config).await {
        Ok(_) => panic!("it must be refused"),
        Err(error) => error,
    }
}

#[tokio::test]
async fn an_empty_directory_becomes_a_volume_when_allowed_and_is_found_again() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("a/new/v1");
    let refused = refusal(config(dir.path(), &["a/new/v1"])).await;
    assert!(matches!(refused, OpenError::NotFormatted { .. }), "{refused}");
    assert!(!path.exists());
    // A new file system has this directory and counts as empty.
    fs::create_dir_all(path.join("lost+found")).unwrap();

    let server = open(formatting(dir.path(), &["a/new/v1"])).await.unwrap();
    let identity = server.volumes().all()[0].identity();
    assert_eq!((identity.cluster, identity.id), (None, None));
    assert_eq!(names_in(&path.join("chunks")).len(), 256);
    server.volumes().all()[0].adopt(VolumeId(7), CLUSTER).await.unwrap();
    server.close().await;
    drop(server);

    let server = open(config(dir.path(), &["a/new/v1"])).await.unwrap();
    let again = server.volumes().all()[0].identity();
    assert_eq!(again, Identity { cluster: Some(CLUSTER), id: Some(VolumeId(7)), ..identity });
    assert!(server.volumes().get(VolumeId(7)).is_ok());
    assert!(server.volumes().get(VolumeId(8)).is_err());
}

#[tokio::test]
async fn a_directory_with_something_else_is_left_alone() {
    let dir = tempfile::tempdir().unwrap();
    fs::create_dir(dir.path().join("v1")).unwrap();
    fs::write(dir.path().join("v1/thesis.tex"), "years of work").unwrap();
    let refused = refusal(formatting(dir.path(), &["v1"])).await;
    assert!(matches!(refused, OpenError::NotEmpty { .. }), "{refused}");
    assert_eq!(names_in(&dir.path().join("v1")), ["thesis.tex"]);
}

#[tokio::test]
async fn formatting_that_was_interrupted_is_begun_again() {
    let dir = tempfile::tempdir().unwrap();
    fs::create_dir_all(dir.path().join("v1/chunks/000")).unwrap();
    fs::write(dir.path().join("v1/formatting"), "").unwrap();
    let server = open(formatting(dir.path(), &["v1"])).await.unwrap();
    assert_eq!(server.volumes().all().len(), 1);
    assert!(!dir.path().join("v1/formatting").exists());
}

#[tokio::test]
async fn an_empty_mount_point_of_a_known_volume_is_refused() {
    let dir = tempfile::tempdir().unwrap();
    make_volume(&dir.path().join("v1"), 1);
    drop(open(config(dir.path(), &["v1"])).await.unwrap());
    fs::rename(dir.path().join("v1"), dir.path().join("away")).unwrap();
    for empty in [false, true] {
        if empty {
            fs::create_dir(dir.path().join("v1")).unwrap();
        }
        let refused = refusal(formatting(dir.path(), &["v1"])).await;
        assert!(matches!(refused, OpenError::Vanished { .. }), "{refused}");
        assert!(refused.to_string().contains("mount its disk"), "{refused}");
    }
    // With another volume at work, the machine goes on without this one.
    make_volume(&dir.path().join("v2"), 2);
    let server = open(formatting(dir.path(), &["v1", "v2"])).await.unwrap();
    assert_eq!((server.volumes().all().len(), server.volumes().refused().len()), (1, 1));
    drop(server);
    // And with its disk back, it is served again.
    fs::remove_dir(dir.path().join("v1")).unwrap();
    fs::rename(dir.path().join("away"), dir.path().join("v1")).unwrap();
    let server = open(config(dir.path(), &["v1", "v2"])).await.unwrap();
    assert_eq!((server.volumes().all().len(), server.volumes().refused().len()), (2, 0));
}

/// Two volumes that the server in `dir` had before, and ended in order.
async fn known_volumes(dir: &Path) {
    make_volume(&dir.join("v1"), 1);
    make_volume(&dir.join("v2"), 2);
    open(config(dir, &["v1", "v2"])).await.unwrap().close().await;
}

#[tokio::test]
async fn a_known_volume_that_is_bad_keeps_no_other_from_being_served() {
    let dir = tempfile::tempdir().unwrap();
    known_volumes(dir.path()).await;
    let (v1, file) = (dir.path().join("v1"), dir.path().join("v1/volume.json"));
    let sound = fs::read(&file).unwrap();
    let left_out = async || {
        let server = open(formatting(dir.path(), &["v1", "v2"])).await.unwrap();
        assert_eq!(server.volumes().all().len(), 1);
        server.close().await;
        server.volumes().left_out().concat()
    };
    let mut damaged = sound.clone();
    damaged[3] = b'X';
    fs::write(&file, damaged).unwrap();
    let why = left_out().await;
    assert!(why.contains("v1/volume.json is not valid"), "{why}");
    fs::write(&file, sound).unwrap();
    // Its disk is not mounted, and something lies below the mount point.
    fs::rename(&v1, dir.path().join("away")).unwrap();
    fs::create_dir(&v1).unwrap();
    fs::write(v1.join("note"), "").unwrap();
    let why = left_out().await;
    assert!(why.contains("mount its disk"), "{why}");
    assert_eq!(names_in(&v1), ["note"]);

    // Of a new path the server knows only what the operator says, and that may be wrong.
    fs::create_dir(dir.path().join("v3")).unwrap();
    fs::write(dir.path().join("v3/thesis.tex"), "").unwrap();
    let refused = refusal(formatting(dir.path(), &["v2", "v3"])).await;
    assert!(matches!(refused, OpenError::NotEmpty { .. }), "{refused}");
}

/// Waits while the clock of the test runs ten times as fast as that of the machine.
async fn hurry(what: &str, is_done: impl Fn() -> bool) {
    for _ in 0..6000 {
        if is_done() {
            return;
        }
        std::thread::sleep(Duration::from_millis(5));
        tokio::time::advance(Duration::from_millis(50)).await;
    }
    panic!("{what} takes minutes");
}

#[tokio::test(start_paused = true)]
async fn a_volume_that_hangs_at_the_start_is_served_once_it_is_open() {
    let dir = tempfile::tempdir().unwrap();
    known_volumes(dir.path()).await;
    let disk = Arc::new(FaultyDisk::default());
    let start = |volumes: &[&str]| {
        let config = config(dir.path(), volumes);
        tokio::spawn(ChunkServer::open_with(config, Seams::new(disk.clone())))
    };
    // When it is asked what it is, and when it is to be locked.
    for hangs in ["v2", "v2/lock"] {
        *disk.hangs.lock() = Some(dir.path().join(hangs));
        let starting = start(&["v1", "v2"]);
        hurry("the start", || starting.is_finished()).await;
        let server = starting.await.unwrap().unwrap();
        let served: Vec<_> = server.volumes().all().iter().map(|v| v.path().to_owned()).collect();
        assert_eq!(served, [dir.path().join("v1")], "{hangs}");
        let why = server.volumes().left_out().concat();
        assert!(why.contains("it is served as soon as it is open"), "{why}");
        *disk.hangs.lock() = None;
        hurry("the second volume", || server.volumes().all().len() == 2).await;
        assert!(server.volumes().get(VolumeId(2)).is_ok());
        assert!(server.volumes().refused().is_empty());
        server.close().await;
    }
    // A server with nothing else to serve waits for it.
    *disk.hangs.lock() = Some(dir.path().join("v2"));
    let starting = start(&["v2"]);
    let begun = tokio::time::Instant::now();
    hurry("time", || begun.elapsed() > Duration::from_secs(15)).await;
    assert!(!starting.is_finished());
    *disk.hangs.lock() = None;
    hurry("the only volume", || starting.is_finished()).await;
    assert_eq!(starting.await.unwrap().unwrap().volumes().all().len(), 1);
}

#[tokio::test]
async fn volumes_of_other_clusters_are_refused() {
    let dir = tempfile::tempdir().unwrap();
    let identity = make_volume(&dir.path().join("v1"), 1);
    let other = ClusterId([9; 16]);
    let refused = refusal(Config { cluster: Some(other), ..config(dir.path(), &["v1"]) }).await;
    assert!(matches!(refused, OpenError::OtherCluster { .. }), "{refused}");
    // The server remembers its cluster, and volumes must agree with each other.
    drop(open(config(dir.path(), &["v1"])).await.unwrap());
    let foreign = Identity { cluster: Some(other), identity: "f".repeat(32), ..identity };
    make_volume(&dir.path().join("v2"), 2);
    foreign.write(&OsDisk, &dir.path().join("v2/volume.json")).unwrap();
    let refused = refusal(config(dir.path(), &["v2"])).await;
    assert!(matches!(refused, OpenError::OtherCluster { .. }), "{refused}");
    // The good ones are served without it.
    let server = open(config(dir.path(), &["v2", "v1"])).await.unwrap();
    let served: Vec<_> = server.volumes().all().iter().map(|v| v.path().to_owned()).collect();
    assert_eq!(served, [dir.path().join("v1")]);
    let refused = server.volumes().refused();
    let [(left_out, why)] = &refused[..] else { panic!("one is left out") };
    assert_eq!(*left_out, dir.path().join("v2"));
    assert!(why.to_string().contains("belongs to cluster"), "{why}");
    drop(server);
    // Where nothing else says which cluster this is, neither is taken.
    fs::remove_file(dir.path().join("data/volumes.json")).unwrap();
    let refused = refusal(config(dir.path(), &["v1", "v2"])).await;
    assert!(matches!(refused, OpenError::OtherCluster { .. }), "{refused}");
}

#[tokio::test]
async fn volumes_that_moved_are_forgotten_where_they_were() {
    let dir = tempfile::tempdir().unwrap();
    make_volume(&dir.path().join("v1"), 1);
    make_volume(&dir.path().join("v2"), 2);
    drop(open(config(dir.path(), &["v1", "v2"])).await.unwrap());
    fs::create_dir(dir.path().join("new")).unwrap();
    for volume in ["v1", "v2"] {
        fs::rename(dir.path().join(volume), dir.path().join("new").join(volume)).unwrap();
    }
    drop(open(config(dir.path(), &["new/v1", "new/v2"])).await.unwrap());
    let memory = Memory::read(&OsDisk, &dir.path().join("data")).unwrap();
    let paths: Vec<_> = memory.volumes.into_keys().collect();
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
        let server = open(formatting(dir.path(), &["new/v1", "new/v2"])).await.unwrap();
        let refused = server.volumes().refused();
        let [(left_out, why)] = &refused[..] else { panic!("one is left out") };
        assert_eq!(*left_out, dir.path().join("new/v2"));
        assert!(matches!(**why, OpenError::Vanished { .. }), "{why}");
        let memory = Memory::read(&OsDisk, &dir.path().join("data")).unwrap();
        let paths: Vec<_> = memory.volumes.into_keys().collect();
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
    let mut memory = Memory::read(&OsDisk, &data).unwrap();
    let second = memory.volumes[&dir.path().join("v2")].clone();
    let given_up = (dir.path().join("v3"), "f".repeat(32));
    memory.volumes.extend([(dir.path().join("former/v2"), second), given_up]);
    memory.write(&OsDisk, &data).unwrap();
    fs::remove_dir_all(dir.path().join("v2")).unwrap();
    drop(open(config(dir.path(), &["v1", "v2"])).await.unwrap());
    let memory = Memory::read(&OsDisk, &data).unwrap();
    let paths: Vec<_> = memory.volumes.into_keys().collect();
    assert_eq!(paths, ["v1", "v2", "v3"].map(|volume| dir.path().join(volume)));
}

#[tokio::test]
async fn a_volume_is_served_once() {
    let dir = tempfile::tempdir().unwrap();
    make_volume(&dir.path().join("v1"), 1);
    std::os::unix::fs::symlink(dir.path().join("v1"), dir.path().join("link")).unwrap();
    for volumes in [["v1", "v1"], ["v1", "link"]] {
        let refused = refusal(config(dir.path(), &volumes)).await;
        assert!(matches!(refused, OpenError::GivenTwice { .. }), "{refused}");
    }
    let server = open(config(dir.path(), &["v1"])).await.unwrap();
    let refused = refusal(config(dir.path(), &["v1"])).await;
    assert!(matches!(refused, OpenError::DataDirInUse { .. }), "{refused}");
    let elsewhere = Config { data_dir: dir.path().join("data2"), ..config(dir.path(), &["v1"]) };
    let refused = refusal(elsewhere.clone()).await;
    assert!(matches!(refused, OpenError::Locked { .. }), "{refused}");
    server.close().await;
    open(elsewhere).await.unwrap();
}

#[tokio::test]
async fn identities_that_make_no_sense_are_refused() {
    let dir = tempfile::tempdir().unwrap();
    make_volume(&dir.path().join("v1"), 1);
    let file = dir.path().join("v1/volume.json");
    let sound = fs::read_to_string(&file).unwrap();
    for bad in ["", "{}", "[]", &sound.replace("\"fan_out_digits\": 1", "\"fan_out_digits\": 9")] {
        fs::write(&file, bad).unwrap();
        let refused = refusal(formatting(dir.path(), &["v1"])).await;
        assert!(matches!(refused, OpenError::Malformed { .. }), "{bad}: {refused}");
    }
    fs::write(&file, "{\"format\": 3, \"new\": true}").unwrap();
    let refused = refusal(formatting(dir.path(), &["v1"])).await;
    assert!(matches!(refused, OpenError::Newer { format: 3, .. }), "{refused}");
    let none = Config { volumes: Vec::new(), ..config(dir.path(), &[]) };
    assert!(matches!(refusal(none).await, OpenError::NoVolumes));
}

#[tokio::test]
async fn a_simulated_index_needs_no_files() {
    let dir = tempfile::tempdir().unwrap();
    make_volume(&dir.path().join("v1"), 1);
    let indexes = Arc::new(chunk::index::MemoryIndexes);
    let seams = Seams { indexes, ..Seams::new(Arc::new(OsDisk)) };
    let server = ChunkServer::open_with(config(dir.path(), &["v1"]), seams).await.unwrap();
    assert!(!dir.path().join("v1/index").exists());
    assert!(server.health().is_ok());
}
