//! Archives as `tar` writes them.

use super::Front;
use crate::harness::Scene;
use std::{fs, os::unix::fs::FileExt, process::Command};

/// Bytes of the file with holes.
const SIZE: usize = 1 << 20;

/// Regions with data: more than the header of a file has room for.
const REGIONS: usize = 30;

#[test]
fn sparse_files_are_restored_whole_whatever_the_format() {
    let scene = Scene::new();
    let front = Front::start(&scene, &[]);
    let files = scene.path("files");
    fs::create_dir(&files).unwrap();
    let disk = fs::File::create(files.join("disk")).unwrap();
    disk.set_len(SIZE as u64).unwrap();
    let mut whole = vec![0; SIZE];
    for region in 0..REGIONS {
        let (at, bytes) = (region * (SIZE / REGIONS) / 4096 * 4096, [region as u8 + 1; 4096]);
        disk.write_all_at(&bytes, at as u64).unwrap();
        whole[at..at + bytes.len()].copy_from_slice(&bytes);
    }
    disk.sync_all().unwrap();
    fs::write(files.join("next"), "behind it").unwrap();

    let formats: [&[&str]; 4] = [
        &["--format=gnu"],
        &["--format=posix", "--sparse-version=0.0"],
        &["--format=posix", "--sparse-version=0.1"],
        &["--format=posix", "--sparse-version=1.0"],
    ];
    for (number, format) in formats.iter().enumerate() {
        let mut tar = Command::new("tar");
        tar.args(*format).args(["-cS", "-C"]).arg(&files).args(["disk", "next"]);
        let made = tar.output().unwrap();
        assert!(made.status.success(), "{}", String::from_utf8_lossy(&made.stderr));
        assert!(made.stdout.len() < SIZE / 2, "{format:?} leaves the holes out");

        let container = format!("archive{number}");
        let path = format!("{container}?extract-archive=tar");
        let reply = front.ask("PUT", &path, "accept: text/plain\r\n", &made.stdout);
        let said = String::from_utf8(reply.body).unwrap();
        assert!(said.contains("Number Files Created: 2\n"), "{format:?}: {said}");
        assert!(said.contains("Response Status: 201 Created\n"), "{format:?}: {said}");
        assert_eq!(front.ask("GET", &container, "", b"").body, b"disk\nnext\n", "{format:?}");
        let disk = front.ask("GET", &format!("{container}/disk"), "", b"");
        assert!(disk.status == 200 && disk.body == whole, "{format:?}: it is another disk");
        let next = front.ask("GET", &format!("{container}/next"), "", b"");
        assert_eq!(next.body, b"behind it", "{format:?}");
    }
}
