//! Generates a client and a server for each service, with the names and methods that tonic's generator gives them.
//!
//! Tonic's generated code instantiates the whole gRPC stack for each method, in each crate that uses the method. Here a
//! method is one line that calls `crate::rpc`, and a server holds its service as a trait object.

use heck::ToSnakeCase;
use proc_macro2::TokenStream;
use prost_build::{Comments, Method, Service, ServiceGenerator};
use quote::{format_ident, quote};
use std::collections::BTreeSet;

/// The generator.
#[derive(Default)]
pub struct GrpcGenerator {
    /// The request and response types of all methods so far.
    messages: BTreeSet<String>,
}

impl ServiceGenerator for GrpcGenerator {
    fn generate(&mut self, service: Service, code: &mut String) {
        for method in &service.methods {
            self.messages.extend([method.input_type.clone(), method.output_type.clone()]);
        }
        code.extend([client(&service).to_string(), server(&service).to_string()]);
    }

    fn finalize_package(&mut self, _: &str, code: &mut String) {
        for message in std::mem::take(&mut self.messages) {
            let message = format_ident!("{message}");
            *code += &quote!(crate::rpc::impl_payload!(#message);).to_string();
        }
    }
}

fn client(service: &Service) -> TokenStream {
    let module = format_ident!("{}_client", service.name.to_snake_case());
    let client = format_ident!("{}Client", service.name);
    let docs = docs(&service.comments);
    let methods = service.methods.iter().map(|method| Rpc::new(service, method).client_method());
    quote! {
        pub mod #module {
            use crate::rpc::client::{self, Transport, UnaryCall};

            #docs
            #[derive(Debug, Clone)]
            pub struct #client<T> {
                inner: tonic::client::Grpc<T>,
            }

            impl<T: Transport> #client<T> {
                pub fn new(transport: T) -> Self {
                    Self { inner: tonic::client::Grpc::new(transport) }
                }

                /// Limits the size of a response. Default: 4 MiB.
                #[must_use]
                pub fn max_decoding_message_size(self, limit: usize) -> Self {
                    Self { inner: self.inner.max_decoding_message_size(limit) }
                }

                /// Limits the size of a request. Default: no limit.
                #[must_use]
                pub fn max_encoding_message_size(self, limit: usize) -> Self {
                    Self { inner: self.inner.max_encoding_message_size(limit) }
                }

                #(#methods)*
            }
        }
    }
}

fn server(service: &Service) -> TokenStream {
    let module = format_ident!("{}_server", service.name.to_snake_case());
    let (name, server) =
        (format_ident!("{}", service.name), format_ident!("{}Server", service.name));
    let (docs, full_name) = (docs(&service.comments), full_name(service));
    let rpcs: Vec<_> = service.methods.iter().map(|method| Rpc::new(service, method)).collect();
    let (methods, routes) = (rpcs.iter().map(Rpc::trait_method), rpcs.iter().map(Rpc::route));
    quote! {
        pub mod #module {
            use crate::rpc::server::{IncomingCall, MessageLimits, ResponseFuture};
            use tonic::{body::Body, codegen::{Arc, Context, Poll, Service, http}};

            #docs
            #[tonic::async_trait]
            pub trait #name: Send + Sync + 'static {
                #(#methods)*
            }

            #docs
            #[derive(Clone)]
            pub struct #server {
                inner: Arc<dyn #name>,
                limits: MessageLimits,
            }

            impl #server {
                pub fn new(inner: impl #name) -> Self {
                    Self { inner: Arc::new(inner), limits: MessageLimits::default() }
                }

                /// Limits the size of a request. Default: 4 MiB.
                #[must_use]
                pub fn max_decoding_message_size(mut self, limit: usize) -> Self {
                    self.limits.decoding = Some(limit);
                    self
                }

                /// Limits the size of a response. Default: no limit.
                #[must_use]
                pub fn max_encoding_message_size(mut self, limit: usize) -> Self {
                    self.limits.encoding = Some(limit);
                    self
                }
            }

            impl tonic::server::NamedService for #server {
                const NAME: &'static str = #full_name;
            }

            impl Service<http::Request<Body>> for #server {
                type Response = http::Response<Body>;
                type Error = std::convert::Infallible;
                type Future = ResponseFuture;

                fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), Self::Error>> {
                    Poll::Ready(Ok(()))
                }

                fn call(&mut self, request: http::Request<Body>) -> ResponseFuture {
                    let call = IncomingCall::new(self.inner.clone(), request, self.limits);
                    match call.path() {
                        #(#routes)*
                        _ => call.unimplemented(),
                    }
                }
            }
        }
    }
}

/// Which side of a method sends a stream.
enum Kind {
    Unary,
    ClientStreaming,
    ServerStreaming,
}

/// A method, in the pieces that the templates need.
struct Rpc {
    kind: Kind,
    docs: TokenStream,
    name: proc_macro2::Ident,
    path: String,
    request: TokenStream,
    response: TokenStream,
}

impl Rpc {
    fn new(service: &Service, method: &Method) -> Self {
        let path = format!("/{}/{}", full_name(service), method.proto_name);
        let kind = match (method.client_streaming, method.server_streaming) {
            (false, false) => Kind::Unary,
            (true, false) => Kind::ClientStreaming,
            (false, true) => Kind::ServerStreaming,
            (true, true) => panic!("{path} streams in both directions: add that to codegen.rs"),
        };
        let [request, response] = [&method.input_type, &method.output_type].map(|message| {
            let message = format_ident!("{message}");
            quote!(super::#message)
        });
        let (docs, name) = (docs(&method.comments), format_ident!("{}", method.name));
        Self { kind, docs, name, path, request, response }
    }

    fn client_method(&self) -> TokenStream {
        let Self { docs, name, path, request, response, .. } = self;
        match self.kind {
            Kind::Unary => quote! {
                #docs
                pub fn #name(&mut self, request: impl tonic::IntoRequest<#request>) -> UnaryCall<'_, #response> {
                    client::unary(&mut self.inner, #path, request.into_request())
                }
            },
            Kind::ClientStreaming => quote! {
                #docs
                pub async fn #name(
                    &mut self,
                    request: impl tonic::IntoStreamingRequest<Message = #request>,
                ) -> tonic::Result<tonic::Response<#response>> {
                    let path = client::ready(&mut self.inner, #path).await?;
                    self.inner.client_streaming(request.into_streaming_request(), path, crate::Codec::default()).await
                }
            },
            Kind::ServerStreaming => quote! {
                #docs
                pub async fn #name(
                    &mut self,
                    request: impl tonic::IntoRequest<#request>,
                ) -> tonic::Result<tonic::Response<tonic::Streaming<#response>>> {
                    let path = client::ready(&mut self.inner, #path).await?;
                    self.inner.server_streaming(request.into_request(), path, crate::Codec::default()).await
                }
            },
        }
    }

    fn trait_method(&self) -> TokenStream {
        let Self { docs, name, request, response, .. } = self;
        let (request, response) = match self.kind {
            Kind::Unary => (quote!(#request), quote!(#response)),
            Kind::ClientStreaming => (quote!(tonic::Streaming<#request>), quote!(#response)),
            Kind::ServerStreaming => {
                (quote!(#request), quote!(tonic::codegen::BoxStream<#response>))
            }
        };
        quote! {
            #docs
            async fn #name(&self, request: tonic::Request<#request>) -> tonic::Result<tonic::Response<#response>>;
        }
    }

    /// The arm of the server's `match` on the path.
    fn route(&self) -> TokenStream {
        let Self { name, path, .. } = self;
        let serve = match self.kind {
            Kind::Unary => quote!(unary),
            Kind::ClientStreaming => quote!(client_streaming),
            Kind::ServerStreaming => quote!(server_streaming),
        };
        quote!(#path => call.#serve(|service, request| service.#name(request)),)
    }
}

fn full_name(service: &Service) -> String {
    format!("{}.{}", service.package, service.proto_name)
}

fn docs(comments: &Comments) -> TokenStream {
    let lines = &comments.leading;
    quote!(#(#[doc = #lines])*)
}
