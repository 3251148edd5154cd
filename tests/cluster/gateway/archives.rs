//! Extraction of archives that `tar` has written.

use super::TestGateway;
use crate::harness::Scene;
use std::{fs, os::unix::fs::FileExt, process::Command};

/// Size of the sparse file.
const SIZE: usize = 1 << 20;

/// Number of data regions: more than fit into the file's tar header.
const REGIONS: usize = 30;

#[test]
fn sparse_files_are_extracted_from_every_tar_format() {
    let scene = Scene::new();
    let gateway = TestGateway::start(&scene, &[]);
    let files = scene.path("files");
    fs::create_dir(&files).unwrap();
    let disk = fs::File::create(files.join("disk")).unwrap();
    disk.set_len(SIZE as u64).unwrap();
    let mut expected_bytes = vec![0; SIZE];
    for region in 0..REGIONS {
        let (offset, bytes) = (region * (SIZE / REGIONS) / 4096 * 4096, [region as u8 + 1; 4096]);
        disk.write_all_at(&bytes, offset as u64).unwrap();
        expected_bytes[offset..offset + bytes.len()].copy_from_slice(&bytes);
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
        let archive = tar.output().unwrap();
        assert!(archive.status.success(), "{}", String::from_utf8_lossy(&archive.stderr));
        assert!(archive.stdout.len() < SIZE / 2, "{format:?} omits the holes");

        let container = format!("archive{number}");
        let path = format!("{container}?extract-archive=tar");
        let response = gateway.send("PUT", &path, "accept: text/plain\r\n", &archive.stdout);
        let report = String::from_utf8(response.body).unwrap();
        assert!(report.contains("Number Files Created: 2\n"), "{format:?}: {report}");
        assert!(report.contains("Response Status: 201 Created\n"), "{format:?}: {report}");
        assert_eq!(gateway.send("GET", &container, "", b"").body, b"disk\nnext\n", "{format:?}");
        let disk = gateway.send("GET", &format!("{container}/disk"), "", b"");
        assert!(
            disk.status == 200 && disk.body == expected_bytes,
            "{format:?}: the extracted file differs"
        );
        let next = gateway.send("GET", &format!("{container}/next"), "", b"");
        assert_eq!(next.body, b"behind it", "{format:?}");
    }
}
