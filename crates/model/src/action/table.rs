//! The table of actions. [`Rules`] explains its columns.
//!
//! Actions of unsupported features are included, so that policies from AWS work unchanged. Never remove a row: stored
//! policies may name its action.

use super::rules::{
    NativeRule::*,
    Owner,
    Resource::{Account, Bucket, Object, Service},
    Rules,
    Verb::*,
    cairn, iam, kms, s3, sts,
};
use crate::{Permission, Right};

const READER: Right = Right::Read;
const WRITER: Right = Right::Write;
const ADMIN: Right = Right::Manage;
const RESELLER: Right = Right::Accounts;
const OPERATOR: Right = Right::Cluster;

macro_rules! actions {
    ($($variant:ident $name:literal $rules:expr;)+) => {
        /// What a request does, as policies and the audit log name it. Only the actions of S3 lack a prefix.
        #[derive(Debug, Clone, Copy, PartialEq, Eq)]
        pub enum Action {
            $(#[doc = concat!("`", $name, "`")] $variant,)+
        }

        pub(super) const ROWS: &[(Action, &str, Rules)] = &[$((Action::$variant, $name, $rules),)+];
    };
}

actions! {
    // S3's actions on objects. The actions of S3 come first, because a policy has a bit for each.
    AbortMultipartUpload "s3:AbortMultipartUpload" s3(Other, Object, WRITER)
        .owner(Owner::Upload).acl(Permission::Write).native(RoleOrAllow(WRITER));
    BypassGovernanceRetention "s3:BypassGovernanceRetention" s3(Other, Object, ADMIN).native(RoleOrAllow(ADMIN));
    DeleteObject "s3:DeleteObject" s3(Delete, Object, WRITER)
        .acl(Permission::Write).native(RoleOrAllow(WRITER)).swift("DELETE");
    DeleteObjectTagging "s3:DeleteObjectTagging" s3(Delete, Object, WRITER)
        .owner(Owner::Object).native(RoleOrAllow(WRITER));
    DeleteObjectVersion "s3:DeleteObjectVersion" s3(Delete, Object, WRITER).native(RoleOrAllow(WRITER)).swift("DELETE");
    DeleteObjectVersionTagging "s3:DeleteObjectVersionTagging" s3(Delete, Object, WRITER)
        .owner(Owner::Object).native(RoleOrAllow(WRITER));
    GetObject "s3:GetObject" s3(Read, Object, READER)
        .owner(Owner::Object).acl(Permission::Read).native(RoleOrAllow(READER)).swift("GET");
    GetObjectAcl "s3:GetObjectAcl" s3(Read, Object, READER)
        .owner(Owner::Object).acl(Permission::ReadAcp).native(FilteredFrom(Action::GetObject));
    GetObjectAttributes "s3:GetObjectAttributes" s3(Read, Object, READER).owner(Owner::Object).acl(Permission::Read);
    GetObjectLegalHold "s3:GetObjectLegalHold" s3(Read, Object, READER).native(FilteredFrom(Action::GetObject));
    GetObjectRetention "s3:GetObjectRetention" s3(Read, Object, READER).native(FilteredFrom(Action::GetObject));
    GetObjectTagging "s3:GetObjectTagging" s3(Read, Object, READER)
        .owner(Owner::Object).native(FilteredFrom(Action::GetObject)).swift("GET");
    GetObjectTorrent "s3:GetObjectTorrent" s3(Read, Object, READER);
    GetObjectVersion "s3:GetObjectVersion" s3(Read, Object, READER)
        .owner(Owner::Object).acl(Permission::Read).native(RoleOrAllow(READER)).swift("GET");
    GetObjectVersionAcl "s3:GetObjectVersionAcl" s3(Read, Object, READER)
        .owner(Owner::Object).acl(Permission::ReadAcp).native(FilteredFrom(Action::GetObjectVersion));
    GetObjectVersionAttributes "s3:GetObjectVersionAttributes" s3(Read, Object, READER)
        .owner(Owner::Object).acl(Permission::Read);
    GetObjectVersionForReplication "s3:GetObjectVersionForReplication" s3(Read, Object, READER);
    GetObjectVersionTagging "s3:GetObjectVersionTagging" s3(Read, Object, READER)
        .owner(Owner::Object).native(FilteredFrom(Action::GetObjectVersion));
    GetObjectVersionTorrent "s3:GetObjectVersionTorrent" s3(Read, Object, READER);
    InitiateReplication "s3:InitiateReplication" s3(Other, Object, ADMIN);
    ListMultipartUploadParts "s3:ListMultipartUploadParts" s3(Read, Object, READER)
        .owner(Owner::Upload).acl(Permission::Write).native(RoleOrAllow(READER));
    PutObject "s3:PutObject" s3(Put, Object, WRITER).acl(Permission::Write).native(RoleOrAllow(WRITER)).swift("PUT");
    PutObjectAcl "s3:PutObjectAcl" s3(Put, Object, ADMIN)
        .owner(Owner::Object).acl(Permission::WriteAcp).native(Role(OPERATOR));
    // A lock binds the bucket's owner, so owning the object is not enough. Releasing a hold needs an admin.
    PutObjectLegalHold "s3:PutObjectLegalHold" s3(Put, Object, WRITER).native(RoleOrAllow(WRITER));
    PutObjectRetention "s3:PutObjectRetention" s3(Put, Object, WRITER).native(RoleOrAllow(WRITER));
    PutObjectTagging "s3:PutObjectTagging" s3(Put, Object, WRITER)
        .owner(Owner::Object).native(RoleOrAllow(WRITER)).swift("PUT");
    PutObjectVersionAcl "s3:PutObjectVersionAcl" s3(Put, Object, ADMIN)
        .owner(Owner::Object).acl(Permission::WriteAcp).native(Role(OPERATOR));
    PutObjectVersionTagging "s3:PutObjectVersionTagging" s3(Put, Object, WRITER)
        .owner(Owner::Object).native(RoleOrAllow(WRITER));
    ReplicateDelete "s3:ReplicateDelete" s3(Other, Object, ADMIN);
    ReplicateObject "s3:ReplicateObject" s3(Other, Object, ADMIN);
    ReplicateTags "s3:ReplicateTags" s3(Other, Object, ADMIN);
    RestoreObject "s3:RestoreObject" s3(Other, Object, READER).owner(Owner::Object);
    UpdateObjectEncryption "s3:UpdateObjectEncryption" s3(Other, Object, ADMIN);

    // S3's other actions.
    CreateBucket "s3:CreateBucket" s3(Other, Bucket, WRITER).native(RoleOrAllow(WRITER)).swift("PUT");
    CreateBucketMetadataTableConfiguration "s3:CreateBucketMetadataTableConfiguration" s3(Other, Bucket, ADMIN);
    DeleteBucket "s3:DeleteBucket" s3(Delete, Bucket, WRITER).native(RoleOrAllow(WRITER)).swift("DELETE");
    DeleteBucketMetadataTableConfiguration "s3:DeleteBucketMetadataTableConfiguration" s3(Delete, Bucket, ADMIN);
    DeleteBucketPolicy "s3:DeleteBucketPolicy" s3(Delete, Bucket, ADMIN).native(Role(OPERATOR)).console(AsInS3);
    DeleteBucketWebsite "s3:DeleteBucketWebsite" s3(Delete, Bucket, ADMIN).native(Role(OPERATOR));
    GetAccelerateConfiguration "s3:GetAccelerateConfiguration" s3(Read, Bucket, READER);
    GetAccountPublicAccessBlock "s3:GetAccountPublicAccessBlock" s3(Read, Bucket, READER);
    GetAnalyticsConfiguration "s3:GetAnalyticsConfiguration" s3(Read, Bucket, READER);
    GetBucketAbac "s3:GetBucketAbac" s3(Read, Bucket, READER);
    GetBucketAcl "s3:GetBucketAcl" s3(Read, Bucket, ADMIN).acl(Permission::ReadAcp).native(Role(ADMIN)).swift("HEAD");
    GetBucketCORS "s3:GetBucketCORS" s3(Read, Bucket, READER)
        .native(FilteredFrom(Action::GetBucketObjectLockConfiguration)).console(AsInS3).swift("HEAD");
    GetBucketLocation "s3:GetBucketLocation" s3(Read, Bucket, READER).native(RoleOrAllow(READER)).swift("HEAD");
    GetBucketLogging "s3:GetBucketLogging" s3(Read, Bucket, READER);
    GetBucketMetadataTableConfiguration "s3:GetBucketMetadataTableConfiguration" s3(Read, Bucket, READER);
    GetBucketNotification "s3:GetBucketNotification" s3(Read, Bucket, READER).native(Role(OPERATOR)).console(AsInS3);
    GetBucketObjectLockConfiguration "s3:GetBucketObjectLockConfiguration" s3(Read, Bucket, READER)
        .native(FilteredFrom(Action::GetBucketVersioning));
    GetBucketOwnershipControls "s3:GetBucketOwnershipControls" s3(Read, Bucket, READER).native(Role(OPERATOR));
    GetBucketPolicy "s3:GetBucketPolicy" s3(Read, Bucket, ADMIN).native(Role(OPERATOR)).console(AsInS3);
    GetBucketPolicyStatus "s3:GetBucketPolicyStatus" s3(Read, Bucket, READER);
    GetBucketPublicAccessBlock "s3:GetBucketPublicAccessBlock" s3(Read, Bucket, READER).native(Role(OPERATOR));
    GetBucketRequestPayment "s3:GetBucketRequestPayment" s3(Read, Bucket, READER);
    GetBucketTagging "s3:GetBucketTagging" s3(Read, Bucket, READER)
        .native(FilteredFrom(Action::GetBucketObjectLockConfiguration)).swift("HEAD");
    // One native call shows all settings of a bucket, so each setting needs the earlier ones too.
    GetBucketVersioning "s3:GetBucketVersioning" s3(Read, Bucket, READER)
        .native(FilteredFrom(Action::GetBucketLocation)).swift("HEAD");
    GetBucketWebsite "s3:GetBucketWebsite" s3(Read, Bucket, READER)
        .native(FilteredFrom(Action::GetBucketObjectLockConfiguration)).swift("HEAD");
    GetEncryptionConfiguration "s3:GetEncryptionConfiguration" s3(Read, Bucket, READER)
        .native(Role(OPERATOR)).console(AsInS3);
    GetIntelligentTieringConfiguration "s3:GetIntelligentTieringConfiguration" s3(Read, Bucket, READER);
    GetInventoryConfiguration "s3:GetInventoryConfiguration" s3(Read, Bucket, READER);
    GetLifecycleConfiguration "s3:GetLifecycleConfiguration" s3(Read, Bucket, READER)
        .native(Role(OPERATOR)).console(AsInS3);
    GetMetricsConfiguration "s3:GetMetricsConfiguration" s3(Read, Bucket, READER);
    GetReplicationConfiguration "s3:GetReplicationConfiguration" s3(Read, Bucket, READER).native(RoleOrAllow(READER));
    ListAllMyBuckets "s3:ListAllMyBuckets" s3(Read, Account, READER).native(RoleOrAllow(READER)).swift("GET");
    ListBucket "s3:ListBucket" s3(Read, Bucket, READER).acl(Permission::Read).native(RoleOrAllow(READER)).swift("GET");
    ListBucketMultipartUploads "s3:ListBucketMultipartUploads" s3(Read, Bucket, READER)
        .acl(Permission::Read).native(RoleOrAllow(READER));
    ListBucketVersions "s3:ListBucketVersions" s3(Read, Bucket, READER)
        .acl(Permission::Read).native(RoleOrAllow(READER)).swift("GET");
    ListTagsForResource "s3:ListTagsForResource" s3(Read, Bucket, READER);
    ObjectOwnerOverrideToBucketOwner "s3:ObjectOwnerOverrideToBucketOwner" s3(Other, Bucket, ADMIN);
    PutAccelerateConfiguration "s3:PutAccelerateConfiguration" s3(Put, Bucket, ADMIN);
    PutAccountPublicAccessBlock "s3:PutAccountPublicAccessBlock" s3(Put, Bucket, ADMIN);
    PutAnalyticsConfiguration "s3:PutAnalyticsConfiguration" s3(Put, Bucket, ADMIN);
    PutBucketAbac "s3:PutBucketAbac" s3(Put, Bucket, ADMIN);
    PutBucketAcl "s3:PutBucketAcl" s3(Put, Bucket, ADMIN).acl(Permission::WriteAcp).native(Role(ADMIN)).swift("POST");
    PutBucketCORS "s3:PutBucketCORS" s3(Put, Bucket, ADMIN).native(RoleOrAllow(WRITER)).console(AsInS3).swift("POST");
    PutBucketLogging "s3:PutBucketLogging" s3(Put, Bucket, ADMIN);
    PutBucketNotification "s3:PutBucketNotification" s3(Put, Bucket, ADMIN).native(Role(OPERATOR)).console(AsInS3);
    PutBucketObjectLockConfiguration "s3:PutBucketObjectLockConfiguration" s3(Put, Bucket, ADMIN)
        .native(RoleOrAllow(ADMIN));
    PutBucketOwnershipControls "s3:PutBucketOwnershipControls" s3(Put, Bucket, ADMIN).native(Role(OPERATOR));
    PutBucketPolicy "s3:PutBucketPolicy" s3(Put, Bucket, ADMIN).native(Role(OPERATOR)).console(AsInS3);
    PutBucketPublicAccessBlock "s3:PutBucketPublicAccessBlock" s3(Put, Bucket, ADMIN).native(Role(OPERATOR));
    PutBucketRequestPayment "s3:PutBucketRequestPayment" s3(Put, Bucket, ADMIN);
    PutBucketTagging "s3:PutBucketTagging" s3(Put, Bucket, ADMIN).native(RoleOrAllow(WRITER)).swift("POST");
    PutBucketVersioning "s3:PutBucketVersioning" s3(Put, Bucket, ADMIN).native(RoleOrAllow(WRITER)).swift("POST");
    PutBucketWebsite "s3:PutBucketWebsite" s3(Put, Bucket, ADMIN).native(RoleOrAllow(WRITER)).swift("POST");
    PutEncryptionConfiguration "s3:PutEncryptionConfiguration" s3(Put, Bucket, ADMIN)
        .native(Role(OPERATOR)).console(AsInS3);
    PutIntelligentTieringConfiguration "s3:PutIntelligentTieringConfiguration" s3(Put, Bucket, ADMIN);
    PutInventoryConfiguration "s3:PutInventoryConfiguration" s3(Put, Bucket, ADMIN);
    PutLifecycleConfiguration "s3:PutLifecycleConfiguration" s3(Put, Bucket, ADMIN)
        .native(Role(OPERATOR)).console(AsInS3);
    PutMetricsConfiguration "s3:PutMetricsConfiguration" s3(Put, Bucket, ADMIN);
    PutReplicationConfiguration "s3:PutReplicationConfiguration" s3(Put, Bucket, ADMIN).native(RoleOrAllow(ADMIN));
    TagResource "s3:TagResource" s3(Other, Bucket, ADMIN);
    UntagResource "s3:UntagResource" s3(Other, Bucket, ADMIN);

    // MinIO's own actions. No request has them.
    DeleteBucketCors "s3:DeleteBucketCors" s3(Delete, Bucket, ADMIN);
    ForceDeleteBucket "s3:ForceDeleteBucket" s3(Other, Bucket, ADMIN);
    HeadBucket "s3:HeadBucket" s3(Other, Bucket, ADMIN);
    ListenBucketNotification "s3:ListenBucketNotification" s3(Read, Bucket, READER);
    ListenNotification "s3:ListenNotification" s3(Read, Bucket, READER);
    PutObjectFanOut "s3:PutObjectFanOut" s3(Put, Object, ADMIN);
    ResetBucketReplicationState "s3:ResetBucketReplicationState" s3(Other, Bucket, ADMIN);

    // Cairn's own actions. Only a base role grants them, and a policy can only deny them.
    CairnChangePolicies "cairn:ChangePolicies" cairn(Object);
    CairnCheckChunks "cairn:CheckChunks" cairn(Object).native(Role(WRITER));
    CairnCreateShareLink "cairn:CreateShareLink" cairn(Object).native(FilteredFrom(Action::GetObject));
    CairnShowPolicyChange "cairn:ShowPolicyChange" cairn(Object);
    CairnEventsDone "cairn:EventsDone" cairn(Bucket);
    CairnGetDocument "cairn:GetDocument" cairn(Bucket);
    CairnListEvents "cairn:ListEvents" cairn(Bucket);
    CairnRefreshContainer "cairn:RefreshContainer" cairn(Bucket);
    CairnSetFrozen "cairn:SetFrozen" cairn(Bucket).native(Role(OPERATOR));
    CairnSetQuota "cairn:SetQuota" cairn(Bucket).native(Role(ADMIN)).swift("POST");
    CairnSetStoragePolicy "cairn:SetStoragePolicy" cairn(Bucket).native(Role(WRITER)).swift("PUT");
    CairnShowJobs "cairn:ShowJobs" cairn(Bucket);
    CairnBackup "cairn:Backup" cairn(Service);
    CairnChangeMembers "cairn:ChangeMembers" cairn(Service);
    CairnCheckAccess "cairn:CheckAccess" cairn(Service);
    CairnCheckSecretKey "cairn:CheckSecretKey" cairn(Service);
    CairnClaimBucket "cairn:ClaimBucket" cairn(Service);
    CairnClaimRecovered "cairn:ClaimRecovered" cairn(Service);
    CairnConfirmClock "cairn:ConfirmClock" cairn(Service);
    CairnCreateAccount "cairn:CreateAccount" cairn(Service);
    CairnCreateToken "cairn:CreateToken" cairn(Service);
    CairnDeleteAccount "cairn:DeleteAccount" cairn(Service);
    CairnDeleteIdentity "cairn:DeleteIdentity" cairn(Service);
    CairnDeleteKmsKey "cairn:DeleteKmsKey" cairn(Service);
    CairnDeleteUser "cairn:DeleteUser" cairn(Service);
    CairnDropLost "cairn:DropLost" cairn(Service);
    CairnDueJobs "cairn:DueJobs" cairn(Service);
    CairnEndShareLink "cairn:EndShareLink" cairn(Service);
    CairnFindContainers "cairn:FindContainers" cairn(Service);
    CairnFinishRecovery "cairn:FinishRecovery" cairn(Service);
    CairnFlushAccount "cairn:FlushAccount" cairn(Service);
    CairnForgetGateway "cairn:ForgetGateway" cairn(Service);
    CairnGetActivity "cairn:GetActivity" cairn(Service);
    CairnGetIdentity "cairn:GetIdentity" cairn(Service);
    CairnGetKmsKey "cairn:GetKmsKey" cairn(Service);
    CairnGetMasterKey "cairn:GetMasterKey" cairn(Service);
    CairnGetMembers "cairn:GetMembers" cairn(Service);
    CairnGetRecovery "cairn:GetRecovery" cairn(Service);
    CairnGetSpace "cairn:GetSpace" cairn(Service);
    CairnGetStatus "cairn:GetStatus" cairn(Service);
    CairnGetTrace "cairn:GetTrace" cairn(Service);
    CairnGetUpkeep "cairn:GetUpkeep" cairn(Service);
    CairnGetUsage "cairn:GetUsage" cairn(Service);
    CairnListAccounts "cairn:ListAccounts" cairn(Service);
    CairnListGarbage "cairn:ListGarbage" cairn(Service);
    CairnListHolders "cairn:ListHolders" cairn(Service);
    CairnListIdentities "cairn:ListIdentities" cairn(Service);
    CairnListIdentityNames "cairn:ListIdentityNames" cairn(Service);
    CairnListJobs "cairn:ListJobs" cairn(Service);
    CairnListKmsKeys "cairn:ListKmsKeys" cairn(Service);
    CairnListLostObjects "cairn:ListLostObjects" cairn(Service);
    CairnListNumberedAccounts "cairn:ListNumberedAccounts" cairn(Service);
    CairnListReplications "cairn:ListReplications" cairn(Service);
    CairnListShareLinks "cairn:ListShareLinks" cairn(Service);
    CairnListSites "cairn:ListSites" cairn(Service);
    CairnListSuspendedAccounts "cairn:ListSuspendedAccounts" cairn(Service);
    CairnListUsers "cairn:ListUsers" cairn(Service);
    CairnMarkVolume "cairn:MarkVolume" cairn(Service);
    CairnMeasureSpace "cairn:MeasureSpace" cairn(Service);
    CairnPutIdentity "cairn:PutIdentity" cairn(Service);
    CairnPutKmsKey "cairn:PutKmsKey" cairn(Service);
    CairnPutMasterKey "cairn:PutMasterKey" cairn(Service);
    CairnPutUser "cairn:PutUser" cairn(Service);
    CairnRaiseLevel "cairn:RaiseLevel" cairn(Service);
    CairnRecordJob "cairn:RecordJob" cairn(Service);
    CairnRefreshAccount "cairn:RefreshAccount" cairn(Service);
    CairnReleaseBucket "cairn:ReleaseBucket" cairn(Service);
    CairnResolvePrincipal "cairn:ResolvePrincipal" cairn(Service);
    CairnSetAccountMirror "cairn:SetAccountMirror" cairn(Service);
    CairnSetAccountQuota "cairn:SetAccountQuota" cairn(Account).native(Role(RESELLER)).swift("POST");
    CairnSetCompression "cairn:SetCompression" cairn(Service);
    CairnSetGoal "cairn:SetGoal" cairn(Service);
    CairnSetMinParity "cairn:SetMinParity" cairn(Service);
    CairnSetPoliciesBind "cairn:SetPoliciesBind" cairn(Service);
    CairnSetPolicy "cairn:SetPolicy" cairn(Service);
    CairnSetPolicyClass "cairn:SetPolicyClass" cairn(Service);
    CairnSetRemote "cairn:SetRemote" cairn(Service);
    CairnSetSecretKey "cairn:SetSecretKey" cairn(Service);
    CairnSetSuspended "cairn:SetSuspended" cairn(Service);
    CairnSetVolume "cairn:SetVolume" cairn(Service);
    CairnSetWorker "cairn:SetWorker" cairn(Service);
    CairnShowClaim "cairn:ShowClaim" cairn(Service);
    CairnShowUser "cairn:ShowUser" cairn(Service);
    CairnTestAlerts "cairn:TestAlerts" cairn(Service);
    CairnUnfence "cairn:Unfence" cairn(Service);
    CairnUpdateAccount "cairn:UpdateAccount" cairn(Account).swift("POST");

    // A client needs these to log in and to find the nodes.
    CairnGetMap "cairn:GetMap" cairn(Service).unlisted();
    CairnLogin "cairn:Login" cairn(Service).unlisted();
    CairnRedeemToken "cairn:RedeemToken" cairn(Service).unlisted();

    // The step of a static website that precedes the decision about its page.
    CairnShowContainer "cairn:ShowContainer" cairn(Service).unlisted();

    // Every RPC that only daemons may call.
    CairnDaemon "cairn:Daemon" cairn(Service).unlisted();

    // IAM.
    IamAddClientIDToOpenIDConnectProvider "iam:AddClientIDToOpenIDConnectProvider" iam(Other);
    IamAddUserToGroup "iam:AddUserToGroup" iam(Other);
    IamAttachGroupPolicy "iam:AttachGroupPolicy" iam(Other);
    IamAttachRolePolicy "iam:AttachRolePolicy" iam(Other);
    IamAttachUserPolicy "iam:AttachUserPolicy" iam(Other);
    IamChangePassword "iam:ChangePassword" iam(Other);
    IamCreateAccessKey "iam:CreateAccessKey" iam(Other);
    IamCreateGroup "iam:CreateGroup" iam(Other);
    IamCreateLoginProfile "iam:CreateLoginProfile" iam(Other);
    IamCreateOpenIDConnectProvider "iam:CreateOpenIDConnectProvider" iam(Other);
    IamCreatePolicy "iam:CreatePolicy" iam(Other);
    IamCreatePolicyVersion "iam:CreatePolicyVersion" iam(Other);
    IamCreateRole "iam:CreateRole" iam(Other);
    IamCreateUser "iam:CreateUser" iam(Other);
    IamDeleteAccessKey "iam:DeleteAccessKey" iam(Delete);
    IamDeleteGroup "iam:DeleteGroup" iam(Delete);
    IamDeleteGroupPolicy "iam:DeleteGroupPolicy" iam(Delete);
    IamDeleteLoginProfile "iam:DeleteLoginProfile" iam(Delete);
    IamDeleteOpenIDConnectProvider "iam:DeleteOpenIDConnectProvider" iam(Delete);
    IamDeletePolicy "iam:DeletePolicy" iam(Delete);
    IamDeletePolicyVersion "iam:DeletePolicyVersion" iam(Delete);
    IamDeleteRole "iam:DeleteRole" iam(Delete);
    IamDeleteRolePermissionsBoundary "iam:DeleteRolePermissionsBoundary" iam(Delete);
    IamDeleteRolePolicy "iam:DeleteRolePolicy" iam(Delete);
    IamDeleteUser "iam:DeleteUser" iam(Delete);
    IamDeleteUserPermissionsBoundary "iam:DeleteUserPermissionsBoundary" iam(Delete);
    IamDeleteUserPolicy "iam:DeleteUserPolicy" iam(Delete);
    IamDetachGroupPolicy "iam:DetachGroupPolicy" iam(Other);
    IamDetachRolePolicy "iam:DetachRolePolicy" iam(Other);
    IamDetachUserPolicy "iam:DetachUserPolicy" iam(Other);
    IamGetAccessKeyLastUsed "iam:GetAccessKeyLastUsed" iam(Read);
    IamGetAccountSummary "iam:GetAccountSummary" iam(Read);
    IamGetGroup "iam:GetGroup" iam(Read);
    IamGetGroupPolicy "iam:GetGroupPolicy" iam(Read);
    IamGetLoginProfile "iam:GetLoginProfile" iam(Read);
    IamGetOpenIDConnectProvider "iam:GetOpenIDConnectProvider" iam(Read);
    IamGetPolicy "iam:GetPolicy" iam(Read);
    IamGetPolicyVersion "iam:GetPolicyVersion" iam(Read);
    IamGetRole "iam:GetRole" iam(Read);
    IamGetRolePolicy "iam:GetRolePolicy" iam(Read);
    IamGetUser "iam:GetUser" iam(Read);
    IamGetUserPolicy "iam:GetUserPolicy" iam(Read);
    IamListAccessKeys "iam:ListAccessKeys" iam(Read);
    IamListAccountAliases "iam:ListAccountAliases" iam(Read);
    IamListAttachedGroupPolicies "iam:ListAttachedGroupPolicies" iam(Read);
    IamListAttachedRolePolicies "iam:ListAttachedRolePolicies" iam(Read);
    IamListAttachedUserPolicies "iam:ListAttachedUserPolicies" iam(Read);
    IamListEntitiesForPolicy "iam:ListEntitiesForPolicy" iam(Read);
    IamListGroupPolicies "iam:ListGroupPolicies" iam(Read);
    IamListGroups "iam:ListGroups" iam(Read);
    IamListGroupsForUser "iam:ListGroupsForUser" iam(Read);
    IamListInstanceProfilesForRole "iam:ListInstanceProfilesForRole" iam(Read);
    IamListMFADevices "iam:ListMFADevices" iam(Read);
    IamListOpenIDConnectProviderTags "iam:ListOpenIDConnectProviderTags" iam(Read);
    IamListOpenIDConnectProviders "iam:ListOpenIDConnectProviders" iam(Read);
    IamListPolicies "iam:ListPolicies" iam(Read);
    IamListPolicyTags "iam:ListPolicyTags" iam(Read);
    IamListPolicyVersions "iam:ListPolicyVersions" iam(Read);
    IamListRolePolicies "iam:ListRolePolicies" iam(Read);
    IamListRoleTags "iam:ListRoleTags" iam(Read);
    IamListRoles "iam:ListRoles" iam(Read);
    IamListSSHPublicKeys "iam:ListSSHPublicKeys" iam(Read);
    IamListServiceSpecificCredentials "iam:ListServiceSpecificCredentials" iam(Read);
    IamListSigningCertificates "iam:ListSigningCertificates" iam(Read);
    IamListUserPolicies "iam:ListUserPolicies" iam(Read);
    IamListUserTags "iam:ListUserTags" iam(Read);
    IamListUsers "iam:ListUsers" iam(Read);
    IamListVirtualMFADevices "iam:ListVirtualMFADevices" iam(Read);
    IamPassRole "iam:PassRole" iam(Other);
    IamPutGroupPolicy "iam:PutGroupPolicy" iam(Put);
    IamPutRolePermissionsBoundary "iam:PutRolePermissionsBoundary" iam(Put);
    IamPutRolePolicy "iam:PutRolePolicy" iam(Put);
    IamPutUserPermissionsBoundary "iam:PutUserPermissionsBoundary" iam(Put);
    IamPutUserPolicy "iam:PutUserPolicy" iam(Put);
    IamRemoveClientIDFromOpenIDConnectProvider "iam:RemoveClientIDFromOpenIDConnectProvider" iam(Other);
    IamRemoveUserFromGroup "iam:RemoveUserFromGroup" iam(Other);
    IamSetDefaultPolicyVersion "iam:SetDefaultPolicyVersion" iam(Other);
    IamSimulatePrincipalPolicy "iam:SimulatePrincipalPolicy" iam(Read);
    IamTagOpenIDConnectProvider "iam:TagOpenIDConnectProvider" iam(Other);
    IamTagPolicy "iam:TagPolicy" iam(Other);
    IamTagRole "iam:TagRole" iam(Other);
    IamTagUser "iam:TagUser" iam(Other);
    IamUntagOpenIDConnectProvider "iam:UntagOpenIDConnectProvider" iam(Other);
    IamUntagPolicy "iam:UntagPolicy" iam(Other);
    IamUntagRole "iam:UntagRole" iam(Other);
    IamUntagUser "iam:UntagUser" iam(Other);
    IamUpdateAccessKey "iam:UpdateAccessKey" iam(Other);
    IamUpdateAssumeRolePolicy "iam:UpdateAssumeRolePolicy" iam(Other);
    IamUpdateGroup "iam:UpdateGroup" iam(Other);
    IamUpdateLoginProfile "iam:UpdateLoginProfile" iam(Other);
    IamUpdateOpenIDConnectProviderThumbprint "iam:UpdateOpenIDConnectProviderThumbprint" iam(Other);
    IamUpdateRole "iam:UpdateRole" iam(Other);
    IamUpdateRoleDescription "iam:UpdateRoleDescription" iam(Other);
    IamUpdateUser "iam:UpdateUser" iam(Other);

    // Changes through the native API that IAM has no action for. A Deny with a wildcard covers them.
    IamTagGroup "iam:TagGroup" iam(Other).unlisted();
    IamUntagGroup "iam:UntagGroup" iam(Other).unlisted();
    IamUpdateOpenIDConnectProvider "iam:UpdateOpenIDConnectProvider" iam(Other).unlisted();
    IamUpdatePolicy "iam:UpdatePolicy" iam(Other).unlisted();

    // STS.
    StsAssumeRole "sts:AssumeRole" sts();
    StsAssumeRoleWithWebIdentity "sts:AssumeRoleWithWebIdentity" sts();
    StsGetCallerIdentity "sts:GetCallerIdentity" sts();
    StsGetSessionToken "sts:GetSessionToken" sts();
    StsTagSession "sts:TagSession" sts();

    // KMS.
    KmsCreateKey "kms:CreateKey" kms();
    KmsDecrypt "kms:Decrypt" kms();
    KmsDeleteKey "kms:DeleteKey" kms();
    KmsDescribeKey "kms:DescribeKey" kms();
    KmsDisableKey "kms:DisableKey" kms();
    KmsEnableKey "kms:EnableKey" kms();
    KmsEncrypt "kms:Encrypt" kms();
    KmsGenerateDataKey "kms:GenerateDataKey" kms();
    KmsImportKey "kms:ImportKey" kms();
    KmsKeyStatus "kms:KeyStatus" kms();
    KmsListKeys "kms:ListKeys" kms();
    KmsReEncryptFrom "kms:ReEncryptFrom" kms();
    KmsReEncryptTo "kms:ReEncryptTo" kms();
    KmsScheduleKeyDeletion "kms:ScheduleKeyDeletion" kms();
    KmsStatus "kms:Status" kms();
}
