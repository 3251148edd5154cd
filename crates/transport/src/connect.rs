//! Connectors, which open connections over TCP or within the process.

use crate::{App, BoxIo};
use futures::{FutureExt, future::BoxFuture};
use std::{collections::BTreeMap, io, sync::Arc, time::Duration};

/// Opens connections to addresses of the form `host:port`.
pub trait Connect: Send + Sync + 'static {
    /// Opens a connection to `address`.
    fn connect(&self, address: &str) -> BoxFuture<'static, io::Result<BoxIo>>;

    /// The in-process server for `address`, if any. Callers send it gRPC and chunk requests directly, without a
    /// connection.
    fn local(&self, _address: &str) -> Option<App> {
        None
    }

    /// Whether the connections are already encrypted, and their servers verified. A client then adds no TLS.
    #[doc(hidden)]
    fn is_encrypted(&self) -> bool {
        false
    }

    /// The URL of the proxy for requests to a server outside the cluster, if they need one. It may contain a password.
    fn proxy(&self, _url: &http::Uri) -> Option<&str> {
        None
    }
}

/// The timeout for establishing a connection.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(3);

/// Connects over TCP.
#[derive(Debug, Clone, Copy, Default)]
pub struct TcpConnector;

impl Connect for TcpConnector {
    fn connect(&self, address: &str) -> BoxFuture<'static, io::Result<BoxIo>> {
        let address = address.to_owned();
        async move {
            let connecting = tokio::net::TcpStream::connect(&address);
            let stream = tokio::time::timeout(CONNECT_TIMEOUT, connecting)
                .await
                .map_err(|_| io::Error::from(io::ErrorKind::TimedOut))??;
            // Requests are small, and callers wait for the responses.
            stream.set_nodelay(true)?;
            Ok(Box::new(stream) as BoxIo)
        }
        .boxed()
    }
}

/// Reaches the servers in this process directly or through pipes, and everything else through another connector:
/// traffic inside a process does not cross a socket.
pub struct LocalConnector {
    local: parking_lot::RwLock<BTreeMap<String, App>>,
    remote: Arc<dyn Connect>,
}

/// Bytes a pipe holds in each direction.
const PIPE_BYTES: usize = 64 * 1024;

impl LocalConnector {
    /// Creates a connector without in-process servers.
    pub fn new(remote: Arc<dyn Connect>) -> Self {
        Self { local: Default::default(), remote }
    }

    /// Registers an in-process server under an address.
    pub fn add(&self, address: impl Into<String>, app: App) {
        self.local.write().insert(address.into(), app);
    }
}

impl Connect for LocalConnector {
    fn local(&self, address: &str) -> Option<App> {
        self.local.read().get(address).cloned()
    }

    fn is_encrypted(&self) -> bool {
        self.remote.is_encrypted()
    }

    fn connect(&self, address: &str) -> BoxFuture<'static, io::Result<BoxIo>> {
        let Some(app) = self.local(address) else {
            return self.remote.connect(address);
        };
        let (client_end, server_end) = tokio::io::duplex(PIPE_BYTES);
        tokio::spawn(async move { app.serve_connection(server_end).await });
        futures::future::ready(Ok(Box::new(client_end) as BoxIo)).boxed()
    }
}
