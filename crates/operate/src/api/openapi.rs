//! The OpenAPI document, from the definitions of the tasks.

use super::{ErrorBody, operations::OPERATIONS};
use s3::route::ADMIN_API_PATH;
use schemars::{Schema, generate::SchemaSettings};
use serde_json::{Map, Value, json};

const SIGNATURE: &str =
    "AWS Signature Version 4 for the service s3, with a key from `cairn key create USER --admin`.";

pub fn document() -> Value {
    let mut generator = SchemaSettings::openapi3().into_generator();
    let content = |schema: &Schema| json!({ "application/json": { "schema": schema } });
    let error = generator.subschema_for::<ErrorBody>();
    let mut paths = Map::new();
    for operation in OPERATIONS {
        let request = (operation.request)(&mut generator);
        let result = (operation.result)(&mut generator);
        let post = json!({
            "operationId": operation.name,
            "summary": generator.definitions()[operation.name]["description"],
            "requestBody": { "required": true, "content": content(&request) },
            "responses": {
                "200": { "description": "Success.", "content": content(&result) },
                "default": { "description": "Failure.", "content": content(&error) },
            },
        });
        paths.insert(format!("{ADMIN_API_PATH}{}", operation.name), json!({ "post": post }));
    }
    json!({
        "openapi": "3.0.3",
        "info": { "title": "Cairn admin API", "version": env!("CARGO_PKG_VERSION") },
        "paths": paths,
        "security": [{ "sigv4": [] }],
        "components": {
            "schemas": generator.take_definitions(true),
            "securitySchemes": {
                "sigv4": {
                    "type": "apiKey",
                    "in": "header",
                    "name": "Authorization",
                    "description": SIGNATURE,
                    "x-amazon-apigateway-authtype": "awsSigv4",
                },
            },
        },
    })
}
