//! The services of the query protocol, and the envelopes of their responses.

use super::{actions::action_named, parameters::Parameters};
use crate::{
    Code, Error, Result,
    xml::{DECLARATION, XmlWriter, lossy},
};
use model::Action;

const STS_ACTIONS: [Action; 4] = [
    Action::StsAssumeRole,
    Action::StsAssumeRoleWithWebIdentity,
    Action::StsGetCallerIdentity,
    Action::StsGetSessionToken,
];

/// A service that speaks the query protocol.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Service {
    /// Identity and Access Management.
    Iam,
    /// The Security Token Service.
    Sts,
}

impl Service {
    /// Takes `Action` and `Version`, and returns the service and the action.
    ///
    /// # Errors
    /// `InvalidAction` for an action that is not served; `ValidationError`.
    pub fn route(parameters: &mut Parameters) -> Result<(Self, Action)> {
        let name = parameters.required("Action")?;
        let of_sts = STS_ACTIONS.into_iter().find(|action| action.short_name() == name);
        let (service, action) = match (action_named(&name), of_sts) {
            (Some(action), _) => (Self::Iam, action),
            (_, Some(action)) => (Self::Sts, action),
            _ => {
                return Err(Code::InvalidAction
                    .because(format!("Cairn does not implement the action {name:.64}.")));
            }
        };
        parameters.choice("Version", &[service.version()])?;
        Ok((service, action))
    }

    /// The name in signatures and policies.
    pub fn name(self) -> &'static str {
        match self {
            Self::Iam => "iam",
            Self::Sts => "sts",
        }
    }

    fn version(self) -> &'static str {
        match self {
            Self::Iam => "2010-05-08",
            Self::Sts => "2011-06-15",
        }
    }

    /// The response to an action. `result` is a [fragment](XmlWriter::fragment).
    pub fn response(self, action: &str, result: XmlWriter, request_id: &str) -> String {
        let mut metadata = XmlWriter::fragment();
        metadata.element("ResponseMetadata", |xml| {
            xml.text("RequestId", request_id);
        });
        let (result, metadata) = (result.finish(), metadata.finish());
        self.envelope(action, &format!("<{action}Result>{result}</{action}Result>{metadata}"))
    }

    /// The response to a failed call.
    pub fn error_response(self, error: &Error, request_id: &str) -> String {
        let side = if error.code.status().is_server_error() { "Receiver" } else { "Sender" };
        // Messages quote the request and clients print them, so control characters are replaced.
        let message = lossy(&error.message).replace(char::is_control, "\u{fffd}");
        let mut xml = XmlWriter::fragment();
        xml.element("Error", |xml| {
            xml.text("Type", side).text("Code", error.code.name()).text("Message", message);
        });
        xml.text("RequestId", request_id);
        self.envelope("Error", &xml.finish())
    }

    fn envelope(self, name: &str, content: &str) -> String {
        let namespace = format!("https://{}.amazonaws.com/doc/{}/", self.name(), self.version());
        format!("{DECLARATION}<{name}Response xmlns=\"{namespace}\">{content}</{name}Response>")
    }
}
