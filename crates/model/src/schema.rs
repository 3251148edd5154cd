//! The JSON schemas of the types that are strings. A derived schema would make a type of each variant of an enum.

use crate::{AccessKeyId, AccountName, ContainerName, Role, Suspension, UserName};
use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use std::borrow::Cow;

macro_rules! strings {
    ($($name:ident: $keyword:literal = $values:expr,)*) => {$(
        impl JsonSchema for $name {
            fn inline_schema() -> bool {
                $keyword != "enum"
            }

            fn schema_name() -> Cow<'static, str> {
                stringify!($name).into()
            }

            fn json_schema(_: &mut SchemaGenerator) -> Schema {
                json_schema!({ "type": "string", $keyword: $values })
            }
        }
    )*};
}

strings! {
    AccessKeyId: "examples" = ["CKQ4ZJ7M2XW5RT3B6NYA"],
    AccountName: "examples" = ["acme"],
    ContainerName: "examples" = ["photos"],
    UserName: "examples" = ["acme:alice"],
    Role: "enum" = Role::ALL,
    Suspension: "enum" = [Suspension::User, Suspension::Account],
}
