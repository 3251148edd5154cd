//! A TCP proxy in front of a daemon, with an optional bandwidth limit.

use super::Scene;
use parking_lot::Mutex;
use std::{io, sync::Arc, time::Duration};
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::{TcpListener, TcpStream},
    time::{Instant, sleep_until},
};

/// After an idle period, the link may send this much time's worth of data at once, so that late timers do not lower its
/// rate.
const BURST: Duration = Duration::from_millis(20);

/// Forwards connections until the scene is dropped. All traffic towards the daemon shares one limit.
#[derive(Clone, Default)]
pub struct SlowLink(Arc<Mutex<Option<BandwidthLimit>>>);

struct BandwidthLimit {
    per_byte: Duration,
    busy_until: Instant,
}

impl SlowLink {
    /// Listens on `from`, and forwards to the daemon at `to`.
    pub fn start(scene: &Scene, from: &str, to: String) -> Self {
        let (link, listener) = (Self::default(), scene.run(TcpListener::bind(from)).unwrap());
        let shared = link.clone();
        scene.runtime().spawn(async move {
            while let Ok((caller, _)) = listener.accept().await {
                tokio::spawn(shared.clone().forward(caller, to.clone()));
            }
        });
        link
    }

    /// Limits the rate from now on.
    pub fn limit(&self, bits_per_second: u32) {
        let per_byte = Duration::from_secs(8) / bits_per_second;
        *self.0.lock() = Some(BandwidthLimit { per_byte, busy_until: Instant::now() });
    }

    /// The time at which `bytes` more bytes will have been transmitted, if there is a limit.
    fn arrival(&self, bytes: usize) -> Option<Instant> {
        self.0.lock().as_mut().map(|limit| {
            let begin = limit.busy_until.max(Instant::now() - BURST);
            limit.busy_until = begin + limit.per_byte * bytes as u32;
            limit.busy_until
        })
    }

    async fn forward(self, mut caller: TcpStream, to: String) -> io::Result<()> {
        let mut daemon = TcpStream::connect(to).await?;
        caller.set_nodelay(true)?;
        daemon.set_nodelay(true)?;
        let (mut requests, mut to_caller) = caller.split();
        let (mut responses, mut to_daemon) = daemon.split();
        let to_daemon_loop = async {
            let mut buffer = vec![0; 16 << 10];
            while let bytes @ 1.. = requests.read(&mut buffer).await? {
                if let Some(arrival) = self.arrival(bytes) {
                    sleep_until(arrival).await;
                }
                to_daemon.write_all(&buffer[..bytes]).await?;
            }
            io::Result::Ok(())
        };
        tokio::select! {
            result = to_daemon_loop => result,
            result = tokio::io::copy(&mut responses, &mut to_caller) => result.map(drop),
        }
    }
}
