//! A network link in front of a daemon, which can become slow.

use super::Scene;
use parking_lot::Mutex;
use std::{io, sync::Arc, time::Duration};
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::{TcpListener, TcpStream},
    time::{Instant, sleep_until},
};

/// An idle link saves up this much time, so that late timers do not lower its rate.
const BURST: Duration = Duration::from_millis(20);

/// Passes connections on until its scene ends. All bytes towards the daemon share one rate.
#[derive(Clone, Default)]
pub struct Link(Arc<Mutex<Option<Pace>>>);

struct Pace {
    per_byte: Duration,
    busy_until: Instant,
}

impl Link {
    /// Listens at `from` for the daemon at `to`.
    pub fn start(scene: &Scene, from: &str, to: String) -> Self {
        let (link, listener) = (Self::default(), scene.run(TcpListener::bind(from)).unwrap());
        let shared = link.clone();
        scene.runtime().spawn(async move {
            while let Ok((caller, _)) = listener.accept().await {
                tokio::spawn(shared.clone().carry(caller, to.clone()));
            }
        });
        link
    }

    /// Limits the rate from now on.
    pub fn limit(&self, bits_per_second: u32) {
        let per_byte = Duration::from_secs(8) / bits_per_second;
        *self.0.lock() = Some(Pace { per_byte, busy_until: Instant::now() });
    }

    /// When so many more bytes will have passed, if there is a limit.
    fn arrival(&self, bytes: usize) -> Option<Instant> {
        self.0.lock().as_mut().map(|pace| {
            let begin = pace.busy_until.max(Instant::now() - BURST);
            pace.busy_until = begin + pace.per_byte * bytes as u32;
            pace.busy_until
        })
    }

    async fn carry(self, mut caller: TcpStream, to: String) -> io::Result<()> {
        let mut daemon = TcpStream::connect(to).await?;
        caller.set_nodelay(true)?;
        daemon.set_nodelay(true)?;
        let (mut requests, mut to_caller) = caller.split();
        let (mut answers, mut to_daemon) = daemon.split();
        let forth = async {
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
            ended = forth => ended,
            ended = tokio::io::copy(&mut answers, &mut to_caller) => ended.map(drop),
        }
    }
}
