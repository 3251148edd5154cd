//! Serves one call of IAM or STS: form, signature, handler, audit line.

use crate::{call::QueryCall, respond};
use audit::{Event, Outcome};
use bytes::Bytes;
use futures::future::BoxFuture;
use gateway::{
    Gateway,
    http::{
        access_log::LogDetails, body::RequestPayload, headers, linger::RequestBody,
        request_info::RequestInfo,
    },
    objects::audit_trail::outcome_of,
    s3::{
        authenticate,
        error::{Result, S3Error},
        response,
    },
};
use http::{HeaderMap, Method, Request, Response, header, request::Parts};
use model::Action;
use s3::{
    Code,
    access::S3Caller,
    iam::{MAX_FORM_BYTES, Parameters, Service},
    signature,
    xml::XmlWriter,
};
use transport::Body;

/// The memory of a call: the largest identity in all its forms and a parsed policy, or a page of a listing.
const CALL_BYTES: u64 = 2 << 20;

/// The memory of a form and its decoded parameters, as a multiple of its length.
const FORM_FACTOR: u64 = 4;

/// The handler of STS, which is a higher layer.
type StsHandler = for<'a, 'b> fn(&'a mut QueryCall<'b>) -> BoxFuture<'a, Result<()>>;

/// Handles a call.
pub async fn handle(
    gateway: &Gateway,
    info: &RequestInfo,
    request: Request<RequestBody>,
    sts: StsHandler,
) -> Response<Body> {
    let (mut head, body) = request.into_parts();
    let (service, form, mut call) = match read_call(gateway, info, &head, body).await {
        Ok(read) => read,
        Err(error) => {
            return finish(info, Service::Sts, Err(translate(error)), LogDetails::default());
        }
    };
    if let Some(progress) = gateway.progress() {
        progress.set_operation(call.action.short_name());
    }
    let mut is_admitted = false;
    let run = async {
        Box::pin(admit(&mut call, service, &mut head, &form)).await?;
        is_admitted = true;
        gateway.reserve(None, CALL_BYTES).await?;
        match service {
            Service::Iam => Box::pin(respond::run(&mut call)).await,
            Service::Sts => sts(&mut call).await,
        }
    };
    let result = run.await.map_err(translate);
    let error = result.as_ref().err();
    gateway.audit(Event {
        api: service.name(),
        action: call.action.name(),
        outcome: match error.map(|error| error.code) {
            None => Outcome::Ok,
            Some(Code::InvalidIdentityToken | Code::ExpiredTokenException) => Outcome::Denied,
            // Only denials are capped in the log, so strangers must cause no other lines.
            Some(_) if !is_admitted || call.caller.is_anonymous() => Outcome::Denied,
            Some(code) => outcome_of(code.status()),
        },
        target: call.target.as_deref(),
        subject: call.subject.as_deref(),
        reason: call.reason.as_deref().or(error.map(|error| &*error.message)),
        ..Event::default()
    });
    let details = LogDetails {
        operation: Some(call.action.short_name()),
        key: call.caller.key().cloned(),
        ..LogDetails::default()
    };
    let result = result
        .map(|()| service.response(call.action.short_name(), call.result, &info.transaction_id));
    finish(info, service, result, details)
}

/// Reads the form, and finds the action.
async fn read_call<'a>(
    gateway: &'a Gateway,
    info: &'a RequestInfo,
    head: &Parts,
    body: RequestBody,
) -> Result<(Service, Bytes, QueryCall<'a>)> {
    // Terraform's AWS provider falls back to S3's own calls after this code, but not after NotImplemented.
    if head.uri.path() != "/" {
        let message = "Cairn does not implement the S3 Control API: use S3's bucket tagging.";
        return Err(Code::MethodNotAllowed.because(message).into());
    }
    if !matches!(head.method, Method::GET | Method::POST) {
        return Err(Code::MethodNotAllowed.because("Call IAM and STS with POST or GET.").into());
    }
    let mut payload = RequestPayload::new(body, gateway.config.idle_timeout);
    let form_bytes = payload.length().unwrap_or(u64::MAX).min(MAX_FORM_BYTES as u64);
    gateway.reserve(None, FORM_FACTOR * form_bytes).await?;
    let form = payload.collect(MAX_FORM_BYTES).await?;
    let mut parameters = Parameters::parse(head.uri.query().unwrap_or_default(), &form)?;
    let (service, action) = Service::route(&mut parameters)?;
    let mut headers = HeaderMap::new();
    for name in [header::REFERER, header::USER_AGENT] {
        if let Some(value) = head.headers.get(&name) {
            headers.insert(name, value.clone());
        }
    }
    let (caller, result) = (S3Caller::Anonymous, XmlWriter::fragment());
    let (target, subject, reason) = (None, None, None);
    Ok((
        service,
        form,
        QueryCall {
            gateway,
            info,
            headers,
            caller,
            action,
            parameters,
            result,
            target,
            subject,
            reason,
        },
    ))
}

/// Verifies the signature, and counts the call against the caller's limits.
async fn admit(
    call: &mut QueryCall<'_>,
    service: Service,
    head: &mut Parts,
    form: &[u8],
) -> Result<()> {
    let gateway = call.gateway;
    gateway.check_level().await?;
    let signature = signature::read_form(head, form, service.name(), gateway.env.now_seconds())?;
    if signature.is_none() && call.action != Action::StsAssumeRoleWithWebIdentity {
        return Err(Code::MissingAuthenticationToken
            .because("The call must be signed with an access key.")
            .into());
    }
    call.caller = authenticate::verify(gateway, signature, None).await?.0;
    Ok(gateway.admit()?)
}

/// Replaces S3's error codes with those of IAM and STS.
fn translate(S3Error(mut error): S3Error) -> s3::Error {
    error.code = match error.code {
        Code::InvalidAccessKeyId | Code::InvalidToken => Code::InvalidClientTokenId,
        Code::MalformedPolicy => Code::MalformedPolicyDocument,
        Code::SlowDown => Code::Throttling,
        Code::MaxMessageLengthExceeded => Code::ValidationError,
        code => code,
    };
    error
}

fn finish(
    info: &RequestInfo,
    service: Service,
    result: s3::Result<String>,
    mut details: LogDetails,
) -> Response<Body> {
    let code = result.as_ref().err().map(|error| error.code);
    let mut response = response::xml(
        result.unwrap_or_else(|error| service.error_response(&error, &info.transaction_id)),
    );
    if let Some(code) = code {
        *response.status_mut() = code.status();
        details.error = Some(code.name());
    }
    headers::set(response.headers_mut(), "x-amzn-requestid", &info.transaction_id);
    // Responses contain secret keys.
    headers::set(response.headers_mut(), "cache-control", "no-store");
    response.extensions_mut().insert(details);
    response
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::{ErrorKind, Subject};

    #[test]
    fn an_unknown_outcome_says_that_the_change_may_have_been_made() {
        let silence = model::Error::new(ErrorKind::Indeterminate, Subject::Request, "no response");
        for cause in [silence, model::rejection::overloaded(ErrorKind::Indeterminate, "busy")] {
            let error = translate(crate::access::store_error(cause.into()));
            assert!(error.message.contains("change may have been made"), "{}", error.message);
        }
    }
}
