//! The tenants that share a budget.

use http::{HeaderMap, HeaderName, HeaderValue};
use model::{AccountName, UserName};
use std::net::{IpAddr, Ipv6Addr};

/// The header with the [`AccountTag`] for which a chunk is read or written.
pub const ACCOUNT_HEADER: HeaderName = HeaderName::from_static("x-cairn-account");

/// A hash of an account's name. The default stands for no account.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct AccountTag(u64);

impl AccountTag {
    pub(crate) const LAST: Self = Self(u64::MAX);

    /// The tag of an account, or the common one of operators, resellers and strangers.
    pub fn of_account(account: Option<&AccountName>) -> Self {
        account.map_or_else(Self::default, |account| Self::of(account.as_str()))
    }

    /// The tag of an account, or of a user who has no account.
    pub fn of(name: &str) -> Self {
        let hash = blake3::hash(name.as_bytes());
        Self(u64::from_le_bytes(std::array::from_fn(|at| hash.as_bytes()[at])))
    }

    /// The tag in the header [`ACCOUNT_HEADER`], if there is one.
    pub fn of_request(headers: &HeaderMap) -> Self {
        Self(
            headers
                .get(ACCOUNT_HEADER)
                .and_then(|value| value.to_str().ok()?.parse().ok())
                .unwrap_or(0),
        )
    }
}

impl From<AccountTag> for HeaderValue {
    fn from(tag: AccountTag) -> Self {
        tag.0.into()
    }
}

/// The client that a request is charged to. It has its own share, and may belong to groups with common shares, so a
/// client gains little by using many addresses or account names.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Tenant {
    own: Share,
    groups: [Option<Share>; 3],
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Share {
    Account(AccountTag),
    AccountAt(IpAddr, AccountTag),
    /// A container, by the hashes of its account's name and its own.
    Container(AccountTag, AccountTag),
    ContainersOf(AccountTag),
    Address(IpAddr),
    Forwarded(AccountTag),
    Anonymous,
    AnonymousAt(IpAddr),
    AnonymousFor(AccountTag),
}

impl Share {
    /// The maximum units that this share may hold while `free` units are free. That amounts to half of a budget, or
    /// three quarters for shares that several clients may have in common. A subgroup of the anonymous clients gets two
    /// thirds, which leaves some for the other anonymous clients. A container gets a third.
    pub(super) fn limit(self, free: u64) -> u64 {
        match self {
            Self::Account(_) | Self::AccountAt(..) => free,
            Self::Container(..) => free / 2,
            Self::AnonymousAt(_) | Self::AnonymousFor(_) => free.saturating_mul(2),
            Self::Address(_) | Self::Forwarded(_) | Self::Anonymous | Self::ContainersOf(_) => {
                free.saturating_mul(3)
            }
        }
    }
}

impl Tenant {
    /// An authenticated user of an account.
    pub fn account(account: AccountTag) -> Self {
        Self { own: Share::Account(account), groups: [None; 3] }
    }

    /// An authenticated user. One without an account has a share of its own.
    pub fn user(user: &UserName) -> Self {
        Self::account(AccountTag::of(user.account().map_or(user.user(), AccountName::as_str)))
    }

    /// The requests for one container. All containers of the account form a group.
    pub fn container(account: AccountTag, container: &str) -> Self {
        let groups = [Some(Share::ContainersOf(account)), None, None];
        Self { own: Share::Container(account, AccountTag::of(container)), groups }
    }

    /// All clients at an address.
    pub fn address(address: IpAddr) -> Self {
        Self { own: Share::Address(network(address)), groups: [None; 3] }
    }

    /// An anonymous client that requests an account's objects. Its groups are all anonymous clients, those at its
    /// address, and those that access the account.
    pub fn anonymous(address: IpAddr, account: AccountTag) -> Self {
        let address = network(address);
        let groups = [Share::Anonymous, Share::AnonymousAt(address), Share::AnonymousFor(account)];
        Self { own: Share::AccountAt(address, account), groups: groups.map(Some) }
    }

    /// A client that states an account without authenticating. All clients at its address form a group.
    pub fn unverified(address: IpAddr, account: AccountTag) -> Self {
        let address = network(address);
        let groups = [Some(Share::Address(address)), None, None];
        Self { own: Share::AccountAt(address, account), groups }
    }

    /// A daemon that acts for an account. All daemons that act for the account form a group.
    pub fn forwarded(address: IpAddr, account: AccountTag) -> Self {
        let groups = [Some(Share::Forwarded(account)), None, None];
        Self { own: Share::AccountAt(address, account), groups }
    }

    pub(super) fn shares(self) -> impl Iterator<Item = Share> {
        std::iter::once(self.own).chain(self.groups.into_iter().flatten())
    }
}

/// Reduces an IPv6 address to its /64, because one client usually has the whole network.
pub fn network(address: IpAddr) -> IpAddr {
    match address.to_canonical() {
        IpAddr::V6(address) => Ipv6Addr::from_bits(address.to_bits() & (u128::MAX << 64)).into(),
        address => address,
    }
}
