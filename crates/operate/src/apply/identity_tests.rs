use super::{
    observed::ObservedState,
    tests::{assert_rejected, parse, plan, store},
};
use model::{Identity, Role};

const TRUST: &str = r#"trust = { issuer = "https://sso", audience = "cairn""#;
const TEAM: &str = r#"
    policy.read.file = "read.json"
    group.team.policies = ["read"]
    user.bob = { base_role = "writer", groups = ["team"] }
"#;

fn plan_in(state: &ObservedState, fields: &str) -> anyhow::Result<Vec<String>> {
    plan(Ok(parse(&format!("[account.default]\n{fields}"))?), state)
}

/// A store in which `fields` were applied.
fn store_with(fields: &str) -> ObservedState {
    let mut state = store(|_| {});
    for declared in parse(&format!("[account.default]\n{fields}")).unwrap().identities {
        let mut identity = Identity::new(declared.name.clone());
        declared.apply_to(&mut identity, 1);
        state.users.extend(declared.name.user_name().map(|user| (user, Role::Writer)));
        state.identities.insert(declared.name, identity);
    }
    state
}

#[test]
fn restrictions_precede_credentials_and_promotions() {
    let credentials = r#"password.env = "PASSWORD", keys.BOB = { secret.env = "SECRET", limits.requests = 5 }, groups"#;
    assert_eq!(
        plan_in(&store_with(""), &TEAM.replace("groups", credentials)).unwrap(),
        [
            "+ policy default:read",
            "+ group default:team: policies + read",
            "+ user default:bob: role writer",
            "~ user default:bob: groups + team; limits of BOB 5 requests/s",
            "~ user default:bob: new password",
            "+ key BOB: for default:bob",
        ]
    );
    for (role, first) in [("admin", "groups - team"), ("reader", "role reader")] {
        let fields = format!("user.bob = {{ base_role = '{role}', groups = [] }}");
        assert!(plan_in(&store_with(TEAM), &fields).unwrap()[0].ends_with(first));
    }
}

#[test]
fn only_named_fields_change_and_deletions_come_last() {
    let state = store_with(TEAM);
    for unchanged in [TEAM, "group.team = {}\nuser.bob.limits = false\nrole.gone.absent = true"] {
        assert!(plan_in(&state, unchanged).unwrap().is_empty());
    }
    assert_eq!(
        plan_in(
            &state,
            "policy.read.absent = true\ngroup.team.absent = true\nuser.bob.groups = []"
        )
        .unwrap(),
        ["~ user default:bob: groups - team", "- group default:team", "- policy default:read"]
    );
}

#[test]
fn a_role_brings_its_provider() {
    let roles = format!("role.r.{TRUST}, claims.groups = ['a', 'b'] }}\nrole.s.{TRUST} }}");
    let provider = "+ provider default:sso: audiences + cairn";
    assert_eq!(
        plan_in(&store_with(""), &roles).unwrap(),
        [
            "+ role default:r: trusts tokens of https://sso for cairn with groups = a or b",
            provider,
            "+ role default:s: trusts EVERY token of https://sso for cairn",
        ]
    );
    assert_eq!(plan_in(&store_with(&roles), &roles).unwrap(), [provider]);
    plan_in(&store_with(""), &format!("{roles}\nbucket.logs.policy_file = 'role.json'")).unwrap();
}

#[test]
fn invalid_identities_are_reported_with_their_lines() {
    for (fields, expected) in [
        ("user.bob.groups = ['staff']", "store.toml:2: there is no group default:staff"),
        ("user.bob.groups = 'team'", "expected a list"),
        ("user.bob.limits.request = 5", "unknown field `request`"),
        ("user.bob.limits.requests = 0", "above 0"),
        ("group.Team = {}", "differ only in case"),
        ("policy.read.absent = true", "group default:team still has"),
        ("policy.new = {}", "needs a `file`"),
        ("policy.new.file = 'bob.json'", "Principal"),
        ("policy.readonly.file = 'read.json'", "built in"),
        ("role.r = {}", "needs `trust`"),
        ("role.r.trust.issuer = 'https://sso'", "audience"),
        ("role.r.trust_file = 'bob.json'", "trust policy"),
        (&format!("role.r.{TRUST}, claim.sub = 'a' }}"), "unknown field `claim`"),
        (&format!("role.r.{TRUST}, claims.sub = [] }}"), "at least one value"),
        (&format!("role.r.{TRUST} }}\nrole.r.base_role = 'operator'"), "operator"),
        ("bucket.logs.policy_file = 'role.json'", "the role r"),
    ] {
        assert_rejected(plan_in(&store_with(TEAM), fields), expected);
    }
}
