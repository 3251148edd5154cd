// This file is @generated.
/// Invokes a macro for each RPC that has the option `route`.
#[macro_export]
macro_rules! routed_calls {
    ($then:ident) => {
        $then ! { Directory Write directory_client::DirectoryClient::set_volume(request :
        proto::v1::SetVolumeRequest) as SetVolumeRequest -> () } $then ! { Directory
        Write directory_client::DirectoryClient::set_policy(request :
        proto::v1::SetPolicyRequest) as SetPolicyRequest -> () } $then ! { Directory
        Write directory_client::DirectoryClient::set_policy_class(request :
        proto::v1::SetPolicyClassRequest) as SetPolicyClassRequest -> () } $then ! { Node
        Read directory_client::DirectoryClient::get_status(request :
        proto::v1::GetStatusRequest) as GetStatusRequest -> model::report::NodeStatus }
        $then ! { Partition Read
        directory_client::DirectoryClient::list_lost_objects(request :
        proto::v1::ListLostObjectsRequest) as ListLostObjectsRequest ->
        proto::v1::ListLostObjectsResponse } $then ! { Partition Write
        directory_client::DirectoryClient::raise_level(request :
        proto::v1::RaiseLevelRequest) as RaiseLevelRequest -> () } $then ! { Directory
        Write users_client::UsersClient::put_user(request : proto::v1::PutUserRequest) as
        PutUserRequest -> () } $then ! { Directory Read
        users_client::UsersClient::show_user(request : proto::v1::UserRequest) as
        UserRequest -> proto::v1::User } $then ! { Directory Read
        users_client::UsersClient::list_users(request : proto::v1::ListUsersRequest) as
        ListUsersRequest -> proto::v1::ListUsersResponse } $then ! { Directory Write
        users_client::UsersClient::delete_user(request : proto::v1::DeleteUserRequest) as
        DeleteUserRequest -> () } $then ! { Directory Write
        users_client::UsersClient::set_suspended(request :
        proto::v1::SetSuspendedRequest) as SetSuspendedRequest -> () } $then ! {
        Directory Read users_client::UsersClient::list_suspended_accounts(request :
        proto::v1::ListSuspendedAccountsRequest) as ListSuspendedAccountsRequest ->
        proto::v1::ListAccountsResponse } $then ! { Directory Read
        users_client::UsersClient::is_account_suspended(request :
        proto::v1::IsAccountSuspendedRequest) as IsAccountSuspendedRequest ->
        proto::v1::IsAccountSuspendedResponse } $then ! { Directory Write
        keys_client::KeysClient::create_access_key(request :
        proto::v1::CreateAccessKeyRequest) as CreateAccessKeyRequest ->
        proto::v1::AccessKey } $then ! { Directory Write
        keys_client::KeysClient::update_access_key(request :
        proto::v1::UpdateAccessKeyRequest) as UpdateAccessKeyRequest -> () } $then ! {
        Directory Write keys_client::KeysClient::delete_access_key(request :
        proto::v1::DeleteAccessKeyRequest) as DeleteAccessKeyRequest -> () } $then ! {
        Directory Read keys_client::KeysClient::list_access_keys(request :
        proto::v1::ListAccessKeysRequest) as ListAccessKeysRequest ->
        proto::v1::ListAccessKeysResponse } $then ! { Directory Read
        keys_client::KeysClient::check_secret_key(request :
        proto::v1::CheckSecretKeyRequest) as CheckSecretKeyRequest ->
        proto::v1::CheckSecretKeyResponse } $then ! { Directory Read
        keys_client::KeysClient::check_password(request :
        proto::v1::CheckPasswordRequest) as CheckPasswordRequest ->
        model::report::PasswordCheck, 15u32 } $then ! { Directory Write
        keys_client::KeysClient::set_secret_key(request : proto::v1::SetSecretKeyRequest)
        as SetSecretKeyRequest -> () } $then ! { Directory Read
        keys_client::KeysClient::find_access_key(request :
        proto::v1::FindAccessKeyRequest) as FindAccessKeyRequest ->
        proto::v1::FindAccessKeyResponse } $then ! { Directory Read
        keys_client::KeysClient::report_key_uses(request :
        proto::v1::ReportKeyUsesRequest) as ReportKeyUsesRequest -> () } $then ! {
        Directory Read keys_client::KeysClient::get_master_key() as Empty ->
        proto::v1::MasterKey } $then ! { Directory Write
        keys_client::KeysClient::put_master_key(request : proto::v1::PutMasterKeyRequest)
        as PutMasterKeyRequest -> () } $then ! { Owner Read
        buckets_client::BucketsClient::show_jobs(request : proto::v1::ShowJobsRequest) as
        ShowJobsRequest -> proto::v1::Jobs } $then ! { Owner Write
        buckets_client::BucketsClient::record_job(request : proto::v1::RecordJobRequest)
        as RecordJobRequest -> proto::v1::Job } $then ! { Owner Read
        buckets_client::BucketsClient::list_events(request :
        proto::v1::ListEventsRequest) as ListEventsRequest ->
        proto::v1::ListEventsResponse } $then ! { Owner Write
        buckets_client::BucketsClient::events_done(request :
        proto::v1::EventsDoneRequest) as EventsDoneRequest -> () } $then ! { Directory
        Read buckets_client::BucketsClient::due_jobs(request : proto::v1::DueJobsRequest)
        as DueJobsRequest -> proto::v1::Jobs } $then ! { Directory Read
        buckets_client::BucketsClient::list_jobs(request : proto::v1::ListJobsRequest) as
        ListJobsRequest -> proto::v1::Jobs } $then ! { Node Read
        alerts_client::AlertsClient::exchange_alerts(request : proto::v1::AlertState) as
        AlertState -> proto::v1::AlertState } $then ! { Node Read
        alerts_client::AlertsClient::test_alerts() as Empty ->
        proto::v1::TestAlertsResponse } $then ! { Node Read
        upkeep_client::UpkeepClient::get_upkeep(request : proto::v1::GetUpkeepRequest) as
        GetUpkeepRequest -> model::report::Upkeep } $then ! { Node Read
        upkeep_client::UpkeepClient::report_vault(request : model::report::VaultStatus)
        as VaultStatus -> () } $then ! { Node Read
        upkeep_client::UpkeepClient::report_gateway(request :
        model::report::GatewayStatus) as GatewayStatus -> () } $then ! { Node Read
        upkeep_client::UpkeepClient::report_remotes(request :
        proto::v1::ReportRemotesRequest) as ReportRemotesRequest -> () } $then ! { Node
        Read upkeep_client::UpkeepClient::report_links(request :
        model::report::LinkReport) as LinkReport -> () } $then ! { Directory Read
        upkeep_client::UpkeepClient::report_workers(request :
        proto::v1::ReportWorkersRequest) as ReportWorkersRequest ->
        proto::v1::ReportWorkersResponse } $then ! { Node Read
        upkeep_client::UpkeepClient::report_activity(request :
        proto::v1::ReportActivityRequest) as ReportActivityRequest ->
        proto::v1::ActivityResponse } $then ! { Node Read
        upkeep_client::UpkeepClient::get_activity(request :
        proto::v1::GetActivityRequest) as GetActivityRequest ->
        proto::v1::ActivityResponse } $then ! { Node Read
        upkeep_client::UpkeepClient::get_trace(request : proto::v1::GetTraceRequest) as
        GetTraceRequest -> proto::v1::ActivityResponse } $then ! { Directory Write
        upkeep_client::UpkeepClient::set_worker(request : proto::v1::SetWorkerRequest) as
        SetWorkerRequest -> proto::v1::SetWorkerResponse } $then ! { Directory Write
        upkeep_client::UpkeepClient::set_goal(request : proto::v1::SetGoalRequest) as
        SetGoalRequest -> () } $then ! { Directory Write
        upkeep_client::UpkeepClient::set_min_parity(request :
        proto::v1::SetMinParityRequest) as SetMinParityRequest -> () } $then ! {
        Directory Write upkeep_client::UpkeepClient::set_compression(request :
        proto::v1::SetCompressionRequest) as SetCompressionRequest -> () } $then ! { Node
        Write upkeep_client::UpkeepClient::forget_gateway(request :
        proto::v1::ForgetGatewayRequest) as ForgetGatewayRequest -> () } $then ! {
        Partition Write upkeep_client::UpkeepClient::confirm_clock(request :
        proto::v1::ConfirmClockRequest) as ConfirmClockRequest -> () } $then ! {
        Directory Write upkeep_client::UpkeepClient::mark_volume(request :
        proto::v1::MarkVolumeRequest) as MarkVolumeRequest -> () } $then ! { Partition
        Read upkeep_client::UpkeepClient::list_garbage(request :
        proto::v1::ListGarbageRequest) as ListGarbageRequest ->
        proto::v1::ListGarbageResponse } $then ! { Directory Read
        upkeep_client::UpkeepClient::get_usage(request : proto::v1::GetUsageRequest) as
        GetUsageRequest -> model::report::UsageReport } $then ! { Owner Read
        upkeep_client::UpkeepClient::get_account_usage(request :
        proto::v1::GetAccountUsageRequest) as GetAccountUsageRequest ->
        model::report::UsageReport } $then ! { Directory Read
        upkeep_client::UpkeepClient::get_space() as Empty -> model::report::SpaceReport }
        $then ! { Directory Read upkeep_client::UpkeepClient::measure_space() as Empty ->
        model::report::SpaceReport } $then ! { Directory Read
        membership_client::MembershipClient::get_members() as Empty ->
        model::report::MembersReport } $then ! { Directory Write
        membership_client::MembershipClient::change_members(request :
        proto::v1::ChangeMembersRequest) as ChangeMembersRequest ->
        proto::v1::ChangeMembersResponse } $then ! { Directory Read
        membership_client::MembershipClient::get_sets() as Empty -> proto::v1::SetsReport
        } $then ! { Directory Write
        membership_client::MembershipClient::change_sets(request :
        proto::v1::ChangeSetsRequest) as ChangeSetsRequest -> proto::v1::SetsReport }
        $then ! { Directory Write
        membership_client::MembershipClient::create_token(request :
        proto::v1::CreateTokenRequest) as CreateTokenRequest ->
        proto::v1::CreateTokenResponse } $then ! { Partition Read
        recoveries_client::RecoveriesClient::get_recovery(request :
        proto::v1::GetRecoveryRequest) as GetRecoveryRequest ->
        proto::v1::GetRecoveryResponse } $then ! { Partition Write
        recoveries_client::RecoveriesClient::finish_recovery(request :
        proto::v1::FinishRecoveryRequest) as FinishRecoveryRequest -> () } $then ! {
        Directory Read recoveries_client::RecoveriesClient::claim_recovered(request :
        proto::v1::ClaimRecoveredRequest) as ClaimRecoveredRequest -> () } $then ! {
        Directory Write recoveries_client::RecoveriesClient::record_salvage(request :
        proto::v1::RecordSalvageRequest) as RecordSalvageRequest -> () } $then ! {
        Partition Read recoveries_client::RecoveriesClient::plan_drop_lost(request :
        proto::v1::DropLostRequest) as DropLostRequest -> proto::v1::DropLostResponse }
        $then ! { Partition Write recoveries_client::RecoveriesClient::drop_lost(request
        : proto::v1::DropLostRequest) as DropLostRequest -> proto::v1::DropLostResponse }
        $then ! { Partition Read
        recoveries_client::RecoveriesClient::list_unclaimed(request :
        proto::v1::ListUnclaimedRequest) as ListUnclaimedRequest ->
        proto::v1::ListUnclaimedResponse } $then ! { Owner Read
        recoveries_client::RecoveriesClient::find_deletion(request :
        proto::v1::FindDeletionRequest) as FindDeletionRequest ->
        proto::v1::FindDeletionResponse } $then ! { Directory Read
        iam_client::IamClient::check_access(request : proto::v1::CheckAccessRequest) as
        CheckAccessRequest -> model::report::AccessAnswer } $then ! { Directory Read
        iam_client::IamClient::get_identity(request : proto::v1::IdentityName) as
        IdentityName -> proto::v1::IdentityPage } $then ! { Directory Read
        iam_client::IamClient::list_identities(request : proto::v1::IdentityName) as
        IdentityName -> proto::v1::IdentityPage } $then ! { Directory Read
        iam_client::IamClient::list_identity_names(request : proto::v1::IdentityName) as
        IdentityName -> proto::v1::IdentityPage } $then ! { Directory Read
        iam_client::IamClient::list_holders(request : proto::v1::IdentityName) as
        IdentityName -> proto::v1::IdentityNames } $then ! { Directory Read
        iam_client::IamClient::list_name_page(request : proto::v1::ListNamePageRequest)
        as ListNamePageRequest -> proto::v1::NamePage } $then ! { Directory Write
        iam_client::IamClient::put_identity(request : proto::v1::PutIdentityRequest) as
        PutIdentityRequest -> proto::v1::Identity } $then ! { Directory Write
        iam_client::IamClient::delete_identity(request :
        proto::v1::DeleteIdentityRequest) as DeleteIdentityRequest -> () } $then ! {
        Directory Read iam_client::IamClient::resolve_principal(request :
        proto::v1::IdentityName) as IdentityName -> proto::v1::ResolvePrincipalResponse }
        $then ! { Directory Read iam_client::IamClient::list_numbered_accounts(request :
        proto::v1::ListNumberedAccountsRequest) as ListNumberedAccountsRequest ->
        proto::v1::ListAccountsResponse } $then ! { Directory Write
        iam_client::IamClient::set_policies_bind(request :
        proto::v1::SetPoliciesBindRequest) as SetPoliciesBindRequest -> () } $then ! {
        Directory Read iam_client::IamClient::get_kms_key(request :
        proto::v1::GetKmsKeyRequest) as GetKmsKeyRequest -> proto::v1::KmsKeyPage } $then
        ! { Directory Read iam_client::IamClient::list_kms_keys(request :
        proto::v1::ListKmsKeysRequest) as ListKmsKeysRequest -> proto::v1::KmsKeyPage }
        $then ! { Directory Write iam_client::IamClient::put_kms_key(request :
        proto::v1::PutKmsKeyRequest) as PutKmsKeyRequest -> proto::v1::KmsKey } $then ! {
        Directory Write iam_client::IamClient::delete_kms_key(request :
        proto::v1::DeleteKmsKeyRequest) as DeleteKmsKeyRequest -> () } $then ! {
        Directory Write iam_client::IamClient::end_login(request :
        proto::v1::EndLoginRequest) as EndLoginRequest -> (), 15u32 } $then ! { Directory
        Read iam_client::IamClient::is_logged_out(request : proto::v1::ConsoleLogin) as
        ConsoleLogin -> proto::v1::IsLoggedOutResponse, 15u32 } $then ! { Directory Read
        iam_client::IamClient::has_share_link(request : proto::v1::HasShareLinkRequest)
        as HasShareLinkRequest -> proto::v1::HasShareLinkResponse, 15u32 } $then ! {
        Owner Write replicas_client::ReplicasClient::accept_replica(request :
        proto::v1::AcceptReplicaRequest) as AcceptReplicaRequest ->
        proto::v1::StepResponse } $then ! { Owner Write
        replicas_client::ReplicasClient::promote_replica(request :
        proto::v1::PromoteReplicaRequest) as PromoteReplicaRequest ->
        proto::v1::StepResponse } $then ! { Owner Write
        replicas_client::ReplicasClient::open_session(request :
        proto::v1::OpenSessionRequest) as OpenSessionRequest ->
        proto::v1::OpenSessionResponse } $then ! { Owner Write
        replicas_client::ReplicasClient::record_data_check(request :
        proto::v1::RecordDataCheckRequest) as RecordDataCheckRequest -> () } $then ! {
        Owner Read replicas_client::ReplicasClient::list_version_details(request :
        proto::v1::ListVersionDetailsRequest) as ListVersionDetailsRequest ->
        proto::v1::DetailsPage } $then ! { Owner Read
        replicas_client::ReplicasClient::look_up_aliases(request :
        proto::v1::LookUpAliasesRequest) as LookUpAliasesRequest ->
        proto::v1::LookUpAliasesResponse } $then ! { Owner Read
        replication_client::ReplicationClient::show_replication(request :
        proto::v1::ShowReplicationRequest) as ShowReplicationRequest ->
        proto::v1::Replications } $then ! { Directory Read
        replication_client::ReplicationClient::list_replications(request :
        proto::v1::ListReplicationsRequest) as ListReplicationsRequest ->
        proto::v1::Replications } $then ! { Owner Write
        replication_client::ReplicationClient::set_replication(request :
        proto::v1::SetReplicationRequest) as SetReplicationRequest ->
        proto::v1::StepResponse } $then ! { Owner Read
        replication_client::ReplicationClient::list_changes(request :
        proto::v1::ListChangesRequest) as ListChangesRequest ->
        proto::v1::ListChangesResponse } $then ! { Owner Write
        replication_client::ReplicationClient::record_replication(request :
        proto::v1::RecordReplicationRequest) as RecordReplicationRequest ->
        model::report::ReplicationStatus } $then ! { Owner Read
        replication_client::ReplicationClient::show_replication_state(request :
        proto::v1::ShowReplicationStateRequest) as ShowReplicationStateRequest ->
        proto::v1::ShowReplicationStateResponse } $then ! { Directory Read
        sites_client::SitesClient::list_sites(request : proto::v1::ListSitesRequest) as
        ListSitesRequest -> proto::v1::SiteRecord } $then ! { Directory Write
        sites_client::SitesClient::set_remote(request : proto::v1::SetRemoteRequest) as
        SetRemoteRequest -> () } $then ! { Directory Write
        sites_client::SitesClient::set_account_mirror(request :
        proto::v1::SetAccountMirrorRequest) as SetAccountMirrorRequest ->
        proto::v1::SetAccountMirrorResponse } $then ! { Directory Write
        sites_client::SitesClient::record_account_mirror(request :
        proto::v1::SetAccountMirrorRequest) as SetAccountMirrorRequest ->
        proto::v1::SetAccountMirrorResponse } $then ! { Directory Read
        sites_client::SitesClient::list_shared(request : proto::v1::ListSharedRequest) as
        ListSharedRequest -> proto::v1::SiteRecord } $then ! { Directory Read
        sites_client::SitesClient::export_shared(request : proto::v1::SharedRequest) as
        SharedRequest -> proto::v1::SiteRecord } $then ! { Directory Write
        sites_client::SitesClient::import_shared(request : proto::v1::SharedRequest) as
        SharedRequest -> proto::v1::SiteRecord } $then ! { Directory Write
        sites_client::SitesClient::mark_shared(request : proto::v1::SharedRequest) as
        SharedRequest -> () } $then ! { Directory Write
        sites_client::SitesClient::follow_suspension(request : proto::v1::SharedRequest)
        as SharedRequest -> () } $then ! { Owner Read
        sites_client::SitesClient::list_local_changes(request :
        proto::v1::ListLocalChangesRequest) as ListLocalChangesRequest ->
        proto::v1::SiteRecord } $then ! { Owner Read
        sites_client::SitesClient::show_bucket_site(request :
        proto::v1::ShowBucketSiteRequest) as ShowBucketSiteRequest ->
        proto::v1::SiteRecord } $then ! { Owner Write
        sites_client::SitesClient::set_bucket_site(request :
        proto::v1::SetBucketSiteRequest) as SetBucketSiteRequest ->
        proto::v1::StepResponse } $then ! { Owner Write
        sites_client::SitesClient::unfence(request : proto::v1::UnfenceRequest) as
        UnfenceRequest -> () }
    };
}
/// Invokes a macro with the RPCs of a service.
#[macro_export]
macro_rules! served_calls {
    (Metadata, $then:ident, $($arguments:tt)*) => {
        $then ! { $($arguments)*, $crate::v1::metadata_server::Metadata : create_account
        : $crate::v1::CreateAccountRequest => $crate::v1::CreatedResponse;
        show_account[right_to_see] : $crate::v1::AccountRequest => $crate::v1::Account;
        update_account[highest_right] : $crate::v1::UpdateAccountRequest =>
        $crate::v1::Empty; #[Scans] delete_account : $crate::v1::DeleteAccountRequest =>
        $crate::v1::Empty; #[Lists] list_accounts : $crate::v1::ListAccountsRequest =>
        $crate::v1::ListAccountsResponse; #[Lists] list_containers :
        $crate::v1::ListContainersRequest => $crate::v1::ListContainersResponse; #[Lists]
        find_containers : $crate::v1::FindContainersRequest =>
        $crate::v1::FindContainersResponse; refresh_account :
        $crate::v1::AccountStepRequest => $crate::v1::StepResponse; #[Scans]
        flush_account : $crate::v1::AccountStepRequest => $crate::v1::StepResponse;
        create_container[creator] : $crate::v1::CreateContainerRequest =>
        $crate::v1::CreatedResponse; show_container[right_to_see] :
        $crate::v1::ContainerRequest => $crate::v1::Container;
        update_container[highest_right, calling_user, writer] :
        $crate::v1::UpdateContainerRequest => $crate::v1::Empty; delete_container :
        $crate::v1::DeleteContainerRequest => $crate::v1::Empty; delete_empty_container :
        $crate::v1::DeleteEmptyContainerRequest => $crate::v1::Empty;
        lock_container[creator] : $crate::v1::LockContainerRequest =>
        $crate::v1::CreatedResponse; #[Lists] list_objects :
        $crate::v1::ListObjectsRequest => $crate::v1::ListObjectsResponse;
        purge_container : $crate::v1::PurgeContainerRequest =>
        $crate::v1::PurgeContainerResponse; flush_container :
        $crate::v1::FlushContainerRequest => $crate::v1::FlushResponse; #[Scans]
        refresh_container : $crate::v1::RefreshContainerRequest =>
        $crate::v1::RefreshContainerResponse; set_frozen : $crate::v1::SetFrozenRequest
        => $crate::v1::Empty; prepare[quota_account] : $crate::v1::PrepareRequest =>
        $crate::v1::PrepareResponse; stage_page : $crate::v1::StagePageRequest =>
        $crate::v1::Empty; commit[quota_account, writer] : $crate::v1::CommitRequest =>
        $crate::v1::CommitResponse; store_object[quota_account, writer] :
        $crate::v1::StoreObjectRequest => $crate::v1::CommitResponse;
        store_small[quota_account, writer] : $crate::v1::StoreSmallRequest =>
        $crate::v1::SmallResponse; find_commit : $crate::v1::FindCommitRequest =>
        $crate::v1::FindCommitResponse; abort[is_daemon] : $crate::v1::AbortRequest =>
        $crate::v1::Empty; show_object : $crate::v1::LocateRequest => $crate::v1::Object;
        locate[is_daemon] : $crate::v1::LocateRequest => $crate::v1::LocateResponse;
        show_revision : $crate::v1::LocateRequest => $crate::v1::Object;
        locate_revision[is_daemon] : $crate::v1::LocateRequest =>
        $crate::v1::LocateResponse; resolve_content : $crate::v1::ResolveContentRequest
        => $crate::v1::ResolveContentResponse; truncate_object[writer] :
        $crate::v1::TruncateObjectRequest => $crate::v1::CommitResponse;
        drain_object[writer] : $crate::v1::DrainObjectRequest => $crate::v1::Empty;
        delete_object[writer] : $crate::v1::DeleteObjectRequest =>
        $crate::v1::DeleteObjectResponse; delete_objects[denied_items, writer] :
        $crate::v1::DeleteObjectsRequest => $crate::v1::DeleteObjectsResponse;
        update_object : $crate::v1::UpdateObjectRequest => $crate::v1::Empty;
        remove_object[writer] : $crate::v1::RemoveObjectRequest => $crate::v1::Removal;
        remove_objects[denied_items, writer] : $crate::v1::RemoveObjectsRequest =>
        $crate::v1::RemoveObjectsResponse; make_current[quota_account] :
        $crate::v1::MakeCurrentRequest => $crate::v1::CommitResponse; describe_object :
        $crate::v1::DescribeObjectRequest => $crate::v1::CommitResponse; lock_object :
        $crate::v1::LockObjectRequest => $crate::v1::CommitResponse;
        change_policies[denied_items] : $crate::v1::ChangePoliciesRequest =>
        $crate::v1::ChangePoliciesResponse; show_policy_change :
        $crate::v1::ShowPolicyChangeRequest => $crate::v1::PolicyChange;
        create_snapshot[creator] : $crate::v1::CreateSnapshotRequest =>
        $crate::v1::CreateSnapshotResponse; #[Lists] list_snapshot :
        $crate::v1::ListSnapshotRequest => $crate::v1::ListObjectsResponse;
        import_version[quota_account] : $crate::v1::ImportVersionRequest =>
        $crate::v1::Empty; import_small[quota_account] : $crate::v1::ImportSmallRequest
        => $crate::v1::SmallResponse; drop_imported : $crate::v1::DropImportedRequest =>
        $crate::v1::Empty; publish_snapshot : $crate::v1::PublishSnapshotRequest =>
        $crate::v1::Empty; discard_snapshot : $crate::v1::DiscardSnapshotRequest =>
        $crate::v1::FlushResponse; keep_content : $crate::v1::KeepContentRequest =>
        $crate::v1::KeepContentResponse; report_damage : $crate::v1::ReportDamageRequest
        => $crate::v1::Empty; check_chunks : $crate::v1::CheckChunksRequest =>
        $crate::v1::CheckChunksResponse; }
    };
    (Volumes, $then:ident, $($arguments:tt)*) => {
        $then ! { $($arguments)*, $crate::v1::volumes_server::Volumes : list_volumes :
        $crate::v1::ListVolumesRequest => $crate::v1::ListVolumesResponse; delete_chunks
        : $crate::v1::DeleteChunksRequest => $crate::v1::DeleteChunksResponse;
        verify_chunk : $crate::v1::VerifyChunkRequest => $crate::v1::VerifyChunkResponse;
        rebuild_chunk : $crate::v1::RebuildChunkRequest =>
        $crate::v1::RebuildChunkResponse; list_chunks : $crate::v1::ListChunksRequest =>
        $crate::v1::ListChunksResponse; check_files : $crate::v1::CheckFilesRequest =>
        $crate::v1::CheckFilesResponse; describe_chunk : $crate::v1::VerifyChunkRequest
        => $crate::v1::DescribeChunkResponse; check_footers :
        $crate::v1::CheckFootersRequest => $crate::v1::CheckFootersResponse;
        measure_files : $crate::v1::MeasureFilesRequest =>
        $crate::v1::MeasureFilesResponse; trash_chunks : $crate::v1::TrashRequest =>
        $crate::v1::TrashResponse; return_chunks : $crate::v1::TrashRequest =>
        $crate::v1::TrashResponse; purge_trash : $crate::v1::TrashRequest =>
        $crate::v1::TrashResponse; list_trash : $crate::v1::ListChunksRequest =>
        $crate::v1::ListChunksResponse; follow : $crate::v1::Era => $crate::v1::Era; }
    };
    (Directory, $then:ident, $($arguments:tt)*) => {
        $then ! { $($arguments)*, $crate::v1::directory_server::Directory : get_map :
        $crate::v1::GetMapRequest => $crate::v1::ClusterMap; register_volume :
        $crate::v1::RegisterVolumeRequest => $crate::v1::RegisterVolumeResponse;
        register_volume_kind : $crate::v1::RegisterVolumeRequest =>
        $crate::v1::RegisterVolumeResponse; heartbeat : $crate::v1::HeartbeatRequest =>
        $crate::v1::HeartbeatResponse; release_chunk : $crate::v1::ReleaseChunkRequest =>
        $crate::v1::Empty; set_volume : $crate::v1::SetVolumeRequest =>
        $crate::v1::Empty; set_policy : $crate::v1::SetPolicyRequest =>
        $crate::v1::Empty; set_policy_class : $crate::v1::SetPolicyClassRequest =>
        $crate::v1::Empty; get_status : $crate::v1::GetStatusRequest =>
        $crate::v1::NodeStatus; #[Scans] list_lost_objects :
        $crate::v1::ListLostObjectsRequest => $crate::v1::ListLostObjectsResponse;
        raise_level : $crate::v1::RaiseLevelRequest => $crate::v1::Empty; }
    };
    (Peer, $then:ident, $($arguments:tt)*) => {
        $then ! { $($arguments)*, $crate::v1::peer_server::Peer : identify :
        $crate::v1::IdentifyRequest => $crate::v1::IdentifyResponse; admit :
        $crate::v1::AdmitRequest => $crate::v1::AdmitResponse; append_entries :
        $crate::v1::RaftMessage => $crate::v1::RaftMessage; vote :
        $crate::v1::RaftMessage => $crate::v1::RaftMessage; pre_vote :
        $crate::v1::RaftMessage => $crate::v1::RaftMessage; transfer_leader :
        $crate::v1::RaftMessage => $crate::v1::RaftMessage; install_snapshot :
        $crate::v1::SnapshotPart => $crate::v1::RaftMessage; update_account :
        $crate::v1::UpdateAccountStatesRequest => $crate::v1::Empty; read_index :
        $crate::v1::ReadIndexRequest => $crate::v1::ReadIndexResponse; get_groups :
        $crate::v1::Empty => $crate::v1::GroupsReport; read_partitions :
        $crate::v1::ReadPartitionsRequest => $crate::v1::ReadPartitionsResponse;
        scan_ahead : $crate::v1::ScanAheadRequest => $crate::v1::Empty; report_losses :
        $crate::v1::ReportLossesRequest => $crate::v1::Empty; mark_quotas :
        $crate::v1::MarkQuotasRequest => $crate::v1::Empty; export_partition :
        $crate::v1::ReadIndexRequest => tonic::codegen::BoxStream <
        $crate::v1::ExportPart >; }
    };
    (Uploads, $then:ident, $($arguments:tt)*) => {
        $then ! { $($arguments)*, $crate::v1::uploads_server::Uploads :
        create_upload[is_daemon] : $crate::v1::CreateUploadRequest =>
        $crate::v1::CreateUploadResponse; store_part[quota_account, is_daemon] :
        $crate::v1::StorePartRequest => $crate::v1::Part; complete_upload[quota_account,
        writer] : $crate::v1::CompleteUploadRequest => $crate::v1::CommitResponse;
        abort_upload : $crate::v1::AbortUploadRequest => $crate::v1::Empty; list_parts :
        $crate::v1::ListPartsRequest => $crate::v1::ListPartsResponse; #[Lists]
        list_uploads : $crate::v1::ListUploadsRequest => $crate::v1::ListUploadsResponse;
        locate_parts : $crate::v1::LocatePartsRequest => $crate::v1::LocatePartsResponse;
        }
    };
    (Users, $then:ident, $($arguments:tt)*) => {
        $then ! { $($arguments)*, $crate::v1::users_server::Users :
        login[supervised_call] : $crate::v1::LoginRequest => $crate::v1::LoginResponse;
        exchange_key_proofs[supervised_call] : $crate::v1::KeyProofRequest =>
        $crate::v1::KeyProofResponse; get_login_challenge : $crate::v1::Empty =>
        $crate::v1::LoginChallenge; login_with_access_key[supervised_call] :
        $crate::v1::AccessKeyLoginRequest => $crate::v1::LoginResponse; put_user :
        $crate::v1::PutUserRequest => $crate::v1::Empty; show_user :
        $crate::v1::UserRequest => $crate::v1::User; #[Lists] list_users :
        $crate::v1::ListUsersRequest => $crate::v1::ListUsersResponse; delete_user :
        $crate::v1::DeleteUserRequest => $crate::v1::Empty; set_suspended :
        $crate::v1::SetSuspendedRequest => $crate::v1::Empty; #[Lists]
        list_suspended_accounts : $crate::v1::ListSuspendedAccountsRequest =>
        $crate::v1::ListAccountsResponse; is_account_suspended :
        $crate::v1::IsAccountSuspendedRequest => $crate::v1::IsAccountSuspendedResponse;
        }
    };
    (Keys, $then:ident, $($arguments:tt)*) => {
        $then ! { $($arguments)*, $crate::v1::keys_server::Keys :
        create_access_key[restricted_to] : $crate::v1::CreateAccessKeyRequest =>
        $crate::v1::AccessKey; update_access_key[restricted_to] :
        $crate::v1::UpdateAccessKeyRequest => $crate::v1::Empty;
        delete_access_key[restricted_to] : $crate::v1::DeleteAccessKeyRequest =>
        $crate::v1::Empty; #[Lists] list_access_keys[restricted_to] :
        $crate::v1::ListAccessKeysRequest => $crate::v1::ListAccessKeysResponse;
        check_secret_key : $crate::v1::CheckSecretKeyRequest =>
        $crate::v1::CheckSecretKeyResponse; check_password :
        $crate::v1::CheckPasswordRequest => $crate::v1::CheckPasswordResponse;
        set_secret_key : $crate::v1::SetSecretKeyRequest => $crate::v1::Empty;
        find_access_key : $crate::v1::FindAccessKeyRequest =>
        $crate::v1::FindAccessKeyResponse; report_key_uses :
        $crate::v1::ReportKeyUsesRequest => $crate::v1::Empty; get_master_key :
        $crate::v1::Empty => $crate::v1::MasterKey; put_master_key :
        $crate::v1::PutMasterKeyRequest => $crate::v1::Empty; }
    };
    (Buckets, $then:ident, $($arguments:tt)*) => {
        $then ! { $($arguments)*, $crate::v1::buckets_server::Buckets : claim_bucket :
        $crate::v1::ClaimBucketRequest => $crate::v1::Claim; show_claim :
        $crate::v1::ShowClaimRequest => $crate::v1::ShowClaimResponse; release_bucket :
        $crate::v1::ReleaseBucketRequest => $crate::v1::Empty; put_document :
        $crate::v1::PutDocumentRequest => $crate::v1::StepResponse; get_document :
        $crate::v1::GetDocumentRequest => $crate::v1::GetDocumentResponse; show_jobs :
        $crate::v1::ShowJobsRequest => $crate::v1::Jobs; record_job :
        $crate::v1::RecordJobRequest => $crate::v1::Job; #[Lists] list_events :
        $crate::v1::ListEventsRequest => $crate::v1::ListEventsResponse; events_done :
        $crate::v1::EventsDoneRequest => $crate::v1::Empty; #[Lists] due_jobs :
        $crate::v1::DueJobsRequest => $crate::v1::Jobs; #[Lists] list_jobs :
        $crate::v1::ListJobsRequest => $crate::v1::Jobs; }
    };
    (Alerts, $then:ident, $($arguments:tt)*) => {
        $then ! { $($arguments)*, $crate::v1::alerts_server::Alerts : exchange_alerts :
        $crate::v1::AlertState => $crate::v1::AlertState; test_alerts : $crate::v1::Empty
        => $crate::v1::TestAlertsResponse; }
    };
    (Upkeep, $then:ident, $($arguments:tt)*) => {
        $then ! { $($arguments)*, $crate::v1::upkeep_server::Upkeep : get_upkeep :
        $crate::v1::GetUpkeepRequest => $crate::v1::UpkeepReport; report_vault :
        $crate::v1::VaultStatus => $crate::v1::Empty; report_gateway :
        $crate::v1::GatewayStatus => $crate::v1::Empty; report_remotes :
        $crate::v1::ReportRemotesRequest => $crate::v1::Empty; report_links :
        $crate::v1::LinkReport => $crate::v1::Empty; report_workers :
        $crate::v1::ReportWorkersRequest => $crate::v1::ReportWorkersResponse;
        report_activity : $crate::v1::ReportActivityRequest =>
        $crate::v1::ActivityResponse; get_activity[extensions] :
        $crate::v1::GetActivityRequest => $crate::v1::ActivityResponse;
        get_trace[extensions] : $crate::v1::GetTraceRequest =>
        $crate::v1::ActivityResponse; set_worker : $crate::v1::SetWorkerRequest =>
        $crate::v1::SetWorkerResponse; set_goal : $crate::v1::SetGoalRequest =>
        $crate::v1::Empty; set_min_parity : $crate::v1::SetMinParityRequest =>
        $crate::v1::Empty; set_compression : $crate::v1::SetCompressionRequest =>
        $crate::v1::Empty; forget_gateway : $crate::v1::ForgetGatewayRequest =>
        $crate::v1::Empty; confirm_clock : $crate::v1::ConfirmClockRequest =>
        $crate::v1::Empty; mark_volume : $crate::v1::MarkVolumeRequest =>
        $crate::v1::Empty; #[Scans] list_garbage : $crate::v1::ListGarbageRequest =>
        $crate::v1::ListGarbageResponse; #[Scans] get_usage : $crate::v1::GetUsageRequest
        => $crate::v1::UsageReport; #[Scans] get_account_usage :
        $crate::v1::GetAccountUsageRequest => $crate::v1::UsageReport; get_space :
        $crate::v1::Empty => $crate::v1::SpaceReport; measure_space : $crate::v1::Empty
        => $crate::v1::SpaceReport; }
    };
    (Membership, $then:ident, $($arguments:tt)*) => {
        $then ! { $($arguments)*, $crate::v1::membership_server::Membership : join :
        $crate::v1::JoinRequest => $crate::v1::Empty; join_set : $crate::v1::JoinRequest
        => $crate::v1::Empty; get_members : $crate::v1::Empty =>
        $crate::v1::MembersReport; change_members : $crate::v1::ChangeMembersRequest =>
        $crate::v1::ChangeMembersResponse; get_sets : $crate::v1::Empty =>
        $crate::v1::SetsReport; change_sets : $crate::v1::ChangeSetsRequest =>
        $crate::v1::SetsReport; create_token : $crate::v1::CreateTokenRequest =>
        $crate::v1::CreateTokenResponse; redeem_token[is_plaintext] :
        $crate::v1::RedeemTokenRequest => $crate::v1::RedeemTokenResponse; }
    };
    (Recoveries, $then:ident, $($arguments:tt)*) => {
        $then ! { $($arguments)*, $crate::v1::recoveries_server::Recoveries : backup :
        $crate::v1::Empty => tonic::codegen::BoxStream < $crate::v1::BackupPart >;
        get_recovery : $crate::v1::GetRecoveryRequest => $crate::v1::GetRecoveryResponse;
        finish_recovery : $crate::v1::FinishRecoveryRequest => $crate::v1::Empty;
        #[Scans] claim_recovered : $crate::v1::ClaimRecoveredRequest =>
        $crate::v1::Empty; record_salvage : $crate::v1::RecordSalvageRequest =>
        $crate::v1::Empty; #[Scans] plan_drop_lost : $crate::v1::DropLostRequest =>
        $crate::v1::DropLostResponse; #[Scans] drop_lost : $crate::v1::DropLostRequest =>
        $crate::v1::DropLostResponse; #[Scans] list_unclaimed :
        $crate::v1::ListUnclaimedRequest => $crate::v1::ListUnclaimedResponse;
        find_deletion : $crate::v1::FindDeletionRequest =>
        $crate::v1::FindDeletionResponse; }
    };
    (Iam, $then:ident, $($arguments:tt)*) => {
        $then ! { $($arguments)*, $crate::v1::iam_server::Iam : check_access[asker] :
        $crate::v1::CheckAccessRequest => $crate::v1::CheckAccessResponse; get_identity :
        $crate::v1::IdentityName => $crate::v1::IdentityPage; #[Lists] list_identities :
        $crate::v1::IdentityName => $crate::v1::IdentityPage; #[Lists]
        list_identity_names : $crate::v1::IdentityName => $crate::v1::IdentityPage;
        #[Lists] list_holders : $crate::v1::IdentityName => $crate::v1::IdentityNames;
        #[Lists] list_name_page : $crate::v1::ListNamePageRequest =>
        $crate::v1::NamePage; put_identity : $crate::v1::PutIdentityRequest =>
        $crate::v1::Identity; delete_identity : $crate::v1::DeleteIdentityRequest =>
        $crate::v1::Empty; resolve_principal : $crate::v1::IdentityName =>
        $crate::v1::ResolvePrincipalResponse; #[Lists] list_numbered_accounts :
        $crate::v1::ListNumberedAccountsRequest => $crate::v1::ListAccountsResponse;
        set_policies_bind : $crate::v1::SetPoliciesBindRequest => $crate::v1::Empty;
        get_kms_key : $crate::v1::GetKmsKeyRequest => $crate::v1::KmsKeyPage; #[Lists]
        list_kms_keys : $crate::v1::ListKmsKeysRequest => $crate::v1::KmsKeyPage;
        put_kms_key : $crate::v1::PutKmsKeyRequest => $crate::v1::KmsKey; delete_kms_key
        : $crate::v1::DeleteKmsKeyRequest => $crate::v1::Empty;
        create_share_link[extensions] : $crate::v1::CreateShareLinkRequest =>
        $crate::v1::CreateShareLinkResponse; #[Lists] list_share_links[extensions] :
        $crate::v1::ShareLinkQuery => $crate::v1::ShareLinks; end_share_link[extensions]
        : $crate::v1::ShareLinkQuery => $crate::v1::ShareLink; end_login :
        $crate::v1::EndLoginRequest => $crate::v1::Empty; is_logged_out :
        $crate::v1::ConsoleLogin => $crate::v1::IsLoggedOutResponse; has_share_link :
        $crate::v1::HasShareLinkRequest => $crate::v1::HasShareLinkResponse; }
    };
    (DataKeys, $then:ident, $($arguments:tt)*) => {
        $then ! { $($arguments)*, $crate::v1::data_keys_server::DataKeys :
        get_data_key[extensions] : $crate::v1::LocateRequest => $crate::v1::DataKey;
        generate_data_key[extensions] : $crate::v1::GenerateDataKeyRequest =>
        $crate::v1::StreamKey; }
    };
    (Replicas, $then:ident, $($arguments:tt)*) => {
        $then ! { $($arguments)*, $crate::v1::replicas_server::Replicas :
        accept_replica[highest_right] : $crate::v1::AcceptReplicaRequest =>
        $crate::v1::StepResponse; promote_replica[highest_right] :
        $crate::v1::PromoteReplicaRequest => $crate::v1::StepResponse; open_session :
        $crate::v1::OpenSessionRequest => $crate::v1::OpenSessionResponse; show_session :
        $crate::v1::SessionRef => $crate::v1::ReplicaStatus; update_session :
        $crate::v1::UpdateSessionRequest => $crate::v1::Empty; sync_object[quota_account]
        : $crate::v1::SyncObjectRequest => $crate::v1::SmallResponse; heal_data :
        $crate::v1::HealDataRequest => $crate::v1::Empty; record_mirror_hash :
        $crate::v1::RecordMirrorHashRequest => $crate::v1::Empty; record_data_check :
        $crate::v1::RecordDataCheckRequest => $crate::v1::Empty; #[Lists]
        list_version_details : $crate::v1::ListVersionDetailsRequest =>
        $crate::v1::DetailsPage; look_up_aliases : $crate::v1::LookUpAliasesRequest =>
        $crate::v1::LookUpAliasesResponse; }
    };
    (Replication, $then:ident, $($arguments:tt)*) => {
        $then ! { $($arguments)*, $crate::v1::replication_server::Replication :
        show_replication : $crate::v1::ShowReplicationRequest =>
        $crate::v1::Replications; #[Lists] list_replications :
        $crate::v1::ListReplicationsRequest => $crate::v1::Replications;
        set_replication[highest_right] : $crate::v1::SetReplicationRequest =>
        $crate::v1::StepResponse; #[Lists] list_changes : $crate::v1::ListChangesRequest
        => $crate::v1::ListChangesResponse; record_replication :
        $crate::v1::RecordReplicationRequest => $crate::v1::ReplicationStatus;
        show_replication_state : $crate::v1::ShowReplicationStateRequest =>
        $crate::v1::ShowReplicationStateResponse; }
    };
    (Sites, $then:ident, $($arguments:tt)*) => {
        $then ! { $($arguments)*, $crate::v1::sites_server::Sites : list_sites[is_viewer]
        : $crate::v1::ListSitesRequest => $crate::v1::SiteRecord; set_remote :
        $crate::v1::SetRemoteRequest => $crate::v1::Empty; set_account_mirror :
        $crate::v1::SetAccountMirrorRequest => $crate::v1::SetAccountMirrorResponse;
        record_account_mirror : $crate::v1::SetAccountMirrorRequest =>
        $crate::v1::SetAccountMirrorResponse; #[Scans] list_shared :
        $crate::v1::ListSharedRequest => $crate::v1::SiteRecord; #[Scans] export_shared :
        $crate::v1::SharedRequest => $crate::v1::SiteRecord; #[Scans] import_shared :
        $crate::v1::SharedRequest => $crate::v1::SiteRecord; mark_shared :
        $crate::v1::SharedRequest => $crate::v1::Empty; follow_suspension :
        $crate::v1::SharedRequest => $crate::v1::Empty; #[Scans] list_local_changes :
        $crate::v1::ListLocalChangesRequest => $crate::v1::SiteRecord; show_bucket_site :
        $crate::v1::ShowBucketSiteRequest => $crate::v1::SiteRecord; set_bucket_site :
        $crate::v1::SetBucketSiteRequest => $crate::v1::StepResponse; unfence :
        $crate::v1::UnfenceRequest => $crate::v1::Empty; }
    };
}
