//! One site of a mirror goes back in time: it is restored from a backup, or started from an old disk image.

use super::{Site, TIMEOUT};
use crate::harness::{CliOutput, Scene, copy, eventually, names, replace};
use model::ReplicationStatus;

impl Site<'_> {
    fn back_up(&self) {
        self.run(&format!("backup {}", self.scene.path("backup").display())).ok();
    }

    fn restore(&mut self) {
        self.server.kill();
        let (backup, meta) = (self.scene.path("backup"), self.scene.path(self.name).join("meta"));
        std::fs::remove_dir_all(&meta).unwrap();
        let (backup, meta) = (backup.to_str().unwrap(), meta.to_str().unwrap());
        CliOutput::without_credentials(&[
            "restore",
            backup,
            "--data",
            meta,
            "--address",
            &self.address,
        ])
        .ok();
        self.restart();
    }

    pub(super) fn take_image(&mut self) {
        self.server.kill();
        copy(&self.scene.path(self.name), &self.scene.path("image"));
        self.restart();
    }

    pub(super) fn roll_back(&mut self) {
        self.server.kill();
        replace(&self.scene.path(self.name), &self.scene.path("image"));
        self.restart();
    }

    /// Waits until the job of `photos` has sent and reported everything, and has released its lease.
    pub(super) fn wait_until_idle(&self) -> ReplicationStatus {
        let (account, container, _) = names("photos", "any");
        eventually("the job is idle", TIMEOUT, || {
            let status = self.scene.run(self.client.replication(&account, &container).status());
            status.unwrap().filter(|status| {
                status.holder.is_none() && status.error.is_none() && status.behind_since.is_none()
            })
        })
    }
}

fn mirrored_pair(scene: &Scene) -> (Site<'_>, Site<'_>) {
    let (a, b) = Site::pair(scene);
    a.put("photos", "first", b"1");
    a.mirror_to(&b, "photos");
    a.wait_until_idle();
    (a, b)
}

#[test]
fn a_restored_or_rolled_back_replica_gets_what_it_lost() {
    let scene = Scene::new();
    let (a, mut b) = mirrored_pair(&scene);
    b.back_up();
    a.put("photos", "lost", b"2");
    a.run("object delete photos first").ok();
    a.wait_until_idle();
    b.restore();
    a.put("photos", "later", b"3");
    a.wait_until_complete("photos");
    let found = ["first", "lost", "later"].map(|name| b.get("photos", name));
    assert_eq!(found, [None, Some(b"2".to_vec()), Some(b"3".to_vec())]);

    a.wait_until_idle();
    b.take_image();
    a.put("photos", "lost too", &[4; 2000]);
    a.run("object delete photos later").ok();
    a.wait_until_idle();
    b.roll_back();
    // The quota holds up the repair. Meanwhile the replica keeps the time of its image.
    b.run("bucket set photos --quota 1KiB").ok();
    a.put("photos", "last", b"5");
    assert!(
        a.wait_for_status("photos", |status| status["failed"] == 1)["complete_up_to"].is_null()
    );
    assert!(b.wait_for_status("photos", |_| true)["complete_up_to"].is_string());
    b.run("bucket set photos --quota 1MiB").ok();
    a.wait_until_complete("photos");
    assert_eq!(
        [b.get("photos", "later"), b.get("photos", "lost too")],
        [None, Some(vec![4; 2000])]
    );
}

#[test]
fn a_replica_reports_verified_data_as_complete() {
    let scene = Scene::new();
    let (a, b) = mirrored_pair(&scene);
    a.put("photos", "second", b"2");
    let (account, container, _) = names("photos", "any");
    let written = scene.run(a.client.show_container(&account, &container)).unwrap().modified;
    a.run("replication verify photos").ok();
    let promoted = scene.run(b.client.replication(&account, &container).promote()).unwrap();
    assert!(promoted.complete_up_to >= Some(written));
}

#[test]
fn a_failback_pauses_only_if_the_promoted_replica_was_rolled_back() {
    let scene = Scene::new();
    let (mut a, b) = mirrored_pair(&scene);
    a.put("photos", "second", b"2");
    a.wait_until_complete("photos");
    b.run("replication promote photos").ok();
    b.mirror_to(&a, "photos");
    b.wait_until_idle();

    a.take_image();
    b.put("photos", "newer", b"3");
    b.wait_until_idle();
    a.roll_back();
    a.run("replication promote photos").ok();
    b.run("replication accept photos --user default:mirror").ok();
    assert_eq!(a.run("replication start photos --to mirror/photos").code, Some(1));
    a.wait_for_status("photos", |status| status["paused"] == "diverged");
    assert_eq!(b.get("photos", "newer").unwrap(), b"3");
}

#[test]
fn a_restored_or_rolled_back_source_pauses_before_its_first_write() {
    let scene = Scene::new();
    let (mut a, b) = mirrored_pair(&scene);
    a.back_up();
    a.put("photos", "newer", b"2");
    a.wait_until_complete("photos");
    a.restore();
    a.wait_for_status("photos", |status| status["paused"] == "source_restored");
    a.run("replication stop photos --discard").ok();
    assert_eq!(a.run("replication start photos --to mirror/photos").code, Some(1));
    a.wait_for_status("photos", |status| status["paused"] == "source_restored");
    assert_eq!(b.get("photos", "newer").unwrap(), b"2");

    a.run("replication resume photos --discard").ok();
    a.wait_until_complete("photos");
    assert_eq!([b.get("photos", "first"), b.get("photos", "newer")], [Some(b"1".to_vec()), None]);

    a.wait_until_idle();
    a.take_image();
    a.put("photos", "first", b"newer");
    a.wait_until_idle();
    a.roll_back();
    a.run("object delete photos first").ok();
    a.wait_for_status("photos", |status| status["paused"] == "diverged");
    let (account, container, _) = names("photos", "any");
    scene.run(a.client.replication(&account, &container).stop()).unwrap();
    assert_eq!(a.run("replication start photos --to mirror/photos").code, Some(1));
    a.wait_for_status("photos", |status| status["paused"] == "diverged");
    assert_eq!(b.get("photos", "first").unwrap(), b"newer");
}
