//! Health checks on the S3 port. They are unauthenticated, so responses mention no machine.

use crate::{
    http::headers,
    objects::gateway::Gateway,
    s3::error::{Result, S3Result},
};
use client::{Administrative, ClusterMap, Liveness, Volume};
use http::Response;
use s3::{Code, route::HealthProbe};

/// Responds to a health check with 200, or with 503 and the reason.
pub async fn handle(gateway: &Gateway, probe: HealthProbe) -> S3Result {
    check(gateway, probe).await?;
    let text = if probe == HealthProbe::Live { "live\n" } else { "ready\n" };
    let mut response = Response::new(transport::full_body(text));
    headers::set(response.headers_mut(), "content-type", "text/plain");
    headers::set(response.headers_mut(), "cache-control", "no-store");
    Ok(response)
}

/// Fails unless the gateway passes the probe.
pub async fn check(gateway: &Gateway, probe: HealthProbe) -> Result<()> {
    if probe == HealthProbe::Live {
        return Ok(());
    }
    let reason = match gateway.probe().await {
        None => "No metadata node is responding",
        Some(map) if probe != HealthProbe::Ready && !has_read_quorum(&map) => {
            "Too few volumes are up to read objects of the default policy"
        }
        Some(map) if probe == HealthProbe::Write && !diagnosis::write_problems(&map).is_empty() => {
            "Too few volumes accept chunks to write objects of the default policy"
        }
        Some(_) => return Ok(gateway.check_s3_level().await?),
    };
    Err(Code::ServiceUnavailable.because(format!("{reason}. See `cairn cluster status`.")).into())
}

fn has_read_quorum(map: &ClusterMap) -> bool {
    let is_up = |volume: &&Volume| {
        volume.liveness != Liveness::Down && volume.administrative != Administrative::Out
    };
    let up = map.pool_of(&map.default_policy).iter().filter(is_up).count();
    map.policy(&map.default_policy).is_ok_and(|policy| up >= policy.method.data())
}
