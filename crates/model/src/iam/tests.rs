use super::*;
use crate::ErrorKind::{self, Exhausted, Invalid};

fn identity(kind: IdentityKind, name: &str) -> Identity {
    Identity::new(IdentityName::parse(kind, name).unwrap())
}

#[test]
fn account_numbers_are_stable_and_never_zero() {
    let number = |name: &str| AccountNumber::of(&name.parse().unwrap());
    // The BLAKE3 of "abc" begins with these bytes.
    assert_eq!(number("abc").get(), 0x6437_b3ac_3846_5133 % 999_999_999_999 + 1);
    assert_eq!(number("000000000042").to_string(), "000000000042");
    for text in ["000000000000", "+00000000042", "42", "0000000000042"] {
        assert!(text.parse::<AccountNumber>().is_err(), "{text}");
        assert!(number(text).get() > 42, "{text}");
    }
}

#[test]
fn identities_stay_within_their_bounds() {
    type Change = fn(&mut Identity);
    let cases: [(Change, ErrorKind); 10] = [
        (|role| role.name.name = "a/b".into(), Invalid),
        (|role| role.name.account = None, Invalid),
        (|role| role.name.kind = IdentityKind::Policy, Invalid),
        (|role| role.base_role = Some(Role::Operator), Invalid),
        (|role| role.groups = ["g".into()].into(), Invalid),
        (|role| role.path = "/team".into(), Invalid),
        (|role| role.limits.bytes = Some(0), Invalid),
        (|role| role.max_session_seconds = Some(43_201), Invalid),
        (|role| role.policies = (0..11).map(|n| n.to_string()).collect(), Exhausted),
        (|role| role.trust_policy = Some(" ".repeat(MAX_POLICY_BYTES + 1)), Exhausted),
    ];
    for (change, kind) in cases {
        let mut role = identity(IdentityKind::Role, "acme:r");
        role.check().unwrap();
        change(&mut role);
        assert_eq!(role.check().map_err(|error| error.kind), Err(kind), "{role:?}");
    }
}

#[test]
fn numbers_of_policy_versions_are_not_reused() {
    let mut policy = identity(IdentityKind::Policy, "acme:p");
    assert_eq!(["a", "b"].map(|text| policy.add_version(text.into(), 0)), [1, 2]);
    policy.versions.remove(&2);
    assert_eq!(policy.add_version("c".into(), 0), 3);
    assert_eq!(policy.document(), Some("a"));
}

#[test]
fn a_session_belongs_to_one_identity_and_generation() {
    let name: UserName = "acme:u".parse().unwrap();
    let user =
        User { name, role: Role::Reader, revision: 1, created: 2, changed: 3, suspension: None };
    let principal = Principal::of_user(&user);
    let mut session = Session {
        principal: principal.identity.name.clone(),
        identity_id: principal.identity.id,
        session_generation: 0,
        cluster_generation: 0,
        parent_key: None,
        parent_generation: 0,
        name: "a:é".repeat(100),
        subject: String::new(),
        issuer: None,
        claims: BTreeMap::new(),
        policy: None,
        issued: 0,
        expires: 0,
    };
    let is_valid =
        |session: &Session, it: &Principal| session.belongs_to(&it.identity, it.cluster_generation);
    assert!(is_valid(&session, &principal));
    const NOW: u64 = 1_700_000_000;
    const YEAR: u64 = 365 * 24 * 3600;
    let of_new_key = Session { issued: NOW + YEAR, expires: NOW + 900, ..session.clone() };
    assert!(!of_new_key.is_expired(NOW) && of_new_key.is_expired(NOW + 900));
    assert!(of_new_key.issue_time(NOW) <= NOW);
    assert!(Session { expires: NOW + YEAR + 900, ..of_new_key }.is_expired(NOW));
    assert_eq!(session.user_name(), user.name);
    let mut revoked = principal.clone();
    revoked.identity.session_generation += 1;
    let restored = Principal { cluster_generation: 1, ..principal.clone() };
    for other in [revoked, restored, Principal::of_user(&User { created: 4, ..user })] {
        assert!(!is_valid(&session, &other), "{other:?}");
    }
    session.principal.kind = IdentityKind::Role;
    assert!(!is_valid(&session, &principal));
    let assumed = session.user_name().to_string();
    assert!(assumed.starts_with("acme:assumed-role/u/a_é"));
    assert!(assumed.parse::<UserName>().unwrap().check_new().is_err());
}
