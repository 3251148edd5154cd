//! A network that holds back one request, and new connections from then on.

use crate::cluster::{Cluster, secret};
use cairn_client::{BoxIo, Client, Connect, TcpConnector};
use futures::future::BoxFuture;
use std::{io, sync::Arc};
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt, DuplexStream},
    sync::Mutex,
};
use tokio_util::sync::CancellationToken;

/// The type of an HTTP/2 frame with headers.
const HEADERS: u8 = 1;

#[derive(Clone, Default)]
pub struct Network {
    /// The first request with these bytes is lost: its connection breaks.
    pub loses: Option<&'static str>,
    /// Requests with these bytes get no answer.
    pub swallows: Option<String>,
    pub lost: CancellationToken,
    pub mended: CancellationToken,
    /// The lost request, and its connection to the server.
    pub held: Arc<Mutex<Option<Held>>>,
}

type Held = (Vec<u8>, BoxIo);

impl Network {
    pub async fn client(&self, cluster: &Cluster) -> Client {
        let builder = Client::builder().seed(&cluster.address).access_key(secret().keys().daemon);
        builder.connector(Arc::new(self.clone())).connect().await.unwrap()
    }

    /// Lets the lost request arrive, and waits until the server answers it.
    pub async fn deliver(&self) {
        let (request, mut server) = self.held.lock().await.take().unwrap();
        server.write_all(&request).await.unwrap();
        let mut head = [0; 9];
        while head[3] != HEADERS {
            server.read_exact(&mut head).await.unwrap();
            server.read_exact(&mut vec![0; payload_bytes(&head)]).await.unwrap();
        }
    }

    async fn carry(self, mut client: DuplexStream, mut server: BoxIo) -> io::Result<()> {
        loop {
            let (mut up, mut down) = (Vec::with_capacity(1 << 16), Vec::with_capacity(1 << 16));
            let count = tokio::select! {
                count = client.read_buf(&mut up) => count?,
                count = server.read_buf(&mut down) => count?,
            };
            let has = |text: &str| up.windows(text.len()).any(|it| it == text.as_bytes());
            if count == 0 {
                return Ok(());
            } else if self.loses.is_some_and(has) && !self.lost.is_cancelled() {
                while !ends_a_request(&up) && client.read_buf(&mut up).await? > 0 {}
                *self.held.lock().await = Some((up, server));
                self.lost.cancel();
                return Ok(());
            } else if !self.swallows.as_deref().is_some_and(has) {
                server.write_all(&up).await?;
                client.write_all(&down).await?;
            }
        }
    }
}

fn payload_bytes(frame: &[u8]) -> usize {
    u32::from_be_bytes([0, frame[0], frame[1], frame[2]]) as usize
}

/// Whether one of these HTTP/2 frames is data with the flag `END_STREAM`.
fn ends_a_request(frames: &[u8]) -> bool {
    frames.len() >= 9
        && (frames[3..5] == [0, 1] || ends_a_request(&frames[9 + payload_bytes(frames)..]))
}

impl Connect for Network {
    fn connect(&self, address: &str) -> BoxFuture<'static, io::Result<BoxIo>> {
        let (network, connecting) = (self.clone(), TcpConnector.connect(address));
        Box::pin(async move {
            if network.lost.is_cancelled() {
                network.mended.cancelled().await;
            }
            let (near, far) = tokio::io::duplex(1 << 16);
            tokio::spawn(network.carry(far, connecting.await?));
            Ok(Box::new(near) as BoxIo)
        })
    }
}
