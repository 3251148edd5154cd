//! The proofs by which a client with an S3 access key verifies a server's public key.

use super::PublicKey;
use crate::token::sign_with_secret_key;
use model::SecretKey;

/// What a client and a server both sign with a secret key, so that the client can trust the server's public key.
pub struct KeyExchange<'a> {
    /// The access key ID.
    pub id: &'a str,
    /// The key that the server has presented.
    pub public_key: PublicKey,
    /// Random bytes from the client.
    pub nonce: [u8; 32],
}

impl KeyExchange<'_> {
    /// The client's proof. It comes first, so that strangers get nothing with which to test guesses of the secret.
    pub fn client_proof(&self, secret: &SecretKey) -> Vec<u8> {
        self.proof(b"cairn client\n", secret)
    }

    /// The server's proof.
    pub fn server_proof(&self, secret: &SecretKey) -> Vec<u8> {
        self.proof(b"cairn server\n", secret)
    }

    fn proof(&self, side: &[u8], secret: &SecretKey) -> Vec<u8> {
        sign_with_secret_key(
            secret,
            &[side, self.id.as_bytes(), b"\n", &self.public_key.0, &self.nonce],
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::login_proof;

    #[test]
    fn each_part_of_an_exchange_changes_its_proofs() {
        let secret: SecretKey = "change-me-now".parse().unwrap();
        let exchange = KeyExchange { id: "app", public_key: PublicKey([1; 32]), nonce: [2; 32] };
        let proofs = [
            exchange.client_proof(&secret),
            exchange.server_proof(&secret),
            exchange.server_proof(&"another secret".parse().unwrap()),
            KeyExchange { id: "other", ..exchange }.server_proof(&secret),
            KeyExchange { public_key: PublicKey([3; 32]), ..exchange }.server_proof(&secret),
            KeyExchange { nonce: [3; 32], ..exchange }.server_proof(&secret),
            login_proof("app", &secret, &[[1; 32], [2; 32]].concat()),
        ];
        assert_eq!(std::collections::BTreeSet::from_iter(&proofs).len(), proofs.len());
    }
}
