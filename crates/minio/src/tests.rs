//! Drives with files that MinIO would not write. `tests/operating` has the tests with a real MinIO.

use crate::{Drives, data::shards::hash_of_shard};
use serde_json::json;
use std::{
    fs, io,
    os::unix::fs::symlink,
    path::{Path, PathBuf},
    sync::Arc,
};
use tempfile::TempDir;

const DATA: &[u8] = b"the data";
const DATA_DIRECTORY: &str = "00000000-0000-0000-0000-000000000000";

fn write(path: &Path, bytes: &[u8]) {
    fs::create_dir_all(path.parent().unwrap()).unwrap();
    fs::write(path, bytes).unwrap();
}

/// Writes an object with one shard, whose record claims this size.
fn write_object(directory: &Path, size: u64) {
    let record = json!({"V2Obj": {
        "EcAlgo": 1, "EcM": 1, "EcN": 0, "EcBSize": 1 << 20, "EcIndex": 1, "CSumAlgo": 1,
        "PartNums": [1], "PartSizes": [size],
    }});
    let mut body = vec![3, 3, 1];
    rmp::encode::write_bin(&mut body, b"").unwrap();
    rmp::encode::write_bin(&mut body, &rmp_serde::to_vec(&record).unwrap()).unwrap();
    let mut file = b"XL2 \x01\0\x03\0".to_vec();
    rmp::encode::write_bin(&mut file, &body).unwrap();
    rmp::encode::write_u32(&mut file, xxhash_rust::xxh64::xxh64(&body, 0) as u32).unwrap();
    write(&directory.join("xl.meta"), &file);
    write(&directory.join(DATA_DIRECTORY).join("part.1"), &[&hash_of_shard(DATA), DATA].concat());
}

/// A drive with the object `bucket/inside`, and beside it the same object as `outside`.
struct Scene {
    root: TempDir,
    drives: Arc<Drives>,
}

impl Scene {
    fn new() -> Self {
        let root = TempDir::new().unwrap();
        let format = json!({"format": "xl-single", "xl": {"this": "a", "sets": [["a"]]}});
        write(&root.path().join("drive/.minio.sys/format.json"), format.to_string().as_bytes());
        for object in ["drive/bucket/inside", "outside"] {
            write_object(&root.path().join(object), DATA.len() as u64);
        }
        let drives = Arc::new(Drives::open(&[root.path().join("drive")], None).unwrap());
        Self { root, drives }
    }

    fn path(&self, path: &str) -> PathBuf {
        self.root.path().join(path)
    }

    fn read(&self, bucket: &str, key: &str) -> io::Result<Vec<u8>> {
        let object = self.drives.object(bucket, key).ok_or(io::ErrorKind::NotFound)?;
        let content = object.versions[0].content.as_ref().map_err(crate::invalid)?;
        let size = content.as_ref().unwrap().size;
        let pieces: io::Result<Vec<_>> = self.drives.read(object, 0, 0..size).collect();
        Ok(pieces?.concat())
    }
}

#[test]
fn no_name_leads_outside_a_drive() {
    let scene = Scene::new();
    assert_eq!(scene.read("bucket", "inside").unwrap(), DATA);
    let absolute = scene.path("outside").display().to_string();
    for (bucket, key) in [("bucket", "../../outside"), ("..", "outside"), ("", &absolute[1..])] {
        assert_eq!(scene.read(bucket, key).unwrap_err().kind(), io::ErrorKind::NotFound);
    }
    assert!(!scene.drives.has_bucket(".."));
}

#[test]
fn no_link_leads_outside_a_drive() {
    let part = format!("/{DATA_DIRECTORY}/part.1");
    for linked in ["", "/xl.meta", &format!("/{DATA_DIRECTORY}"), &part] {
        let scene = Scene::new();
        let link = scene.path(&format!("drive/bucket/inside{linked}"));
        fs::rename(&link, scene.path("removed")).unwrap();
        symlink(scene.path(&format!("outside{linked}")), link).unwrap();
        assert!(scene.read("bucket", "inside").is_err(), "{linked}");
    }
}

#[test]
fn a_link_in_place_of_a_directory_is_reported() {
    let scene = Scene::new();
    symlink(scene.path("outside"), scene.path("drive/bucket/link")).unwrap();
    let mut found = Vec::from_iter(
        scene
            .drives
            .walk("bucket")
            .map(|object| (object.versions[0].content.as_ref().err().cloned(), object.key)),
    );
    found.sort();
    let why = "it is a symbolic link, which is not followed".to_owned();
    assert_eq!(found, [(None, "inside".to_owned()), (Some(why), "link".to_owned())]);
    assert!(scene.read("bucket", "link").unwrap_err().to_string().contains("symbolic link"));

    symlink(scene.path("outside"), scene.path("drive/linked")).unwrap();
    assert_eq!(scene.drives.buckets().unwrap(), ["bucket"]);
    fs::create_dir_all(scene.path("drive/.minio.sys/buckets/linked")).unwrap();
    assert!(scene.drives.buckets().unwrap_err().to_string().contains("symbolic link"));
}

#[test]
fn a_named_pipe_is_not_waited_for() {
    let scene = Scene::new();
    let meta = scene.path("drive/bucket/inside/xl.meta");
    fs::remove_file(&meta).unwrap();
    let (kind, mode) = (rustix::fs::FileType::Fifo, rustix::fs::Mode::RWXU);
    rustix::fs::mknodat(rustix::fs::CWD, &meta, kind, mode, 0).unwrap();
    assert!(scene.read("bucket", "inside").unwrap_err().to_string().contains("regular file"));
}

#[test]
fn a_record_that_claims_more_data_than_exists_is_an_error() {
    for size in [DATA.len() as u64 + 1, 1 << 40, u64::MAX] {
        let scene = Scene::new();
        write_object(&scene.path("drive/bucket/inside"), size);
        assert!(scene.read("bucket", "inside").is_err(), "{size}");
    }
}
