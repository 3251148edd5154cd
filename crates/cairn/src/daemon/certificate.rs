//! Renews a gateway's TLS certificate, and reports its expiry.

use super::reload::RenewalTimer;
use gateway::TlsCertificate;

/// Never returns. An error in the dates is logged once.
pub async fn watch(tls: TlsCertificate) {
    let mut timer = RenewalTimer::start();
    let mut logged_error = None;
    loop {
        let error = tls.check_dates().err().map(|error| error.to_string());
        if error.is_some() && error != logged_error {
            tracing::error!(error, "clients will reject the current TLS certificate: renew it");
        }
        logged_error = error;
        timer.tick().await;
        tls.renew().await;
    }
}
