//! Exempts the import's user from the Denies of a bucket policy while it runs. They are meant for applications.

use super::bucket_policy;
use crate::source::Store;
use bytes::Bytes;
use http::Method;
use model::{AccountName, AccountNumber, ContainerName, sites::statements};
use provider::api::{ApiErrorKind, ApiRequest, ApiResult, MAX_XML_BYTES};
use serde_json::{Value, json};

/// The admin that exists in the account while an import runs. Nobody learns its password or secret key.
pub const USER: &str = "cairn-import";

const OPERATOR: &str = "ArnNotEquals";
const KEY: &str = "aws:PrincipalArn";

fn request(method: Method, bucket: &ContainerName) -> ApiRequest {
    ApiRequest::object(method, bucket.as_str(), "").query("policy", "")
}

/// Stores a bucket's policy.
pub async fn put_policy(gateway: &Store, bucket: &ContainerName, policy: Bytes) -> ApiResult<()> {
    gateway.send(&|| request(Method::PUT, bucket).document(policy.clone())).await.map(drop)
}

/// Replaces a policy that has a Deny, and returns the original.
pub async fn exempt(
    gateway: &Store,
    account: &AccountName,
    bucket: &ContainerName,
) -> ApiResult<Option<Bytes>> {
    let stored = match gateway.fetch(&|| request(Method::GET, bucket), MAX_XML_BYTES).await {
        Err(error) if error.is_not_found() => return Ok(None),
        stored => stored?,
    };
    let text = String::from_utf8_lossy(&stored);
    if text == bucket_policy::closed(bucket.as_str()) {
        return Ok(None);
    }
    let arn = format!("arn:aws:iam::{}:user/{USER}", AccountNumber::of(account));
    let Some(exempting) = with_exemption(&text, &arn) else {
        return Ok(None);
    };
    match put_policy(gateway, bucket, exempting.into()).await {
        // The policy may have no room. The original need not deny the import.
        Err(error) if error.kind == ApiErrorKind::Rejected => Ok(None),
        outcome => outcome.map(|()| Some(stored)),
    }
}

/// The policy whose Denies spare the user with this ARN; `None` if it has none.
fn with_exemption(text: &str, arn: &str) -> Option<String> {
    let mut all = statements::parse(Some(text));
    all.iter().find(|statement| statements::is_deny(statement))?;
    for statement in all.iter_mut().filter(|statement| statements::is_deny(statement)) {
        let keys = &mut statement["Condition"][OPERATOR];
        let known = keys
            .as_object()
            .and_then(|keys| keys.keys().find(|key| key.eq_ignore_ascii_case(KEY)).cloned());
        let arns = &mut keys[known.as_deref().unwrap_or(KEY)];
        let mut spared = match arns.take() {
            Value::Array(several) => several,
            Value::Null => Vec::new(),
            one => vec![one],
        };
        spared.push(json!(arn));
        *arns = spared.into();
    }
    let mut policy: Value = serde_json::from_str(model::text::without_bom(text)).ok()?;
    policy["Statement"] = all.into();
    Some(policy.to_string())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_deny_spares_the_import_and_whoever_it_has_spared() {
        let policy = |first: Value, second: Value| {
            let deny = |condition| json!({"Effect": "Deny", "Condition": condition});
            json!({"Statement": [{"Effect": "Allow"}, deny(first), deny(second)]}).to_string()
        };
        let over_tls = json!({"aws:SecureTransport": "false"});
        let before =
            policy(json!({"Bool": over_tls}), json!({OPERATOR: {"aws:principalarn": "app"}}));
        let after = policy(
            json!({"Bool": over_tls, OPERATOR: {KEY: ["import"]}}),
            json!({OPERATOR: {"aws:principalarn": ["app", "import"]}}),
        );
        assert_eq!(with_exemption(&before, "import"), Some(after));
        assert_eq!(with_exemption(r#"{"Statement": {"Effect": "Allow"}}"#, "import"), None);
    }
}
