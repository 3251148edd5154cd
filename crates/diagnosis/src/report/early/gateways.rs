//! What the gateways' own checks have found, and the gateways that report no longer.

use crate::{AbsentGateway, Finding, NodeStatus};
use model::{CertificateDates, GatewayChecks};
use std::collections::BTreeMap;

/// A certificate is reported this long before it expires, but only in the last quarter of its life: ACME clients renew
/// when a third is left.
const CERTIFICATE_NOTICE_SECONDS: i64 = 14 * 86_400;

pub(super) fn findings(nodes: &[NodeStatus]) -> Vec<Finding> {
    // Every node has a recent report of each gateway.
    let reports = nodes.iter().flat_map(|node| &node.gateways);
    let reports: BTreeMap<&String, &GatewayChecks> =
        reports.map(|it| (&it.gateway, &it.checks)).collect();
    // A node may have missed what another one has heard, so the latest news counts.
    let mut absent: Vec<_> = nodes.iter().flat_map(|node| &node.absent_gateways).collect();
    absent.sort_by_key(|it| it.time);
    let absent = BTreeMap::from_iter(absent.into_iter().map(|it| (&it.gateway, it)));
    let mut findings = Vec::new();
    for (gateway, &AbsentGateway { seconds, retired, .. }) in absent {
        if !retired && !reports.contains_key(gateway) {
            findings.push(Finding::GatewaySilent { gateway: gateway.clone(), seconds });
        }
    }
    for (gateway, checks) in reports {
        findings.extend(checks.certificate.as_ref().and_then(|dates| certificate(gateway, dates)));
        for reason in checks.rejected_files.iter().cloned() {
            findings.push(Finding::FileRejected { gateway: gateway.clone(), reason });
        }
        for reason in checks.oidc_failures.iter().cloned() {
            findings.push(Finding::OidcFailing { gateway: gateway.clone(), reason });
        }
        // The gateway of a server shares the log with its metadata node, which has a finding of its own.
        let is_of_node = |node: &NodeStatus| node.audit_trouble == checks.audit_trouble;
        if let Some(reason) = checks.audit_trouble.clone()
            && !nodes.iter().any(is_of_node)
        {
            findings.push(Finding::GatewayAuditLogFailing { gateway: gateway.clone(), reason });
        }
    }
    findings
}

fn certificate(gateway: &str, dates: &CertificateDates) -> Option<Finding> {
    let CertificateDates { path, age_seconds, seconds_left } = dates.clone();
    let gateway = gateway.to_owned();
    if age_seconds < 0 || seconds_left < 0 {
        return Some(Finding::CertificateInvalid { gateway, path, expired: seconds_left < 0 });
    }
    let notice = CERTIFICATE_NOTICE_SECONDS.min(age_seconds / 3);
    let seconds = seconds_left.unsigned_abs();
    (seconds_left < notice).then_some(Finding::CertificateExpiring { gateway, path, seconds })
}
