//! A network that delays one request, and blocks new connections from then on until it is restored.

use crate::cluster::{StoreFixture, secret};
use cairn_client::{
    Client,
    types::{BoxIo, Connect},
};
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
pub struct LossyNetwork {
    /// The first request that contains these bytes is held back, and the client's connection breaks.
    pub hold_back: Option<&'static str>,
    /// Requests that contain these bytes are discarded, and get no response.
    pub discard: Option<String>,
    /// Cancelled when the request has been held back.
    pub lost: CancellationToken,
    /// The test cancels this to allow new connections again.
    pub restored: CancellationToken,
    /// The request that was held back, and its connection to the server.
    pub held: Arc<Mutex<Option<HeldRequest>>>,
}

type HeldRequest = (Vec<u8>, BoxIo);

impl LossyNetwork {
    pub async fn client(&self, cluster: &StoreFixture) -> Client {
        let builder = Client::builder()
            .autocreate(true)
            .seed(&cluster.address)
            .access_key(secret().keys().daemon);
        builder.connector(Arc::new(self.clone())).connect().await.unwrap()
    }

    /// Delivers the request that was held back, and waits for the server's response.
    pub async fn deliver(&self) {
        let (request, mut server) = self.held.lock().await.take().unwrap();
        server.write_all(&request).await.unwrap();
        server.flush().await.unwrap();
        let mut frame_header = [0; 9];
        while frame_header[3] != HEADERS {
            server.read_exact(&mut frame_header).await.unwrap();
            server.read_exact(&mut vec![0; payload_bytes(&frame_header)]).await.unwrap();
        }
    }

    async fn forward(self, mut client: DuplexStream, mut server: BoxIo) -> io::Result<()> {
        loop {
            let (mut from_client, mut from_server) =
                (Vec::with_capacity(1 << 16), Vec::with_capacity(1 << 16));
            let count = tokio::select! {
                count = client.read_buf(&mut from_client) => count?,
                count = server.read_buf(&mut from_server) => count?,
            };
            let has = |text: &str| {
                from_client.windows(text.len()).any(|window| window == text.as_bytes())
            };
            if count == 0 {
                return Ok(());
            } else if self.hold_back.is_some_and(has) && !self.lost.is_cancelled() {
                while !ends_a_request(&from_client) && client.read_buf(&mut from_client).await? > 0
                {
                }
                *self.held.lock().await = Some((from_client, server));
                self.lost.cancel();
                return Ok(());
            } else if !self.discard.as_deref().is_some_and(has) {
                server.write_all(&from_client).await?;
                server.flush().await?;
                client.write_all(&from_server).await?;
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

impl Connect for LossyNetwork {
    fn is_encrypted(&self) -> bool {
        true
    }

    fn connect(&self, address: &str) -> BoxFuture<'static, io::Result<BoxIo>> {
        let (network, connecting) = (self.clone(), secret().connector().connect(address));
        Box::pin(async move {
            if network.lost.is_cancelled() {
                network.restored.cancelled().await;
            }
            let (near, far) = tokio::io::duplex(1 << 16);
            tokio::spawn(network.forward(far, connecting.await?));
            Ok(Box::new(near) as BoxIo)
        })
    }
}
