//! The subject of the pages on activity and space: the cluster or one account.

use crate::{
    failure::Result,
    markup::{Markup, name},
    request::UserRequest,
};
use askama::Template;
use client::AccountName;
use model::Right;

/// Renders as the page's heading, with a form for users who may choose the account.
#[derive(Template)]
#[template(path = "scope.html")]
pub struct ReportScope {
    /// `None` is the cluster.
    pub account: Option<AccountName>,
    title: &'static str,
    account_name: Option<Markup>,
    may_choose: bool,
}

impl ReportScope {
    /// The request's scope. The metadata nodes decide whether the user may see the account.
    pub fn of(request: &UserRequest, title: &'static str) -> Result<Self> {
        let sees_cluster = request.user.role.sees_cluster();
        let account = if sees_cluster {
            request.optional::<AccountName>("account")?
        } else {
            request.require(Right::Manage)?;
            Some(request.account()?)
        };
        let account_name = account.as_ref().map(|account| name(account.as_str()));
        Ok(Self {
            account,
            title,
            account_name,
            may_choose: sees_cluster || request.may(Right::Accounts),
        })
    }
}
