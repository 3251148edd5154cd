//! Reloads a gateway's TLS certificate after a renewal.

use crate::failure::chain;
use gateway::TlsCertificate;
use std::time::Duration;
use tokio::signal::unix::{SignalKind, signal};

/// How often the files are read without a signal: tools that renew them often send none.
const RELOAD_INTERVAL: Duration = Duration::from_secs(10);

/// Reloads the certificate files on SIGUSR1 and periodically; never returns. A persistent error is logged once, and
/// again after each signal.
pub async fn watch(tls: TlsCertificate) {
    let (mut reload_signal, mut last_load_error) = (signal(SignalKind::user_defined1()).ok(), None);
    let mut last_validity_error = None;
    loop {
        let validity_error = tls.check_dates().err().map(|error| error.to_string());
        if let Some(error) =
            validity_error.as_deref().filter(|_| validity_error != last_validity_error)
        {
            tracing::error!(error, "clients will reject the current TLS certificate: renew it");
        }
        last_validity_error = validity_error;
        tokio::select! {
            Some(()) = async { reload_signal.as_mut()?.recv().await } => last_load_error = None,
            () = tokio::time::sleep(RELOAD_INTERVAL) => {}
        }
        let files = tls.clone();
        let reloaded =
            async { anyhow::Ok(tokio::task::spawn_blocking(move || files.reload()).await??) };
        let reloaded = reloaded.await.map_err(|error| chain(&error));
        match &reloaded {
            Ok(true) => tracing::info!("loaded the renewed TLS certificate"),
            Err(error) if last_load_error.as_ref() != Some(error) => {
                tracing::error!(error, "cannot load the TLS files; keeping the old certificate");
            }
            _ => {}
        }
        last_load_error = reloaded.err();
    }
}
