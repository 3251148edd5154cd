//! Passes the events of a machine's disk to the observer.

use super::Observer;
use disk::testing::{DiskDevice, DiskWatcher};
use std::{path::Path, sync::Arc};

impl Observer {
    /// The watcher for the disk of this machine.
    pub fn disk_watcher(&self, machine: &str) -> Arc<dyn DiskWatcher> {
        Arc::new(MachineDisk { machine: machine.to_owned(), observer: self.clone() })
    }
}

struct MachineDisk {
    machine: String,
    observer: Observer,
}

impl DiskWatcher for MachineDisk {
    fn changing(&self, operation: &str, path: &Path) {
        self.observer.note(format_args!("{} {operation} {}", self.machine, path.display()));
    }

    fn damaged(&self) {
        self.observer.disk_damaged();
    }

    fn removed(&self, path: &Path) {
        self.observer.file_removed(&self.machine, path);
    }

    fn renamed(&self, device: &DiskDevice, from: &Path, to: &Path) {
        if to.parent().is_some_and(|dir| dir.ends_with("trash")) {
            self.removed(from);
        }
        self.observer.file_renamed(device, from, to);
    }

    fn missed(&self, path: &Path) {
        self.observer.file_missed(&self.machine, path);
    }
}
