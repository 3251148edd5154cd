//! Reads the options that `options.proto` defines, and names messages as prost does.

use heck::{ToSnakeCase, ToUpperCamelCase};
use proc_macro2::{Ident, TokenStream};
use protox::prost_reflect::{
    DynamicMessage, ExtensionDescriptor, MessageDescriptor, ReflectMessage, Value,
};
use quote::{format_ident, quote};

/// The options of a method, a message or a field.
pub struct Options(pub DynamicMessage);

impl Options {
    fn definition(&self, name: &str) -> ExtensionDescriptor {
        let extension = self.0.descriptor().get_extension_by_full_name(&format!("cairn.v1.{name}"));
        extension.unwrap_or_else(|| panic!("options.proto does not define ({name})"))
    }

    pub fn value(&self, name: &str) -> Value {
        self.0.get_extension(&self.definition(name)).into_owned()
    }

    pub fn flag(&self, name: &str) -> bool {
        self.value(name).as_bool() == Some(true)
    }

    pub fn text(&self, name: &str) -> Option<String> {
        self.value(name).as_str().filter(|text| !text.is_empty()).map(str::to_owned)
    }

    pub fn list(&self, name: &str) -> Vec<Value> {
        self.value(name).as_list().unwrap_or_default().to_vec()
    }

    /// An option whose text is Rust code.
    pub fn code(&self, name: &str) -> Option<TokenStream> {
        let text = self.text(name)?;
        Some(text.parse().unwrap_or_else(|_| panic!("({name}) = {text:?} is not Rust code")))
    }

    /// The Rust variant for the value of an enum option: `Read` for `RIGHT_READ`.
    pub fn variant(&self, name: &str) -> Option<Ident> {
        let number = self.value(name).as_enum_number().filter(|number| *number != 0)?;
        let value = self.definition(name).kind().as_enum()?.get_value(number)?;
        Some(format_ident!("{}", value.name()[name.len() + 1..].to_upper_camel_case()))
    }
}

/// The path of a message below `v1`.
pub fn message_path(message: &MessageDescriptor) -> TokenStream {
    let name = format_ident!("{}", message.name());
    let module = message.parent_message().map(|parent| module_path(&parent)).into_iter();
    quote!(#(#module::)* #name)
}

/// The module with the nested types of a message, below `v1`.
pub fn module_path(message: &MessageDescriptor) -> TokenStream {
    let name = format_ident!("{}", message.name().to_snake_case());
    let module = message.parent_message().map(|parent| module_path(&parent)).into_iter();
    quote!(#(#module::)* #name)
}

/// The type that a caller gets for a message: its `model`, if it has one.
pub fn rust_type(message: &MessageDescriptor) -> TokenStream {
    match Options(message.options()).code("model") {
        Some(name) => quote!(model::report::#name),
        None => {
            let path = message_path(message);
            quote!(proto::v1::#path)
        }
    }
}
