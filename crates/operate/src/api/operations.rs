//! The tasks that the admin API offers.

use crate::{
    tasks::{Task, TaskContext, accounts, apply, buckets, keys, status, usage, users},
    usage,
};
use futures::future::BoxFuture;
use schemars::{Schema, SchemaGenerator};
use std::fmt::Display;

/// A task without its types.
pub struct Operation {
    /// The end of the path.
    pub name: &'static str,
    /// Takes and returns JSON.
    pub run: for<'a> fn(&'a TaskContext, &'a [u8]) -> BoxFuture<'a, anyhow::Result<String>>,
    pub gives_credentials: bool,
    pub request: fn(&mut SchemaGenerator) -> Schema,
    pub result: fn(&mut SchemaGenerator) -> Schema,
}

macro_rules! operations {
    ($($module:ident::{$($task:ident),*},)*) => {
        &[$($(Operation {
            name: stringify!($task),
            run: run::<$module::$task>,
            gives_credentials: <$module::$task as Task>::GIVES_CREDENTIALS,
            request: SchemaGenerator::subschema_for::<$module::$task>,
            result: SchemaGenerator::subschema_for::<<$module::$task as Task>::View>,
        },)*)*]
    };
}

pub const OPERATIONS: &[Operation] = operations! {
    status::{GetStatus},
    usage::{GetUsage},
    accounts::{ListAccounts, GetAccount, CreateAccount, UpdateAccount, DeleteAccount},
    users::{ListUsers, GetUser, CreateUser, UpdateUser, DeleteUser},
    keys::{ListKeys, CreateKey, UpdateKey, DeleteKey},
    buckets::{ListBuckets, GetBucket, CreateBucket, UpdateBucket, DeleteBucket},
    apply::{Apply},
};

fn run<'a, T: Task>(cx: &'a TaskContext, body: &'a [u8]) -> BoxFuture<'a, anyhow::Result<String>> {
    Box::pin(async move {
        let body = if body.is_empty() { b"{}" } else { body };
        let invalid =
            |error: &dyn Display| usage!("the request is not valid for this operation: {error}");
        let mut json = serde_json::Deserializer::from_slice(body);
        let task: T =
            serde_path_to_error::deserialize(&mut json).map_err(|error| invalid(&error))?;
        json.end().map_err(|error| invalid(&error))?;
        Ok(serde_json::to_string(&task.run(cx).await?)?)
    })
}
