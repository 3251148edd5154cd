//! A mirror follows every kind of change, and its status claims only what is true.

use super::{SECRET, Site, TIMEOUT, write_key_file};
use crate::harness::{CHUNKED_BYTES, Scene, eventually, names, seeded_bytes};
use model::{ListedName, ObjectEntry, ReplicationStatus};
use replication::{Change, Data, Open, Session};
use serde_json::json;

/// Too large for a batch.
const STREAMED_BYTES: usize = 300_000;

impl Site<'_> {
    /// Mirrors the bucket `source` to the bucket `replica`.
    fn start_mirror(&self, target: &Self) {
        target.run("replication accept replica --user default:mirror").ok();
        self.run("replication start source --to mirror/replica").ok();
    }

    /// All versions, without the attributes that may differ between sites.
    fn version_entries(&self, bucket: &str) -> Vec<ObjectEntry> {
        let (account, container, _) = names(bucket, "any");
        let list = self.client.list_objects(&account, &container).versions(true).properties(true);
        let page = self.scene.run(list.tags(true).limit(10_000)).unwrap();
        assert_eq!(page.next, None);
        let entries = page.items.into_iter().filter_map(ListedName::entry);
        entries.map(|entry| ObjectEntry { hash: None, parts: None, ..entry }).collect()
    }

    fn version_bytes(&self, bucket: &str, entry: &ObjectEntry) -> bytes::Bytes {
        let (account, container, object) = names(bucket, entry.name.as_str());
        let get = self.client.get_object(&account, &container, &object).version(entry.version);
        self.scene.run(self.scene.run(get).unwrap().bytes()).unwrap()
    }

    /// Compares both buckets through ordinary reads, as soon as the status calls the replica complete.
    #[track_caller]
    fn assert_mirrored(&self, target: &Self) {
        self.wait_until_complete("source");
        let (ours, theirs) = (self.version_entries("source"), target.version_entries("replica"));
        for (entry, mirrored) in ours.iter().zip(&theirs) {
            assert_eq!(entry, mirrored);
            if entry.size > 0 && !entry.drained {
                let is_same =
                    self.version_bytes("source", entry) == target.version_bytes("replica", entry);
                assert!(is_same, "{}", entry.name);
            }
        }
        assert_eq!(ours.len(), theirs.len());
    }

    /// Stores a multipart object with a gap in its part numbers, and an empty last part.
    fn put_odd_parts(&self, name: &str, encrypted: bool) {
        let (Self { scene, client, .. }, (account, container, object)) =
            (self, &names("source", name));
        let create = client.create_upload(account, container, object);
        let id = scene.run(if encrypted { create.encrypt() } else { create }).unwrap();
        let upload =
            scene.run(client.list_parts(account, container, object, id, 0, 1)).unwrap().upload;
        let parts = [(1, 70_000), (3, 9), (7, 0)].map(|(number, size)| {
            let bytes = seeded_bytes(number.into(), size);
            scene.run(client.put_part(account, container, &upload, number, bytes)).unwrap()
        });
        scene.run(client.complete_upload(account, container, object, id, &parts)).unwrap();
    }

    /// Changes the replica behind the job's back.
    fn plant(&self, plan: impl FnOnce(Vec<replication::Entry>) -> Vec<Change>) {
        let (account, container, _) = names("source", "any");
        let ReplicationStatus { identity, versioning, lock, .. } =
            eventually("the job is idle", TIMEOUT, || {
                let status = self.scene.run(self.client.replication(&account, &container).status());
                status
                    .unwrap()
                    .filter(|status| status.holder.is_none() && status.complete_up_to.is_some())
            });
        let open = Open { source: identity, discard: false, versioning, lock };
        let session = self.scene.run(Session::open(self.s3(), "replica", open)).unwrap();
        let changes = plan(self.scene.run(session.list(None, 100)).unwrap().entries);
        let batch = changes.into_iter().map(|change| (change, Data::None)).collect();
        self.scene.run(session.sync(batch)).unwrap().into_iter().for_each(Result::unwrap);
    }
}

#[test]
fn existing_objects_and_every_kind_of_change_arrive() {
    let scene = Scene::new();
    let (a, mut b) = Site::pair(&scene);
    let large = scene.file("large", &seeded_bytes(1, STREAMED_BYTES)).display().to_string();
    let small = scene.file("small", b"small").display().to_string();
    a.run("container create source --versioning unlimited --lock").ok();
    for size in [0, 10, CHUNKED_BYTES, STREAMED_BYTES] {
        a.put("source", "versions", &seeded_bytes(2, size));
    }
    for name in ["deleted", "changed", "held", "appended", "drained", "odd//na me/../ü+%"] {
        a.put("source", name, name.as_bytes());
    }
    a.put_odd_parts("parts", false);
    a.put_odd_parts("encrypted parts", true);
    a.start_mirror(&b);
    a.assert_mirrored(&b);

    b.server.kill();
    let oldest: Vec<_> =
        a.version_entries("source").iter().rev().map(|entry| entry.version).collect();
    for command in [
        "delete source deleted",
        "set source changed -p color=red --delete-at +30d",
        "lock source held --legal-hold",
        "drain source drained",
        &format!("put source appended {large} --append"),
        &format!("put source encrypted {large} --encrypt"),
        &format!("put source encrypted {small} --encrypt"),
        &format!("delete source versions --version {}", oldest[0]),
        &format!("make-current source versions --version {}", oldest[1]),
    ] {
        a.run(&format!("object {command}")).ok();
    }
    a.wait_for_status("source", |status| status["error"].is_string() && status["queued"] == 7);
    a.store
        .follow("replication_failed")
        .by_hand("check the target", || b.restart())
        .until_healthy();
    a.wait_for_status("source", |status| status["error"].is_null());
    a.assert_mirrored(&b);
    assert_eq!(a.run("replication verify source --json").json()["equal"], true);
}

#[test]
fn a_planted_difference_is_repaired_unless_the_replica_has_more() {
    let scene = Scene::new();
    let site = Site::single(&scene);
    site.run("container create source --versioning unlimited").ok();
    for name in ["a", "b", "c"] {
        site.put("source", name, name.as_bytes());
    }
    site.start_mirror(&site);
    site.plant(|mut entries| {
        entries[2].modified += 1;
        vec![
            Change::update(entries.remove(2)),
            Change::remove(entries[0].name.clone(), vec![entries[0].version]),
        ]
    });
    let output = site.run("replication verify source --json");
    let result: serde_json::Value = serde_json::from_slice(&output.stdout).unwrap();
    assert_eq!((output.code, &result["names"]), (Some(1), &json!(["a", "c"])));
    site.assert_mirrored(&site);

    site.plant(|entries| {
        let replication::Entry { version, created, .. } = entries[0];
        let kind = replication::EntryKind::Marker;
        vec![Change::write(replication::Entry::new(
            "extra".parse().unwrap(),
            version,
            kind,
            created,
        ))]
    });
    assert_eq!(site.run("replication verify source").code, Some(1));
    site.wait_for_status("source", |status| status["paused"] == "diverged");
    assert_eq!(site.version_entries("replica").len(), 4);
    site.store.follow("replication_paused").run("replication resume").until_healthy();
    site.assert_mirrored(&site);
}

#[test]
fn failures_are_reported_and_block_no_other_name() {
    let scene = Scene::new();
    let site = Site::single(&scene);
    site.put("source", "kept", b"old");
    site.put("source", "removed", b"old");
    let wait_for_error = |words: &str| {
        site.wait_for_status("source", |status| {
            status["error"].as_str().is_some_and(|error| error.contains(words))
        });
    };
    write_key_file(&scene, "wrong");
    site.run("replication start source --to mirror/replica --wait 0s").ok();
    wait_for_error("SignatureDoesNotMatch");
    write_key_file(&scene, SECRET);
    wait_for_error("cairn replication accept");
    site.start_mirror(&site);
    site.assert_mirrored(&site);

    site.run("container set replica --quota 1000").ok();
    site.put("source", "kept", &seeded_bytes(1, 10 * STREAMED_BYTES));
    site.put("source", "batched", &[1; 2000]);
    site.put("source", "fits", b"new");
    site.run("object delete source removed").ok();
    let is_settled = |status: &serde_json::Value| status["queued"] == 0 && status["failed"] == 2;
    let stuck = site.wait_for_status("source", is_settled)["complete_up_to"].take();
    let found = ["kept", "fits", "removed"].map(|name| site.get("replica", name));
    assert_eq!(found, [Some(b"old".to_vec()), Some(b"new".to_vec()), None]);
    assert_eq!(site.run("replication verify source").code, Some(1));
    assert_eq!(site.wait_for_status("source", is_settled)["complete_up_to"], stuck);
    site.run("container unset replica --quota").ok();
    assert_eq!(site.run("replication verify source --json").json()["failed"], 0);
    site.assert_mirrored(&site);
}
