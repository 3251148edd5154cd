//! A node whose replica of the directory has fallen behind.

use super::harness::{
    NodeCluster, RunningNode, close_all, create_accounts, keys, pinned_leader, retry, wait_for,
};
use crate::consensus::partition::RequestError;
use model::{ErrorKind, Role, UserName};
use proto::v1::{self, directory_client::DirectoryClient, metadata_client::MetadataClient};
use state::{Command, PutUser};
use std::{sync::Arc, time::Duration};
use transport::{Bearer, Claims, TcpConnector};

async fn change_directory(nodes: &[&RunningNode], command: Command) {
    let request = Some(model::RequestId(rand::random()));
    retry(|| {
        let node = *nodes.iter().find(|node| node.directory().is_leader()).unwrap_or(&nodes[0]);
        node.directory().propose(node.now(), request, command.clone())
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_outdated_replica_authorizes_only_status_calls_after_five_seconds() {
    let cluster = NodeCluster::new(3);
    let nodes = cluster.start().await;
    let serving = pinned_leader(&nodes).await;
    create_accounts(&serving, 0..1).await;

    let (name, role): (UserName, _) = ("shop".parse().unwrap(), Role::Reseller);
    let key = Some(vec![1; 49].try_into().unwrap());
    let mut others = Vec::from_iter(&nodes);
    let create = PutUser { name: name.clone(), role: Some(role), key, create: true };
    change_directory(&others, Command::PutUser(create)).await;
    let stored = || state::read::find_user(&*serving.directory().local_view(), &name).unwrap();
    wait_for("the user", || stored().is_some()).await;
    let (bearer, revision) = (Bearer::default(), stored().unwrap().0.revision);
    let expires = serving.now() / 1_000_000 + 3600;
    let claims = Claims { user: name.clone(), role, expires, revision, access_key: None };
    bearer.set(&keys().tokens.endorse(&keys().tokens.mint(&claims)));
    let (address, deadline) = (&serving.config.address, Duration::from_secs(30));
    let channel = &transport::channel(Arc::new(TcpConnector), address, &bearer, deadline).unwrap();
    let show = || async move {
        let request = v1::AccountRequest { account: "account-00000".into() };
        let response = MetadataClient::new(channel.clone()).show_account(request).await;
        response.map_err(|status| RequestError::from(proto::from_status(&status)))
    };
    retry(show).await;

    serving.directory().raft().shutdown().await.unwrap();
    others.retain(|node| node.id() != serving.id());
    others.iter().for_each(|node| node.directory().raft().runtime_config().elect(true));
    change_directory(&others, Command::DeleteUser { name: name.clone() }).await;
    tokio::time::sleep(Duration::from_secs(5)).await;
    wait_for("the time", || serving.cluster_time().is_some()).await;
    let error = model::Error::from(show().await.unwrap_err());
    assert_eq!(error.kind, ErrorKind::Unavailable);
    assert!(error.message.starts_with("cannot check the user's rights"), "{error}");
    DirectoryClient::new(channel.clone()).get_map(v1::GetMapRequest::default()).await.unwrap();
    close_all(nodes).await;
}
