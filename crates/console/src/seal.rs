//! State that the browser carries for the console, and can neither read nor forge.

use crate::request::ConsoleRequest;
use base64::{Engine, prelude::BASE64_URL_SAFE_NO_PAD as BASE64};
use model::Sealed;
use serde::{Serialize, de::DeserializeOwned};

/// Encrypts a value for a URL or a cookie. Any gateway can open it, but only with the same context.
pub fn seal(request: &ConsoleRequest, context: &str, value: &impl Serialize) -> String {
    let key = request.settings.keys.console.sealing_key();
    let json = serde_json::to_vec(value).unwrap_or_default();
    BASE64.encode(key.seal(request.gateway.env.random_bytes(), context.as_bytes(), &json).0)
}

/// The value that [`seal`] has encrypted with this context.
pub fn open<T: DeserializeOwned>(request: &ConsoleRequest, context: &str, text: &str) -> Option<T> {
    let key = request.settings.keys.console.sealing_key();
    let sealed = Sealed(BASE64.decode(text).ok()?);
    serde_json::from_slice(&key.open(context.as_bytes(), &sealed)?).ok()
}
