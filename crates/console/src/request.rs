//! One request, with its parameters and its user.

use crate::{
    caller::ConsoleUser,
    failure::{ConsoleError, Result},
    health_cache::{ClusterSnapshot, HealthCache},
    links::Folder,
};
use audit::{Event, Outcome};
use client::{AccountName, Client, ContainerName, ErrorKind, ObjectName};
use gateway::{
    ConsoleConfig, Gateway,
    http::{body::RequestPayload, query::Query},
    objects::{cluster_access::ClusterAccess, shared::rate_limiter::RateExceeded},
};
use http::{HeaderMap, Uri};
use model::{Action, DEFAULT_ACCOUNT, Right};
use operate::tasks::{
    Task, TaskContext,
    buckets::{CreateBucket, NewBucketSettings},
};
use operator::{ClientExt, Cluster};
use s3::{
    access::{AccessRequest, ConditionContext, ServiceRequest, decide, decide_not_denied},
    settings::BucketSettings,
};
use serde::de::DeserializeOwned;
use std::{
    any::Any,
    fmt::Display,
    num::{IntErrorKind, ParseIntError},
    ops::Deref,
    str::FromStr,
    sync::Arc,
    time::Duration,
};
use transport::{AccountTag, Cache, Claims, Delegation};

/// The lifetime of a per-request token. A transfer may last that long.
const TOKEN_SECONDS: u64 = 2 * 24 * 3600;

/// During a metadata outage, an operator can see the nodes' status for this long after the last confirmed request.
const OUTAGE_GRACE: Duration = Duration::from_secs(15 * 60);

/// The calls behind the cluster's report.
const REPORT_ACTIONS: [Action; 2] = [Action::CairnGetStatus, Action::CairnGetUpkeep];

/// The console's state between requests. Cheap to clone.
#[derive(Clone)]
pub struct ConsoleState {
    /// The cached cluster report.
    pub(super) health_cache: Arc<HealthCache>,
    /// The logins of operators that the metadata has confirmed recently.
    pub(super) operators: Arc<Cache<model::Hash, ()>>,
}

impl Default for ConsoleState {
    fn default() -> Self {
        let charge = |_: &model::Hash, _: &()| (AccountTag::default(), 0);
        let operators = Cache::new("console_operators", 1 << 20, OUTAGE_GRACE, charge);
        Self { health_cache: Arc::default(), operators: Arc::new(operators) }
    }
}

/// A request, which may be unauthenticated.
pub struct ConsoleRequest {
    pub gateway: Gateway,
    pub settings: ConsoleConfig,
    /// The console's shared state.
    pub state: ConsoleState,
    /// The console's base URL, as the browser sees it.
    pub base_url: String,
    pub headers: HeaderMap,
    /// The URL's query parameters, followed by the form's fields.
    pub query: Query,
}

impl ConsoleRequest {
    /// Returns a parameter, or an empty string if it is absent.
    pub fn text(&self, name: &str) -> &str {
        self.query.get(name).unwrap_or_default()
    }

    /// Parses an optional parameter. An empty value counts as absent.
    pub fn optional<T: FromStr<Err: Display + 'static>>(&self, name: &str) -> Result<Option<T>> {
        let invalid = |error| invalid_value(&error).at(name);
        self.query.non_empty(name).map(|text| text.parse().map_err(invalid)).transpose()
    }

    /// Parses a required parameter.
    pub fn required<T: FromStr<Err: Display + 'static>>(&self, name: &str) -> Result<T> {
        self.optional(name)?.ok_or_else(|| ConsoleError::invalid("a value is required").at(name))
    }

    /// Parses an optional parameter in which a page has passed on its state as JSON.
    pub fn json<T: DeserializeOwned>(&self, name: &str) -> Result<Option<T>> {
        let malformed = |_| ConsoleError::invalid("the form is malformed: start again");
        let text = self.query.non_empty(name);
        text.map(|text| serde_json::from_str(text).map_err(malformed)).transpose()
    }

    /// Writes a rejection to the audit log, and returns its error. An event without an action is about the console.
    pub fn deny(&self, event: Event<'_>, reason: &str) -> ConsoleError {
        let action = if event.action.is_empty() { "cairn:UseConsole" } else { event.action };
        self.gateway.audit(Event {
            action,
            outcome: Outcome::Denied,
            reason: Some(reason),
            ..event
        });
        ConsoleError::new(ErrorKind::Denied, reason)
    }

    /// A client with the gateway's own rights.
    pub fn gateway_client(&self) -> Client {
        ClusterAccess::of_gateway(&self.gateway).client().clone()
    }

    /// The administrative API, with the gateway's own rights.
    pub fn gateway_cluster(&self) -> Cluster {
        ClusterAccess::of_gateway(&self.gateway).client().cluster()
    }

    /// The S3 endpoint for the user's machine; `None` if this gateway does not serve S3.
    pub fn s3_url(&self) -> Option<String> {
        let configured = self.gateway.config.s3.url_for_links().map(str::to_owned);
        configured.or_else(|| self.url_at_port(self.settings.s3_port?))
    }

    /// The Swift endpoint for the user's machine; `None` if this gateway does not serve Swift.
    pub fn swift_url(&self) -> Option<String> {
        self.gateway
            .config
            .public_url
            .clone()
            .or_else(|| self.url_at_port(self.settings.swift_port?))
    }

    /// The URL of another port on the host that the browser connected to.
    fn url_at_port(&self, port: u16) -> Option<String> {
        let scheme = if self.gateway.config.tls.is_some() { "https" } else { "http" };
        Some(format!("{scheme}://{}:{port}", self.base_url.parse::<Uri>().ok()?.host()?))
    }
}

/// The error for a parameter that does not parse. Rust's messages about integers speak of its types.
fn invalid_value(error: &(impl Display + 'static)) -> ConsoleError {
    match (error as &dyn Any).downcast_ref::<ParseIntError>().map(ParseIntError::kind) {
        Some(IntErrorKind::PosOverflow) => ConsoleError::invalid("the number is too large"),
        Some(_) => ConsoleError::invalid("enter a whole number, without a sign or a unit"),
        None => ConsoleError::invalid(format!("the value is invalid: {error}")),
    }
}

/// A request with a valid session.
pub struct UserRequest {
    pub request: ConsoleRequest,
    /// Its body, unless that was a form.
    pub body: RequestPayload,
    pub user: ConsoleUser,
    /// Access to the cluster with the user's rights.
    pub access: ClusterAccess,
}

impl Deref for UserRequest {
    type Target = ConsoleRequest;
    fn deref(&self) -> &ConsoleRequest {
        &self.request
    }
}

impl UserRequest {
    /// Mints the token with which the request calls the cluster.
    pub fn new(request: ConsoleRequest, body: RequestPayload, user: ConsoleUser) -> Self {
        let ConditionContext { protocol, source, hides_source, secure, tls_version, now, .. } =
            request.gateway.condition_context();
        let ConsoleUser { role, revision, .. } = user;
        let claims = Claims {
            user: user.name.clone(),
            role,
            revision,
            expires: now + TOKEN_SECONDS,
            access_key: None,
        };
        let (tokens, session) = (&request.settings.keys.tokens, user.session.clone());
        let delegation =
            Delegation { protocol, source, hides_source, secure, tls_version, session };
        let token = tokens.mint_delegated(&claims, &delegation);
        let access = ClusterAccess::of_token(&request.gateway, role, &tokens.endorse(&token));
        Self { request, body, user, access }
    }

    /// What the conditions of policies can test.
    pub fn context(&self) -> ConditionContext<'_> {
        self.gateway.condition_context()
    }

    /// A client with the user's rights.
    pub fn client(&self) -> &Client {
        self.access.client()
    }

    /// The administrative API.
    pub fn cluster(&self) -> Cluster {
        self.client().cluster()
    }

    /// Whether the user's base role has a right, in whichever account.
    pub fn may(&self, right: Right) -> bool {
        self.user.role.reach() >= right
    }

    /// Whether the user may write to some bucket. Policies can only be asked once the bucket is known.
    pub fn may_write_somewhere(&self) -> bool {
        self.may(Right::Write) || self.user.caller.has_policies()
    }

    /// Whether the user may list an account's buckets. A policy may allow single buckets without that.
    pub fn may_list_buckets(&self, account: &AccountName) -> bool {
        let listing = AccessRequest::new(self.context(), Action::ListAllMyBuckets, account, None);
        decide(&listing, &BucketSettings::default()).is_ok()
    }

    /// Rejects a user whose role lacks a right.
    pub fn require(&self, right: Right) -> Result<()> {
        let ConsoleUser { name, role, .. } = &self.user;
        let message = || format!("user {name} has the role {role}, which does not allow this");
        self.may(right).then_some(()).ok_or_else(|| self.deny(Event::default(), &message()))
    }

    /// Rejects an action that the console does with the gateway's rights, if a policy of the user denies it.
    pub fn require_not_denied(&self, action: Action) -> Result<()> {
        Ok(self.gateway.require_not_denied(&self.service_request(action))?)
    }

    /// Whether the user may see the cluster's report.
    pub fn may_see_cluster(&self) -> bool {
        let is_allowed = |action| self.is_not_denied(action);
        self.user.role.sees_cluster() && REPORT_ACTIONS.into_iter().all(is_allowed)
    }

    /// Whether no policy of the user denies an action that concerns no bucket.
    pub fn is_not_denied(&self, action: Action) -> bool {
        decide_not_denied(&self.service_request(action)).is_ok()
    }

    fn service_request<'a>(&'a self, action: Action) -> ServiceRequest<'a> {
        let account = self.user.name.account();
        ServiceRequest { context: self.context(), action, account, resource: "*", granted: true }
    }

    /// Applies the rate limit for object writes or, without a container, for container creation and deletion.
    /// Call this only for an allowed write, so that strangers cannot use up the limit.
    pub async fn wait_for_rate_limit(
        &self,
        account: &AccountName,
        container: Option<&ContainerName>,
    ) -> Result<()> {
        let gateway = &self.gateway;
        let admission = gateway
            .rate_limiter
            .throttle(gateway.config.rates, account, container, gateway.progress())
            .await;
        let message = "too many writes are queued: the gateway's rate limit would delay this one by more \
         than a minute";
        admission.map_err(|RateExceeded| ConsoleError::new(ErrorKind::Unavailable, message))
    }

    /// Includes this request in the gateway's activity. Call this only for a user with access to the container.
    pub fn count_transfer(
        &self,
        account: &AccountName,
        container: &ContainerName,
        object: Option<&ObjectName>,
    ) {
        self.gateway.note_resource(account, Some(container), object);
        if let Some(progress) = self.gateway.progress() {
            progress.set_counted(true);
        }
    }

    /// Rejects an account that does not exist. Only users who reach all accounts learn that; others are denied later.
    pub async fn require_account(&self, account: &AccountName) -> Result<()> {
        if self.may(Right::Accounts) && self.gateway.account_uncached(account).await?.is_none() {
            let text = format!("there is no account {account}");
            return Err(ConsoleError::new(ErrorKind::NotFound, &text).at("account"));
        }
        Ok(())
    }

    /// Creates a folder's container, and returns whether it is new.
    pub async fn create_container(&self, folder: &Folder) -> Result<bool> {
        let Folder { account, container, .. } = folder;
        let creation =
            AccessRequest::new(self.context(), Action::CreateBucket, account, Some(container));
        self.gateway.decide(&creation, &BucketSettings::default())?;
        self.wait_for_rate_limit(account, None).await?;
        self.require_account(account).await?;
        let task = CreateBucket {
            account: Some(account.clone()),
            bucket: container.clone(),
            quota: None,
            settings: NewBucketSettings::default(),
        };
        let is_new = Box::pin(task.run(&self.task_context())).await?.created;
        if is_new {
            self.gateway.configure_new_bucket(account, container).await?;
        }
        Ok(is_new)
    }

    /// What a task needs to run with the user's rights.
    pub fn task_context(&self) -> TaskContext {
        TaskContext {
            client: self.client().clone(),
            env: self.gateway.env.clone(),
            caller: Some((self.user.name.clone(), self.user.role)),
        }
    }

    /// Runs a task that changes users or keys, with the user's rights. Then evicts the cached ones, because even a failed
    /// change may have been made.
    pub async fn run<T: Task>(&self, task: T) -> Result<T::View> {
        let result = Box::pin(task.run(&self.task_context())).await.map_err(ConsoleError::from);
        if !result.as_ref().is_err_and(|error| error.kind == ErrorKind::Denied) {
            self.gateway.invalidate_identities(self.user.name.account());
        }
        result
    }

    /// The shared cluster report. Only for operators and viewers.
    pub async fn cluster_snapshot(&self) -> Result<Arc<ClusterSnapshot>> {
        if !self.user.role.sees_cluster() {
            self.require(Right::Cluster)?;
        }
        for action in REPORT_ACTIONS {
            self.require_not_denied(action)?;
        }
        Box::pin(self.state.health_cache.snapshot(&self.gateway_client())).await
    }

    /// The account of the user's own containers.
    pub fn own_account(&self) -> Result<AccountName> {
        Ok(self.user.name.account().cloned().map_or_else(|| DEFAULT_ACCOUNT.parse(), Ok)?)
    }

    /// The account in the request's parameters, or else the user's own.
    pub fn account(&self) -> Result<AccountName> {
        self.optional("account")?.map_or_else(|| self.own_account(), Ok)
    }

    /// The folder in the request's parameters.
    pub fn folder(&self) -> Result<Folder> {
        let (account, container) = (self.account()?, self.required("container")?);
        Ok(Folder { account, container, prefix: String::new() }.parent_of(self.text("prefix")))
    }
}
