//! The master key, which encrypts the secret keys of S3. The directory stores *seals* of it: copies that are each
//! encrypted with a key derived from a cluster secret.
//!
//! The master key is created on first use, and decrypted only for the calls that need it. So a node with a different
//! cluster secret still starts, and serves everything else.

use crate::{consensus::partition::RequestError, service::Services};
use model::{Error, ErrorKind, Sealed, Subject};
use proto::v1;
use state::{Command, PutMasterKey};
use transport::SealingKey;

impl Services {
    pub(crate) async fn master_key(&self) -> Result<SealingKey, RequestError> {
        Ok(self.sealing_key().open_master(&self.sealed_master_keys().await?)?)
    }

    pub(crate) async fn get_master_key(&self, _: v1::Empty) -> Result<v1::MasterKey, RequestError> {
        Ok(v1::MasterKey {
            seals: self.sealed_master_keys().await?.into_iter().map(|seal| seal.0).collect(),
        })
    }

    pub(crate) async fn put_master_key(
        &self,
        message: v1::PutMasterKeyRequest,
    ) -> Result<v1::Empty, RequestError> {
        let sealed = |list: Vec<_>| list.into_iter().map(Sealed).collect();
        let put = PutMasterKey { expected: sealed(message.expected), seals: sealed(message.seals) };
        self.node.directory().check_is_leader()?;
        check_nothing_is_lost(&self.sealing_key(), &put)?;
        self.propose(self.node.directory(), &message.request_id, Command::PutMasterKey(put))
            .await?;
        Ok(v1::Empty {})
    }

    pub(super) fn sealing_key(&self) -> SealingKey {
        self.node.keys.gateway.sealing_key()
    }

    /// The encrypted copies of the master key. Creates the key if there is none.
    async fn sealed_master_keys(&self) -> Result<Vec<Sealed>, RequestError> {
        let seals = self.read_sealed_master_keys().await?;
        if !seals.is_empty() {
            return Ok(seals);
        }
        let seams = &self.node.seams;
        let nonce = seams.random_bytes();
        let seal = self.sealing_key().seal_master(nonce, &SealingKey::new(seams.random_bytes()));
        let command =
            Command::PutMasterKey(PutMasterKey { expected: Vec::new(), seals: vec![seal] });
        match self.propose(self.node.directory(), &seams.random_bytes::<16>(), command).await {
            Ok(_) => {}
            // Another call created it first.
            Err(RequestError::Failed(error)) if error.kind == ErrorKind::Conflict => {}
            Err(other) => return Err(other),
        }
        self.read_sealed_master_keys().await
    }

    async fn read_sealed_master_keys(&self) -> Result<Vec<Sealed>, RequestError> {
        let view = self.node.directory().linearizable_view().await?;
        Ok(state::read::master_key(&*view)?)
    }
}

/// Rejects a change that would leave the running cluster without access to its master key.
fn check_nothing_is_lost(sealing_key: &SealingKey, put: &PutMasterKey) -> Result<(), Error> {
    let conflict = |message| Error::new(ErrorKind::Conflict, Subject::Request, message);
    let Ok(new_key) = sealing_key.open_master(&put.seals) else {
        return Err(conflict(
            "the metadata nodes' secret could no longer decrypt the master key: check the \
             secret files, and restart every daemon with the new secret before you drop the \
             old one",
        ));
    };
    // Only a master key that can no longer be decrypted may be replaced by another.
    if let Ok(old_key) = sealing_key.open_master(&put.expected)
        && old_key != new_key
    {
        return Err(conflict(
            "the master key is not replaced, because the metadata nodes' secret can still \
             decrypt it",
        ));
    }
    Ok(())
}
