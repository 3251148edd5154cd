//! Generates the methods that describe a request for the audit log, from the options `audit_target` and `audit_change`.

use crate::options::{Options, module_path};
use heck::{ToShoutySnakeCase, ToUpperCamelCase};
use proc_macro2::TokenStream;
use protox::prost_reflect::{FieldDescriptor, Kind, MessageDescriptor, Value};
use quote::{format_ident, quote};

/// The methods of `ResourceNames` for which the request has options.
pub fn methods(request: &MessageDescriptor) -> TokenStream {
    let mut methods = TokenStream::new();
    for option in ["audit_target", "audit_change"] {
        let phrases = Options(request.options()).list(option);
        if !phrases.is_empty() {
            let name = format_ident!("{option}s");
            let phrases = phrases.iter().map(|it| phrase(request, it));
            methods.extend(quote!(fn #name(&self) -> Vec<String> { [#(#phrases),*].concat() }));
        }
    }
    methods
}

/// An expression for the texts of one `Phrase`.
fn phrase(request: &MessageDescriptor, phrase: &Value) -> TokenStream {
    let part = |name| {
        let value = phrase.as_message()?.get_field_by_name(name)?;
        value.as_str().filter(|text| !text.is_empty()).map(str::to_owned)
    };
    let texts = |name| match part(name) {
        Some(template) => fill(request, &template),
        None => quote!(Vec::new()),
    };
    let (text, otherwise) = (texts("text"), texts("otherwise"));
    let condition = match part("when").map(|path| values(request, &path)) {
        Some((values, Kind::Bool)) => quote!(#values.next().copied()),
        Some((values, _)) => quote!(#values.next().map(|_| true)),
        None => quote!(Some(true)),
    };
    quote!(choose_phrases(#condition, #text, #otherwise))
}

/// An expression for a template's texts: one for each combination of the values in its braces.
fn fill(request: &MessageDescriptor, template: &str) -> TokenStream {
    let pieces = Vec::from_iter(template.split(['{', '}']));
    let format = Vec::from_iter(pieces.iter().step_by(2).copied()).join("{}");
    let paths = Vec::from_iter(pieces.iter().skip(1).step_by(2));
    let names = Vec::from_iter((0..paths.len()).map(|index| format_ident!("value{index}")));
    let mut code = quote!(texts.push(format!(#format, #(#names),*)););
    for (path, name) in paths.iter().zip(&names) {
        let (values, _) = values(request, path);
        code = quote!(for #name in #values { #code });
    }
    quote!({ let mut texts = Vec::new(); #code texts })
}

/// An iterator over the values at a path such as `policy.name`, and their type.
fn values(request: &MessageDescriptor, path: &str) -> (TokenStream, Kind) {
    let mut code = quote!(std::iter::once(self));
    let mut kind = Kind::Message(request.clone());
    for name in path.split('.') {
        let field = kind.as_message().and_then(|message| message.get_field_by_name(name));
        let field = field.unwrap_or_else(|| panic!("{} has no field {path}", request.name()));
        let values = field_values(&field);
        code = quote!(#code.flat_map(|message| #values));
        kind = field.kind();
    }
    (code, kind)
}

/// The values of a field of `message`. An enum's value is its name in lower case, unless it is unspecified.
fn field_values(field: &FieldDescriptor) -> TokenStream {
    let name = format_ident!("{}", field.name());
    if let Some(oneof) = field.containing_oneof().filter(|oneof| !oneof.is_synthetic()) {
        let module = module_path(field.parent_message());
        let member = format_ident!("{}", oneof.name());
        let [oneof, variant] = [oneof.name(), field.name()]
            .map(|name| format_ident!("{}", name.to_upper_camel_case()));
        return quote!(match &message.#member {
            Some(crate::v1::#module::#oneof::#variant(value)) => Some(value),
            _ => None,
        });
    }
    if let Kind::Enum(definition) = field.kind() {
        let prefix = definition.name().to_shouty_snake_case().len() + 1;
        return quote!((message.#name != 0).then(|| message.#name().as_str_name()[#prefix..].to_lowercase()));
    }
    if field.is_list() || field.supports_presence() {
        quote!(&message.#name)
    } else {
        quote!([&message.#name])
    }
}
