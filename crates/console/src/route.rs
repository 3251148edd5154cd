//! The handler of each method and page.

use crate::{
    pages::{
        access, activity, bulk, cluster, files, folder, health, host, iam, login, maintenance,
        object, redundancy, rewind, settings, share, sign_on, space, user, volume, volumes, work,
    },
    reply::HandlerResult,
    request::{ConsoleRequest, UserRequest},
    session,
    transfer::{download, form, tar, upload},
};
use futures::future::BoxFuture;
use http::Method;

/// A handler.
pub enum Route {
    /// Needs no session.
    Open(for<'a> fn(&'a ConsoleRequest) -> BoxFuture<'a, HandlerResult>),
    /// Needs a session. Form fields are merged into the parameters.
    User(for<'a> fn(&'a UserRequest) -> BoxFuture<'a, HandlerResult>),
    /// Needs a session, and reads the body itself.
    Stream(for<'a> fn(&'a mut UserRequest) -> BoxFuture<'a, HandlerResult>),
}

macro_rules! routes {
    ($($method:ident $page:literal $kind:ident $handler:path,)*) => {
        /// Finds the handler of a request. GET handlers change nothing in the cluster.
        pub fn of(method: &Method, page: &str) -> Option<Route> {
            let method = if method == Method::HEAD { &Method::GET } else { method };
            match (method, page) {
                $((&Method::$method, $page) => Some(Route::$kind(|call| Box::pin($handler(call)))),)*
                _ => None,
            }
        }
    };
}

routes! {
    GET "enter" Open login::show_link,
    POST "enter" Open login::redeem_link,
    GET "login" Open login::show,
    POST "login" Open login::log_in,
    GET "sso" Open sign_on::begin,
    GET "sso-callback" Open sign_on::callback,
    POST "sso" Open sign_on::choose,
    POST "logout" Open session::end,
    GET "" User login::home,

    GET "files" User files::show,
    POST "files" User files::create,
    GET "folder" User folder::show,
    POST "folder" User folder::filter,
    POST "new-folder" User folder::create,
    GET "object" User object::show,
    POST "object" User object::change,
    GET "share" User share::show,
    POST "share" User share::sign,
    POST "end-link" User share::links::end,
    GET "delete" User bulk::delete::ask,
    POST "delete" User bulk::delete::delete,
    POST "restore" User bulk::restore::restore,
    POST "rename" User bulk::copy::rename,
    POST "move" User bulk::copy::move_to,
    POST "copy" User bulk::copy::copy,
    GET "settings" User settings::show,
    POST "settings" User settings::change,
    GET "maintenance" User maintenance::show,
    POST "maintenance" User maintenance::run,
    GET "rewind" User rewind::show,
    POST "rewind" User rewind::run,

    POST "upload-begin" User upload::begin,
    POST "upload-whole" Stream upload::single_request,
    POST "upload-part" Stream upload::part,
    POST "upload-complete" User upload::complete,
    POST "upload-abort" User upload::abort,
    POST "upload" Stream form::upload,
    GET "download" User download::download,
    POST "tar" User tar::download,

    GET "activity" User activity::show,
    GET "space" User space::show,
    POST "space" User space::measure,

    GET "health" User health::show,
    GET "state" User health::state,
    GET "volumes" User volumes::show,
    POST "rebalance" User volumes::rebalance,
    GET "volume" User volume::show,
    POST "volume" User volume::change,
    GET "rebuild" User volume::plan_rebuild,
    GET "host" User host::show,
    POST "host" User host::change,
    GET "redundancy" User redundancy::show,
    POST "redundancy" User redundancy::change,
    GET "work" User work::show,
    POST "work" User work::change,
    GET "cluster" User cluster::show,
    POST "policy" User cluster::set_policy,

    GET "access" User access::show,
    GET "keys" User access::all_keys::show,
    GET "key" User access::key_options::show,
    POST "key" User access::change_key,
    GET "bucket-key" User access::bucket_key::show,
    POST "bucket-key" User access::bucket_key::create,
    POST "password" User access::password::change,
    POST "temporary-key" User access::temporary_key,
    GET "user" User user::show,
    POST "user" User user::change,
    GET "iam" User iam::list,
    GET "identity" User iam::show,
    POST "identity" User iam::change,
}
