//! Health checks on the S3 port. They are unauthenticated, so responses mention no machine.

use crate::{
    http::headers,
    objects::gateway::Gateway,
    s3::error::{Result, S3Result},
};
use client::admin::{Administrative, ClusterMap, Liveness, Volume};
use http::Response;
use operator::Availability;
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
    let failure = |reason: &str| {
        Err(Code::ServiceUnavailable
            .because(format!("{reason}. See `cairn cluster status`."))
            .into())
    };
    if let Some(fault) = gateway.watchdog.own_fault() {
        return failure(&format!("This gateway {fault}"));
    }
    let Some(map) = gateway.probe().await else {
        if probe == HealthProbe::Ready && gateway.may_leader_be_busy() {
            return Ok(gateway.check_level().await?);
        }
        return failure("No metadata node is responding");
    };
    if probe != HealthProbe::Ready
        && let Some(reason) = outage(gateway, &map, probe == HealthProbe::Write).await
    {
        return failure(reason);
    }
    Ok(gateway.check_level().await?)
}

/// Why requests fail, perhaps at every gateway.
async fn outage(gateway: &Gateway, map: &ClusterMap, needs_writes: bool) -> Option<&'static str> {
    if !has_read_quorum(map) {
        return Some("Too few volumes are up to read objects of the default policy");
    }
    if needs_writes && !diagnosis::write_problems(map).is_empty() {
        return Some("Too few volumes accept chunks to write objects of the default policy");
    }
    if gateway.watchdog.is_stalled() {
        return Some("Requests are stalled");
    }
    match gateway.availability(map).await {
        Availability::Down => Some("A part of the metadata is unavailable"),
        Availability::ReadOnly if needs_writes => Some("A part of the metadata accepts no uploads"),
        _ => None,
    }
}

fn has_read_quorum(map: &ClusterMap) -> bool {
    let is_up = |volume: &&Volume| {
        volume.liveness != Liveness::Down && volume.administrative != Administrative::Out
    };
    let up = map.pool_of(&map.default_policy).iter().filter(is_up).count();
    map.policy(&map.default_policy).is_ok_and(|policy| up >= policy.method.data())
}
