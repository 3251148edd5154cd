//! A minimal HTTP/1.1 client that sends arbitrary bytes.

use crate::harness::unless_timed_out;
use std::{
    io::{ErrorKind, Read, Write},
    net::{Shutdown, TcpStream},
    sync::Arc,
    time::Duration,
};
use tokio_rustls::rustls::{self, ClientConnection, StreamOwned, pki_types::ServerName};

/// Timeout of each read and write on the socket.
const SOCKET_TIMEOUT: Duration = Duration::from_secs(30);

/// Maximum size of a response head.
const MAX_HEAD_BYTES: usize = 64 * 1024;

trait ByteStream: Read + Write + Send {}
impl<T: Read + Write + Send> ByteStream for T {}

/// A connection to the gateway.
pub struct RawConnection {
    stream: Box<dyn ByteStream>,
    tcp: TcpStream,
    /// Bytes that were received and not parsed yet.
    received: Vec<u8>,
}

/// An HTTP response.
#[derive(Debug)]
pub struct RawResponse {
    pub status: u16,
    /// Names in lower case.
    pub headers: Vec<(String, String)>,
    pub body: Vec<u8>,
}

impl RawResponse {
    /// The value of a header.
    pub fn header(&self, name: &str) -> Option<&str> {
        self.headers.iter().find(|(n, _)| n == name).map(|(_, value)| value.as_str())
    }
}

fn tcp(address: &str) -> std::io::Result<TcpStream> {
    let stream = TcpStream::connect(address)?;
    stream.set_nodelay(true)?;
    stream.set_read_timeout(Some(SOCKET_TIMEOUT))?;
    stream.set_write_timeout(Some(SOCKET_TIMEOUT))?;
    Ok(stream)
}

impl RawConnection {
    /// Connects.
    #[track_caller]
    pub fn connect(address: &str) -> Self {
        Self::try_connect(address).unwrap()
    }

    /// Connects, or returns the error.
    pub fn try_connect(address: &str) -> std::io::Result<Self> {
        let tcp = tcp(address)?;
        Ok(Self { stream: Box::new(tcp.try_clone()?), tcp, received: Vec::new() })
    }

    /// Connects over TLS. The server needs a trusted certificate for 127.0.0.1.
    #[track_caller]
    pub fn connect_tls(address: &str, config: Arc<rustls::ClientConfig>) -> Self {
        let tcp = tcp(address).unwrap();
        let name = ServerName::try_from("127.0.0.1").unwrap();
        let session = ClientConnection::new(config, name).unwrap();
        let stream = StreamOwned::new(session, tcp.try_clone().unwrap());
        Self { stream: Box::new(stream), tcp, received: Vec::new() }
    }

    /// Sends bytes. Ignores a closed connection, because the server may close it on malformed input.
    #[track_caller]
    pub fn send(&mut self, bytes: impl AsRef<[u8]>) {
        if let Err(error) = self.try_send(bytes) {
            let closed_kinds = [ErrorKind::BrokenPipe, ErrorKind::ConnectionReset];
            assert!(closed_kinds.contains(&error.kind()), "{error}");
        }
    }

    /// Sends bytes, or returns the error, unless that is a timeout.
    #[track_caller]
    pub fn try_send(&mut self, bytes: impl AsRef<[u8]>) -> std::io::Result<()> {
        let sent = self.stream.write_all(bytes.as_ref()).and_then(|()| self.stream.flush());
        unless_timed_out(SOCKET_TIMEOUT, "the server reads the request", sent)
    }

    /// Returns the bare socket, which needs one file descriptor instead of two.
    pub fn into_socket(self) -> TcpStream {
        self.tcp
    }

    /// Closes the sending half of the connection.
    pub fn shutdown_write(&self) {
        // This fails if the server has already closed the connection.
        let _ = self.tcp.shutdown(Shutdown::Write);
    }

    /// Receives more bytes. Returns `None` once the server has closed or reset the connection.
    #[track_caller]
    fn receive_more(&mut self) -> Option<()> {
        let mut bytes = [0; 64 * 1024];
        match unless_timed_out(SOCKET_TIMEOUT, "the server responds", self.stream.read(&mut bytes))
        {
            Ok(0) | Err(_) => None,
            Ok(count) => {
                self.received.extend_from_slice(&bytes[..count]);
                Some(())
            }
        }
    }

    /// Reads the next response.
    #[track_caller]
    pub fn read_response(&mut self) -> RawResponse {
        self.read_response_or_eof().expect("the connection was closed without a response")
    }

    /// Reads the next response. Returns `None` if the connection is closed before it is complete.
    #[track_caller]
    pub fn read_response_or_eof(&mut self) -> Option<RawResponse> {
        loop {
            let (status, headers) = self.read_response_head()?;
            // Skip `100 Continue`.
            if status >= 200 {
                let body = self.body(status, &headers)?;
                return Some(RawResponse { status, headers, body });
            }
        }
    }

    /// Sends a request whose response has no body, and returns the status.
    #[track_caller]
    pub fn send_for_status(&mut self, request: impl AsRef<[u8]>) -> u16 {
        self.send(request);
        self.read_response_head().expect("the connection was closed without a response").0
    }

    /// Reads the next response if its first byte has already arrived.
    pub fn try_read_response(&mut self) -> Option<RawResponse> {
        self.tcp.set_nonblocking(true).unwrap();
        let peeked = self.tcp.peek(&mut [0]);
        self.tcp.set_nonblocking(false).unwrap();
        peeked.is_ok_and(|count| count > 0).then(|| self.read_response())
    }

    /// Reads the status and headers of the next response, which may be `100 Continue`.
    #[track_caller]
    pub fn read_response_head(&mut self) -> Option<(u16, Vec<(String, String)>)> {
        let end = loop {
            if let Some(at) = self.received.windows(4).position(|bytes| bytes == b"\r\n\r\n") {
                break at + 4;
            }
            assert!(self.received.len() <= MAX_HEAD_BYTES, "the response head is too long");
            self.receive_more()?;
        };
        let head: Vec<u8> = self.received.drain(..end).collect();
        let head = String::from_utf8_lossy(&head).into_owned();
        let mut lines = head.trim_end().lines();
        let status = lines.next().unwrap().split(' ').nth(1).unwrap().parse().unwrap();
        let header = |line: &str| {
            let (name, value) = line.split_once(':').unwrap();
            (name.to_ascii_lowercase(), value.trim().to_owned())
        };
        Some((status, lines.map(header).collect()))
    }

    fn body(&mut self, status: u16, headers: &[(String, String)]) -> Option<Vec<u8>> {
        let header = |name| headers.iter().find(|(n, _)| n == name).map(|(_, value)| value);
        if status == 204 || status == 304 {
            return Some(Vec::new());
        }
        assert_eq!(header("transfer-encoding"), None, "responses have a Content-Length");
        let length: usize = header("content-length").map_or(0, |length| length.parse().unwrap());
        while self.received.len() < length {
            self.receive_more()?;
        }
        Some(self.split_off_front(length))
    }

    /// Reads `count` bytes of a response body.
    #[track_caller]
    pub fn read_body_bytes(&mut self, count: usize) -> Vec<u8> {
        while self.received.len() < count {
            self.receive_more().expect("the connection was closed within a response");
        }
        self.split_off_front(count)
    }

    fn split_off_front(&mut self, count: usize) -> Vec<u8> {
        let rest = self.received.split_off(count);
        std::mem::replace(&mut self.received, rest)
    }

    /// Reads until the server closes the connection.
    #[track_caller]
    pub fn read_until_closed(&mut self) -> Vec<u8> {
        while self.receive_more().is_some() {}
        std::mem::take(&mut self.received)
    }
}
