//! Raw HTTP, for health checks, metrics and malformed requests.

use super::wait::unless_timed_out;
use std::{
    io::{Read, Write},
    net::TcpStream,
    time::Duration,
};

const TIMEOUT: Duration = Duration::from_secs(20);

/// Sends bytes, closes the sending half, and reads until the server closes the connection.
#[track_caller]
pub fn exchange(address: &str, bytes: &[u8]) -> Vec<u8> {
    let mut stream = TcpStream::connect(address).unwrap();
    stream.set_read_timeout(Some(TIMEOUT)).unwrap();
    stream.set_write_timeout(Some(TIMEOUT)).unwrap();
    // The server may close the connection early on malformed input.
    let _ = stream.write_all(bytes);
    let _ = stream.shutdown(std::net::Shutdown::Write);
    let mut response = Vec::new();
    let _ = unless_timed_out(
        TIMEOUT,
        "the server closes the connection",
        stream.read_to_end(&mut response),
    );
    response
}

/// Sends a request with `Connection: close`, and returns the whole response.
#[track_caller]
pub fn request(address: &str, bytes: &[u8]) -> Vec<u8> {
    let mut stream = TcpStream::connect(address).unwrap();
    stream.set_read_timeout(Some(TIMEOUT)).unwrap();
    stream.write_all(bytes).unwrap();
    let mut response = Vec::new();
    unless_timed_out(TIMEOUT, "the server responds", stream.read_to_end(&mut response)).unwrap();
    response
}

/// The status and the body of a GET.
#[track_caller]
pub fn get(address: &str, path: &str) -> (u16, String) {
    let head = format!("GET {path} HTTP/1.1\r\nhost: {address}\r\nconnection: close\r\n\r\n");
    let response = String::from_utf8(request(address, head.as_bytes())).unwrap();
    let (head, body) = response.split_once("\r\n\r\n").unwrap();
    let status = head.split(' ').nth(1).unwrap().parse().unwrap();
    (status, body.to_owned())
}
