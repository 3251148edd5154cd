//! The console's logouts and share links. Only gateways call these, after their own decision.

use crate::{consensus::partition::RequestError, service::Services};
use model::{
    IdentityName,
    iam::{ConsoleLogin, ShareLink},
};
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

    pub(crate) async fn put_share_link(
        &self,
        message: v1::PutShareLinkRequest,
    ) -> Result<v1::Empty, RequestError> {
        let link = ShareLink::try_from(message.link.unwrap_or_default())?;
        let command = Command::PutShareLink(Box::new(link));
        self.propose(self.node.directory(), &message.request_id, command).await?;
        Ok(v1::Empty {})
    }

    pub(crate) async fn delete_share_link(
        &self,
        message: v1::DeleteShareLinkRequest,
    ) -> Result<v1::Empty, RequestError> {
        let principal = IdentityName::try_from(message.principal.unwrap_or_default())?;
        let command = Command::DeleteShareLink { principal, id: message.id.parse()? };
        self.propose(self.node.directory(), &message.request_id, command).await?;
        Ok(v1::Empty {})
    }

    pub(crate) async fn list_share_links(
        &self,
        message: v1::ListShareLinksRequest,
    ) -> Result<v1::ShareLinks, RequestError> {
        let principal = IdentityName::try_from(message.principal.unwrap_or_default())?;
        let view = self.node.directory().linearizable_view().await?;
        let links = read::share_links(&*view, &principal, message.id.as_deref())?;
        Ok(v1::ShareLinks { links: links.into_iter().map(Into::into).collect() })
    }
}
