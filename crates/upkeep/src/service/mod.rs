//! The gRPC services `Upkeep` and `Recoveries`. A call whose line names no module has its handler in [`meta`].

mod recovery;
mod space;
mod workers;

use meta::{Node, Services, upkeep::extensions};
use proto::v1::*;
use recovery::BackupStream;

/// The routes of all services of a node, including those of [`meta`].
pub fn routes(node: Node) -> tonic::service::Routes {
    let services = UpkeepServices(Services::new(node.clone()));
    Services::routes(node)
        .add_service(upkeep_server::UpkeepServer::new(services.clone()))
        .add_service(recoveries_server::RecoveriesServer::new(services))
}

#[derive(Clone)]
struct UpkeepServices(Services);

impl AsRef<Services> for UpkeepServices {
    fn as_ref(&self) -> &Services {
        &self.0
    }
}

meta::calls! {
    UpkeepServices, upkeep_server::Upkeep:
    get_upkeep in workers: GetUpkeepRequest => UpkeepReport;
    report_vault in workers: VaultStatus => Empty;
    report_gateway in workers: GatewayStatus => Empty;
    forget_gateway in workers: ForgetGatewayRequest => Empty;
    report_remotes in workers: ReportRemotesRequest => Empty;
    report_links in workers: LinkReport => Empty;
    report_workers in workers: ReportWorkersRequest => ReportWorkersResponse;
    report_activity: ReportActivityRequest => ActivityResponse;
    get_activity: GetActivityRequest => ActivityResponse with extensions;
    get_trace: GetTraceRequest => ActivityResponse with extensions;
    set_worker in workers: SetWorkerRequest => SetWorkerResponse;
    set_goal: SetGoalRequest => Empty;
    set_min_parity: SetMinParityRequest => Empty;
    confirm_clock: ConfirmClockRequest => Empty;
    mark_volume in workers: MarkVolumeRequest => Empty;
    #[scans] list_garbage in workers: ListGarbageRequest => ListGarbageResponse;
    #[scans] get_usage in space: GetUsageRequest => UsageReport;
    #[scans] get_account_usage in space: GetAccountUsageRequest => UsageReport;
    get_space in space: Empty => SpaceReport;
    measure_space in space: Empty => SpaceReport;
}

meta::calls! {
    UpkeepServices, recoveries_server::Recoveries:
    backup in recovery: Empty => BackupStream;
    get_recovery in recovery: GetRecoveryRequest => GetRecoveryResponse;
    finish_recovery in recovery: FinishRecoveryRequest => Empty;
    #[scans] claim_recovered in recovery: ClaimRecoveredRequest => Empty;
    record_salvage in recovery: RecordSalvageRequest => Empty;
    #[scans] plan_drop_lost in recovery: DropLostRequest => DropLostResponse;
    #[scans] drop_lost in recovery: DropLostRequest => DropLostResponse;
    #[scans] list_unclaimed in recovery: ListUnclaimedRequest => ListUnclaimedResponse;
    find_deletion in recovery: FindDeletionRequest => FindDeletionResponse;
}
