//! Generates the authorization tables that `src/rights.rs` includes, from the options of each RPC. The options are
//! defined in `options.proto`.

use crate::{audit, options::Options};
use proc_macro2::{Ident, TokenStream};
use protox::prost_reflect::{DescriptorPool, Kind, MessageDescriptor, MethodDescriptor};
use quote::{format_ident, quote};
use std::collections::BTreeMap;

/// Returns the generated code.
///
/// # Errors
/// An RPC lacks its right, action or effect, lacks an account field that its right requires, or contradicts another RPC
/// with the same request type.
pub fn generate(pool: &DescriptorPool) -> Result<TokenStream, String> {
    let mut services = Vec::new();
    let mut requests = BTreeMap::new();
    for service in pool.services() {
        let mut methods = Vec::new();
        for method in service.methods() {
            let in_method = |error: String| format!("rpc {}: {error}", method.full_name());
            let right = variant(&method, "right").map_err(in_method)?;
            let rules = RequestRules::of(&method, &right).map_err(in_method)?;
            let request = method.input().name().to_owned();
            if *requests.entry(request).or_insert_with(|| rules.clone()) != rules {
                let error = "another RPC declares a different (account_field) or (extra_checks) \
                             for the same request type";
                return Err(in_method(error.to_owned()));
            }
            methods.push(table_entry(&method, &right).map_err(in_method)?);
        }
        let name = service.name();
        services.push(quote!((#name, &[#(#methods),*])));
    }

    let names = requests.iter().map(|(request, rules)| {
        let message = pool.get_message_by_name(&format!("cairn.v1.{request}"));
        let audit = message.as_ref().map(audit::methods);
        let request = format_ident!("{request}");
        let getters = rules.name_paths.iter().map(|(name, path)| getter(name, path));
        quote!(impl ResourceNames for crate::v1::#request { #(#getters)* #audit })
    });
    let plain = requests.iter().filter(|(_, rules)| !rules.extra_checks);
    let plain = plain.map(|(request, _)| format_ident!("{request}"));
    Ok(quote! {
        /// Every method of every service.
        pub(super) static TABLE: &[(&str, &[Rpc])] = &[#(#services),*];

        #(#names)*

        /// Implements a trait, with its default methods, for every request type without the option `extra_checks`.
        #[macro_export]
        macro_rules! impl_for_requests_without_extra_checks {
            ($name:ident) => {
                #(impl $name for $crate::v1::#plain {})*
            };
        }
    })
}

/// The `Rpc` of a method.
fn table_entry(method: &MethodDescriptor, right: &Ident) -> Result<TokenStream, String> {
    let (name, request) = (method.name(), format_ident!("{}", method.input().name()));
    let options = Options(method.options());
    let (action, effect) = if right == "Daemon" {
        (format_ident!("CairnDaemon"), format_ident!("Step"))
    } else {
        if method.is_client_streaming() {
            return Err("a stream of requests is not supervised, and needs RIGHT_DAEMON".to_owned());
        }
        let action = options.text("action").unwrap_or_default();
        let mut methods = method.parent_service().methods();
        let names_rpc = methods.any(|other| action.strip_prefix("cairn:") == Some(other.name()));
        let action = match action.split_once(':') {
            Some(("s3", name)) => format_ident!("{name}"),
            Some(("iam", name)) => format_ident!("Iam{name}"),
            Some(("cairn", name)) if names_rpc => format_ident!("Cairn{name}"),
            _ => {
                return Err(
                    "add `option (action) = ...;`, as described in options.proto".to_owned()
                );
            }
        };
        (action, variant(method, "effect")?)
    };
    let for_access_keys = options.flag("for_access_keys");
    if for_access_keys && ["Accounts", "Cluster", "Daemon"].contains(&right.to_string().as_str()) {
        return Err(format!("an access key never has the right {right}"));
    }
    let for_viewers = options.flag("for_viewers");
    Ok(quote!(Rpc {
        name: #name,
        right: Right::#right,
        action: Action::#action,
        effect: Effect::#effect,
        is_open_to_access_keys: #for_access_keys,
        is_open_to_viewers: #for_viewers,
        decode: decode::<crate::v1::#request>,
    }))
}

/// The value of an enum option that every such method needs.
fn variant(method: &MethodDescriptor, name: &str) -> Result<Ident, String> {
    let missing = || format!("add `option ({name}) = ...;`, as described in options.proto");
    Options(method.options()).variant(name).ok_or_else(missing)
}

/// The options of an RPC that describe its request type.
#[derive(Clone, PartialEq)]
struct RequestRules {
    /// The fields that lead to the names of the account, container and object, as far as the request has those.
    name_paths: Vec<(&'static str, Vec<String>)>,
    extra_checks: bool,
}

impl RequestRules {
    fn of(method: &MethodDescriptor, right: &Ident) -> Result<Self, String> {
        let (options, request) = (Options(method.options()), method.input());
        let path = options.text("account_field").unwrap_or_default();
        let account_path: Vec<_> = path.split_terminator('.').map(str::to_owned).collect();
        // This field is what keeps callers with the right `Accounts` out of the system account.
        let is_required = match right.to_string().as_str() {
            "Read" | "Write" | "Manage" => true,
            "Accounts" => request.get_field_by_name("account").is_some(),
            _ => false,
        };
        if account_path.is_empty() && is_required {
            return Err(format!("the right {right} requires `option (account_field) = ...;`"));
        }
        if !account_path.is_empty() && !is_string_field(&request, &account_path) {
            return Err(format!("{} has no string field {path}", request.name()));
        }
        let extra_checks = options.flag("extra_checks");
        let mut name_paths: Vec<(_, Vec<String>)> = Vec::new();
        if let Some((account, parents)) = account_path.split_last() {
            let fields =
                [("account", &**account), ("container", "container"), ("object", "object")];
            name_paths.extend(
                fields.map(|(name, field)| (name, [parents, &[field.to_owned()]].concat())),
            );
        }
        name_paths.retain(|(_, path)| is_string_field(&request, path));
        Ok(Self { name_paths, extra_checks })
    }
}

/// A method of `ResourceNames`.
fn getter(name: &str, path: &[String]) -> TokenStream {
    let mut messages: Vec<_> = path.iter().map(|name| format_ident!("{name}")).collect();
    let (name, last) = (format_ident!("{name}"), messages.pop());
    quote!(fn #name(&self) -> Option<&str> { Some(&self #(.#messages.as_ref()?)* .#last) })
}

/// Whether `path` leads through nested messages to a string field that is not optional.
fn is_string_field(message: &MessageDescriptor, path: &[String]) -> bool {
    let Some((name, rest)) = path.split_first() else { return false };
    let Some(field) = message.get_field_by_name(name) else { return false };
    match field.kind() {
        Kind::String => rest.is_empty() && !field.supports_presence(),
        Kind::Message(inner) => is_string_field(&inner, rest),
        _ => false,
    }
}
