//! An authenticated call of IAM or STS.

use gateway::{Gateway, http::request_info::RequestInfo};
use http::HeaderMap;
use model::{Action, Protocol};
use s3::{
    access::{ConditionContext, S3Caller},
    iam::Parameters,
    xml::XmlWriter,
};

/// A call, with its result.
pub struct QueryCall<'a> {
    pub gateway: &'a Gateway,
    /// The request's ID and client address.
    pub info: &'a RequestInfo,
    /// The headers that conditions can test.
    pub(super) headers: HeaderMap,
    /// The signer.
    pub caller: S3Caller,
    pub action: Action,
    /// The parameters that are not read yet.
    pub parameters: Parameters,
    /// The children of the response's result element.
    pub result: XmlWriter,
    /// For the audit log: the identity that the call is about.
    pub target: Option<String>,
    /// For the audit log: the subject of a web identity token.
    pub subject: Option<String>,
    /// For the audit log: the reason, in place of the error's message.
    pub reason: Option<String>,
}

impl QueryCall<'_> {
    /// What the conditions of policies can test.
    pub fn context(&self) -> ConditionContext<'_> {
        let (source, now) = (Some(self.info.remote), self.gateway.env.now_seconds());
        let context =
            ConditionContext::new(&self.caller, Protocol::S3, source, self.info.is_secure, now);
        ConditionContext { headers: &self.headers, hides_source: self.info.hides_remote, ..context }
    }
}
