//! The console's logouts. Only gateways call these, after their own decision.

use crate::{consensus::partition::RequestError, service::Services};
use model::iam::ConsoleLogin;
use proto::v1;
use state::{Command, read};

impl Services {
    pub(crate) async fn end_login(
        &self,
        message: v1::EndLoginRequest,
    ) -> Result<v1::Empty, RequestError> {
        let login = ConsoleLogin::try_from(message.login.unwrap_or_default())?;
        let command = Command::EndLogin(Box::new(login));
        self.propose(self.node.directory(), &message.request_id, command).await?;
        Ok(v1::Empty {})
    }

    pub(crate) async fn is_logged_out(
        &self,
        message: v1::ConsoleLogin,
    ) -> Result<v1::IsLoggedOutResponse, RequestError> {
        let login = ConsoleLogin::try_from(message)?;
        let view = self.node.directory().linearizable_view().await?;
        Ok(v1::IsLoggedOutResponse { is_logged_out: read::is_logged_out(&*view, &login)? })
    }
}
