//! S3 errors, with AWS's codes and statuses.

use http::StatusCode;
use std::{borrow::Cow, fmt};

/// A result with an S3 error.
pub type Result<T, E = Error> = std::result::Result<T, E>;

macro_rules! codes {
    ($($status:ident: $($code:ident)+;)+) => {
        /// An S3 error code.
        #[derive(Debug, Clone, Copy, PartialEq, Eq)]
        pub enum Code { $($($code,)+)+ }

        impl Code {
            /// Its name in responses.
            pub fn name(self) -> &'static str {
                match self { $($(Self::$code => stringify!($code),)+)+ }
            }

            /// The code's HTTP status.
            pub fn status(self) -> StatusCode {
                match self { $($(Self::$code)|+ => StatusCode::$status,)+ }
            }
        }
    };
}

codes! {
    BAD_REQUEST: AccessControlListNotSupported AuthorizationHeaderMalformed
        AuthorizationQueryParametersError BadDigest BadRequest EntityTooLarge EntityTooSmall
        IllegalLocationConstraintException IllegalVersioningConfigurationException IncompleteBody
        IncorrectNumberOfFilesInPostRequest InvalidArgument InvalidBucketAclWithObjectOwnership
        InvalidBucketAclWithBlockPublicAccessError
        InvalidBucketName InvalidDigest InvalidEncryptionAlgorithmError InvalidLocationConstraint
        InvalidPart InvalidPartOrder InvalidPolicyDocument InvalidRedirectLocation InvalidRequest
        InvalidRetentionPeriod InvalidStorageClass InvalidTag InvalidToken InvalidURI
        KeyTooLongError MalformedACLError MalformedPOSTRequest MalformedPolicy MalformedTrailerError
        MalformedXML MaxMessageLengthExceeded MaxPostPreDataLengthExceededError MetadataTooLarge
        MissingRequestBodyError MissingSecurityHeader RequestTimeout UnexpectedContent
        UnresolvableGrantByEmailAddress XAmzContentSHA256Mismatch;
    FORBIDDEN: AccessDenied AccessForbidden InvalidAccessKeyId InvalidObjectState QuotaExceeded
        RequestTimeTooSkewed SignatureDoesNotMatch;
    NOT_FOUND: NoSuchBucket NoSuchBucketPolicy NoSuchCORSConfiguration NoSuchConfiguration NoSuchKey
        NoSuchLifecycleConfiguration NoSuchObjectLockConfiguration
        NoSuchPublicAccessBlockConfiguration NoSuchTagSet NoSuchUpload NoSuchVersion
        NoSuchWebsiteConfiguration ObjectLockConfigurationNotFoundError
        OwnershipControlsNotFoundError ReplicationConfigurationNotFoundError
        ServerSideEncryptionConfigurationNotFoundError;
    METHOD_NOT_ALLOWED: MethodNotAllowed;
    CONFLICT: BucketAlreadyExists BucketAlreadyOwnedByYou BucketNotEmpty ConditionalRequestConflict
        InvalidBucketState OperationAborted;
    LENGTH_REQUIRED: MissingContentLength;
    PRECONDITION_FAILED: PreconditionFailed;
    RANGE_NOT_SATISFIABLE: InvalidRange;
    INTERNAL_SERVER_ERROR: InternalError;
    NOT_IMPLEMENTED: NotImplemented;
    SERVICE_UNAVAILABLE: ServiceUnavailable SlowDown;
    INSUFFICIENT_STORAGE: InsufficientCapacity;
    // Cairn's own.
    CONFLICT: ReplicationLoop;
    // IAM and STS.
    BAD_REQUEST: ExpiredToken ExpiredTokenException IDPCommunicationError InvalidAction
        InvalidIdentityToken InvalidInput MalformedPolicyDocument PackedPolicyTooLarge
        PasswordPolicyViolation Throttling ValidationError;
    FORBIDDEN: IDPRejectedClaim InvalidClientTokenId MissingAuthenticationToken;
    NOT_FOUND: NoSuchEntity;
    CONFLICT: ConcurrentModification DeleteConflict EntityAlreadyExists LimitExceeded;
}

/// What other crates must know about an error, beyond its code.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ErrorCause {
    /// A statement of a policy can never apply to its action.
    InapplicableAction,
    /// A role is denied, and the caller may not learn why.
    HiddenDenial,
    /// The store is overloaded. This is the only `SlowDown` after which a request may have been applied.
    Overloaded,
}

/// An S3 error.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Error {
    /// The code, for programs.
    pub code: Code,
    /// The cause and the remedy, for people.
    pub message: Cow<'static, str>,
    /// Additional elements of the response's XML.
    pub details: Vec<(&'static str, String)>,
    /// Additional response headers.
    pub headers: Vec<(&'static str, String)>,
    /// The cause, if it is one that callers react to.
    pub cause: Option<ErrorCause>,
    /// The length of the summary with which the message begins.
    pub(crate) summary_bytes: u8,
}

impl Code {
    /// Builds an error with this code.
    pub fn because(self, message: impl Into<Cow<'static, str>>) -> Error {
        let (details, headers) = (Vec::new(), Vec::new());
        Error {
            code: self,
            message: message.into(),
            details,
            headers,
            cause: None,
            summary_bytes: 0,
        }
    }

    /// Builds an error whose message has a short summary before its [reason](Error::reason).
    pub(crate) fn summarized(self, summary: &'static str, reason: impl fmt::Display) -> Error {
        let summary = format!("{summary}: ");
        Error { summary_bytes: summary.len() as u8, ..self.because(format!("{summary}{reason}")) }
    }
}

impl Error {
    /// An `AccessDenied` error that tells its reason.
    pub fn denied(reason: impl fmt::Display) -> Self {
        Code::AccessDenied.summarized("Access Denied", reason)
    }

    /// The message without its summary, for readers who have sent no S3 request.
    pub fn reason(&self) -> &str {
        self.message.get(self.summary_bytes.into()..).unwrap_or(&self.message)
    }

    /// The error for an unsupported feature.
    pub fn not_implemented(feature: &str) -> Self {
        Code::NotImplemented.because(format!("Cairn does not implement {feature}."))
    }

    /// Adds an element to the response's XML.
    pub fn detail(mut self, element: &'static str, text: impl fmt::Display) -> Self {
        self.details.push((element, text.to_string()));
        self
    }

    /// Names the cause.
    pub fn with_cause(self, cause: ErrorCause) -> Self {
        Self { cause: Some(cause), ..self }
    }

    /// Adds a header to the response.
    pub fn header(mut self, name: &'static str, text: impl fmt::Display) -> Self {
        self.headers.push((name, text.to_string()));
        self
    }
}

impl fmt::Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.code.name(), self.message)
    }
}

impl std::error::Error for Error {}
