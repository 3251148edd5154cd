//! The client's provider against a server with rustls's own.

use super::*;
use crate::tls::{PublicKey, accept::server_config, client_config};
use std::{
    io::{Read, Write},
    net::Ipv4Addr,
};
use tokio_rustls::rustls::{
    CertificateError, ClientConnection, Connection, ContentType, ProtocolVersion, ServerConnection,
    crypto::cipher::{InboundOpaqueMessage, OutboundPlainMessage},
};

const SEED: [u8; 32] = [1; 32];
const HEADER_BYTES: usize = 5;
const MAX_CONTENT_BYTES: usize = 16 * 1024;

/// Takes the records that a side wants to send.
fn output(side: &mut Connection) -> Vec<u8> {
    let mut records = Vec::new();
    while side.wants_write() {
        side.write_tls(&mut records).unwrap();
    }
    records
}

/// Passes records to a side, and returns the data in them.
fn input(side: &mut Connection, mut records: &[u8]) -> Result<Vec<u8>, Error> {
    let mut data = Vec::new();
    while !records.is_empty() {
        side.read_tls(&mut records).unwrap();
        let mut part = vec![0; side.process_new_packets()?.plaintext_bytes_to_read()];
        side.reader().read_exact(&mut part).unwrap();
        data.extend(part);
    }
    Ok(data)
}

/// A client and a server after their handshake. The server presents the key of [`SEED`], and signs with `signer`.
fn connect(suite: SupportedCipherSuite, signer: [u8; 32]) -> Result<[Connection; 2], Error> {
    let key = PublicKey::of(&SEED);
    let provider = CryptoProvider { cipher_suites: vec![suite], ..for_clients() };
    let name = Ipv4Addr::UNSPECIFIED.into();
    let mut client = ClientConnection::new(client_config(provider, vec![key]), name)?.into();
    let mut server = ServerConnection::new(server_config(key, &signer)?)?.into();
    for _ in 0..2 {
        input(&mut server, &output(&mut client))?;
        input(&mut client, &output(&mut server))?;
    }
    assert!(!client.is_handshaking() && !server.is_handshaking());
    assert_eq!(server.negotiated_cipher_suite().unwrap().suite(), suite.suite());
    Ok([client, server])
}

fn assert_data_passes(from: &mut Connection, to: &mut Connection) {
    for length in [1, 1000, MAX_CONTENT_BYTES, 3 * MAX_CONTENT_BYTES + 1] {
        // It ends with a zero, which must not be taken for padding.
        let data = Vec::from_iter((0..length).rev().map(|index| index as u8));
        from.writer().write_all(&data).unwrap();
        assert!(input(to, &output(from)).unwrap() == data, "{length}");
    }
}

#[test]
fn both_ciphers_work_in_both_directions_before_and_after_a_key_update() {
    for suite in for_clients().cipher_suites {
        let [mut client, mut server] = connect(suite, SEED).unwrap();
        for _ in 0..2 {
            assert_data_passes(&mut client, &mut server);
            assert_data_passes(&mut server, &mut client);
            client.refresh_traffic_keys().unwrap();
            assert_data_passes(&mut client, &mut server);
            assert_data_passes(&mut server, &mut client);
            server.refresh_traffic_keys().unwrap();
            assert_data_passes(&mut server, &mut client);
        }
    }
}

#[test]
fn the_ciphers_and_their_limits_are_those_of_rustls() {
    let limits = |provider: CryptoProvider| {
        let suites = provider.cipher_suites.into_iter().map(|suite| suite.tls13().unwrap());
        Vec::from_iter(suites.map(|it| (it.common.suite, it.common.confidentiality_limit)))
    };
    assert_eq!(limits(for_clients()), limits(crate::tls::accept::provider()));
}

#[test]
fn a_changed_shortened_or_repeated_record_is_rejected() {
    let damages: [fn(&mut Vec<u8>); 4] = [
        |record| record[HEADER_BYTES] ^= 1,
        |record| *record.last_mut().unwrap() ^= 1,
        |record| {
            record.truncate(HEADER_BYTES + 15);
            record[HEADER_BYTES - 1] = 15;
        },
        |record| record.extend_from_within(..),
    ];
    for suite in for_clients().cipher_suites {
        for damage in damages {
            let [mut client, mut server] = connect(suite, SEED).unwrap();
            server.writer().write_all(b"data").unwrap();
            let mut record = output(&mut server);
            damage(&mut record);
            assert_eq!(input(&mut client, &record), Err(Error::DecryptError));
        }
    }
}

#[test]
fn a_record_with_too_much_content_is_rejected() {
    let cipher = CHACHA20_POLY1305.aead_alg;
    let (typ, version) = (ContentType::ApplicationData, ProtocolVersion::TLSv1_2);
    let content = vec![7; MAX_CONTENT_BYTES + 1];
    let plain = OutboundPlainMessage { typ, version, payload: content.as_slice().into() };
    let mut sealed = cipher.encrypter([1; 32].into(), [2; 12].into()).encrypt(plain, 0).unwrap();
    let record = InboundOpaqueMessage::new(typ, version, sealed.payload.as_mut());
    let opened = cipher.decrypter([1; 32].into(), [2; 12].into()).decrypt(record, 0);
    assert_eq!(opened.err(), Some(Error::PeerSentOversizedRecord));
}

#[test]
fn a_server_that_presents_the_trusted_key_but_signs_with_another_is_rejected() {
    let result = connect(for_clients().cipher_suites[0], [2; 32]);
    assert_eq!(result.err(), Some(CertificateError::BadSignature.into()));
}

#[test]
fn a_key_share_of_zeros_or_of_the_wrong_length_is_rejected() {
    for share in [&[0; 32][..], &[9; 31], &[9; 33], &[]] {
        let result = X25519.start().unwrap().complete(share);
        assert_eq!(result.err(), Some(PeerMisbehaved::InvalidKeyShare.into()));
    }
}
