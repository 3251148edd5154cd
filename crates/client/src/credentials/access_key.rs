//! Credentials with an S3 access key in place of a user and its password.

use super::{Credentials, DEFAULT_ADDRESS};
use crate::Error;
use model::{AccessKeyId, SecretKey, UserKey};
use std::ffi::OsString;

impl Credentials {
    /// Creates credentials that [log in with an S3 access key](crate::ClientBuilder::login_with_access_key).
    pub fn for_access_key(addresses: &[String], id: &AccessKeyId, secret: &SecretKey) -> Self {
        // A program that logs in with the placeholders must not send the secret key.
        let user = "access-key".parse().expect("the placeholder is a valid name");
        let placeholders = Self::new(addresses, &user, &UserKey::generate([0; 32]));
        Self { uses_access_key: true, ..placeholders.with_s3_key(id, secret) }
    }

    /// The access key, if it logs in, and not a user with its password.
    pub fn login_key(&self) -> Option<(&AccessKeyId, &SecretKey)> {
        self.s3_key().filter(|_| self.uses_access_key)
    }

    /// `None` if no variable has a part of an access key. The server's `CAIRN_S3_ACCESS_KEY` does not count: operators
    /// run the command line where that is set.
    pub(super) fn from_variables(
        variable: &dyn Fn(&str) -> Option<OsString>,
    ) -> Result<Option<Self>, Error> {
        let text = |name| {
            let value = variable(name).filter(|value| !value.is_empty())?;
            Some(value.to_string_lossy().into_owned())
        };
        let invalid = |name: &str, reason: &str| {
            Error::Invalid(model::Error::invalid(format!("{name}: {reason}")))
        };
        let (id, secret) = match (text("CAIRN_ACCESS_KEY"), text("CAIRN_SECRET_KEY")) {
            (None, None) => return Ok(None),
            (Some(id), Some(secret)) => (id, secret),
            _ => {
                return Err(invalid(
                    "CAIRN_ACCESS_KEY and CAIRN_SECRET_KEY",
                    "set both, or neither",
                ));
            }
        };
        let id = id
            .parse()
            .map_err(|error: model::Error| invalid("CAIRN_ACCESS_KEY", &error.message))?;
        let secret = secret
            .parse()
            .map_err(|error: model::Error| invalid("CAIRN_SECRET_KEY", &error.message))?;
        let list = text("CAIRN_ADDRESS").unwrap_or_else(|| DEFAULT_ADDRESS.to_owned());
        if list.contains("://") {
            return Err(invalid(
                "CAIRN_ADDRESS",
                "write HOST:PORT of the internal port, not a URL",
            ));
        }
        let addresses = Vec::from_iter(list.split(',').map(|address| address.trim().to_owned()));
        let public_key = text("CAIRN_PUBLIC_KEY").map(|key| key.parse()).transpose();
        let public_key = public_key
            .map_err(|_| invalid("CAIRN_PUBLIC_KEY", "it must have 64 hexadecimal digits"))?;
        Ok(Some(Self::for_access_key(&addresses, &id, &secret).with_public_key(public_key)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const FILE: &str = "address = \"a:1\"\naccess_key = \"app\"\nsecret_key = \"change-me-now\"\n";

    fn from_variables(variables: &[(&str, &str)]) -> Result<Option<Credentials>, Error> {
        Credentials::from_variables(&|name| {
            variables.iter().find(|(set, _)| *set == name).map(|(_, value)| value.into())
        })
    }

    #[test]
    fn a_file_has_an_access_key_or_a_password() {
        let credentials = Credentials::parse(FILE).unwrap();
        assert_eq!(credentials.login_key().unwrap().0.as_str(), "app");
        assert_eq!(credentials.reveal(), FILE);
        assert!(Credentials::parse(&format!("{FILE}user = \"u\"")).is_err());
        let (id, secret) = credentials.s3_key().unwrap();
        let of_user = Credentials::parse("address = \"a:1\"\nuser = \"u\"\nkey = \"k\"").unwrap();
        let with_comments = of_user.with_s3_key(id, secret).reveal();
        assert_eq!(Credentials::parse(&with_comments).unwrap().login_key(), None);
    }

    #[test]
    fn variables_have_both_parts_of_an_access_key() {
        let (id, secret) = (("CAIRN_ACCESS_KEY", "app"), ("CAIRN_SECRET_KEY", "change-me-now"));
        let found = from_variables(&[id, secret, ("CAIRN_ADDRESS", "a:1")]).unwrap();
        assert_eq!(found, Credentials::parse(FILE).ok());
        assert_eq!(from_variables(&[("CAIRN_S3_ACCESS_KEY", "app")]).unwrap(), None);
        assert!(from_variables(&[id]).is_err());
        assert!(from_variables(&[id, secret, ("CAIRN_ADDRESS", "http://a:1")]).is_err());
        assert!(from_variables(&[id, secret, ("CAIRN_PUBLIC_KEY", "typo")]).is_err());
    }
}
