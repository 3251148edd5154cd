//! HTTPS, and reloading the certificate.

use super::{RawConnection, TIMEOUT, TestGateway, log_in};
use crate::harness::{DaemonId, Scene, TestCluster, eventually, server_arguments};
use rustix::process::Signal;
use std::{
    path::Path,
    process::Command,
    sync::Arc,
    time::{Duration, Instant},
};
use tokio_rustls::rustls::{
    self, ClientConfig, RootCertStore, SupportedProtocolVersion,
    crypto::ring,
    pki_types::{CertificateDer, pem::PemObject},
};

/// A client that trusts these certificates, and speaks these versions of TLS.
fn client_config(
    roots: &RootCertStore,
    versions: &[&'static SupportedProtocolVersion],
) -> Arc<ClientConfig> {
    #[expect(deprecated, reason = "the provider that the gateway has")]
    let provider = Arc::new(ring::default_provider());
    let builder = ClientConfig::builder_with_provider(provider);
    let builder = builder.with_protocol_versions(versions).unwrap();
    Arc::new(builder.with_root_certificates(roots.clone()).with_no_client_auth())
}

/// Writes a new certificate and its key.
fn issue_certificate(cert: &Path, key: &Path) {
    let output = Command::new("openssl")
        .args(["req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:prime256v1"])
        .args(["-nodes", "-days", "2", "-subj", "/CN=cairn"])
        .args(["-addext", "subjectAltName=IP:127.0.0.1"])
        .args(["-addext", "basicConstraints=critical,CA:FALSE"])
        .arg("-keyout")
        .arg(key)
        .arg("-out")
        .arg(cert)
        .output()
        .expect("openssl makes certificates: install it");
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
}

/// Writes a copy of a certificate with past dates. That invalidates its signature, which only clients check.
fn write_expired(certificate: &[u8], path: &Path) {
    let mut der = certificate.to_vec();
    // The validity is a sequence of two times, each with a tag, a length and 13 characters.
    let at = der.windows(4).position(|bytes| bytes == [0x30, 0x1e, 0x17, 0x0d]).unwrap();
    der[at + 4..at + 10].copy_from_slice(b"010101");
    der[at + 19..at + 25].copy_from_slice(b"020101");
    let binary = path.with_extension("der");
    std::fs::write(&binary, der).unwrap();
    let mut convert = Command::new("openssl");
    convert.args(["x509", "-inform", "der", "-in"]).arg(binary).arg("-out").arg(path);
    assert!(convert.status().unwrap().success());
}

#[test]
fn reload_accepts_a_renewed_certificate_and_rejects_a_bad_one() {
    let scene = Scene::new();
    let mut cluster = TestCluster::start(&scene, 1, &[1]);
    let (cert, key) = (scene.path("cert.pem"), scene.path("key.pem"));
    issue_certificate(&cert, &key);
    let line = format!(
        "gateway --meta {} --secret {} --listen 127.0.0.1:0 --admin-listen 127.0.0.1:0 --tls-cert {} --tls-key {}",
        cluster.address(DaemonId::Meta(0)),
        scene.path("secret").display(),
        cert.display(),
        key.display()
    );
    let mut gateway = scene.daemon("gateway", &Vec::from_iter(line.split(' ').map(str::to_owned)));
    let address = gateway.ready()["swift"].as_str().unwrap().replace("https://", "");
    let reload_until = |words: &str| {
        gateway.signal(Signal::USR1);
        eventually(words, TIMEOUT, || gateway.log().contains(words).then_some(()));
    };
    let assert_presents = |certificate: &CertificateDer<'static>| {
        let mut roots = RootCertStore::empty();
        roots.add(certificate.clone()).unwrap();
        let mut connection =
            RawConnection::connect_tls(&address, client_config(&roots, rustls::ALL_VERSIONS));
        connection.send("GET /healthcheck HTTP/1.1\r\nhost: x\r\n\r\n");
        assert_eq!(connection.read_response().status, 200);
    };
    cluster.daemon(DaemonId::Meta(0)).signal(Signal::USR1);

    let old = CertificateDer::from_pem_file(&cert).unwrap();
    issue_certificate(&cert, &scene.path("new-key.pem"));
    reload_until("do not match");
    assert_presents(&old);
    std::fs::rename(scene.path("new-key.pem"), &key).unwrap();
    reload_until("loaded the renewed TLS certificate");
    let renewed = CertificateDer::from_pem_file(&cert).unwrap();
    assert_presents(&renewed);
    assert!(cluster.daemon(DaemonId::Meta(0)).is_running());

    write_expired(&renewed, &cert);
    reload_until("expired at 2002-01-01");
    assert_presents(&renewed);
    let mut second = scene.daemon("second", &Vec::from_iter(line.split(' ').map(str::to_owned)));
    second.ready();
    let words = "clients will reject the current TLS certificate";
    eventually(words, TIMEOUT, || second.log().contains(words).then_some(()));
}

#[test]
fn tls_listener_serves_only_tls_clients() {
    let scene = Scene::new();
    let (cert, key) = (scene.path("cert.pem"), scene.path("key.pem"));
    issue_certificate(&cert, &key);
    let mut arguments = server_arguments(&scene, &scene.path("data"));
    for (flag, value) in [
        ("--idle-timeout", "2s".to_owned()),
        ("--tls-cert", cert.display().to_string()),
        ("--tls-key", key.display().to_string()),
    ] {
        arguments.extend([flag.to_owned(), value]);
    }
    let mut server = scene.daemon("server", &arguments);
    let ready = server.ready();
    let address = ready["swift"].as_str().unwrap().strip_prefix("https://").unwrap().to_owned();
    let store = TestGateway::store(&ready);
    let user =
        "user create --create-account --account front --user tester --key testing --role admin";
    store.cli(&user.split(' ').collect::<Vec<_>>()).ok();

    let mut roots = RootCertStore::empty();
    roots.add(CertificateDer::from_pem_file(&cert).unwrap()).unwrap();
    let large = crate::harness::seeded_bytes(4, 5_000_000);
    let (token, admin, volumes) = (String::new(), String::new(), Vec::new());
    let mut gateway =
        TestGateway { server, address: address.clone(), admin, token, volumes, store };
    for version in [&rustls::version::TLS12, &rustls::version::TLS13] {
        let mut connection =
            RawConnection::connect_tls(&address, client_config(&roots, &[version]));
        gateway.token = log_in(&mut connection);
        for (method, path, body, status) in
            [("PUT", "c", &[][..], 201), ("PUT", "c/o", &large, 201), ("GET", "c/o", &[], 200)]
        {
            connection.send(gateway.request(method, path, "", body));
            let reply = connection.read_response();
            // In the second round, the container already exists.
            assert!(reply.status == status || (path, reply.status) == ("c", 202), "{reply:?}");
            if method == "GET" {
                assert!(reply.body == large);
            }
        }
        // A request that the HTTP parser rejects, from a client that reads only after sending the whole body.
        let length = format!("content-length: {}\r\n", large.len());
        connection.try_send(gateway.request_head("PUT", "c/a<b", &length)).unwrap();
        connection.try_send(&large).unwrap();
        assert_eq!(connection.read_response().status, 400);
    }

    // A client that sends plain HTTP or never finishes the handshake is disconnected without a response.
    let started = Instant::now();
    let mut plain = RawConnection::connect(&address);
    plain.send("GET /healthcheck HTTP/1.1\r\nhost: x\r\n\r\n");
    let response = plain.read_until_closed();
    assert!(!response.starts_with(b"HTTP"), "{response:?}");
    let mut silent = RawConnection::connect(&address);
    let mut half_handshake = RawConnection::connect(&address);
    half_handshake.send([0x16, 0x03, 0x01, 0x02, 0x00, 0x01]);
    assert_eq!(
        (silent.read_until_closed(), half_handshake.read_until_closed()),
        (Vec::new(), Vec::new())
    );
    let waited = started.elapsed();
    assert!(waited >= Duration::from_millis(1500), "{waited:?}");

    let mut new_connection =
        RawConnection::connect_tls(&address, client_config(&roots, rustls::ALL_VERSIONS));
    log_in(&mut new_connection);
    assert!(!gateway.server.log().contains("panicked"));
}
