//! A mirror whose other site is more than one release behind.

use super::Site;
use crate::harness::Scene;
use ::replication::{
    ERROR_HEADER, Error, ErrorKind, Open,
    wire::{self, Call, Reply, Request},
};
use http::Method;
use model::{Checkpoints, JobId, Peer, Versioning};
use parking_lot::Mutex;
use provider::api::ApiRequest;
use std::{io, sync::Arc};
use tokio::{
    io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader},
    net::{TcpListener, TcpStream},
};

/// The calls that the mock has rejected.
type Rejected = Arc<Mutex<Vec<Request>>>;

/// Starts a mock of a replica that opens sessions, and rejects all later calls. Returns its address.
fn start_old_replica(scene: &Scene, rejected: Rejected) -> String {
    let address = scene.free_address();
    let listener = scene.run(TcpListener::bind(&address)).unwrap();
    scene.runtime().spawn(async move {
        while let Ok((caller, _)) = listener.accept().await {
            tokio::spawn(answer(BufReader::new(caller), rejected.clone()));
        }
    });
    address
}

async fn answer(mut caller: BufReader<TcpStream>, rejected: Rejected) -> io::Result<()> {
    loop {
        let reply = match read_request(&mut caller).await? {
            Request::Probe => Some(Reply::Done),
            Request::Open(_) => Some(Reply::Opened {
                session: JobId([1; JobId::LEN]),
                replica: Peer::named(b"replica"),
                complete_up_to: None,
                checkpoints: Checkpoints::default(),
            }),
            Request::InSession(_, Call::Leader) => Some(Reply::Leader(1)),
            request => {
                rejected.lock().push(request);
                None
            }
        };
        let (status, body) = match reply {
            Some(reply) => ("200 OK".to_owned(), wire::frame(&reply)),
            None => (
                format!("400 Bad Request\r\n{ERROR_HEADER}: {}", ErrorKind::Rejected as u8),
                b"<Error><Code>InvalidRequest</Code><Message>unknown</Message></Error>".to_vec(),
            ),
        };
        let head = format!("HTTP/1.1 {status}\r\ncontent-length: {}\r\n\r\n", body.len());
        caller.write_all(&[head.as_bytes(), &body].concat()).await?;
    }
}

async fn read_request(caller: &mut BufReader<TcpStream>) -> io::Result<Request> {
    let mut line = String::new();
    while line != "\r\n" {
        line.clear();
        if caller.read_line(&mut line).await? == 0 {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
    }
    let mut prefix = [0; wire::PREFIX_BYTES];
    caller.read_exact(&mut prefix).await?;
    let mut rest = vec![0; wire::rest_length(&prefix).unwrap()];
    caller.read_exact(&mut rest).await?;
    Ok(wire::decode_rest(&rest).unwrap())
}

#[test]
fn a_replica_that_is_two_releases_behind_gets_no_settings_and_no_objects() {
    let scene = Scene::new();
    let rejected = Rejected::default();
    let replica = start_old_replica(&scene, rejected.clone());
    let source = Site::start(&scene, "a", &scene.free_address(), &replica);
    source.put("photos", "cat", b"bytes");

    // The rule stays, although the command fails.
    source.run("replication start photos --to mirror/photos");
    let status = source.wait_for_status("photos", |status| {
        status.to_string().contains("more than one release behind")
    });
    assert!(status.to_string().contains("cairn cluster upgrade"), "{status}");
    for request in rejected.lock().iter() {
        assert!(matches!(request, Request::InSession(_, Call::LostHistory(_))), "{request:?}");
    }
}

#[test]
fn a_replica_rejects_the_progress_of_an_old_source() {
    let scene = Scene::new();
    let site = Site::single(&scene);
    site.run("replication accept photos --user default:mirror").ok();
    let send = |message: Request| {
        let request = ApiRequest::object(Method::POST, "photos", "").query("cairn-replica", "old");
        scene.run(site.s3().send(request.bytes(wire::frame(&message))))
    };
    let source = Peer::named(b"source");
    let open = Open { source, discard: false, versioning: Versioning::Unlimited, lock: None };
    let frame = scene.run(send(Request::Open(open)).unwrap().collect(1 << 20)).unwrap();
    let Ok(Reply::Opened { session, .. }) = wire::decode_rest(&frame[wire::PREFIX_BYTES..]) else {
        panic!("no session was opened");
    };

    let progress = Call::Progress { complete_up_to: None, checkpoint: 1 };
    let error = Error::from(send(Request::InSession(session, progress)).err().unwrap());
    assert_eq!(error.kind, ErrorKind::Rejected);
    assert!(error.message.contains("more than one release behind"), "{error}");
}
