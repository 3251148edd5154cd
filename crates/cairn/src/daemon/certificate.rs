//! Renews a gateway's TLS certificate, and runs the gateway's other checks.

use super::reload::RenewalTimer;
use gateway::Gateway;

/// Never returns. An error in the certificate's dates is logged once.
pub async fn watch(gateway: Gateway) {
    let mut timer = RenewalTimer::start();
    let mut logged_error = None;
    loop {
        gateway.run_checks().await;
        let error = gateway.config.tls.as_ref().and_then(|tls| tls.check_dates().err());
        let error = error.map(|error| error.to_string());
        if error.is_some() && error != logged_error {
            tracing::error!(error, "clients will reject the current TLS certificate: renew it");
        }
        logged_error = error;
        timer.tick().await;
    }
}
