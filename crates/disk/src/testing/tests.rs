//! Tests that the simulated disk guarantees what a real one does, and no more.

use super::{DiskDevice, Rng, SimDisk, SurvivingChanges};
use crate::{Disk, File, OpenMode};
use std::{collections::BTreeSet, io::IoSlice, path::Path, sync::Arc};

fn write(disk: &SimDisk, path: &str, bytes: &[u8]) -> Arc<dyn File> {
    let file = disk.open(Path::new(path), OpenMode::CreateNew).expect("a new file");
    file.write_all_at(&[IoSlice::new(bytes)], 0).expect("the disk has free space");
    file
}

fn read(disk: &SimDisk, path: &str) -> Option<Vec<u8>> {
    crate::read_file(disk, Path::new(path), 1 << 20).ok()
}

#[test]
fn a_power_cut_keeps_synced_data_and_any_part_of_the_rest() {
    let (mut contents, mut names) = (BTreeSet::new(), BTreeSet::new());
    for seed in 0..200 {
        let device = DiskDevice::new(Rng(seed));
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
        let device = DiskDevice::new(Rng(seed));
        let disk = device.boot();
        disk.create_dir_all(Path::new("/d")).expect("a directory");
        crate::replace_file(&disk, Path::new("/d/f"), b"old").expect("written");
        write(&disk, "/d/g", b"new").sync_data().expect("a sync");
        disk.rename(Path::new("/d/g"), Path::new("/d/f")).expect("renamed");
        device.kill();
        assert_eq!(read(&device.boot(), "/d/f").as_deref(), Some(&b"new"[..]));
        device.lose_power();
        let bytes = read(&device.boot(), "/d/f").expect("the old or the new file");
        assert!(bytes == b"old" || bytes == b"new");
    }
}

#[test]
fn the_power_fails_after_the_given_changes_with_the_chosen_outcome() {
    for (names, data, expected) in
        [(false, true, None), (true, false, Some(&b""[..])), (true, true, Some(&b"new"[..]))]
    {
        let device = DiskDevice::new(Rng(0));
        let disk = device.boot();
        disk.create_dir_all(Path::new("/d")).expect("a directory");
        device.faults_mut().changes_left = Some(2);
        let file = write(&disk, "/d/f", b"new");
        assert!(!device.is_power_cut());
        assert!(file.sync_data().is_err() && device.is_power_cut());
        device.lose_power_keeping(SurvivingChanges { names, data });
        assert_eq!(read(&device.boot(), "/d/f").as_deref(), expected);
        write(&device.boot(), "/d/g", b"the power is back");
    }
}

#[test]
fn a_split_rename_needs_a_sync_of_its_target_directory() {
    for (synced_dir, survives) in [("/from", false), ("/to", true)] {
        let device = DiskDevice::new(Rng(0));
        device.faults_mut().splits_renames = true;
        let disk = device.boot();
        for dir in ["/from", "/to"] {
            disk.create_dir_all(Path::new(dir)).expect("a directory");
        }
        write(&disk, "/from/f", b"x").sync_data().expect("a sync");
        disk.rename(Path::new("/from/f"), Path::new("/to/f")).expect("renamed");
        disk.sync_dir(Path::new(synced_dir)).expect("a sync");
        device.lose_power_keeping(SurvivingChanges { names: false, data: false });
        assert_eq!(read(&device.boot(), "/to/f").is_some(), survives, "{synced_dir}");
    }
}
