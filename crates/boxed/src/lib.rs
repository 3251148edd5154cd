//! [`macro@boxed`] compiles the body of an `async fn` once, in the crate that defines the function.
//!
//! Rustc compiles an `async fn` in every crate that awaits it, together with everything that the function awaits in
//! turn. Without the attribute, the binary's crate would compile most of the workspace a second time.

use proc_macro::TokenStream;
use quote::{ToTokens, format_ident, quote};
use syn::{
    Error, FnArg, Ident, ItemFn, Lifetime, Pat, Receiver, ReceiverKind, ReturnType, Signature,
    TypeImplTrait, TypeReference, parse_quote,
    visit_mut::{self, VisitMut},
};

/// Moves the body of an `async fn` into a private function that returns a boxed future.
///
/// The public signature stays as it is written, and a call costs one allocation. The future must be `Send`. The
/// function must not be generic, and needs a plain name for each argument. Write hidden lifetimes out: `Origin<'_>`.
/// An associated function without `self` must name `Self` in its signature.
///
/// ```text
/// #[boxed]
/// pub async fn get(&self, name: &str) -> Bytes { BODY }
/// ```
///
/// becomes
///
/// ```text
/// pub async fn get(&self, name: &str) -> Bytes { Self::get_boxed(self, name).await }
///
/// #[inline(never)]
/// fn get_boxed<'call>(&'call self, name: &'call str) -> BoxFuture<'call, Bytes> { Box::pin(async move { BODY }) }
/// ```
#[proc_macro_attribute]
pub fn boxed(_: TokenStream, function: TokenStream) -> TokenStream {
    let function = syn::parse_macro_input!(function);
    expand(function).unwrap_or_else(|error| error.into_compile_error().into())
}

fn expand(function: ItemFn) -> Result<TokenStream, Error> {
    let ItemFn { attrs, vis, sig: mut public, block, .. } = function;
    let mut private = public.clone();
    let mut scan = SignatureScan::default();
    scan.visit_signature_mut(&mut private);
    if public.asyncness.is_none() || !public.generics.params.is_empty() || scan.has_impl_trait {
        return Err(Error::new_spanned(&public, "#[boxed] needs an async fn without generics"));
    }
    let arguments = argument_names(&mut public)?;

    let output = match &private.output {
        ReturnType::Default => parse_quote!(()),
        ReturnType::Type(_, output) => output.clone(),
    };
    let name = format_ident!("{}_boxed", public.ident);
    private.ident = name.clone();
    private.asyncness = None;
    private.generics.params.push(parse_quote!('call));
    private.output = parse_quote! {
        -> ::core::pin::Pin<Box<dyn ::core::future::Future<Output = #output> + Send + 'call>>
    };
    let path = if scan.mentions_self { quote!(Self::#name) } else { quote!(#name) };
    // Copy the other attributes: lints apply to the body, and `cfg` must apply to both functions.
    let shared = attrs.iter().filter(|attribute| !attribute.path().is_ident("doc"));
    let statements = &block.stmts;
    Ok(quote! {
        #(#attrs)*
        #vis #public {
            #path(#(#arguments),*).await
        }

        #(#shared)*
        #[inline(never)]
        #private {
            Box::pin(async move {
                // Makes the future capture each argument entirely, even if the body uses only part of it or none.
                #(let _ = &#arguments;)*
                #(#statements)*
            })
        }
    }
    .into())
}

/// The names of the arguments. Removes their `mut`, which only the body needs.
fn argument_names(signature: &mut Signature) -> Result<Vec<Ident>, Error> {
    let name = |argument: &mut FnArg| match argument {
        FnArg::Receiver(receiver) => {
            receiver.mutability = None;
            Ok(receiver.self_token.into())
        }
        FnArg::Typed(typed) => match &mut *typed.pat {
            Pat::Ident(binding) => {
                binding.mutability = None;
                Ok(binding.ident.clone())
            }
            other => Err(Error::new_spanned(
                other.to_token_stream(),
                "#[boxed] needs a plain name for each argument, not a pattern",
            )),
        },
    };
    signature.inputs.iter_mut().map(name).collect()
}

/// Replaces every elided lifetime of a signature with `'call`, and records whether it uses `Self` or `impl Trait`.
#[derive(Default)]
struct SignatureScan {
    mentions_self: bool,
    has_impl_trait: bool,
}

impl VisitMut for SignatureScan {
    fn visit_receiver_mut(&mut self, receiver: &mut Receiver) {
        self.mentions_self = true;
        if let ReceiverKind::Reference(_, lifetime @ None, _) = &mut receiver.kind {
            *lifetime = Some(parse_quote!('call));
        }
        visit_mut::visit_receiver_mut(self, receiver);
    }

    fn visit_type_reference_mut(&mut self, reference: &mut TypeReference) {
        reference.lifetime.get_or_insert_with(|| parse_quote!('call));
        visit_mut::visit_type_reference_mut(self, reference);
    }

    fn visit_lifetime_mut(&mut self, lifetime: &mut Lifetime) {
        if lifetime.ident == "_" {
            *lifetime = parse_quote!('call);
        }
    }

    fn visit_ident_mut(&mut self, ident: &mut Ident) {
        self.mentions_self |= ident == "Self";
    }

    fn visit_type_impl_trait_mut(&mut self, _: &mut TypeImplTrait) {
        self.has_impl_trait = true;
    }
}
