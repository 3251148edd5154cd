//! An object whose chunk map is too large for a single message or command.

use crate::harness::volumes_of;
use crate::harness::{
    Scene, Store, chunk_files, eventually, names, seeded_bytes, server_arguments_with,
};
use client::Source;
use std::time::Duration;

const METACHUNKS: usize = 10_000;
/// Bytes of a metachunk of the policy SHORT.
const METACHUNK: usize = 64 * 1024;
/// The last metachunk is not full.
const SIZE: usize = METACHUNKS * METACHUNK - 1000;
const TIMEOUT: Duration = Duration::from_secs(60);

const CONFIG: &str = r#"
[metadata]
partitions = 1
delete_grace = "1s"

[[policy]]
name = "SHORT"
method = "plain/nb_copy=1"
chunk_blocks = 1
"#;

#[test]
fn object_with_ten_thousand_metachunks_is_read_truncated_and_deleted() {
    let scene = Scene::heavy();
    let data = scene.path("data");
    let mut server = scene.daemon("server", &server_arguments_with(&scene, &data, CONFIG));
    let ready = server.ready();
    let store = Store { credentials: ready["credentials"].as_str().unwrap().into() };
    let volumes = volumes_of(&ready);
    let chunks = || volumes.iter().map(|v| chunk_files(v).len()).sum::<usize>();
    let client = store.client(TIMEOUT);
    let (account, container, object) = names("long", "tables");

    // Every metachunk begins with its number, so data from the wrong offset is detected.
    let noise = seeded_bytes(1, METACHUNK);
    let expected = |first: usize, bytes: usize| -> Vec<u8> {
        let expected_bytes = (first..first + bytes).map(|at| match at % METACHUNK {
            within @ 0..8 => ((at / METACHUNK) as u64).to_le_bytes()[within],
            within => noise[within],
        });
        expected_bytes.collect()
    };
    let pieces = (0..METACHUNKS).map({
        let noise = noise.clone();
        move |number| {
            let mut piece = noise.clone();
            piece[..8].copy_from_slice(&(number as u64).to_le_bytes());
            piece.truncate((SIZE - number * METACHUNK).min(METACHUNK));
            Ok::<_, std::io::Error>(piece.into())
        }
    });
    let source = Source::stream(futures::stream::iter(pieces)).sized(SIZE as u64);
    let put = client.put_object(&account, &container, &object, source);
    let stored = scene.run(put.policy("SHORT".parse().unwrap())).unwrap();
    assert_eq!(stored.total, SIZE as u64);
    assert_eq!(chunks(), METACHUNKS);

    let object_info = scene.run(client.show_object(&account, &container, &object)).unwrap();
    assert_eq!(object_info.entry.size, SIZE as u64);
    let located = scene.run(client.locate_object(&account, &container, &object)).unwrap();
    assert_eq!(located.chunks.len(), METACHUNKS);
    let read = |first: usize, bytes: usize| {
        let get = client.get_object(&account, &container, &object);
        let range = first as u64..=(first + bytes - 1) as u64;
        scene.run(async { get.range(range).await.unwrap().bytes().await.unwrap() })
    };
    for first in [0, SIZE / 2, SIZE - 70_000] {
        assert!(read(first, 70_000) == expected(first, 70_000), "from {first}");
    }

    // Truncate within a metachunk on one of the last pages of the chunk map.
    let new_size = (METACHUNKS - 300) * METACHUNK + 17;
    scene.run(client.truncate_object(&account, &container, &object, new_size as u64)).unwrap();
    assert!(
        read(new_size - 70_000, 70_000) == expected(new_size - 70_000, 70_000),
        "before the cut"
    );
    let remaining_chunks = new_size.div_ceil(METACHUNK);
    eventually("the truncated chunks are deleted", TIMEOUT, || {
        let count = chunks();
        (count <= remaining_chunks).then(|| assert_eq!(count, remaining_chunks))
    });

    scene.run(client.delete_object(&account, &container, &object)).unwrap();
    eventually("the object's chunks are deleted", TIMEOUT, || (chunks() == 0).then_some(()));
    assert_eq!(server.stop().code(), Some(0));
}
