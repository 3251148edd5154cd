//! Encrypted objects that were written after the backup.

use crate::harness::{CHUNKED_BYTES, Scene, Store, names, seeded_bytes, server_arguments_with};
use client::{
    KeyId, WrappingKey,
    types::{Encryption, KeyHolder, Protection, Sealed},
};
use serde_json::{Value, json};

#[test]
fn lost_metadata_is_reported_and_recovery_salvages_what_a_key_opens() {
    let scene = Scene::new();
    let (data, address) = (scene.path("data"), scene.free_address());
    let mut arguments = server_arguments_with(&scene, &data, super::CONFIG);
    // Replace the value of `--listen`, so that the address stays the same across restarts.
    arguments[4].clone_from(&address);
    let mut server = scene.daemon("server", &arguments);
    let store = Store { credentials: server.ready()["credentials"].as_str().unwrap().into() };
    let path = |name: &str| scene.path(name).display().to_string();
    let run = |line: String| store.cli(&line.split(' ').collect::<Vec<_>>());
    let mut operator = super::ManualRunner::new(&scene, &store.credentials);
    operator.substitute("/var/lib/cairn", data.display());
    operator.substitute("node1:7800", &address);
    let clear = seeded_bytes(3, CHUNKED_BYTES);
    std::fs::write(scene.path("chunks"), &clear).unwrap();
    std::fs::write(scene.path("packed"), &clear[..20]).unwrap();
    run(format!("object put --create-bucket c before {} --encrypt", path("chunks"))).ok();
    operator.run("cairn backup /backups/cairn.backup").ok();

    let client = store.client(super::TIMEOUT);
    let encryption = Encryption { by: KeyHolder::Customer, key: Sealed(vec![0; 60]) };
    let sealed = Protection { encryption: Some(encryption), ..Protection::default() };
    for (kind, protection) in [("plain", Protection::default()), ("sealed", sealed)] {
        for (layout, size) in [("packed", 20), ("chunks", CHUNKED_BYTES)] {
            let (account, container, object) = names("c", &format!("{kind}-{layout}"));
            let put = client.put_object(&account, &container, &object, seeded_bytes(1, size));
            scene.run(put.protection(protection.clone()).autocreate(true)).unwrap();
        }
        let (account, container, object) = names("c", &format!("{kind}-parts"));
        let create = client.create_upload(&account, &container, &object).protection(protection);
        let id = scene.run(create).unwrap();
        let upload = scene.run(client.list_parts(&account, &container, &object, id, 0, 1));
        let upload = upload.unwrap().upload;
        for number in [1, 2] {
            let part = client.put_part(&account, &container, &upload, number, seeded_bytes(2, 100));
            scene.run(part).unwrap();
        }
    }
    run("kms create default:newer".into()).ok();
    run(format!("object put c cluster-packed {} --encrypt", path("packed"))).ok();
    run(format!("object put c cluster-chunks {} --kms-key newer", path("chunks"))).ok();
    let customer = WrappingKey::new(KeyId::Customer, [1; 32]);
    scene.run(write_with_keys(&client, &customer, &clear)).unwrap();
    store.wait_until_packed();
    server.kill();
    std::fs::remove_dir_all(data.join("meta")).unwrap();

    let log = scene.daemon("server", &arguments).try_ready().unwrap_err().log;
    assert!(log.contains("cairn restore") && log.contains("backup files"), "{log}");
    let restore = operator
        .run("cairn restore /backups/cairn.backup --data /var/lib/cairn/meta --address node1:7800");
    assert!(
        restore.code == Some(0) && restore.stderr.contains("cairn apply"),
        "{}",
        restore.stderr
    );
    let mut server = scene.daemon("server", &arguments);
    server.ready();
    run("recovery show --wait 1m".into()).ok();
    let claim = run(format!("recovery claim found --secret-file {} --json", path("data/secret")));
    assert_eq!(claim.code, Some(1), "{}", claim.stderr);
    assert!(claim.stderr.contains("encrypted objects cannot be recovered"), "{}", claim.stderr);
    let claimed: Value = serde_json::from_slice(&claim.stdout).unwrap();
    assert_eq!([&claimed["account"], &claimed["container"]], ["default", "found"]);
    assert_eq!(claimed["unverified"], json!([]));
    assert_eq!([&claimed["objects"], &claimed["unknown_completion"]], [6, 3], "{claimed}");
    let copies = run("object list found --json".into()).lines();
    assert_eq!(copies.len(), 8);
    assert!(copies.iter().all(|entry| !entry["name"].as_str().unwrap().contains("/sealed-")));
    assert!(claimed["incomplete"].as_u64().unwrap() >= 1, "{claimed}");
    let lost = claimed["encrypted"].as_array().unwrap();
    assert!(lost.iter().all(|name| name.as_str().unwrap().contains("/sealed-")), "{claimed}");
    assert!(run("object get c before -".into()).stdout == clear);
    // The backup lacks the KMS key of one object.
    let stand_in = claimed["stand_in_keys"][0].as_str().unwrap();
    assert!(
        run("object get found default/c/cluster-chunks -".into()).stderr.contains("is disabled")
    );
    run(format!("kms enable {stand_in}")).ok();
    for (layout, size, kind) in [
        ("packed", 20, "SSE-S3"),
        ("chunks", CHUNKED_BYTES, "SSE-KMS"),
        ("parts", CHUNKED_BYTES, "SSE-S3"),
    ] {
        let copy = format!("found default/c/cluster-{layout}");
        assert!(run(format!("object get {copy} -")).stdout == clear[..size], "{layout}");
        let shown = run(format!("object show {copy} --json")).lines();
        assert_eq!(shown[0]["encryption"]["kind"], kind);
        assert_eq!(shown[0]["encryption"]["cipher"], "AES-256-GCM");
    }
    let client = store.client(super::TIMEOUT);
    for name in ["default/c/customer-chunks", "default/c/customer-parts"] {
        assert!(claimed["sealed"].as_array().unwrap().contains(&json!(name)), "{claimed}");
        let (account, container, object) = names("found", name);
        let opened = scene.run(client.get_object(&account, &container, &object).open()).unwrap();
        let key = customer.open(opened.object().encryption.as_ref().unwrap()).unwrap();
        assert!(
            scene.run(opened.with_key(key).read(std::iter::once(0..)).unwrap().bytes()).unwrap()
                == clear
        );
    }
    for layout in ["packed", "chunks", "parts"] {
        let name = json!(format!("default/c/sealed-{layout}"));
        assert!(claimed["encrypted"].as_array().unwrap().contains(&name), "{claimed}");
    }
}

/// Writes what the command line cannot: parts, SSE-C, and an upload that ended between two segments.
async fn write_with_keys(
    client: &client::Client,
    customer: &WrappingKey,
    clear: &[u8],
) -> Result<(), client::Error> {
    let with = |encryption| Protection { encryption, ..Protection::default() };
    let (account, container, object) = &names("c", "customer-chunks");
    client
        .put_object(account, container, object, clear.to_vec())
        .encrypt_with(customer.clone())
        .await?;
    for (name, key) in
        [("cluster-parts", None), ("customer-parts", Some(customer.generate([2; 44])))]
    {
        let object = &name.parse()?;
        let create = client.create_upload(account, container, object);
        let id = match &key {
            Some(key) => create.protection(with(Some(key.sealed().clone()))).await?,
            None => create.encrypt().await?,
        };
        let upload = client.list_parts(account, container, object, id, 0, 0).await?.upload;
        for (number, bytes) in [(1, &clear[..70_000]), (2, &clear[70_000..])] {
            let put = client.put_part(account, container, &upload, number, bytes.to_vec());
            key.iter().cloned().fold(put, client::requests::PutPart::encrypt_with).await?;
        }
    }
    let whole = client.get_object(account, container, &"before".parse()?).cipher_text().await?;
    let protection = with(whole.object().encryption.clone());
    let cut = whole.bytes().await?.slice(..cipher::stored_size(64 << 10) as usize);
    client
        .put_object(account, container, &"cut".parse()?, cut)
        .protection(protection)
        .await
        .map(drop)
}
