//! What clients cannot do now. The headline and the verdict say that first.

/// The effect of a finding on clients, the worst first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Impact {
    /// Clients reject a gateway's certificate.
    Connections,
    /// The data of some objects is corrupt.
    CorruptObjects,
    /// This site serves an account no more.
    Fenced,
    /// The store takes no uploads.
    Uploads,
    /// Some buckets take no uploads.
    SomeUploads,
    /// The keys in a Vault are out of reach.
    VaultKeys,
    /// Writes wait for the delivery of events.
    WritesWait,
    /// An identity provider is out of reach.
    Logins,
}

impl Impact {
    /// A few words for the headline, and a sentence.
    pub(super) fn words(self) -> (&'static str, &'static str) {
        match self {
            Self::Connections => {
                ("Clients cannot connect", "Clients cannot connect: they reject a certificate.")
            }
            Self::CorruptObjects => {
                ("Danger: objects are unreadable", "Some small objects cannot be read.")
            }
            Self::Fenced => {
                ("Fenced: use the other site", "Clients of a fenced account cannot use this site.")
            }
            Self::Uploads => ("Uploads fail", "Clients cannot upload objects."),
            Self::SomeUploads => ("Some uploads fail", "Clients cannot upload some objects."),
            Self::VaultKeys => (
                "Encrypted objects may fail",
                "Clients may be unable to read or write objects whose keys are in a Vault.",
            ),
            Self::WritesWait => {
                ("Some writes wait", "Writes to some buckets wait for their webhooks.")
            }
            Self::Logins => ("Logins may fail", "Logins through an identity provider may fail."),
        }
    }

    /// Whether "all objects are readable" would be false.
    pub(super) fn stops_reads(self) -> bool {
        matches!(self, Self::Connections | Self::CorruptObjects | Self::Fenced | Self::VaultKeys)
    }
}
