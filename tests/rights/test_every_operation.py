"""Every administrative operation gets one decision in every way in: as each role, with and without a Deny.

`operations.py` has the table. `test_one_decision.py` covers the actions on objects.
"""

import functools
import itertools
import json
import re
import subprocess
import tomllib
from dataclasses import dataclass
from pathlib import Path
from string import Template
from urllib.parse import parse_qsl, quote, urlencode

import pytest
from operations import DOCUMENT, LARGEST_ACCOUNT, OPERATIONS, OWN_KEY, ROLES, SECRET, TENANTS, USER

from support import waiting
from support.build import TREE
from support.console import ConsoleSession
from support.data import unique
from support.store import User
from support.temporary import CALL_TIMEOUT

PATH = "/_cairn/admin/v1/"
ALLOWED, REFUSED, HIDDEN = "allowed", "refused", "hidden"

# A caller has no policy, an Allow of everything, or that Allow and the Deny of one action.
NO_POLICY, ALLOW = "no policy", "Allow *"

# These two are decided by IAM's rules, under which no base role but the operator's has rights.
IAM_WAYS = ("mc", "iam")
WAYS = ("api", "command", "console", *IAM_WAYS)


def decision_of(status):
    return {200: ALLOWED, 204: ALLOWED, 303: ALLOWED, 403: REFUSED, 404: HIDDEN}.get(status, f"status {status}")


class Caller:
    """A user with a password and an admin key. Each way in returns its decision and the response's text."""

    def __init__(self, store, name, password, key):
        self.store, self.name, self.password = store, name, password
        self.signer = User(store, name, password, key["access_key"], key["secret_key"])

    def fill(self, text, subject):
        account, _, user = self.name.rpartition(":")
        table = f"account.{account}.user.{user}" if account else f"user.{user}"
        return Template(text).substitute(n=subject, before=subject[:-1], caller=self.name, callers_table=table)

    def api(self, request, subject):
        operation, fields = request
        response = self.signer.send("POST", PATH + operation, self.fill(json.dumps(fields), subject))
        return decision_of(response.status), response.body.decode()

    @functools.cached_property
    def directory(self):
        """The working directory of the commands, with their files."""
        directory = Path(self.store.directory, unique("caller"))
        directory.mkdir()
        server = tomllib.loads(Path(self.store.ready["credentials"]).read_text())
        fields = {"address": server["address"], "public_key": server["public_key"], "user": self.name,
                  "key": self.password}
        lines = (f"{name} = {json.dumps(value)}\n" for name, value in fields.items())
        (directory / "credentials.toml").touch(0o600)
        (directory / "credentials.toml").write_text("".join(lines))
        (directory / "document.json").write_text(DOCUMENT)
        return directory

    def command(self, request, subject):
        (self.directory / "user.toml").write_text(self.fill(USER, subject))
        done = subprocess.run([self.store.binary, *self.fill(request, subject).split(), "--json"], cwd=self.directory,
                              env={"CAIRN_CREDENTIALS": "credentials.toml", "CAIRN_TIMEOUT": CALL_TIMEOUT},
                              stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=waiting.TIMEOUT_SECONDS)
        decision = {0: ALLOWED, 4: REFUSED, 5: HIDDEN}.get(done.returncode, f"exit code {done.returncode}")
        return decision, done.stdout if decision == ALLOWED else done.stdout + done.stderr

    @functools.cached_property
    def browser(self):
        session = ConsoleSession(self.store, self.name, "", self.password)
        session.params = {}
        return session

    def console(self, request, subject):
        method, page, query = re.split("[ ?]", self.fill(request, subject) + "?" * ("?" not in request), maxsplit=2)
        response = self.browser.request(method, page, **{"data" if method == "POST" else "params": parse_qsl(query)})
        assert not response.headers.get("location", "").startswith("login")
        return decision_of(response.status_code), response.text

    def mc(self, request, subject):
        """Asks for plain JSON, as the image's `mc` does. The real one spends 64 MiB of Argon2 on a sealed body."""
        method, target, *body = self.fill(request, subject).split(" ", 2)
        headers = {"user-agent": "madmin-go", "accept": "application/json"}
        response = self.signer.send(method, f"/minio/admin/v3/{target}", "".join(body), headers)
        return decision_of(response.status), response.body.decode()

    def iam(self, request, subject):
        action, _, query = self.fill(request, subject).partition("?")
        form = urlencode([("Action", action), ("Version", "2010-05-08"), *parse_qsl(query)], quote_via=quote)
        headers = {"content-type": "application/x-www-form-urlencoded"}
        response = self.signer.send("POST", "/", form, headers, service="iam")
        return decision_of(response.status), response.body.decode()


@dataclass
class State:
    """All that the operations can change, each by its name."""

    accounts: dict
    users: dict
    keys: dict
    buckets: dict
    policies: dict
    # The attached policies and the status of the users among the subjects.
    rights: dict


class Operator(Caller):
    """Prepares the callers and the subjects, and reads the state."""

    def __init__(self, store):
        super().__init__(store, "operator", None, store.json("key", "create", "operator", "--admin"))
        self.callers = {}

    def call(self, operation, **fields):
        response = self.signer.send("POST", PATH + operation, json.dumps(fields))
        assert response.status == 200, response
        return json.loads(response.body)

    def declare(self, declarations, **files):
        self.call("Apply", declarations=declarations, files={"document": DOCUMENT, "secret": SECRET} | files)

    def read(self, route):
        decision, text = self.mc(f"GET {route}", "")
        assert decision == ALLOWED, text
        return json.loads(text)

    def callers_for(self, policy, roles):
        """A user of each role. Each policy has users of its own, because a gateway may cache rights for seconds."""
        known = self.callers.setdefault(policy, {})
        new = {role: self.new_caller(role) for role in roles if role not in known}
        if new and policy != NO_POLICY:
            self.attach(policy, new.values())
        known |= new
        return {role: known[role] for role in roles}

    def new_caller(self, role):
        name = "default:" * (role in TENANTS) + unique(role)
        password = self.call("CreateUser", user=name, role=role)["password"]
        return Caller(self.store, name, password, self.call("CreateKey", user=name, admin=True))

    def attach(self, policy, callers):
        statements = [{"Effect": "Allow", "Action": "*", "Resource": "*"}]
        if policy != ALLOW:
            statements.append({"Effect": "Deny", "Action": policy.removeprefix("Deny "), "Resource": "*"})
        name = unique("rights")
        tables = [f"[{table}.{name}]\nfile = 'rights'" for table in ("policy", "account.default.policy")]
        tables += [caller.fill(f"[$callers_table]\npolicies = ['{name}']", "") for caller in callers]
        self.declare("\n".join(tables), rights=json.dumps({"Version": "2012-10-17", "Statement": statements}))

    def state(self, subjects):
        """All names in the store, with the details of the subjects."""
        accounts = {row["name"]: row for row in self.call("ListAccounts")["accounts"]}
        accounts |= {name: self.call("GetAccount", account=name) for name in subjects & accounts.keys()}
        buckets = dict.fromkeys(self.call("ListBuckets", account="default")["buckets"])
        buckets |= {name: self.call("GetBucket", account="default", bucket=name) for name in subjects & buckets.keys()}
        users = {row["user"]: row for row in self.call("ListUsers")["users"]}
        keys = {row["access_key"]: row | {"last_used": None} for row in self.call("ListKeys")["keys"]}
        policies = {row["name"]: row for row in self.store.rows("iam", "policy", "list", "default")}
        rights = {name: self.read(f"user-info?accessKey={name}") for name in subjects if f"default:{name}" in users}
        return State(accounts, users, keys, buckets, policies, rights)


@pytest.fixture(scope="module")
def store(start):
    return start("--console-listen", "127.0.0.1:0")


@pytest.fixture(scope="module")
def operator(store):
    operator = Operator(store)
    operator.call("CreateAccount", account="default")
    owner = store.user(f"{LARGEST_ACCOUNT}:owner")
    owner.s3.put_object(Bucket=owner.bucket(), Key="k", Body=b"data")
    return operator


def test_the_table_has_every_operation_and_role(store):
    """A new operation of the admin API, route of `mc admin` or task in the console needs a row in `operations.py`."""
    document = json.loads(store.anonymous.send("GET", PATH + "openapi.json").body)
    rows = OPERATIONS.values()
    assert {PATH + row.api[0] for row in rows if row.api} == document["paths"].keys()
    assert all(row.command for row in rows if row.api)
    assert set(document["components"]["schemas"]["Role"]["enum"]) == ROLES

    source = (TREE / "crates/s3/src/route/other_apis.rs").read_text()
    arms = re.findall(r'\("([A-Z]+)",\s+("[^)]+")\) => Self::(\w+)', source)
    handled = re.findall(r"MinioCall::(\w+)", (TREE / "crates/iam/src/minio/mod.rs").read_text())
    assert {call for *_, call in arms} == set(handled)
    routes = {(method, path) for method, paths, _ in arms for path in re.findall('"(.+?)"', paths)}
    assert {tuple(re.split("[ ?]", row.mc)[:2]) for row in rows if row.mc} == routes
    assert all(row.iam for row in rows if row.mc)

    console = "".join(path.read_text() for path in (TREE / "crates/console/src").rglob("*.rs"))
    tasks = {path.removeprefix(PATH) for path in document["paths"]} & set(re.findall(r"\w+", console))
    assert tasks and tasks <= {row.api[0] for row in rows if row.api and row.console}


def expected_decision(operation, way, role, policy):
    if policy not in (NO_POLICY, ALLOW) or role in operation.closed.get(way, ()):
        return REFUSED
    roles, with_allow = operation.roles, operation.with_allow
    if way in IAM_WAYS:
        # The IAM API works in the caller's account, so it refuses an operator, who has none.
        roles, with_allow = {"operator"} if way == "mc" else set(), TENANTS
    if role in roles or (policy == ALLOW and role in with_allow):
        return ALLOWED
    # A viewer is refused before the subject is looked up.
    return HIDDEN if operation.hides and way not in IAM_WAYS and role != "viewer" else REFUSED


@dataclass
class Case:
    way: str
    role: str
    policy: str
    caller: Caller
    expected: str
    subject: str
    decision: str = ""
    response: str = ""

    def run(self, operation):
        self.decision, self.response = getattr(self.caller, self.way)(getattr(operation, self.way), self.subject)
        if self.decision == ALLOWED and self.caller.fill(operation.lists, self.subject) not in self.response:
            self.decision = REFUSED if self.way == "console" or operation.narrows else "an incomplete list"

    def __str__(self):
        text = "" if self.way == "console" else f": {self.response[:160].strip()}"
        return f"{self.way}, {self.role}, {self.policy}: expected {self.expected}, got {self.decision}{text}"


def is_usual(operation, role, policy):
    """CI has each role without a policy, under a Deny each that may do the operation, and a member's Allow."""
    if policy == NO_POLICY:
        return True
    if policy not in (ALLOW, f"Deny {operation.actions.split()[0]}"):
        return False
    return role == "member" or (policy != ALLOW and role in operation.roles)


def cases_of(operation, operator, usual):
    """Each allowed change, and each call about the caller's own key, has a subject of its own. The others share one."""
    shared = unique("subject")
    for policy in NO_POLICY, ALLOW, *(f"Deny {action}" for action in operation.actions.split()):
        roles = [role for role in sorted(ROLES) if is_usual(operation, role, policy) == usual]
        # IAM's rules have no `cairn:` actions.
        ways = [way for way in WAYS if getattr(operation, way) and not ("cairn:" in policy and way in IAM_WAYS)]
        for (role, caller), way in itertools.product(operator.callers_for(policy, roles).items(), ways):
            expected = expected_decision(operation, way, role, policy)
            is_own = (operation.is_done and expected == ALLOWED) or operation.given == OWN_KEY
            yield Case(way, role, policy, caller, expected, unique("subject") if is_own else shared)


@pytest.mark.parametrize("name", OPERATIONS)
def test_every_way_in_has_the_same_decision(operator, name):
    check(operator, OPERATIONS[name], usual=True)


@pytest.mark.parametrize("name", OPERATIONS)
def test_the_other_pairs_of_role_and_policy(operator, name):
    check(operator, OPERATIONS[name], usual=False)


def check(operator, operation, usual):
    cases = list(cases_of(operation, operator, usual))
    allowed = [case for case in cases if case.expected == ALLOWED]
    refused = [case for case in cases if case.expected != ALLOWED]
    subjects = {case.subject for case in cases}
    if operation.given:
        operator.declare("\n".join({case.caller.fill(operation.given, case.subject) for case in cases}))

    before = operator.state(subjects)
    for case in refused:
        case.run(operation)
    after_refusals = operator.state(subjects)
    for case in allowed:
        case.run(operation)
    wrong = [str(case) for case in cases if case.decision != case.expected]
    if wrong:
        pytest.fail("\n".join(wrong), pytrace=False)
    assert after_refusals == before

    after = operator.state(subjects) if allowed else before
    if not (operation.is_done or operation.returns_key):
        assert after == before
    for case in allowed:
        if operation.is_done:
            assert operation.is_done(after, case.subject) and not operation.is_done(before, case.subject), str(case)
        if operation.returns_key:
            assert any(key in case.response for key in after.keys.keys() - before.keys.keys()), str(case)
