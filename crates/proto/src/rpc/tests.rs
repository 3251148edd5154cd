//! A generated client that calls a generated server directly, as its channel.

use crate::v1::{
    self,
    peer_client::PeerClient,
    recoveries_client::RecoveriesClient,
    recoveries_server::{Recoveries, RecoveriesServer},
};
use tonic::{
    Code, Request, Response, Result, Status,
    client::Grpc,
    codegen::{BoxStream, Bytes, http::uri::PathAndQuery, tokio_stream},
};

struct EchoService;

#[tonic::async_trait]
impl Recoveries for EchoService {
    async fn backup(&self, _: Request<v1::Empty>) -> Result<Response<BoxStream<v1::BackupPart>>> {
        let part = Ok(v1::BackupPart { data: Bytes::from_static(b"part") });
        Ok(Response::new(Box::pin(tokio_stream::iter([part, Err(Status::aborted("cut"))]))))
    }

    /// Echoes the request's `x-echo` metadata, and returns as many volumes as the partition's number.
    async fn get_recovery(
        &self,
        request: Request<v1::GetRecoveryRequest>,
    ) -> Result<Response<v1::GetRecoveryResponse>> {
        let volumes = (0..request.get_ref().partition).collect();
        let mut response =
            Response::new(v1::GetRecoveryResponse { disobeying: volumes, ..Default::default() });
        if let Some(value) = request.metadata().get("x-echo") {
            response.metadata_mut().insert("x-echo", value.clone());
        }
        Ok(response)
    }

    async fn finish_recovery(
        &self,
        _: Request<v1::FinishRecoveryRequest>,
    ) -> Result<Response<v1::Empty>> {
        Ok(Response::new(v1::Empty {}))
    }

    async fn claim_recovered(
        &self,
        _: Request<v1::ClaimRecoveredRequest>,
    ) -> Result<Response<v1::Empty>> {
        Ok(Response::new(v1::Empty {}))
    }

    async fn record_salvage(
        &self,
        _: Request<v1::RecordSalvageRequest>,
    ) -> Result<Response<v1::Empty>> {
        Ok(Response::new(v1::Empty {}))
    }

    async fn plan_drop_lost(
        &self,
        _: Request<v1::DropLostRequest>,
    ) -> Result<Response<v1::DropLostResponse>> {
        Ok(Response::new(Default::default()))
    }

    async fn drop_lost(
        &self,
        _: Request<v1::DropLostRequest>,
    ) -> Result<Response<v1::DropLostResponse>> {
        Ok(Response::new(Default::default()))
    }

    async fn find_deletion(
        &self,
        _: Request<v1::FindDeletionRequest>,
    ) -> Result<Response<v1::FindDeletionResponse>> {
        Ok(Response::new(v1::FindDeletionResponse::default()))
    }

    async fn list_unclaimed(
        &self,
        _: Request<v1::ListUnclaimedRequest>,
    ) -> Result<Response<v1::ListUnclaimedResponse>> {
        let mut status = Status::unavailable("not the leader");
        status.metadata_mut().insert("x-leader", "elsewhere".parse().unwrap());
        Err(status)
    }
}

fn client() -> RecoveriesClient<RecoveriesServer> {
    RecoveriesClient::new(RecoveriesServer::new(EchoService))
}

#[tokio::test]
async fn unary_calls_carry_messages_and_metadata_of_any_size() {
    // The first request and response have no bytes, and the last response outgrows the codec's buffer.
    for partition in [0, 1, 100_000] {
        let mut request = Request::new(v1::GetRecoveryRequest { partition });
        request.metadata_mut().insert("x-echo", "granite".parse().unwrap());
        let response = client().get_recovery(request).await.unwrap();
        assert_eq!(response.metadata().get("x-echo").unwrap(), "granite");
        assert!(response.into_inner().disobeying.into_iter().eq(0..partition));
    }
}

#[tokio::test]
async fn an_error_keeps_its_code_message_and_metadata() {
    let status = client().list_unclaimed(v1::ListUnclaimedRequest::default()).await.unwrap_err();
    assert_eq!((status.code(), status.message()), (Code::Unavailable, "not the leader"));
    assert_eq!(status.metadata().get("x-leader").unwrap(), "elsewhere");
}

#[tokio::test]
async fn client_and_server_enforce_their_size_limits() {
    let large_request =
        v1::FinishRecoveryRequest { request_id: vec![0; 200], ..Default::default() };
    let large_response = v1::GetRecoveryRequest { partition: 200 };
    let server = || RecoveriesServer::new(EchoService);

    let mut limited = RecoveriesClient::new(server().max_decoding_message_size(100));
    limited.get_recovery(large_response).await.unwrap();
    let status = limited.finish_recovery(large_request.clone()).await.unwrap_err();
    assert_eq!(status.code(), Code::OutOfRange);

    for mut limited in [
        RecoveriesClient::new(server().max_encoding_message_size(100)),
        client().max_decoding_message_size(100),
    ] {
        limited.finish_recovery(large_request.clone()).await.unwrap();
        assert_eq!(
            limited.get_recovery(large_response).await.unwrap_err().code(),
            Code::OutOfRange
        );
    }

    let mut limited = client().max_encoding_message_size(100);
    assert!(limited.finish_recovery(large_request).await.is_err());
}

#[tokio::test]
async fn a_request_of_the_wrong_type_is_rejected() {
    let path = PathAndQuery::from_static("/cairn.v1.Recoveries/GetRecovery");
    let request = Request::new(v1::BackupPart { data: Bytes::from_static(b"no number") });
    let codec = crate::Codec::<_, v1::GetRecoveryResponse>::default();
    let mut grpc = Grpc::new(RecoveriesServer::new(EchoService));
    let status = grpc.unary(request, path, codec).await.unwrap_err();
    assert_eq!(status.code(), Code::Internal);
    assert!(status.message().contains("GetRecoveryRequest.partition"), "{status}");
}

/// Clients recognise a server of an older release by this code.
#[tokio::test]
async fn an_unknown_method_is_unimplemented() {
    let mut other = PeerClient::new(RecoveriesServer::new(EchoService));
    let status = other.read_index(v1::ReadIndexRequest::default()).await.unwrap_err();
    assert_eq!(status.code(), Code::Unimplemented);
}

#[tokio::test]
async fn a_stream_delivers_its_messages_before_its_error() {
    let mut parts = client().backup(v1::Empty {}).await.unwrap().into_inner();
    assert_eq!(parts.message().await.unwrap().unwrap().data, "part");
    assert_eq!(parts.message().await.err().unwrap().code(), Code::Aborted);
}
