use super::*;
use crate::{Claims, full_body};
use futures::FutureExt;
use model::{Right, Role};
use std::sync::Arc;

const BUDGET_BYTES: u64 = 32 << 20;

fn user(name: &str) -> Caller {
    let user = name.parse().unwrap();
    Caller::User(Arc::new(Claims {
        user,
        role: Role::Admin,
        expires: 0,
        revision: 0,
        access_key: None,
    }))
}

fn framed(message: &[u8]) -> Vec<u8> {
    [&[0][..], &(message.len() as u32).to_be_bytes(), message].concat()
}

/// A request for the objects of an account with a name of one letter. The limit must be below 128.
fn listing(account: u8, limit: u8) -> Vec<u8> {
    framed(&[0x0a, 1, account, 0x1a, 2, 0x30, limit])
}

async fn call(
    budget: &Budget,
    caller: Caller,
    method: &str,
    message: &[u8],
) -> Result<Option<Permit>, Error> {
    let request = http::Request::post(format!("/cairn.v1.Metadata/{method}"));
    let request = request.extension(PeerAddress([127, 0, 0, 1].into()));
    let request = request.extension(AdmittedCall { caller, right: Right::Known });
    let (parts, ()) = request.body(()).unwrap().into_parts();
    // The prefix arrives in two frames.
    let (first, rest) = message.split_at(message.len().min(2));
    let body = prepend(Bytes::copy_from_slice(first), full_body(rest.to_vec()));
    let (body, permit) = reserve(budget, &parts, body).await?;
    assert!(body.collect().await.unwrap().to_bytes() == message);
    Ok(permit)
}

#[tokio::test]
async fn a_call_reserves_by_its_work_and_not_by_its_length() {
    let budget = Budget::new(BUDGET_BYTES);
    let reserved = async |caller, method, message: Vec<u8>| {
        let _permit = call(&budget, caller, method, &message).await.unwrap();
        budget.used()
    };
    let names = framed(&[0x22, 1, b'n'].repeat(1000));
    assert!(reserved(user("a:u"), "DeleteObjects", names).await > cost::commands_bytes(1000));
    assert!(reserved(user("a:u"), "ListObjects", listing(b'a', 100)).await > cost::page_bytes(100));
    assert_eq!(reserved(user("a:u"), "ListObjects", listing(b'a', 1)).await, 0);
    assert_eq!(reserved(user("a:u"), "StoreSmall", framed(&[0; 4096])).await, 0);
    assert_eq!(reserved(user("a:u"), "StoreSmall", framed(&[0; 1 << 17])).await, 6 << 17);
    assert_eq!(reserved(Caller::Daemon, "StoreSmall", framed(&[0; 1 << 17])).await, 0);
    assert_eq!(reserved(user("a:u"), "ShowObject", Vec::new()).await, 0);
}

#[tokio::test]
async fn a_message_that_would_grow_a_hundredfold_is_not_decoded() {
    let budget = Budget::new(BUDGET_BYTES);
    let empty_items = framed(&[0x22, 0].repeat(MAX_FIELDS + 1));
    for caller in [user("a:u"), Caller::Anonymous] {
        let rejected = call(&budget, caller, "RemoveObjects", &empty_items).await;
        assert!(matches!(rejected, Err(Error { kind: ErrorKind::Invalid, .. })));
    }
    assert_eq!(budget.used(), 0);
}

#[tokio::test(start_paused = true)]
async fn an_account_gets_only_its_share_and_only_a_message_that_was_read_waits() {
    let budget = Budget::new(BUDGET_BYTES);
    let share = budget.try_acquire(Tenant::account(AccountTag::of("a")), BUDGET_BYTES / 2);
    let long = framed(&[0; 1 << 20]);
    let refused = call(&budget, user("a:u"), "RemoveObjects", &long).now_or_never();
    assert!(matches!(refused, Some(Err(Error { kind: ErrorKind::Unavailable, .. }))));
    assert!(call(&budget, user("b:u"), "RemoveObjects", &long).await.unwrap().is_some());

    let (own, other) = (listing(b'a', 100), listing(b'b', 100));
    assert!(call(&budget, Caller::Daemon, "ListObjects", &other).await.unwrap().is_some());
    assert!(call(&budget, Caller::Daemon, "ListObjects", &own).await.is_err());
    let mut waiting = Box::pin(call(&budget, user("a:u"), "ListObjects", &own));
    assert!((&mut waiting).now_or_never().is_none());
    drop(share);
    assert!(waiting.await.unwrap().is_some());
}
