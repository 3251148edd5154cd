//! The deletion of an account in a cluster that cannot suspend users yet.

use super::harness::{NodeCluster, close_all, create_accounts, leader, retry};
use crate::service::Services;
use model::{ErrorKind, Role, level};
use proto::v1;
use state::{Command, PutUser};

#[tokio::test(flavor = "multi_thread")]
async fn an_account_with_a_user_is_deleted_only_once_the_user_can_be_suspended() {
    let cluster = NodeCluster::new(1);
    let nodes = cluster.start().await;
    let node = leader(&nodes).await;
    create_accounts(&node, 0..1).await;
    let change = async |command: Command| {
        retry(|| node.directory().propose(node.now(), None, command.clone())).await;
    };
    change(Command::RaiseFeatureLevel { level: level::IAM }).await;
    change(Command::PutUser(PutUser {
        name: "account-00000:ada".parse().unwrap(),
        role: Some(Role::Writer),
        key: Some(vec![1; 49].try_into().unwrap()),
        create: true,
    }))
    .await;

    let services = Services::new(node.clone());
    let request =
        v1::DeleteAccountRequest { request_id: vec![1; 16], account: "account-00000".into() };
    let error = model::Error::from(services.delete_account(request.clone()).await.unwrap_err());
    assert_eq!(error.kind, ErrorKind::Conflict);
    assert!(error.message.contains("cairn user delete account-00000:ada"), "{error}");

    change(Command::RaiseFeatureLevel { level: level::SUSPENSIONS }).await;
    services.delete_account(request).await.unwrap();
    drop((services, node));
    close_all(nodes).await;
}
