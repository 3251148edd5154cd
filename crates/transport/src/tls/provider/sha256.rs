//! SHA-256 for the transcript of a handshake, and its HMAC for the key schedule.

use ring::digest::{self, SHA256, SHA256_OUTPUT_LEN};
use tokio_rustls::rustls::crypto::{hash, hmac};

pub(super) struct Sha256;

impl hash::Hash for Sha256 {
    fn start(&self) -> Box<dyn hash::Context> {
        Box::new(Transcript(digest::Context::new(&SHA256)))
    }

    fn hash(&self, bytes: &[u8]) -> hash::Output {
        hash::Output::new(digest::digest(&SHA256, bytes).as_ref())
    }

    fn output_len(&self) -> usize {
        SHA256_OUTPUT_LEN
    }

    fn algorithm(&self) -> hash::HashAlgorithm {
        hash::HashAlgorithm::SHA256
    }
}

#[derive(Clone)]
struct Transcript(digest::Context);

impl hash::Context for Transcript {
    fn update(&mut self, bytes: &[u8]) {
        self.0.update(bytes);
    }

    fn fork(&self) -> Box<dyn hash::Context> {
        Box::new(self.clone())
    }

    fn fork_finish(&self) -> hash::Output {
        self.fork().finish()
    }

    fn finish(self: Box<Self>) -> hash::Output {
        hash::Output::new(self.0.finish().as_ref())
    }
}

impl hmac::Hmac for Sha256 {
    fn with_key(&self, key: &[u8]) -> Box<dyn hmac::Key> {
        Box::new(HmacKey(ring::hmac::Key::new(ring::hmac::HMAC_SHA256, key)))
    }

    fn hash_output_len(&self) -> usize {
        SHA256_OUTPUT_LEN
    }
}

struct HmacKey(ring::hmac::Key);

impl hmac::Key for HmacKey {
    fn sign_concat(&self, first: &[u8], middle: &[&[u8]], last: &[u8]) -> hmac::Tag {
        let mut context = ring::hmac::Context::with_key(&self.0);
        for part in [first].iter().chain(middle).chain(&[last]) {
            context.update(part);
        }
        hmac::Tag::new(context.sign().as_ref())
    }

    fn tag_len(&self) -> usize {
        SHA256_OUTPUT_LEN
    }
}
