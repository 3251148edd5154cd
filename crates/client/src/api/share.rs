//! Share links: presigned S3 URLs that can be listed, and ended one by one.

use crate::{
    Client, Error,
    rpc::metadata::{DIRECTORY, call},
};
use boxed::boxed;
use futures::TryStreamExt;
use model::{
    AccessKeyId, AccountName, ContainerName, Header, ObjectName, UserName, iam::ShareLink, level,
};
use proto::v1::{self, iam_client::IamClient};

/// The start of a text that decides whether it is UTF-8.
const SAMPLE_BYTES: u64 = 64 << 10;

/// The API for share links, from [`Client::share_links`].
pub struct ShareLinks<'a>(&'a Client);

/// A link that was just made. Its URL cannot be shown again.
#[non_exhaustive]
pub struct NewShareLink {
    /// The presigned URL.
    pub url: String,
    /// The link's ID and expiry. It expires early if the caller's access key or session does.
    pub link: ShareLink,
    /// False below feature level 15, where a link cannot be listed or ended, and lasts 36 hours at most.
    pub is_recorded: bool,
}

impl Client {
    /// The API for the share links of this client's user.
    pub fn share_links(&self) -> ShareLinks<'_> {
        ShareLinks(self)
    }
}

/// Sends a call of the service, and awaits the response.
macro_rules! send {
    ($links:expr, $effect:ident, $method:ident, $request:expr) => {{
        let metadata = &$links.0.inner.metadata;
        call!(metadata, DIRECTORY, $effect, IamClient::$method, $request, level::ENDED_LOGINS).await
    }};
}

impl ShareLinks<'_> {
    /// Makes a link with which anybody downloads an object for some seconds, as long as the caller may read it. Without
    /// `s3_url`, the link leads to the server that signs it.
    #[boxed]
    pub async fn create(
        &self,
        account: &AccountName,
        container: &ContainerName,
        object: &ObjectName,
        seconds: u64,
        s3_url: Option<&str>,
    ) -> Result<NewShareLink, Error> {
        let request = v1::CreateShareLinkRequest {
            account: account.to_string(),
            container: container.to_string(),
            object: object.to_string(),
            seconds,
            s3_url: s3_url.map(str::to_owned),
            is_utf8: self.is_utf8_text(account, container, object).await?,
        };
        let v1::CreateShareLinkResponse { url, link, is_recorded } =
            send!(self, Write, create_share_link, request)?;
        Ok(NewShareLink { url, link: link.unwrap_or_default().try_into()?, is_recorded })
    }

    /// Whether an object is a text, and its start does not show another charset than UTF-8.
    async fn is_utf8_text(
        &self,
        account: &AccountName,
        container: &ContainerName,
        name: &ObjectName,
    ) -> Result<bool, Error> {
        let object = self.0.show_object(account, container, name).await?;
        if !object.entry.media_type().to_ascii_lowercase().starts_with("text/") {
            return Ok(false);
        }
        let size = object.entry.size;
        if size == 0 || object.description.headers.contains_key(&Header::Encoding) {
            return Ok(true);
        }
        let read = async {
            let start =
                self.0.get_object(account, container, name).range(0..size.min(SAMPLE_BYTES));
            start.await?.try_collect::<Vec<_>>().await
        };
        // A gateway may be able to read what this client cannot, such as an object with a key in Vault.
        let Ok(pieces) = Box::pin(read).await else { return Ok(true) };
        Ok(match str::from_utf8(&pieces.concat()) {
            Ok(_) => true,
            // The sample may end within a character.
            Err(error) => error.error_len().is_none() && size > SAMPLE_BYTES,
        })
    }

    /// The caller's links that have not expired, the next to expire first. An access key gets only the links that it has
    /// made. Operators can name another `creator`.
    #[boxed]
    pub async fn list(&self, creator: Option<&UserName>) -> Result<Vec<ShareLink>, Error> {
        let request = v1::ShareLinkQuery { creator: creator.map(UserName::to_string), id: None };
        let links = send!(self, Read, list_share_links, request)?.links;
        Ok(links.into_iter().map(ShareLink::try_from).collect::<Result<_, _>>()?)
    }

    /// Ends one of the links that [`Self::list`] returns. Gateways reject it within five seconds.
    #[boxed]
    pub async fn end(
        &self,
        creator: Option<&UserName>,
        id: &AccessKeyId,
    ) -> Result<ShareLink, Error> {
        let creator = creator.map(UserName::to_string);
        let request = v1::ShareLinkQuery { creator, id: Some(id.to_string()) };
        Ok(send!(self, Write, end_share_link, request)?.try_into()?)
    }
}
