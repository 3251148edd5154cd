//! The `Metadata`, `Uploads`, `Buckets`, `Replication` and `Replicas` services. Each call is authorized and passed to its
//! handler, and each error is converted to a gRPC status.

use super::{
    Services,
    auth::{
        caller::denied_items,
        rights::{admit, highest_right, is_daemon, right_to_see},
    },
    compat::{part_links::predates_reencoding, rejected_requests::LegacyRequest},
    error_status,
    objects::quota::quota_account,
};
use metrics::{Counter, Histogram};
use proto::v1::{
    self, buckets_server::Buckets, metadata_server::Metadata, replicas_server::Replicas,
    replication_server::Replication, uploads_server::Uploads,
};
use std::{sync::OnceLock, time::Duration};
use tonic::{Request, Response, Status};

/// The metric handles of one method: a look-up by labels costs more than the update. A daemon installs its recorder
/// before it serves calls.
struct CallMetrics {
    call: &'static str,
    seconds: OnceLock<Histogram>,
    ok: OnceLock<Counter>,
    refused: OnceLock<Counter>,
}

impl CallMetrics {
    const fn new(call: &'static str) -> Self {
        Self { call, seconds: OnceLock::new(), ok: OnceLock::new(), refused: OnceLock::new() }
    }

    fn record(&self, duration: Duration, is_ok: bool) {
        let call = self.call;
        let seconds = || metrics::histogram!("cairn_metadata_seconds", "call" => call);
        self.seconds.get_or_init(seconds).record(duration);
        let (calls, outcome) = if is_ok { (&self.ok, "ok") } else { (&self.refused, "refused") };
        let calls = calls.get_or_init(|| {
            metrics::counter!("cairn_metadata_calls_total", "call" => call, "outcome" => outcome)
        });
        calls.increment(1);
    }
}

/// Implements a service. `with` lists functions of the request whose results are passed to the handler too.
macro_rules! calls {
    ($service:ident: $($name:ident: $request:ident => $response:ident $(with $($fact:ident),+)?;)*) => {
        #[tonic::async_trait]
        impl $service for Services {
            $(
                async fn $name(
                    &self,
                    request: Request<v1::$request>,
                ) -> Result<Response<v1::$response>, Status> {
                    let started = tokio::time::Instant::now();
                    let legacy_request = LegacyRequest::of(&request);
                    $($(let $fact = $fact(&request);)+)?
                    let message = admit(request).map_err(error_status)?;
                    if let Some(legacy_request) = legacy_request {
                        self.check_legacy_request(legacy_request).await.map_err(error_status)?;
                    }
                    let result = Services::$name(self, message $($(, $fact)+)?).await;
                    static METRICS: CallMetrics = CallMetrics::new(stringify!($name));
                    METRICS.record(started.elapsed(), result.is_ok());
                    result.map(Response::new).map_err(error_status)
                }
            )*
        }
    };
}

calls! {
    Metadata:
    create_account: CreateAccountRequest => CreatedResponse;
    show_account: AccountRequest => Account with right_to_see;
    update_account: UpdateAccountRequest => Empty with highest_right;
    delete_account: DeleteAccountRequest => Empty;
    list_accounts: ListAccountsRequest => ListAccountsResponse;
    list_containers: ListContainersRequest => ListContainersResponse;
    find_containers: FindContainersRequest => FindContainersResponse;
    refresh_account: AccountStepRequest => StepResponse;
    flush_account: AccountStepRequest => StepResponse;
    create_container: CreateContainerRequest => CreatedResponse;
    show_container: ContainerRequest => Container with right_to_see;
    update_container: UpdateContainerRequest => Empty with highest_right;
    delete_container: DeleteContainerRequest => Empty;
    delete_empty_container: DeleteEmptyContainerRequest => Empty;
    lock_container: LockContainerRequest => CreatedResponse;
    list_objects: ListObjectsRequest => ListObjectsResponse;
    purge_container: PurgeContainerRequest => PurgeContainerResponse;
    flush_container: FlushContainerRequest => FlushResponse;
    refresh_container: RefreshContainerRequest => RefreshContainerResponse;
    set_frozen: SetFrozenRequest => Empty;
    prepare: PrepareRequest => PrepareResponse with quota_account;
    stage_page: StagePageRequest => Empty;
    commit: CommitRequest => CommitResponse with quota_account;
    abort: AbortRequest => Empty with is_daemon;
    show_object: LocateRequest => Object;
    locate: LocateRequest => LocateResponse with is_daemon;
    keep_content: KeepContentRequest => KeepContentResponse;
    resolve_content: ResolveContentRequest => ResolveContentResponse;
    truncate_object: TruncateObjectRequest => CommitResponse;
    drain_object: DrainObjectRequest => Empty;
    delete_object: DeleteObjectRequest => DeleteObjectResponse;
    delete_objects: DeleteObjectsRequest => DeleteObjectsResponse with denied_items;
    update_object: UpdateObjectRequest => Empty;
    store_object: StoreObjectRequest => CommitResponse with quota_account;
    store_small: StoreSmallRequest => SmallResponse with quota_account;
    remove_object: RemoveObjectRequest => Removal;
    remove_objects: RemoveObjectsRequest => RemoveObjectsResponse with denied_items;
    make_current: MakeCurrentRequest => CommitResponse with quota_account;
    describe_object: DescribeObjectRequest => CommitResponse;
    lock_object: LockObjectRequest => CommitResponse;
    change_policies: ChangePoliciesRequest => ChangePoliciesResponse;
    show_policy_change: ShowPolicyChangeRequest => PolicyChange;
    show_revision: LocateRequest => Object;
    locate_revision: LocateRequest => LocateResponse with is_daemon;
    create_snapshot: CreateSnapshotRequest => CreateSnapshotResponse;
    list_snapshot: ListSnapshotRequest => ListObjectsResponse;
    import_version: ImportVersionRequest => Empty with quota_account;
    import_small: ImportSmallRequest => SmallResponse with quota_account;
    drop_imported: DropImportedRequest => Empty;
    publish_snapshot: PublishSnapshotRequest => Empty;
    discard_snapshot: DiscardSnapshotRequest => FlushResponse;
    report_damage: ReportDamageRequest => Empty;
    check_chunks: CheckChunksRequest => CheckChunksResponse;
}

calls! {
    Uploads:
    create_upload: CreateUploadRequest => CreateUploadResponse with is_daemon;
    store_part: StorePartRequest => Part with quota_account, is_daemon;
    complete_upload: CompleteUploadRequest => CommitResponse with quota_account;
    abort_upload: AbortUploadRequest => Empty;
    list_parts: ListPartsRequest => ListPartsResponse;
    list_uploads: ListUploadsRequest => ListUploadsResponse;
    locate_parts: LocatePartsRequest => LocatePartsResponse with predates_reencoding;
}

calls! {
    Buckets:
    claim_bucket: ClaimBucketRequest => Claim;
    show_claim: ShowClaimRequest => ShowClaimResponse;
    release_bucket: ReleaseBucketRequest => Empty;
    put_document: PutDocumentRequest => StepResponse;
    get_document: GetDocumentRequest => GetDocumentResponse;
    show_jobs: ShowJobsRequest => Jobs;
    record_job: RecordJobRequest => Job;
    list_events: ListEventsRequest => ListEventsResponse;
    events_done: EventsDoneRequest => Empty;
    due_jobs: DueJobsRequest => Jobs;
    list_jobs: ListJobsRequest => Jobs;
}

calls! {
    Replication:
    show_replication: ShowReplicationRequest => Replications;
    list_replications: ListReplicationsRequest => Replications;
    set_replication: SetReplicationRequest => StepResponse;
    list_changes: ListChangesRequest => ListChangesResponse;
    record_replication: RecordReplicationRequest => ReplicationStatus;
    show_replication_state: ShowReplicationStateRequest => ShowReplicationStateResponse;
}

calls! {
    Replicas:
    accept_replica: AcceptReplicaRequest => StepResponse with highest_right;
    promote_replica: PromoteReplicaRequest => StepResponse;
    open_session: OpenSessionRequest => OpenSessionResponse;
    show_session: SessionRef => ReplicaStatus;
    update_session: UpdateSessionRequest => Empty;
    sync_object: SyncObjectRequest => SmallResponse with quota_account;
    list_version_details: ListVersionDetailsRequest => DetailsPage;
    look_up_aliases: LookUpAliasesRequest => LookUpAliasesResponse;
}
