//! Generates a struct in the crate `model`, and its conversions, for each message with the option `model`.

use crate::options::{Options, message_path};
use proc_macro2::TokenStream;
use protox::prost_reflect::{DescriptorPool, FieldDescriptor, FileDescriptor, Kind};
use quote::{format_ident, quote};

/// Returns the structs and the conversions.
pub fn generate(pool: &DescriptorPool) -> (TokenStream, TokenStream) {
    let (mut structs, mut conversions) = (TokenStream::new(), TokenStream::new());
    for message in pool.all_messages() {
        let options = Options(message.options());
        let Some(name) = options.code("model") else { continue };
        let docs = docs(&message.parent_file(), message.path());
        let derives = options.code("derive");
        let schema = options
            .flag("schema")
            .then(|| quote!(#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]));
        let definitions = message.fields().map(|field| definition(&field));
        structs.extend(quote! {
            #docs
            #[derive(Debug, Clone, PartialEq, Eq, #derives)]
            #schema
            pub struct #name { #(#definitions),* }
        });
        let path = message_path(&message);
        let fields = message.fields().map(|field| conversion(&field));
        conversions.extend(quote!(convert!(#name <=> v1::#path { #(#fields),* });));
    }
    (structs, conversions)
}

fn definition(field: &FieldDescriptor) -> TokenStream {
    let name = format_ident!("{}", field.name());
    let docs = docs(&field.parent_file(), field.path());
    let skip = Options(field.options()).flag("not_in_json").then(|| quote!(#[serde(skip)]));
    let rust_type = field_type(field);
    quote!(#docs #skip pub #name: #rust_type)
}

fn field_type(field: &FieldDescriptor) -> TokenStream {
    if let Some(declared) = Options(field.options()).code("rust") {
        return declared;
    }
    let element = match field.kind() {
        Kind::Bool => Some(quote!(bool)),
        Kind::String => Some(quote!(String)),
        Kind::Uint32 => Some(quote!(u32)),
        Kind::Uint64 => Some(quote!(u64)),
        Kind::Sint32 => Some(quote!(i32)),
        Kind::Sint64 => Some(quote!(i64)),
        Kind::Message(message) => Options(message.options()).code("model"),
        _ => None,
    };
    let element = element.unwrap_or_else(|| panic!("{} needs (rust)", field.full_name()));
    if field.is_list() {
        quote!(Vec<#element>)
    } else if field.supports_presence() {
        quote!(Option<#element>)
    } else {
        element
    }
}

/// The field's entry in `convert!`.
fn conversion(field: &FieldDescriptor) -> TokenStream {
    let name = format_ident!("{}", field.name());
    let is_optional = field_type(field).to_string().starts_with("Option");
    match Options(field.options()).code("convert") {
        Some(conversion) => quote!(#name: #conversion),
        None if field.supports_presence() && !is_optional => quote!(#name: OrDefault),
        None => quote!(#name),
    }
}

fn docs(file: &FileDescriptor, path: &[i32]) -> TokenStream {
    let locations = file.file_descriptor_proto().source_code_info.iter();
    let location = locations.flat_map(|info| &info.location).find(|it| it.path == path);
    let lines = location.into_iter().flat_map(|location| location.leading_comments().lines());
    quote!(#(#[doc = #lines])*)
}
