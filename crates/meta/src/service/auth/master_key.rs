//! The master key. It is made at its first use and opened only for calls that need it, so a node with
//! another secret starts and serves everything else.

use super::{Services, read_failed};
use crate::partition::Refusal;
use model::{Error, ErrorKind, Sealed, Subject};
use proto::v1;
use state::{Command, PutMasterKey};
use tonic::Request;
use transport::SealingKey;

impl Services {
    pub(super) async fn master_key(&self) -> Result<SealingKey, Refusal> {
        Ok(self.sealing_key().open_master(&self.seals().await?)?)
    }

    pub(super) async fn get_master_key(
        &self,
        _: Request<v1::Empty>,
    ) -> Result<v1::MasterKey, Refusal> {
        Ok(v1::MasterKey { seals: self.seals().await?.into_iter().map(|seal| seal.0).collect() })
    }

    pub(super) async fn put_master_key(
        &self,
        request: Request<v1::PutMasterKeyRequest>,
    ) -> Result<v1::Empty, Refusal> {
        let message = request.into_inner();
        let sealed = |list: Vec<_>| list.into_iter().map(Sealed).collect();
        let put = PutMasterKey { expected: sealed(message.expected), seals: sealed(message.seals) };
        self.0.directory().check_leads()?;
        check_nothing_is_lost(&self.sealing_key(), &put)?;
        self.propose(self.0.directory(), &message.request_id, Command::PutMasterKey(put)).await?;
        Ok(v1::Empty {})
    }

    fn sealing_key(&self) -> SealingKey {
        self.0.0.keys.gateway.sealing_key()
    }

    /// The seals of the key, which is made if there is none.
    async fn seals(&self) -> Result<Vec<Sealed>, Refusal> {
        let seals = self.stored_seals().await?;
        if !seals.is_empty() {
            return Ok(seals);
        }
        let seams = &self.0.0.seams;
        let seal = self.sealing_key().seal_master(seams.bytes(), &SealingKey::new(seams.bytes()));
        let command = Command::PutMasterKey(PutMasterKey { expected: seals, seals: vec![seal] });
        match self.propose(self.0.directory(), &seams.bytes::<16>(), command).await {
            Ok(_) => {}
            // Another call made it first.
            Err(Refusal::Failed(error)) if error.kind == ErrorKind::Conflict => {}
            Err(refusal) => return Err(refusal),
        }
        self.stored_seals().await
    }

    async fn stored_seals(&self) -> Result<Vec<Sealed>, Refusal> {
        let view = self.0.directory().read().await?;
        state::read::master_key(&*view).map_err(read_failed)
    }
}

/// Refuses seals that would take the master key from the running cluster.
fn check_nothing_is_lost(own: &SealingKey, put: &PutMasterKey) -> Result<(), Error> {
    let message = match (own.open_master(&put.expected), own.open_master(&put.seals)) {
        (_, Err(_)) => {
            "the secret of the metadata nodes would not open the master key any more: check the \
             secret files, and restart every daemon with the new one before you drop the old one"
        }
        (Ok(before), Ok(after)) if before != after => {
            "the secret of the metadata nodes opens the master key, so it is not replaced"
        }
        (_, Ok(_)) => return Ok(()),
    };
    Err(Error::new(ErrorKind::Conflict, Subject::Request, message))
}
