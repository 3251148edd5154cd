//! Ports that belong to one test while nothing listens on them.

use parking_lot::Mutex;
use std::{io, net::SocketAddr};
use tokio::net::TcpSocket;

/// Reserved ports, each held by a socket that is bound and does not listen.
///
/// Linux gives such a port neither to a listener on port 0 nor to an outgoing connection, so no concurrent test gets
/// it. Connections to the port are refused. A daemon that is given the port explicitly can still listen there, because
/// the daemon and this socket both set `SO_REUSEADDR`.
#[derive(Default)]
pub struct Ports(Mutex<Vec<TcpSocket>>);

impl Ports {
    /// Reserves the port of `address`, or any port if that is 0.
    pub fn reserve(&self, address: SocketAddr) -> io::Result<SocketAddr> {
        let socket = TcpSocket::new_v4()?;
        socket.set_reuseaddr(true)?;
        socket.bind(address)?;
        let bound = socket.local_addr()?;
        self.0.lock().push(socket);
        Ok(bound)
    }
}
