//! Which servers a client trusts if it has only an access key.

use super::{ScriptedResult, ScriptedServer};
use crate::{Client, Error};
use futures::future::BoxFuture;
use model::{ErrorKind, SecretKey, Subject};
use proto::v1::{
    self,
    directory_server::DirectoryServer,
    users_server::{Users, UsersServer},
};
use std::{
    collections::BTreeMap,
    io,
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering::Relaxed},
    },
    time::Duration,
};
use tonic::{Request, Response, Status};
use transport::{App, BoxIo, Connect, KeyExchange, OlderCallers, PublicKey, Secret, TcpConnector};

const SECRET_KEY: &str = "change-me-now";

#[derive(Clone, Copy)]
enum Release {
    /// Proves its public key with this secret key.
    Current(&'static str),
    /// Says that it is of release 0.5.
    Older,
}

struct LoginServer {
    release: Release,
    secret: Secret,
    logins: Arc<AtomicUsize>,
}

#[tonic::async_trait]
impl Users for LoginServer {
    async fn exchange_key_proofs(
        &self,
        request: Request<v1::KeyProofRequest>,
    ) -> ScriptedResult<v1::KeyProofResponse> {
        let Release::Current(secret_key) = self.release else {
            let unknown = model::Error::new(ErrorKind::Unauthenticated, Subject::Request, "no");
            let mut status = proto::to_status(&unknown);
            status.metadata_mut().insert(proto::LEVEL_HEADER, model::level::FLOOR.into());
            return Err(status);
        };
        let request = request.into_inner();
        let nonce = request.nonce.try_into().unwrap();
        let exchange = KeyExchange { id: &request.id, public_key: self.secret.public_key(), nonce };
        let proof = exchange.server_proof(&secret_key.parse::<SecretKey>().unwrap());
        Ok(Response::new(v1::KeyProofResponse { proof }))
    }

    async fn get_login_challenge(
        &self,
        _: Request<v1::Empty>,
    ) -> ScriptedResult<v1::LoginChallenge> {
        let challenge = self.secret.keys().tokens.challenge(0);
        Ok(Response::new(v1::LoginChallenge { challenge }))
    }

    async fn login_with_access_key(
        &self,
        _: Request<v1::AccessKeyLoginRequest>,
    ) -> ScriptedResult<v1::LoginResponse> {
        self.logins.fetch_add(1, Relaxed);
        // The gate of this server knows no tokens.
        let token = self.secret.access_key().reveal();
        Ok(Response::new(v1::LoginResponse { token, seconds: 900, ..Default::default() }))
    }

    never! {
        login: LoginRequest => LoginResponse;
        put_user: PutUserRequest => Empty;
        show_user: UserRequest => User;
        list_users: ListUsersRequest => ListUsersResponse;
        delete_user: DeleteUserRequest => Empty;
        set_suspended: SetSuspendedRequest => Empty;
        list_suspended_accounts: ListSuspendedAccountsRequest => ListAccountsResponse;
        is_account_suspended: IsAccountSuspendedRequest => IsAccountSuspendedResponse;
    }
}

/// The socket address of each name in the cluster map.
struct Names(BTreeMap<&'static str, String>);

impl Connect for Names {
    fn connect(&self, address: &str) -> BoxFuture<'static, io::Result<BoxIo>> {
        TcpConnector.connect(&self.0[address])
    }
}

/// Starts two nodes, and connects with both addresses. Returns the key of the cluster, and the number of logins.
async fn connect(releases: [Release; 2]) -> (Result<PublicKey, Error>, usize) {
    let secret = Secret::new([7; 32]);
    let logins = Arc::new(AtomicUsize::new(0));
    let mut names = BTreeMap::new();
    for (name, release) in ["one:1", "two:1"].into_iter().zip(releases) {
        let users = LoginServer { release, secret: secret.clone(), logins: logins.clone() };
        let directory = ScriptedServer { name, script: Arc::default() };
        let routes = tonic::service::Routes::new(UsersServer::new(users))
            .add_service(DirectoryServer::new(directory));
        let app = App::new(secret.access_key(), routes, None, Arc::new(|| Ok(())), None);
        let app = app.with_tls(&secret, OlderCallers::refused()).unwrap();
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        names.insert(name, listener.local_addr().unwrap().to_string());
        tokio::spawn(transport::serve(listener, app, std::future::pending(), Duration::ZERO));
    }
    let builder = Client::builder().seed("one:1").seed("two:1");
    let builder = builder.login_with_access_key("app", SECRET_KEY);
    let client = builder.connector(Arc::new(Names(names))).deadline(Duration::from_secs(3));
    let key = client.build().unwrap().public_key().await;
    (key, logins.load(Relaxed))
}

#[tokio::test]
async fn a_server_without_the_secret_key_gets_no_login() {
    let (key, logins) = connect([Release::Current("a wrong guess"); 2]).await;
    let error = key.unwrap_err();
    assert!(matches!(error, Error::Denied(_)), "{error}");
    assert!(error.to_string().contains("not of your cluster"), "{error}");
    assert_eq!(logins, 0);
}

#[tokio::test]
async fn a_server_that_claims_to_be_older_gets_no_login_to_relay() {
    let (key, logins) = connect([Release::Older; 2]).await;
    let error = key.unwrap_err();
    assert!(error.to_string().contains("CAIRN_PUBLIC_KEY"), "{error}");
    assert_eq!(logins, 0);
}

#[tokio::test]
async fn one_upgraded_node_among_the_addresses_is_enough() {
    let (key, _) = connect([Release::Older, Release::Current(SECRET_KEY)]).await;
    assert_eq!(key.unwrap(), Secret::new([7; 32]).public_key());
}
