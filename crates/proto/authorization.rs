//! Generates the authorization tables that `src/rights.rs` includes, from the options of each RPC. The options are
//! defined in `options.proto`.

use proc_macro2::{Ident, TokenStream};
use protox::prost_reflect::{
    DescriptorPool, ExtensionDescriptor, Kind, MessageDescriptor, MethodDescriptor,
};
use quote::{format_ident, quote};
use std::collections::BTreeMap;

/// Returns the generated code.
///
/// # Errors
/// An RPC has no right, lacks an account field that its right requires, or contradicts another RPC with the same
/// request type.
pub fn generate(pool: &DescriptorPool) -> Result<TokenStream, String> {
    let mut services = Vec::new();
    let mut requests = BTreeMap::new();
    for service in pool.services() {
        let mut methods = Vec::new();
        for method in service.methods() {
            let in_method = |error: String| format!("rpc {}: {error}", method.full_name());
            let right = right(&method).map_err(in_method)?;
            let rules = RequestRules::of(&method, &right).map_err(in_method)?;
            let request = method.input().name().to_owned();
            if *requests.entry(request).or_insert_with(|| rules.clone()) != rules {
                let error = "another RPC declares a different (account_field) or (extra_checks) \
                             for the same request type";
                return Err(in_method(error.to_owned()));
            }
            let name = method.name();
            methods.push(quote!((#name, Right::#right)));
        }
        let name = service.name();
        services.push(quote!((#name, &[#(#methods),*])));
    }

    let accounts = requests.iter().map(|(request, rules)| {
        let (request, account) = (format_ident!("{request}"), rules.account_expression());
        quote! {
            impl AccountField for crate::v1::#request {
                fn account(&self) -> Option<&str> {
                    #account
                }
            }
        }
    });
    let plain = requests.iter().filter(|(_, rules)| !rules.extra_checks);
    let plain = plain.map(|(request, _)| format_ident!("{request}"));
    Ok(quote! {
        /// The right of every method of every service.
        const TABLE: &[(&str, &[(&str, Right)])] = &[#(#services),*];

        #(#accounts)*

        /// Implements a trait, with its default methods, for every request type without the option `extra_checks`.
        #[macro_export]
        macro_rules! impl_for_requests_without_extra_checks {
            ($name:ident) => {
                #(impl $name for $crate::v1::#plain {})*
            };
        }
    })
}

/// The variant of `model::Right` that a method declares.
fn right(method: &MethodDescriptor) -> Result<Ident, String> {
    let option = option(method, "right")?;
    let number = method.options().get_extension(&option).as_enum_number().filter(|n| *n != 0);
    let value = number.and_then(|number| option.kind().as_enum()?.get_value(number));
    let value = value.ok_or("add `option (right) = ...;`, as described in options.proto")?;
    let (first, rest) = value.name().trim_start_matches("RIGHT_").split_at(1);
    Ok(format_ident!("{first}{}", rest.to_lowercase()))
}

fn option(method: &MethodDescriptor, name: &str) -> Result<ExtensionDescriptor, String> {
    let option = method.parent_pool().get_extension_by_name(&format!("cairn.v1.{name}"));
    option.ok_or_else(|| format!("options.proto does not define ({name})"))
}

/// The options of an RPC that describe its request type.
#[derive(Clone, PartialEq)]
struct RequestRules {
    /// The field names that lead to the account name. Empty if the request has no account.
    account_path: Vec<String>,
    extra_checks: bool,
}

impl RequestRules {
    fn of(method: &MethodDescriptor, right: &Ident) -> Result<Self, String> {
        let (options, request) = (method.options(), method.input());
        let path = options.get_extension(&option(method, "account_field")?);
        let path = path.as_str().unwrap_or_default();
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
        let extra_checks = options.get_extension(&option(method, "extra_checks")?).as_bool();
        Ok(Self { account_path, extra_checks: extra_checks == Some(true) })
    }

    /// The body of `AccountField::account`.
    fn account_expression(&self) -> TokenStream {
        let fields: Vec<_> = self.account_path.iter().map(|name| format_ident!("{name}")).collect();
        match fields.split_last() {
            Some((last, messages)) => quote!(Some(&self #(.#messages.as_ref()?)* .#last)),
            None => quote!(None),
        }
    }
}

/// Whether `path` leads through nested messages to a string field.
fn is_string_field(message: &MessageDescriptor, path: &[String]) -> bool {
    let Some((name, rest)) = path.split_first() else { return false };
    match message.get_field_by_name(name).map(|field| field.kind()) {
        Some(Kind::String) => rest.is_empty(),
        Some(Kind::Message(inner)) => is_string_field(&inner, rest),
        _ => false,
    }
}
