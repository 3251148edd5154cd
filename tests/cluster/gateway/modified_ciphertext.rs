//! A gateway sends no byte of an encrypted segment that was modified.

use super::{RawConnection, TestGateway};
use crate::harness::{Scene, seeded_bytes};
use cipher::{HEADER_BYTES, SEGMENT_BYTES};
use client::types::Protection;
use std::time::Duration;

#[test]
fn a_download_ends_before_a_modified_segment_with_valid_checksums() {
    let scene = Scene::new();
    let gateway = TestGateway::start(&scene, &[]);
    let client = gateway.store.client(Duration::from_secs(60));
    let bucket = client.container(&"front".parse().unwrap(), &"c".parse().unwrap());
    let (name, clear) = ("o".parse().unwrap(), seeded_bytes(1, 8 * SEGMENT_BYTES));
    scene.run(bucket.put_object(&name, clear.clone()).encrypt()).unwrap();
    assert!(gateway.send("GET", "c/o", "", b"").body == clear);

    let download = scene.run(bucket.get_object(&name).cipher_text()).unwrap();
    let protection =
        Protection { encryption: download.object().encryption.clone(), ..Protection::default() };
    let good = scene.run(download.bytes()).unwrap().to_vec();
    let start = |segment| HEADER_BYTES + segment * (SEGMENT_BYTES + 16);
    let [mut flipped, mut swapped, mut cut] = [good.clone(), good.clone(), good];
    flipped[start(5)] ^= 1;
    swapped[start(5)..start(7)].rotate_left(SEGMENT_BYTES + 16);
    cut.truncate(start(6));
    for bytes in [flipped, swapped, cut] {
        scene.run(bucket.put_object(&name, bytes).protection(protection.clone())).unwrap();
        let mut connection = RawConnection::connect(&gateway.address);
        connection.send(gateway.request("GET", "c/o", "connection: close\r\n", b""));
        match connection.read_response_head() {
            Some((200, _)) => {
                assert!(clear[..5 * SEGMENT_BYTES].starts_with(&connection.read_until_closed()))
            }
            other => assert!(other.is_none_or(|(status, _)| status >= 500)),
        }
    }
}
