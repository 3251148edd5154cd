"""`cairn iam check` gives the answer of the API that it is asked about, also to tenants."""

import pytest
from restricted import DENIED, Person

from support.data import unique
from support.policies import document, statement

ENABLE = b"<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>"


@pytest.fixture(scope="module")
def store(start):
    return start("--audit-file", "audit.jsonl")


@pytest.fixture
def main(store):
    return store.user("a:owner")


def check(asker, principal, action, resource, protocol="s3"):
    return asker.run(f"iam check {principal} {action} {resource} --protocol {protocol}").returncode


@pytest.fixture(scope="module")
def operator(store):
    return Person(store, "operator")


def attempts(person, owner, bucket):
    """For each action and API, a function that makes the request and returns whether it was allowed."""
    def version():
        return owner.s3.put_object(Bucket=bucket, Key="key", Body=b"data")["VersionId"]

    def s3(method, target, body=b""):
        return person.user.send(method, f"/{bucket}{target}", body).status < 400

    def swift(method, target, headers=None):
        return person.swift(method, bucket + target, headers) < 400

    def native(line):
        return person.run(line).returncode == 0

    def number():
        return version().replace(".", "").ljust(16, "0")

    browser = person.console(bucket)

    def console(target):
        return browser.post(target).status_code < 400

    return {
        "s3:GetObjectVersion": {"s3": lambda: s3("GET", f"/key?versionId={version()}"),
                                "swift": lambda: swift("GET", f"/key?version-id={version()}"),
                                "native": lambda: native(f"object get {bucket} key - --version {number()}")},
        "s3:DeleteObjectVersion": {"s3": lambda: s3("DELETE", f"/key?versionId={version()}"),
                                   "swift": lambda: swift("DELETE", f"/key?version-id={version()}")},
        "s3:ListBucketVersions": {"swift": lambda: swift("GET", "?versions&format=json")},
        "s3:PutBucketVersioning": {"s3": lambda: s3("PUT", "?versioning", ENABLE),
                                   "swift": lambda: swift("POST", "", {"x-versions-enabled": "true"}),
                                   "console": lambda: console("settings?do=versions&versions=every+version+is+kept"),
                                   "native": lambda: native(f"bucket set {bucket} --versioning unlimited")},
        "s3:DeleteBucketPolicy": {"console": lambda: console("settings?do=policy")},
        "cairn:SetQuota": {"swift": lambda: swift("POST", "", {"x-container-meta-quota-bytes": "1000000"}),
                           "native": lambda: native(f"bucket set {bucket} --quota 1GiB")},
        "cairn:SetStoragePolicy": {"native": lambda: native(f"bucket set {bucket} --policy THREECOPIES")},
    }


@pytest.mark.parametrize("role, statements", [("reader", ()), ("writer", ()), ("admin", ()),
                                              ("member", (statement("Allow", "s3:*"),))])
def test_the_answer_is_that_of_the_api(store, main, bucket, operator, role, statements):
    main.s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
    person = Person(store, role, *statements)
    answers, outcomes = {}, {}
    for action, by_api in attempts(person, main, bucket).items():
        resource = f"{bucket}/key" if "Object" in action else bucket
        for api, attempt in by_api.items():
            answers[action, api] = check(operator, person.name, action, resource, api) == 0
            outcomes[action, api] = attempt()
    assert answers == outcomes


def test_swifts_acls_count_only_in_swift(store, main, bucket, operator):
    member, stranger = Person(store, "member"), Person(store, "member")
    main.s3.put_object(Bucket=bucket, Key="key")

    def allowed(person):
        apis = [api for api in ("s3", "swift", "native")
                if check(operator, person.name, "s3:GetObject", f"{bucket}/key", api) == 0]
        assert (person.swift("GET", f"{bucket}/key") == 200) == ("swift" in apis)
        return apis

    main.swift.post_container(bucket, {"x-container-read": member.name})
    assert (allowed(member), allowed(stranger)) == (["swift"], [])
    main.swift.post_container(bucket, {"x-container-read": f"{member.name},.r:*"})
    assert allowed(stranger) == ["swift"]
    main.s3.put_public_access_block(Bucket=bucket, PublicAccessBlockConfiguration={"IgnorePublicAcls": True})
    assert (allowed(member), allowed(stranger)) == (["swift"], [])


def test_tenants_ask_about_their_own_account(store, main, bucket, other):
    locked, admin = Person(store, "writer", statement("Deny", "*")), Person(store, "admin")
    own = locked.run(f"iam check {locked.name} s3:GetObject {bucket}/key")
    assert (own.returncode, own.stdout.startswith("denied by statement 1 of policy")) == (1, True)
    helper = Person(store, "member", statement("Allow", "iam:SimulatePrincipalPolicy"))
    for asker, code in (locked, DENIED), (Person(store, "writer"), DENIED), (admin, 0), (helper, 0):
        assert check(asker, main.name, "s3:GetObject", f"{bucket}/key") == code
    foreign = other.bucket()
    for principal, resource in [(other.name, bucket), ("operator", bucket), ("other:missing", bucket),
                                (admin.name, foreign), (admin.name, f"{foreign} --account other")]:
        assert check(admin, principal, "s3:ListBucket", resource) == DENIED
    assert "--secret-file" in helper.run(f"iam check {main.name} s3:GetObject {bucket}/key").stderr


def test_tenants_read_the_identities_of_their_account(store, main):
    name = unique("policy")
    for account in "a", "other":
        store.cairn("iam", "policy", "put", f"{account}:{name}", "-", input=document(statement("Deny", "*")).encode())
    reader = Person(store, "member", statement("Allow", ["iam:Get*", "iam:List*"]))
    listing = reader.run("iam policy list").stdout
    assert f"a:{name}" in listing and "other:" not in listing
    own = [f"iam policy show a:{name}", "iam user show a:owner", "iam group list a"]
    assert reader.codes(own) == dict.fromkeys(own, 0)
    assert Person(store, "admin").codes(own) == dict.fromkeys(own, DENIED)
    foreign = [f"iam policy show other:{name}", "iam policy list other", "iam user show operator"]
    assert reader.codes(foreign) == dict.fromkeys(foreign, DENIED)
    # A listing has the texts of the policies.
    assert Person(store, "member", statement("Allow", "iam:List*")).run("iam policy list").returncode == DENIED


def test_a_suspension_denies_at_every_api(store, main, bucket, operator):
    person = Person(store, "admin")
    store.cairn("user", "set", person.name, "--disable")
    for api in "s3", "swift", "console", "native":
        done = operator.run(f"iam check {person.name} s3:ListBucket {bucket} --protocol {api}")
        assert (done.returncode, done.stdout) == (1, "denied because the user is suspended\n")
