//! What only the client can add to an error: the names that the caller used, and the limits of its network.

use super::Error;
use model::{
    AccountName, ContainerId, ContainerName, ErrorCause, ErrorKind, Subject, text::shell_word,
};

impl Error {
    /// Names a missing container, which the metadata nodes know only by its ID. `name_owner` is the account that has a
    /// bucket of this name.
    pub(crate) fn with_container_names(
        mut self,
        account: &AccountName,
        container: &ContainerName,
        name_owner: Option<&AccountName>,
    ) -> Self {
        if let Self::NoSuchContainer(error) = &mut self
            && error.is(ErrorCause::NoSuchContainer(ContainerId::of(account, container)))
        {
            let advice = match name_owner {
                Some(owner) => format!("s3://{container} belongs to account {owner}"),
                None => format!(
                    "check both names, or create the bucket with `cairn bucket create {} -a {}`",
                    shell_word(container.as_str()),
                    shell_word(account.as_str())
                ),
            };
            error.message =
                format!("there is no bucket {container} in account {account}: {advice}");
        }
        self
    }

    /// Adds the names to a denial, which is what a key for one bucket gets for a misspelt name.
    pub(crate) fn with_denied_container(
        mut self,
        account: &AccountName,
        container: &ContainerName,
    ) -> Self {
        if let Self::Denied(error) = &mut self
            && (error.kind, error.subject) == (ErrorKind::Denied, Subject::Request)
        {
            error.message += &format!(" (bucket {container} in account {account})");
        }
        self
    }

    /// Adds the remedy to the rejection of the client's own password.
    pub(crate) fn with_password_advice(mut self) -> Self {
        if let Self::Denied(error) = &mut self
            && error.is(ErrorCause::WrongPassword)
        {
            error.message += "; check the credentials that the client was created with";
        }
        self
    }

    /// Ends the error of a call or a read that has given up with the result of [`network_advice`], if there is one.
    pub(crate) fn with_unreachable_server(mut self, advice: Option<String>) -> Self {
        if let (Self::Unavailable(error) | Self::Indeterminate(error), Some(advice)) =
            (&mut self, advice)
        {
            error.cause.get_or_insert(ErrorCause::Unreachable);
            error.message += &advice;
        }
        self
    }
}

/// Ends the error of an application that gets no response from an address in the cluster map.
pub(crate) fn network_advice(address: &str) -> String {
    format!(
        "; if `cairn status` shows that the server at {address} is up, check firewalls, NAT and \
         container networks: the application needs to reach the internal ports of every server, \
         or else use S3"
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_missing_container_is_named_in_a_command_that_a_shell_accepts() {
        let (account, container) = ("acme".parse().unwrap(), "my photos".parse().unwrap());
        let cause = ErrorCause::NoSuchContainer(ContainerId::of(&account, &container));
        let error = Error::from(model::Error::not_found(Subject::Container, "").with_cause(cause));
        assert_eq!(
            error.with_container_names(&account, &container, None).to_string(),
            "there is no bucket my photos in account acme: check both names, or create the \
             bucket with `cairn bucket create 'my photos' -a acme`"
        );
    }
}
