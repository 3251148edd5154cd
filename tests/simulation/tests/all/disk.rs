//! Tests that the simulated disk guarantees what a real one does, and no more.

use ::disk::{Disk, File, OpenMode};
use simulation::{
    disk::{DiskDevice, SimDisk},
    observer::Observer,
    random::Rng,
};
use std::{collections::BTreeSet, io::IoSlice, path::Path, sync::Arc};

fn device(seed: u64) -> DiskDevice {
    DiskDevice::new("disk", Rng::new(seed), Observer::default())
}

fn write(disk: &SimDisk, path: &str, bytes: &[u8]) -> Arc<dyn File> {
    let file = disk.open(Path::new(path), OpenMode::CreateNew).expect("a new file");
    file.write_all_at(&[IoSlice::new(bytes)], 0).expect("the disk has free space");
    file
}

fn read(disk: &SimDisk, path: &str) -> Option<Vec<u8>> {
    ::disk::read_file(disk, Path::new(path), 1 << 20).ok()
}

#[test]
fn a_power_cut_keeps_synced_data_and_any_part_of_the_rest() {
    let (mut contents, mut names) = (BTreeSet::new(), BTreeSet::new());
    for seed in 0..200 {
        let device = device(seed);
        let disk = device.boot();
        disk.create_dir_all(Path::new("/d")).expect("a directory");
        let synced_file = write(&disk, "/d/kept", b"kept");
        synced_file.sync_data().expect("a sync");
        disk.sync_dir(Path::new("/d")).expect("a sync");
        synced_file.write_all_at(&[IoSlice::new(&[7; 1024])], 4).expect("the disk has free space");
        write(&disk, "/d/unnamed", b"x").sync_data().expect("a sync");
        assert!(!device.is_durable(Path::new("/d/kept")));
        device.lose_power();
        assert!(synced_file.sync_data().is_err(), "a dead process's handle still works");
        let disk = device.boot();
        let after = read(&disk, "/d/kept").expect("the file was synced");
        assert_eq!(&after[..4], b"kept");
        contents.insert(after.len());
        names.insert(read(&disk, "/d/unnamed").is_some());
    }
    assert!(contents.len() > 3 && names.len() == 2, "{contents:?} {names:?}");
}

#[test]
fn a_rename_is_atomic_and_a_process_crash_loses_nothing() {
    for seed in 0..100 {
        let device = device(seed);
        let disk = device.boot();
        disk.create_dir_all(Path::new("/d")).expect("a directory");
        ::disk::replace_file(&disk, Path::new("/d/f"), b"old").expect("written");
        write(&disk, "/d/g", b"new").sync_data().expect("a sync");
        disk.rename(Path::new("/d/g"), Path::new("/d/f")).expect("renamed");
        device.kill();
        assert_eq!(read(&device.boot(), "/d/f").as_deref(), Some(&b"new"[..]));
        device.lose_power();
        let bytes = read(&device.boot(), "/d/f").expect("the old or the new file");
        assert!(bytes == b"old" || bytes == b"new");
    }
}
