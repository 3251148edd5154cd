//! TCP connections with a timeout.
//!
//! The library retries a failed connection attempt until the call's deadline, so a timeout for each attempt is not
//! enough. The call itself also fails once the client has had no connection at all for the duration of the timeout.

use crate::error::{BindingError, Result};
use client::types::{BoxIo, Connect, TcpConnector};
use futures::future::{BoxFuture, Either, select};
use std::{
    io,
    pin::{Pin, pin},
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    task::{Context, Poll},
    time::Duration,
};
use tokio::{
    io::{AsyncRead, AsyncWrite, ReadBuf},
    time::{Instant, sleep, timeout},
};

const CHECK_INTERVAL: Duration = Duration::from_millis(50);

#[derive(Clone)]
pub struct Connector {
    pub timeout: Duration,
    state: Arc<Mutex<ConnectorState>>,
}

#[derive(Default)]
struct ConnectorState {
    open_connections: usize,
    last_closed: Option<Instant>,
    /// The first and the latest attempt since the last connection was closed.
    attempts: Option<(Instant, Instant)>,
}

impl Connector {
    pub fn new(timeout: Duration) -> Self {
        Self { timeout, state: Arc::default() }
    }

    fn state(&self) -> MutexGuard<'_, ConnectorState> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn record_attempt(&self) {
        let (mut state, now) = (self.state(), Instant::now());
        if state.open_connections == 0 {
            let first = state.attempts.map_or(now, |(first, _)| first);
            state.attempts = Some((first, now));
        }
    }

    fn track(self, io: BoxIo) -> BoxIo {
        let mut state = self.state();
        state.open_connections += 1;
        state.attempts = None;
        drop(state);
        Box::new(CountedConnection { io, connector: self })
    }

    /// Returns the error for a call that began at `start`, if the timeout has expired.
    fn timeout_error(&self, start: Instant) -> Option<BindingError> {
        let state = self.state();
        let (first, latest) = state.attempts?;
        if latest < start || first.max(start).elapsed() < self.timeout {
            return None;
        }
        let message = format!(
            "no server accepted a connection within {:?}: check that the cluster is running, \
             and that the addresses in the credentials are correct",
            self.timeout
        );
        // A connection that was open during the call may have carried its request.
        Some(if state.last_closed.is_some_and(|closed| closed >= start) {
            model::Error::indeterminate(message).into()
        } else {
            BindingError::TimedOut(message)
        })
    }
}

/// Runs a call, and enforces the connection timeout of its client's connector, if there is one.
pub async fn with_connection_timeout<T>(
    connector: Option<Connector>,
    call: impl Future<Output = Result<T>>,
) -> Result<T> {
    let Some(connector) = connector else { return call.await };
    let start = Instant::now();
    let mut call = pin!(call);
    loop {
        if let Either::Left((outcome, _)) = select(call.as_mut(), pin!(sleep(CHECK_INTERVAL))).await
        {
            return outcome;
        }
        if let Some(failure) = connector.timeout_error(start) {
            return Err(failure);
        }
    }
}

impl Connect for Connector {
    fn connect(&self, address: &str) -> BoxFuture<'static, io::Result<BoxIo>> {
        let (connector, connecting) = (self.clone(), TcpConnector.connect(address));
        Box::pin(async move {
            connector.record_attempt();
            match timeout(connector.timeout, connecting).await {
                Ok(connected) => connected.map(|io| connector.track(io)),
                Err(_) => Err(io::Error::from(io::ErrorKind::TimedOut)),
            }
        })
    }
}

/// A connection that counts as open until it is dropped.
struct CountedConnection {
    io: BoxIo,
    connector: Connector,
}

impl Drop for CountedConnection {
    fn drop(&mut self) {
        let mut state = self.connector.state();
        state.open_connections -= 1;
        state.last_closed = Some(Instant::now());
    }
}

impl AsyncRead for CountedConnection {
    fn poll_read(
        mut self: Pin<&mut Self>,
        task: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        Pin::new(&mut self.io).poll_read(task, buffer)
    }
}

impl AsyncWrite for CountedConnection {
    fn poll_write(
        mut self: Pin<&mut Self>,
        task: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.io).poll_write(task, bytes)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        task: &mut Context<'_>,
        slices: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.io).poll_write_vectored(task, slices)
    }

    fn is_write_vectored(&self) -> bool {
        self.io.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, task: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.io).poll_flush(task)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, task: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.io).poll_shutdown(task)
    }
}
