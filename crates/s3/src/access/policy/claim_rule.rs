//! Which tests of a token's claims select particular holders, and which issuers need such a test.

/// Issuers at which anybody can get a token for any audience, or can log in to any client.
const SHARED_ISSUERS: &str = "token.actions.githubusercontent.com vstoken.actions.githubusercontent.com \
    gitlab.com codeberg.org/api/actions agent.buildkite.com app.terraform.io app.eu.terraform.io scalr.io \
    oidc.codefresh.io proidc.upbound.io accounts.google.com appleid.apple.com www.facebook.com \
    graph.facebook.com www.amazon.com www.linkedin.com/oauth slack.com huggingface.co login.salesforce.com \
    login.microsoftonline.com/9188040d-6c67-4c5b-b112-36a304b66dad/v2.0";

/// Claims that describe the issuer, the client or the login, and not the holder.
const TOKEN_CLAIMS: &str = "iss tid ver typ token_use aud app_id azp appid cid client_id azpacr appidacr \
    exp iat nbf auth_time jti nonce acr amr email_verified scope scp gty idtyp idp";

/// The claims of shared issuers that name an owner. Strangers can choose the others, such as a branch, or
/// the reusable workflow in `job_workflow_ref`.
const OWNER_CLAIMS: &str = "sub sub_legacy oid email hd preferred_username nickname groups groups_direct \
    repository repository_id repository_owner repository_owner_id workflow_ref \
    enterprise enterprise_id namespace_id namespace_path project_id project_path \
    job_namespace_id job_namespace_path job_project_id job_project_path user_id user_login user_email \
    organization_id organization_slug pipeline_id terraform_organization_id terraform_organization_name \
    terraform_project_id terraform_workspace_id terraform_full_workspace https://slack.com/team_id";

/// The words that all subjects of GitHub, GitLab or Kubernetes have.
const SUBJECT_WORDS: &str =
    "repo project_path ref ref_type refs heads branch system serviceaccount";

fn lists(list: &str, word: &str) -> bool {
    list.split_whitespace().any(|listed| listed == word)
}

/// Whether everybody can get a token from the issuer.
pub fn is_shared_issuer(issuer: &str) -> bool {
    lists(SHARED_ISSUERS, &issuer.to_ascii_lowercase())
}

/// Whether a value of the claim selects particular holders. `literals` are the texts before, between and after the
/// value's wildcards.
pub fn selects_holders(issuer: &str, claim: &str, literals: &[String]) -> bool {
    let is_shared = is_shared_issuer(issuer);
    if lists(TOKEN_CLAIMS, claim) || is_shared && !lists(OWNER_CLAIMS, claim) {
        return false;
    }
    match literals {
        [_] => true,
        [start, .., end] if is_shared => names_owner(claim, start, end),
        _ => literals.iter().any(|literal| has_particular_word(literal)),
    }
}

/// Whether the ends of a pattern spell out an owner's whole name. Anybody can register a name that matches `acme*`.
fn names_owner(claim: &str, start: &str, end: &str) -> bool {
    if matches!(claim, "email" | "user_email" | "hd") {
        let domain = end.strip_prefix('.').or_else(|| Some(end.split_once('@')?.1));
        return domain.is_some_and(|domain| domain.contains('.') && domain != "gmail.com");
    }
    // A subject begins with a label, as in `repo:acme/app`.
    let path = match start.split_once(':') {
        Some((_, path)) if claim == "sub" => path,
        _ => start,
    };
    path.find(['/', ':', '@']).is_some_and(|length| length > 0)
}

fn has_particular_word(literal: &str) -> bool {
    let mut words = literal.split(|c: char| !c.is_alphanumeric() && c != '_');
    words.any(|word| !word.is_empty() && !lists(SUBJECT_WORDS, word))
}
