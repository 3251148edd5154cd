//! The dates and the key of an X.509 certificate (RFC 5280). rustls reads only version 3, but clients also accept the
//! version 1 that `openssl x509 -req` wrote before OpenSSL 3.2.

use jiff::{Timestamp, civil::DateTime, tz::TimeZone};

const SEQUENCE: u8 = 0x30;
const INTEGER: u8 = 0x02;
const VERSION: u8 = 0xa0;
const UTC_TIME: u8 = 0x17;
const GENERALIZED_TIME: u8 = 0x18;

/// What a server must know about its own certificate.
pub(super) struct CertificateFields<'a> {
    pub not_before: Timestamp,
    pub not_after: Timestamp,
    /// The whole `SubjectPublicKeyInfo`.
    pub public_key: &'a [u8],
}

impl<'a> CertificateFields<'a> {
    /// Parses a certificate in DER.
    pub fn parse(der: &'a [u8]) -> Option<Self> {
        let mut certificate = DerReader(DerReader(der).take(SEQUENCE)?);
        let mut fields = DerReader(certificate.take(SEQUENCE)?);
        // Version 1 has no such field.
        fields.take(VERSION);
        let _serial_number = fields.take(INTEGER)?;
        let _signature_algorithm = fields.take(SEQUENCE)?;
        let _issuer = fields.take(SEQUENCE)?;
        let mut validity = DerReader(fields.take(SEQUENCE)?);
        let _subject = fields.take(SEQUENCE)?;
        let from_key = fields.0;
        fields.take(SEQUENCE)?;
        Some(Self {
            not_before: validity.take_time()?,
            not_after: validity.take_time()?,
            public_key: &from_key[..from_key.len() - fields.0.len()],
        })
    }
}

/// The items that are not read yet.
struct DerReader<'a>(&'a [u8]);

impl<'a> DerReader<'a> {
    /// The contents of the next item, if it has this tag. Otherwise nothing is consumed.
    fn take(&mut self, tag: u8) -> Option<&'a [u8]> {
        let (&first, rest) = self.0.strip_prefix(&[tag])?.split_first()?;
        let (length, rest) = match first {
            0..=0x7f => (usize::from(first), rest),
            0x81..=0x83 => {
                let (digits, rest) = rest.split_at_checked(usize::from(first - 0x80))?;
                (digits.iter().fold(0, |length, digit| length << 8 | usize::from(*digit)), rest)
            }
            _ => return None,
        };
        let (contents, rest) = rest.split_at_checked(length)?;
        self.0 = rest;
        Some(contents)
    }

    fn take_time(&mut self) -> Option<Timestamp> {
        let text = match self.take(UTC_TIME) {
            Some(short) => {
                let century = if *short.first()? >= b'5' { "19" } else { "20" };
                [century.as_bytes(), short].concat()
            }
            None => self.take(GENERALIZED_TIME)?.to_vec(),
        };
        let time = DateTime::strptime("%Y%m%d%H%M%SZ", text).ok()?;
        // The last second of the year 9999 means "never", and is just beyond the range of a timestamp.
        Some(TimeZone::UTC.to_timestamp(time).unwrap_or(Timestamp::MAX))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn item(tag: u8, contents: &[u8]) -> Vec<u8> {
        [&[tag, contents.len() as u8], contents].concat()
    }

    fn certificate(version: &[u8]) -> Vec<u8> {
        let dates = [item(UTC_TIME, b"990102030405Z"), item(GENERALIZED_TIME, b"99991231235959Z")];
        let name = item(SEQUENCE, b"");
        let fields = [
            version.to_vec(),
            item(INTEGER, &[1]),
            item(SEQUENCE, b""),
            name.clone(),
            item(SEQUENCE, &dates.concat()),
            name,
            item(SEQUENCE, b"key"),
            item(0xa3, b"extensions"),
        ];
        item(SEQUENCE, &item(SEQUENCE, &fields.concat()))
    }

    #[test]
    fn versions_1_and_3_are_read() {
        for version in [Vec::new(), item(VERSION, &item(INTEGER, &[2]))] {
            let der = certificate(&version);
            let fields = CertificateFields::parse(&der).unwrap();
            assert_eq!(fields.not_before.to_string(), "1999-01-02T03:04:05Z");
            assert_eq!(fields.not_after, Timestamp::MAX);
            assert_eq!(fields.public_key, item(SEQUENCE, b"key"));
            assert!((0..der.len()).all(|end| CertificateFields::parse(&der[..end]).is_none()));
        }
    }

    proptest! {
        #[test]
        fn damage_causes_no_panic(changes in prop::collection::vec(any::<(usize, u8)>(), 1..4)) {
            let mut der = certificate(&[]);
            for (position, byte) in changes {
                let position = position % der.len();
                der[position] = byte;
            }
            let fields = CertificateFields::parse(&der);
            prop_assert!(fields.is_none_or(|fields| fields.public_key[0] == SEQUENCE));
        }
    }
}
