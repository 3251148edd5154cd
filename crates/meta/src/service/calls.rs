//! Serves the RPCs of a metadata node, except those between peers and those of the crate `upkeep`. Each call is checked, measured, and passed to the
//! handler that has the RPC's name. The `Supervisor` has already run for the calls that the gate sent to it.
//!
//! The *gate* authenticates each call, and the `Supervisor` authorizes and audits it. A *scan pool* has threads of its
//! own for long reads, so that those delay neither Raft nor short calls.

use super::{
    Services,
    auth::{
        access_keys::restricted_to,
        caller::{denied_items, extensions},
        check::asker,
        rights::{calling_user, creator, highest_right, is_daemon, is_viewer, right_to_see},
        tokens::is_plaintext,
        users::supervised_call,
    },
    objects::{archive::writer, quota::quota_account},
};
use proto::v1::*;

/// Awaits a handler. The handler of a call that is marked `#[scans]` or `#[lists]` runs in a scan pool.
#[doc(hidden)]
#[macro_export]
macro_rules! run_handler {
    ($services:ident, $message:ident, $handler:expr) => {
        $handler.await
    };
    ($services:ident, $message:ident, $handler:expr, scans) => {{
        let tenant =
            proto::ResourceNames::account(&$message).map(|_| $crate::upkeep::tenant_of(&$message));
        let owned = $services.clone();
        let handler = async move {
            let $services = &owned;
            $handler.await
        };
        $crate::upkeep::run_scan(tenant, Box::pin(handler))
            .await
            .unwrap_or_else(|error| Err(error.into()))
    }};
    ($services:ident, $message:ident, $handler:expr, lists) => {{
        let tenant = $crate::upkeep::tenant_of(&$message);
        let owned = $services.clone();
        let handler = async move {
            let $services = &owned;
            $handler.await
        };
        $crate::upkeep::run_listing(tenant, Box::pin(handler))
            .await
            .unwrap_or_else(|error| Err(error.into()))
    }};
}

/// The handler of a call: a method of `Services`, or a function in the module that the call's line names.
#[doc(hidden)]
#[macro_export]
macro_rules! handler {
    ($name:ident) => {
        $crate::Services::$name
    };
    ($name:ident, $module:ident) => {
        $module::$name
    };
}

/// Implements a service for a type that is `AsRef<Services>`. Each line has the form
/// `#[mark] method in module: Request => Response with fact, fact;`, where the mark, the module and the facts are
/// optional.
///
/// A *fact* is a function that reads something from the request's headers or extensions, such as `is_daemon`. The
/// handler, `Services::method` or `module::method`, gets the services, the message, and then the result of each fact.
///
/// Each call that reads a range of keys beyond one object must be marked: with `#[lists]` if it proposes no command and
/// takes no lock or permit, and otherwise with `#[scans]`. The scans of a command need no mark: see `scan_ahead`.
#[macro_export]
macro_rules! calls {
    ($server:ident, $service:path: $($(#[$mark:ident])? $name:ident $(in $module:ident)?: $request:ident => $response:ident $(with $($fact:ident),+)?;)*) => {
        #[tonic::async_trait]
        impl $service for $server {
            $(
                async fn $name(
                    &self,
                    request: tonic::Request<$request>,
                ) -> Result<tonic::Response<$response>, tonic::Status> {
                    use $crate::upkeep::{CallMetrics, ServedCall};
                    static METRICS: CallMetrics = CallMetrics::new(stringify!($name));
                    $($(let $fact = $fact(&request);)+)?
                    let (headers, extensions, mut message) = request.into_parts();
                    let call = ServedCall::begin(self.as_ref(), &METRICS, headers, extensions, &mut message)?;
                    let services = &call.services;
                    let result = $crate::run_handler!(services, message, $crate::handler!($name $(, $module)?)(services, message $($(, $fact)+)?) $(, $mark)?);
                    call.end(result)
                }
            )*
        }
    };
}

impl AsRef<Self> for Services {
    fn as_ref(&self) -> &Self {
        self
    }
}

calls! {
    Services, metadata_server::Metadata:
    create_account: CreateAccountRequest => CreatedResponse;
    show_account: AccountRequest => Account with right_to_see;
    update_account: UpdateAccountRequest => Empty with highest_right;
    #[scans] delete_account: DeleteAccountRequest => Empty;
    #[lists] list_accounts: ListAccountsRequest => ListAccountsResponse;
    #[lists] list_containers: ListContainersRequest => ListContainersResponse;
    #[lists] find_containers: FindContainersRequest => FindContainersResponse;
    refresh_account: AccountStepRequest => StepResponse;
    #[scans] flush_account: AccountStepRequest => StepResponse;
    create_container: CreateContainerRequest => CreatedResponse with creator;
    show_container: ContainerRequest => Container with right_to_see;
    update_container: UpdateContainerRequest => Empty with highest_right, calling_user, writer;
    delete_container: DeleteContainerRequest => Empty;
    delete_empty_container: DeleteEmptyContainerRequest => Empty;
    lock_container: LockContainerRequest => CreatedResponse with creator;
    #[lists] list_objects: ListObjectsRequest => ListObjectsResponse;
    purge_container: PurgeContainerRequest => PurgeContainerResponse;
    flush_container: FlushContainerRequest => FlushResponse;
    #[scans] refresh_container: RefreshContainerRequest => RefreshContainerResponse;
    set_frozen: SetFrozenRequest => Empty;
    prepare: PrepareRequest => PrepareResponse with quota_account;
    stage_page: StagePageRequest => Empty;
    commit: CommitRequest => CommitResponse with quota_account, writer;
    abort: AbortRequest => Empty with is_daemon;
    show_object: LocateRequest => Object;
    locate: LocateRequest => LocateResponse with is_daemon;
    keep_content: KeepContentRequest => KeepContentResponse;
    resolve_content: ResolveContentRequest => ResolveContentResponse;
    truncate_object: TruncateObjectRequest => CommitResponse with writer;
    drain_object: DrainObjectRequest => Empty with writer;
    delete_object: DeleteObjectRequest => DeleteObjectResponse with writer;
    delete_objects: DeleteObjectsRequest => DeleteObjectsResponse with denied_items, writer;
    update_object: UpdateObjectRequest => Empty;
    store_object: StoreObjectRequest => CommitResponse with quota_account, writer;
    store_small: StoreSmallRequest => SmallResponse with quota_account, writer;
    find_commit: FindCommitRequest => FindCommitResponse;
    remove_object: RemoveObjectRequest => Removal with writer;
    remove_objects: RemoveObjectsRequest => RemoveObjectsResponse with denied_items, writer;
    make_current: MakeCurrentRequest => CommitResponse with quota_account;
    describe_object: DescribeObjectRequest => CommitResponse;
    lock_object: LockObjectRequest => CommitResponse;
    change_policies: ChangePoliciesRequest => ChangePoliciesResponse with denied_items;
    show_policy_change: ShowPolicyChangeRequest => PolicyChange;
    show_revision: LocateRequest => Object;
    locate_revision: LocateRequest => LocateResponse with is_daemon;
    create_snapshot: CreateSnapshotRequest => CreateSnapshotResponse with creator;
    #[lists] list_snapshot: ListSnapshotRequest => ListObjectsResponse;
    import_version: ImportVersionRequest => Empty with quota_account;
    import_small: ImportSmallRequest => SmallResponse with quota_account;
    drop_imported: DropImportedRequest => Empty;
    publish_snapshot: PublishSnapshotRequest => Empty;
    discard_snapshot: DiscardSnapshotRequest => FlushResponse;
    report_damage: ReportDamageRequest => Empty;
    check_chunks: CheckChunksRequest => CheckChunksResponse;
}

calls! {
    Services, uploads_server::Uploads:
    create_upload: CreateUploadRequest => CreateUploadResponse with is_daemon;
    store_part: StorePartRequest => Part with quota_account, is_daemon;
    complete_upload: CompleteUploadRequest => CommitResponse with quota_account, writer;
    abort_upload: AbortUploadRequest => Empty;
    list_parts: ListPartsRequest => ListPartsResponse;
    #[lists] list_uploads: ListUploadsRequest => ListUploadsResponse;
    locate_parts: LocatePartsRequest => LocatePartsResponse;
}

calls! {
    Services, buckets_server::Buckets:
    claim_bucket: ClaimBucketRequest => Claim;
    show_claim: ShowClaimRequest => ShowClaimResponse;
    release_bucket: ReleaseBucketRequest => Empty;
    put_document: PutDocumentRequest => StepResponse;
    get_document: GetDocumentRequest => GetDocumentResponse;
    show_jobs: ShowJobsRequest => Jobs;
    record_job: RecordJobRequest => Job;
    #[lists] list_events: ListEventsRequest => ListEventsResponse;
    events_done: EventsDoneRequest => Empty;
    #[lists] due_jobs: DueJobsRequest => Jobs;
    #[lists] list_jobs: ListJobsRequest => Jobs;
}

calls! {
    Services, replication_server::Replication:
    show_replication: ShowReplicationRequest => Replications;
    #[lists] list_replications: ListReplicationsRequest => Replications;
    set_replication: SetReplicationRequest => StepResponse with highest_right;
    #[lists] list_changes: ListChangesRequest => ListChangesResponse;
    record_replication: RecordReplicationRequest => ReplicationStatus;
    show_replication_state: ShowReplicationStateRequest => ShowReplicationStateResponse;
}

calls! {
    Services, replicas_server::Replicas:
    accept_replica: AcceptReplicaRequest => StepResponse with highest_right;
    promote_replica: PromoteReplicaRequest => StepResponse with highest_right;
    open_session: OpenSessionRequest => OpenSessionResponse;
    show_session: SessionRef => ReplicaStatus;
    update_session: UpdateSessionRequest => Empty;
    sync_object: SyncObjectRequest => SmallResponse with quota_account;
    heal_data: HealDataRequest => Empty;
    record_mirror_hash: RecordMirrorHashRequest => Empty;
    record_data_check: RecordDataCheckRequest => Empty;
    #[lists] list_version_details: ListVersionDetailsRequest => DetailsPage;
    look_up_aliases: LookUpAliasesRequest => LookUpAliasesResponse;
}

calls! {
    Services, sites_server::Sites:
    list_sites: ListSitesRequest => SiteRecord with is_viewer;
    set_remote: SetRemoteRequest => Empty;
    set_account_mirror: SetAccountMirrorRequest => SetAccountMirrorResponse;
    record_account_mirror: SetAccountMirrorRequest => SetAccountMirrorResponse;
    #[scans] list_shared: ListSharedRequest => SiteRecord;
    #[scans] export_shared: SharedRequest => SiteRecord;
    #[scans] import_shared: SharedRequest => SiteRecord;
    mark_shared: SharedRequest => Empty;
    follow_suspension: SharedRequest => Empty;
    #[scans] list_local_changes: ListLocalChangesRequest => SiteRecord;
    show_bucket_site: ShowBucketSiteRequest => SiteRecord;
    set_bucket_site: SetBucketSiteRequest => StepResponse;
    unfence: UnfenceRequest => Empty;
}

calls! {
    Services, data_keys_server::DataKeys:
    get_data_key: LocateRequest => DataKey with extensions;
    generate_data_key: GenerateDataKeyRequest => StreamKey with extensions;
}

calls! {
    Services, users_server::Users:
    login: LoginRequest => LoginResponse with supervised_call;
    exchange_key_proofs: KeyProofRequest => KeyProofResponse with supervised_call;
    get_login_challenge: Empty => LoginChallenge;
    login_with_access_key: AccessKeyLoginRequest => LoginResponse with supervised_call;
    put_user: PutUserRequest => Empty;
    show_user: UserRequest => User;
    #[lists] list_users: ListUsersRequest => ListUsersResponse;
    delete_user: DeleteUserRequest => Empty;
    set_suspended: SetSuspendedRequest => Empty;
    #[lists] list_suspended_accounts: ListSuspendedAccountsRequest => ListAccountsResponse;
    is_account_suspended: IsAccountSuspendedRequest => IsAccountSuspendedResponse;
}

calls! {
    Services, keys_server::Keys:
    create_access_key: CreateAccessKeyRequest => AccessKey with restricted_to;
    update_access_key: UpdateAccessKeyRequest => Empty with restricted_to;
    delete_access_key: DeleteAccessKeyRequest => Empty with restricted_to;
    #[lists] list_access_keys: ListAccessKeysRequest => ListAccessKeysResponse with restricted_to;
    check_secret_key: CheckSecretKeyRequest => CheckSecretKeyResponse;
    check_password: CheckPasswordRequest => CheckPasswordResponse;
    set_secret_key: SetSecretKeyRequest => Empty;
    find_access_key: FindAccessKeyRequest => FindAccessKeyResponse;
    report_key_uses: ReportKeyUsesRequest => Empty;
    get_master_key: Empty => MasterKey;
    put_master_key: PutMasterKeyRequest => Empty;
}

calls! {
    Services, iam_server::Iam:
    check_access: CheckAccessRequest => CheckAccessResponse with asker;
    get_identity: IdentityName => IdentityPage;
    #[lists] list_identities: IdentityName => IdentityPage;
    #[lists] list_identity_names: IdentityName => IdentityPage;
    #[lists] list_holders: IdentityName => IdentityNames;
    #[lists] list_name_page: ListNamePageRequest => NamePage;
    put_identity: PutIdentityRequest => Identity;
    delete_identity: DeleteIdentityRequest => Empty;
    resolve_principal: IdentityName => ResolvePrincipalResponse;
    #[lists] list_numbered_accounts: ListNumberedAccountsRequest => ListAccountsResponse;
    set_policies_bind: SetPoliciesBindRequest => Empty;
    get_kms_key: GetKmsKeyRequest => KmsKeyPage;
    #[lists] list_kms_keys: ListKmsKeysRequest => KmsKeyPage;
    delete_kms_key: DeleteKmsKeyRequest => Empty;
    put_kms_key: PutKmsKeyRequest => KmsKey;
    end_login: EndLoginRequest => Empty;
    is_logged_out: ConsoleLogin => IsLoggedOutResponse;
    create_share_link: CreateShareLinkRequest => CreateShareLinkResponse with extensions;
    #[lists] list_share_links: ShareLinkQuery => ShareLinks with extensions;
    end_share_link: ShareLinkQuery => ShareLink with extensions;
    has_share_link: HasShareLinkRequest => HasShareLinkResponse;
}

calls! {
    Services, directory_server::Directory:
    get_map: GetMapRequest => ClusterMap;
    register_volume: RegisterVolumeRequest => RegisterVolumeResponse;
    register_volume_kind: RegisterVolumeRequest => RegisterVolumeResponse;
    heartbeat: HeartbeatRequest => HeartbeatResponse;
    set_volume: SetVolumeRequest => Empty;
    set_policy: SetPolicyRequest => Empty;
    set_policy_class: SetPolicyClassRequest => Empty;
    get_status: GetStatusRequest => NodeStatus;
    #[scans] list_lost_objects: ListLostObjectsRequest => ListLostObjectsResponse;
    raise_level: RaiseLevelRequest => Empty;
    release_chunk: ReleaseChunkRequest => Empty;
}

calls! {
    Services, membership_server::Membership:
    join: JoinRequest => Empty;
    join_set: JoinRequest => Empty;
    get_members: Empty => MembersReport;
    change_members: ChangeMembersRequest => ChangeMembersResponse;
    get_sets: Empty => SetsReport;
    change_sets: ChangeSetsRequest => SetsReport;
    create_token: CreateTokenRequest => CreateTokenResponse;
    redeem_token: RedeemTokenRequest => RedeemTokenResponse with is_plaintext;
}
