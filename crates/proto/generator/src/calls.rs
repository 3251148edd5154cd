//! Generates the lists from which the client makes its methods, and the metadata node the implementations of its
//! services. Each list is a macro that passes its lines to the macro of the other crate.

use crate::options::{Options, rust_type};
use heck::ToSnakeCase;
use proc_macro2::TokenStream;
use protox::prost_reflect::{DescriptorPool, MethodDescriptor};
use quote::{format_ident, quote};

/// Returns `routed_calls!` and `served_calls!`.
pub fn generate(pool: &DescriptorPool) -> TokenStream {
    let mut routed = Vec::new();
    let mut services = Vec::new();
    for service in pool.services() {
        routed.extend(service.methods().filter_map(|method| client_line(&method)));
        let name = format_ident!("{}", service.name());
        let module = format_ident!("{}_server", service.name().to_snake_case());
        let lines = service.methods().map(|method| server_line(&method));
        services.push(quote! {
            (#name, $then:ident, $($arguments:tt)*) => {
                $then! { $($arguments)*, $crate::v1::#module::#name: #(#lines)* }
            };
        });
    }
    quote! {
        /// Invokes a macro for each RPC that has the option `route`.
        #[macro_export]
        macro_rules! routed_calls {
            ($then:ident) => { #($then! { #routed })* };
        }

        /// Invokes a macro with the RPCs of a service.
        #[macro_export]
        macro_rules! served_calls { #(#services)* }
    }
}

/// `Route Effect module::Client::name(request: Type) as Message -> Response, level`. An empty request or response is left out.
fn client_line(method: &MethodDescriptor) -> Option<TokenStream> {
    let options = Options(method.options());
    let route = options.variant("route")?;
    let name = format_ident!("{}", method.name().to_snake_case());
    let service = method.parent_service().name();
    let module = format_ident!("{}_client", service.to_snake_case());
    let client = format_ident!("{service}Client");
    let effect = if is_write(method) { quote!(Write) } else { quote!(Read) };
    let request = (method.input().name() != "Empty").then(|| rust_type(&method.input()));
    let request = request.map(|request| quote!(request: #request));
    let message = format_ident!("{}", method.input().name());
    let response = match method.output().name() {
        "Empty" => quote!(()),
        _ => rust_type(&method.output()),
    };
    let level = options.value("since_level").as_u32().filter(|level| *level > 0).into_iter();
    Some(
        quote!(#route #effect #module::#client::#name(#request) as #message -> #response #(, #level)*),
    )
}

/// Whether a call may have changed something, although it got no response.
fn is_write(method: &MethodDescriptor) -> bool {
    let options = Options(method.options());
    let has_request_id = method.input().get_field_by_name("request_id").is_some();
    let is_setting = options.variant("effect").is_some_and(|effect| effect == "Settings");
    (has_request_id || is_setting) && !options.flag("changes_nothing")
}

/// `#[Pool] name [fact, fact]: Request => Response;`
fn server_line(method: &MethodDescriptor) -> TokenStream {
    let options = Options(method.options());
    let pool = options.variant("pool").into_iter();
    let name = format_ident!("{}", method.name().to_snake_case());
    let request = format_ident!("{}", method.input().name());
    let response = format_ident!("{}", method.output().name());
    let mut response = quote!($crate::v1::#response);
    if method.is_server_streaming() {
        response = quote!(tonic::codegen::BoxStream<#response>);
    }
    let facts = options.code("handler_gets").map(|facts| quote!([#facts]));
    quote!(#(#[#pool])* #name #facts: $crate::v1::#request => #response;)
}
