use super::{actions::ACTIONS, *};
use crate::{
    Code, Result,
    query::escape,
    xml::{XmlElement, XmlWriter},
};
use proptest::{collection, prelude::*, sample::select};

/// A valid value for each parameter that some action requires.
const REQUIRED: [&str; 15] = [
    "UserName=u",
    "GroupName=g",
    "RoleName=r",
    "PolicyName=p",
    "PolicyDocument={}",
    "AssumeRolePolicyDocument={}",
    "PolicyArn=arn:aws:iam::aws:policy/readonly",
    "OpenIDConnectProviderArn=arn:aws:iam::acme:oidc-provider/sso.example",
    "Url=https://sso.example",
    "ClientID=c",
    "VersionId=v1",
    "AccessKeyId=KEY",
    "Status=Active",
    "Password=long+enough",
    "Description=d",
];

fn actions() -> Vec<&'static str> {
    ACTIONS.iter().flat_map(|(_, names)| names.iter().map(|action| action.short_name())).collect()
}

fn parse(form: &str) -> Result<IamRequest> {
    let mut parameters = Parameters::parse("", form.as_bytes())?;
    let (_, action) = Service::route(&mut parameters)?;
    IamRequest::parse(action, &mut parameters)
}

/// The shortest valid call of an action, found by supplying what the errors ask for.
fn shortest_call(action: &str) -> String {
    let mut form = format!("Action={action}");
    while let Err(error) = parse(&form) {
        let is_missing = |pair: &&str| {
            error.message
                == format!("The parameter {} is required.", pair.split_once('=').unwrap().0)
        };
        let pair =
            REQUIRED.into_iter().find(is_missing).unwrap_or_else(|| panic!("{form}: {error}"));
        form.extend(["&", pair]);
    }
    form
}

#[test]
fn every_action_parses_and_rejects_other_parameters() {
    for action in actions() {
        let form = shortest_call(action);
        let error = parse(&format!("{form}&PermissionsBoundary=x")).err().unwrap();
        assert!(
            error.message.contains("PermissionsBoundary is not supported"),
            "{action}: {error}"
        );
    }
}

/// `IAMReadOnlyAccess` and restricted keys rely on the names.
#[test]
fn actions_named_get_or_list_change_nothing() {
    for action in actions() {
        let operation = parse(&shortest_call(action)).unwrap().operation;
        let is_change =
            matches!(operation, IamOperation::Change(..) | IamOperation::Credentials(_));
        assert_ne!(is_change, action.starts_with("Get") || action.starts_with("List"), "{action}");
    }
}

#[test]
fn bad_calls_are_rejected() {
    let oversized = format!("GetUser&UserName={}", "x".repeat(MAX_FORM_BYTES));
    for call in [
        "GetUser&UserName=",
        "GetUser&UserName=%ff",
        "GetUser&UserName=a&User%4Eame=b",
        "GetUser&Version=2011-06-15",
        "CreateUser&UserName=other:u",
        "CreateUser&UserName=assumed-role/r/s",
        "CreateUser&UserName=u&Path=team",
        "CreateGroup&GroupName=g&Tags.member.1.Key=k&Tags.member.1.Value=v",
        "TagUser&UserName=u&Tags.member.1.Key=k",
        "TagUser&UserName=u&Tags.member.2.Key=k&Tags.member.2.Value=v",
        "TagUser&UserName=u&Tags.member.1.Key=%00&Tags.member.1.Value=v",
        "UpdateUser&UserName=u&NewUserName=v",
        "ListUsers&MaxItems=0",
        "GetPolicy&PolicyArn=arn:aws:iam::acme:user/u",
        "CreateLoginProfile&UserName=u&Password=12345678&PasswordResetRequired=true",
        &oversized,
    ] {
        let code = parse(&format!("Action={call}")).err().map(|error| error.code);
        assert_eq!(code, Some(Code::ValidationError), "{call:.80}");
    }
}

proptest! {
    #[test]
    fn parameters_round_trip(pairs in collection::btree_map("(?s).{1,8}", "(?s).{0,16}", 0..8), in_query in 0..8_usize) {
        let encode = |(name, value): (&String, &String)| format!("{}={}", escape(name), escape(value).replace("%20", "+"));
        let encoded: Vec<_> = pairs.iter().map(encode).collect();
        let (query, body) = encoded.split_at(in_query.min(encoded.len()));
        let (query, body) = (query.join("&"), body.join("&"));
        prop_assert_eq!(Parameters::parse(&body, body.as_bytes()).is_ok(), body.is_empty());
        let mut parameters = Parameters::parse(&query, body.as_bytes()).unwrap();
        for (name, value) in pairs {
            prop_assert!(parameters.finish().is_err());
            prop_assert_eq!(parameters.optional(&name), Some(value));
        }
        prop_assert!(parameters.finish().is_ok());
    }

    #[test]
    fn list_is_read_whole_or_rejected(numbers in collection::btree_set(0..6_usize, 0..6)) {
        let form: Vec<_> = numbers.iter().rev().map(|n| format!("L.member.{n}={n}")).collect();
        let mut parameters = Parameters::parse(&form.join("&"), b"").unwrap();
        let is_whole = parameters.list("L").into_iter().eq(numbers.iter().map(usize::to_string));
        prop_assert_eq!(is_whole, numbers.iter().copied().eq(1..=numbers.len()));
        prop_assert_eq!(is_whole, parameters.finish().is_ok());
    }

    #[test]
    fn damaged_call_gets_a_readable_error(
        action in select(actions()),
        at in any::<prop::sample::Index>(),
        damage in "(%[0-9a-f]{2}|[&=+%<:/]|.){1,6}",
    ) {
        let mut form = shortest_call(action);
        form.insert_str(at.index(form.len() + 1), &damage);
        if let Err(error) = parse(&form) {
            prop_assert!(error.code.status().is_client_error());
            let response = Service::Iam.error_response(&error, "id");
            prop_assert!(XmlElement::parse(response.as_bytes()).is_ok(), "{}", response);
        }
    }

    #[test]
    fn pages_list_each_name_once(names in collection::btree_set("[aAbB_]{1,3}", 0..20), size in 1..5_u32) {
        let mut names = Vec::from_iter(names);
        let (mut listed, mut next) = (Vec::new(), Some(String::new()));
        while let Some(marker) = next {
            let mut parameters = Parameters::parse(&format!("MaxItems={size}&Marker={marker}"), b"").unwrap();
            let mut xml = XmlWriter::fragment();
            listed.extend(Page::parse(&mut parameters).unwrap().select(names.clone(), &mut xml));
            next = xml.finish().split_once("<Marker>").map(|(_, rest)| rest.replace("</Marker>", ""));
        }
        names.sort_by_key(|name| name.to_ascii_lowercase());
        prop_assert_eq!(listed, names);
    }
}
