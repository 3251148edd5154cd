"""Every refused form of the console comes back on its page, with the error at its field and the input kept."""

import json
import re
from dataclasses import dataclass, field
from pathlib import Path

import pytest

from support.console import ConsoleSession
from support.forms import FLAG, load, send
from support.store import Store
from support.waiting import wait_until

PAGES = Path(__file__).parents[2] / "crates/console/src/pages"

# No field accepts this, and it would end any attribute or element that did not escape it.
ODD = "\"'></textarea><b>&amp; /\t"
POLICY = json.dumps({"Statement": {"Effect": "Allow", "Action": "s3:GetObject", "Resource": "*"}})
PASSWORD_FIELDS = ("current", "password", "password_again")
NO_ACTION, NO_BUCKET = {"do": "nothing"}, {"container": "missing"}

SETTINGS, FOLDER, OBJECT = "settings?container=films", "folder?container=films", "object?container=films&name=o"
MAINTENANCE = "maintenance?container=films"
KEY, NEW_KEY = "key?user=default:ann&id=KEY_ID", "key?user=default:ann"
GROUP, USER = "identity?kind=group&name=staff", "user?user=default:ann"


@dataclass
class Refusal:
    """Bad input for a form. A form without fields gets `forged` parameters, as if its page were out of date."""

    page: str
    button: str
    typed: dict = field(default_factory=dict)
    # The field with the error; None for the top of the form.
    at: str | None = None
    status: int = 400
    forged: dict = field(default_factory=dict)
    # The button and the input of an earlier form, which leads to this one.
    after: tuple | None = None
    # Whether the error appears in that earlier form, because this one only asks for a confirmation.
    returns: bool = False
    user: str | None = None


def rule(kind, typed, at):
    return Refusal(f"{SETTINGS}&show={kind}", "Save", typed, at)


def new_role(typed, at):
    return Refusal("iam", "Create the role", {"name": "r"} | typed, at)


PLAN = ("Plan a rewind", {"to": "2020-01-01T00:00:00Z", "prefix": "o"})
TRUST = {"issuer": "https://sso.example", "audience": "a", "claim": "g=1"}

# For each template, one entry for each of its forms: the ways to have it refused, or why it is not walked.
FORMS = {
    "access.html": [
        "needs a single sign-on, and has no input",
        [Refusal("access", "Change the password", dict.fromkeys(PASSWORD_FIELDS, "a secret"), "current"),
         Refusal("access", "Change the password", {"password": "a secret"}, "password_again")],
        [Refusal("access", "Create the user", {"user": ODD, "role": "reader"}, "user"),
         Refusal("access", "Create the user", {"user": "misspelt:ann"}, "user", 404),
         Refusal("access", "Create the user", {"user": "default:ann"}, "user", 409)],
    ],
    "maintenance.html": [
        [Refusal(MAINTENANCE, "Take the snapshot", {"to": "Not_A_Name"}, "to"),
         Refusal(MAINTENANCE, "Take the snapshot", {"to": "music"}, "to", 409),
         Refusal(MAINTENANCE, "Take the snapshot", {"to": "copy", "to_account": "misspelt"}, "to_account", 404),
         Refusal(MAINTENANCE, "Delete an interrupted snapshot", {"to": "missing"}, "to", 404)],
        [Refusal(MAINTENANCE, "Purge…", {"keep": "-1"}, "keep"), Refusal(MAINTENANCE, "Purge…", {"days": "0"}, "days")],
        Refusal(MAINTENANCE, "Count again", status=404, forged=NO_BUCKET),
    ],
    "access/bucket_key.html": [[
        Refusal("bucket-key", "Create the key", {"container": "films", "rights": "write", "days": "0"}, "days"),
        Refusal("bucket-key", "Create the key", {"container": "missing", "days": ""}, "container", 404)]],
    "access/key_options.html": [
        Refusal(KEY, "Set the expiry", {"days": "0"}, "days"),
        Refusal(KEY, "Save the policy", {"policy": ODD}, "policy"),
    ],
    "access/new_key.html": [[
        Refusal(NEW_KEY, "Create the key", {"days": "1", "policy": ODD}, "policy"),
        Refusal(NEW_KEY, "Create the key", {"access_key": "IMPORTED"}, "secret_key"),
        Refusal(NEW_KEY, "Create the key", {"access_key": ODD, "secret_key": "a secret"}, "access_key")]],
    "bulk/copy.html": [[
        Refusal(OBJECT, "Rename", {"to_name": "a/b"}, "to_name", after=("Rename…", {})),
        Refusal(OBJECT, "Rename", {"to_name": "o", "taken": "skip"}, "to_name", after=("Rename…", {})),
        Refusal(OBJECT, "Move", {"to_container": "missing", "to_prefix": "p"}, "to_container", 404,
                after=("Move…", {})),
        Refusal(OBJECT, "Move", {"to_prefix": "../" + ODD}, "to_prefix", after=("Move…", {})),
        Refusal(OBJECT, "Copy", {"to_name": "taken"}, "to_name", 409, after=("Copy…", {})),
        Refusal(f"{FOLDER}&search=o", "Copy", {"to_prefix": ""}, "to_prefix", after=("Copy all matches…", {}))]],
    "bulk/delete.html": [[
        Refusal(SETTINGS, "Delete", {"typed": ODD}, "typed", after=("Delete the bucket…", {})),
        Refusal(OBJECT, "Delete", status=404, forged=NO_BUCKET, after=("Delete…", {}), returns=True)]],
    "bulk/restore.html": ["asks for a confirmation, has no input, and names failed objects on its own page"],
    "bulk/round.html": ["continues a long change, has no input, and names failed objects on its own page"],
    "cluster.html": [
        Refusal("cluster", "Set the default", {"name": "EC124"}, "name"),
        [Refusal("cluster", "Add the policy", {"name": "EC22", "data": "2", "parity": "2"}, "name"),
         Refusal("cluster", "Add the policy", {"name": "X", "data": "2", "parity": "300"}, "parity")],
    ],
    "configuration/page.html": [
        [rule("lifecycle", {"Filter/Prefix": ODD, "Expiration/Days": "0", "Status": "Disabled"}, "Expiration/Days"),
         rule("lifecycle", {"ID": "no action"}, None),
         rule("lifecycle", {"Filter/Prefix": "logs/*", "Expiration/Days": "1"}, "Filter/Prefix"),
         rule("cors", {"AllowedOrigin": "a.example", "AllowedMethod": "PUT"}, "AllowedOrigin"),
         rule("cors", {"AllowedOrigin": "https://a.example"}, "AllowedMethod"),
         rule("encryption", {"ApplyServerSideEncryptionByDefault/SSEAlgorithm": "aws:kms",
                             "ApplyServerSideEncryptionByDefault/KMSMasterKeyID": "missing"},
              "ApplyServerSideEncryptionByDefault/KMSMasterKeyID"),
         rule("lock", {"DefaultRetention/Days": "2"}, "DefaultRetention/Mode")],
        Refusal(f"{SETTINGS}&show=cors", "Remove the rule", status=409, forged={"seen": "old"}),
        Refusal(f"{SETTINGS}&show=lifecycle", "Keep deleted and replaced files for 30 days…", status=409,
                forged={"seen": "old"}),
        Refusal(f"{SETTINGS}&show=cors", "Save the document", {"text": "\n" + ODD}, "text"),
    ],
    "configuration/public.html": [Refusal("folder?container=open", "Make private…", status=404, forged=NO_BUCKET)],
    "confirm.html": [Refusal(SETTINGS, "Set the quota", at="quota", forged={"quota": "0"}, returns=True,
                             after=("Set quota", {"quota": "1B"}))],
    "files.html": [
        Refusal("files", "Open", {"container": "missing"}, "container", 404, user="default:member"),
        Refusal("files", "Create", {"container": ODD}, "container"),
        Refusal("files", "Open", {"account": "x" * 2000}, "account"),
    ],
    "folder.html": [
        Refusal(FOLDER, "Download all", status=404, forged=NO_BUCKET),
        Refusal(FOLDER, "Create the folder", {"subfolder": ".."}, "subfolder"),
        Refusal(FOLDER, "Abort", forged={"upload": "x"}),
        Refusal(FOLDER, "Open", {"subfolder": "x" * 2000}, "subfolder", user="default:member"),
        [Refusal(FOLDER, "Search", {"search": "x" * 2000, "sort": "newest", "sizes": "on"}, "search"),
         Refusal(FOLDER, "Filter", {"search": "*.jpg", "larger": ODD}, "larger"),
         Refusal(FOLDER, "Filter", {"tag": "k=v", "until": "soon"}, "until")],
        "appears only after an order has taken five seconds, and has no input",
        Refusal(f"{FOLDER}&search=o", "Move all matches…", status=404, forged=NO_BUCKET),
        [Refusal(FOLDER, button) for button in ("Download as .tar", "Rename…", "Move…", "Copy…", "Delete…")],
    ],
    "host.html": [
        Refusal("host?host=HOST", "Pause the host", at="seconds", forged={"seconds": "x"}),
        "has a button only if other hosts have room, and no input",
    ],
    "iam/identity.html": [
        Refusal(GROUP, "Remove", forged=NO_ACTION),
        [Refusal(GROUP, "Attach", {"other": "missing"}, "other", 404),
         Refusal(GROUP, "Add", {"other": "missing"}, "other", 404)],
        Refusal(GROUP, "Delete the group", status=409),
        Refusal("identity?kind=policy&name=reading", "Save", {"text": ODD}, "text"),
    ],
    "iam/list.html": [
        Refusal("iam", "Show", {"account": "x" * 2000}, "account"),
        [Refusal("iam", "Create the policy", {"name": "p", "text": ODD}, "text"),
         Refusal("iam", "Create the policy", {"name": "reading", "text": POLICY}, "name", 409)],
        Refusal("iam", "Create the group", {"name": ODD}, "name"),
        [new_role(TRUST, "issuer"), new_role(TRUST | {"claim": "g"}, "claim"),
         new_role(TRUST | {"audience": ""}, "audience"), new_role({"text": ODD}, "text")],
    ],
    "keys.html": [Refusal(USER, "Disable", forged=NO_ACTION), Refusal("access", "New access key", forged=NO_ACTION)],
    "layout.html": ["logging out is never refused"],
    "login.html": [Refusal("login", "Log in", {"user": ODD, "key": "a secret"}, "key", 200)],
    "login_link.html": [Refusal("enter", "Log in", {"link": "a secret"}, "link", 200)],
    "object.html": [
        Refusal(OBJECT, "Delete…", status=404, forged=NO_BUCKET),
        [Refusal(OBJECT, "Save the tags", {"tag": "aws:x", "value": "v"}, "tag"),
         Refusal(OBJECT, "Save the tags", {"tag": "k", "value": ODD}, "value")],
        Refusal(OBJECT, "Lock", {"until": "2001-01-01", "mode": "compliance"}, "until"),
        Refusal(OBJECT, "Set a legal hold", forged=NO_ACTION),
        Refusal(OBJECT, "Delete permanently", forged=NO_ACTION),
    ],
    "rebuild.html": [Refusal("rebuild?volume=1", "Start the rebuild", forged=NO_ACTION)],
    "redundancy.html": [
        [Refusal("redundancy", "Show the plan", {"hosts": "2", "disks": "1"}, "hosts", 200),
         Refusal("redundancy", "Show the plan", {"hosts": "0", "disks": "15"}, "disks", 200),
         Refusal("redundancy", "Show the plan", {"hosts": "0", "disks": "1"}, "force", 200),
         Refusal("redundancy", "Show the plan", {"hosts": "0", "disks": "x"}, "disks")],
        Refusal("redundancy?hosts=0&disks=1&force=on", "Apply the plan", status=409, forged={"epoch": "0"}),
    ],
    "rewind.html": [
        "appears only after a round of ten seconds, and has no input",
        Refusal(SETTINGS, "Rewind", status=404, forged=NO_BUCKET, after=PLAN, returns=True),
    ],
    "rewind_key.html": [[
        Refusal("rewind?container=films", "Plan a rewind", {"key": ODD, "to": "2020-01-01", "prefix": "p"}, "key"),
        Refusal("rewind?container=films", "Plan a rewind", {"key": "SOMEKEY", "to": "2999-01-01"}, "to")]],
    "rewind_refused.html": ["is itself the answer to a refused rewind, and has no input"],
    "scope.html": [[Refusal(page, "Show", {"account": "x" * 2000}, "account") for page in ("activity", "space")]],
    "settings.html": [
        Refusal(SETTINGS, "Set versions",
                {"versions": "paused: a write replaces the version written without versioning"}, status=409),
        Refusal(SETTINGS, "Set quota", {"quota": ODD}, "quota"),
        Refusal(SETTINGS, "Set policy", at="storage", forged={"storage": "EC124"}),
        Refusal(SETTINGS, "Set property", {"key": "swift:x-container-read", "value": ODD}, "key"),
        Refusal(SETTINGS, "Freeze the bucket", status=404, forged=NO_BUCKET),
        Refusal(SETTINGS, "Plan a rewind", {"to": "yesterday", "prefix": ODD}, "to"),
        Refusal(SETTINGS, "Delete the bucket…", status=404, forged=NO_BUCKET),
        Refusal("settings?container=music", "Let everybody read the objects", status=404, forged=NO_BUCKET),
        Refusal(SETTINGS, "Save", {"text": ODD}, "text"),
        Refusal(SETTINGS, "Block public ACLs", status=404, forged=NO_BUCKET),
    ],
    "share/links.html": [Refusal("access", "End the link", status=404, forged={"id": "ENDED"})],
    "share.html": [
        "appears only below a new link, and has no input",
        Refusal("share?container=films&name=o", "Create the link", {"seconds": "3600", "host": ODD}, "host"),
    ],
    "sign_on.html": ["needs a single sign-on, which a refusal ends: the login page then has the error"],
    "space.html": ["has no input"],
    "uploads.html": [Refusal(FOLDER, "Upload", {"replace": "on", "file": "x" * 2000}, "file")],
    "user.html": [
        Refusal(USER, "Set the role", at="role", forged={"role": "operator"}),
        Refusal(USER, "Delete the user", forged=NO_ACTION),
    ],
    "volume.html": [
        "appears only in the stages of a disk's replacement, and has no input",
        Refusal("volume?volume=1", "Lock: no new chunks", forged=NO_ACTION),
    ],
    "volumes.html": ["appears only if the volumes are out of balance, and has no input"],
    "work.html": [
        "appears only if garbage needs an approval, and has no input",
        Refusal("work", "Set the limit", {"rate": ODD}, "rate"),
        Refusal("work", "Pause", at="seconds", forged={"seconds": "x"}),
    ],
}

REFUSALS = [pytest.param(refusal, id=f"{template}-{number}-{refusal.at}")
            for template, forms in FORMS.items() for number, entry in enumerate(forms) if not isinstance(entry, str)
            for refusal in (entry if isinstance(entry, list) else [entry])]


def session(store, user=None):
    browser = ConsoleSession(store, user, "")
    browser.params = {}
    return browser


@pytest.fixture(scope="module")
def own_store():
    """A store on which the forms appear. The walk changes nothing in it."""
    with Store() as store:
        ann = store.user("default:ann")
        store.cairn("user", "create", "default:member", "--role", "member", "--key", "a key")
        ann.s3.create_bucket(Bucket="music")
        ann.s3.create_bucket(Bucket="open", ACL="public-read")
        ann.s3.create_bucket(Bucket="films", ObjectLockEnabledForBucket=True)
        ann.s3.put_bucket_cors(Bucket="films", CORSConfiguration={
            "CORSRules": [{"AllowedOrigins": ["https://a.example"], "AllowedMethods": ["GET"]}]})
        ann.s3.create_multipart_upload(Bucket="films", Key="large")
        operator = session(store)
        for link, fields in (("kind=policy&name=reading&do=create", {"text": POLICY}),
                             ("kind=group&name=staff&do=create", {}),
                             ("kind=group&name=staff&do=add", {"other": "ann"}),
                             ("kind=user&name=member&do=attach", {"other": "reading"})):
            assert operator.post(f"identity?{link}", fields).status_code == 303
        ann.s3.put_object(Bucket="films", Key="o", Body=b"data")
        ann.s3.put_object(Bucket="films", Key="taken")
        shared = operator.post("share?container=films&name=o", {"host": store.url, "seconds": 3600})
        assert shared.status_code == 200
        store.host_name = re.search(r'href="host\?host=([^"]+)"', operator.get("volumes").text)[1]
        store.operator = operator
        wait_until("the first redundancy scan has ended",
                   lambda: "Apply the plan" in operator.get("redundancy?hosts=0&disks=1&force=on").text)
        yield store


def test_the_walk_knows_every_form():
    """A new form needs an entry in FORMS."""
    found = {path.relative_to(PAGES).as_posix(): count
             for path in PAGES.rglob("*") if path.is_file() and (count := path.read_text().count("<form"))}
    assert found == {template: len(forms) for template, forms in FORMS.items()}


@pytest.mark.parametrize("refusal", REFUSALS)
def test_a_refused_form_comes_back_with_its_error_and_input(own_store, refusal):
    browser = session(own_store, refusal.user) if refusal.user else own_store.operator
    link = refusal.page.replace("HOST", own_store.host_name)
    page = load(browser, link.replace("KEY_ID", own_store.user("default:ann").access_key))
    home, label, typed = page, refusal.button, refusal.typed
    if refusal.after:
        button, earlier = refusal.after
        page = send(browser, page, page.form(button), button, earlier)
        home, label, typed = (home, button, earlier) if refusal.returns else (page, label, typed)
    form = page.form(refusal.button)
    answer = send(browser, page, form, refusal.button, refusal.typed, refusal.forged)

    assert (answer.status, answer.title) == (refusal.status, home.title), answer.prose
    [shown] = [it for it in answer.forms if it.error]
    assert shown.button(label) and shown.attributes.get("action") == home.form(label).attributes.get("action")
    assert shown.error.attributes["role"] == "alert" and shown.error.text and not answer.is_error_folded
    invalid = [it for form in answer.forms for it in form.fields if it.attributes.get("aria-invalid") == "true"]
    assert [it.name for it in invalid] == ([refusal.at] if refusal.at else []), shown.error.text
    if invalid:
        assert invalid[0].attributes["aria-describedby"] == "form-error" and "autofocus" in invalid[0].attributes
    else:
        assert shown.is_error_first and "autofocus" in shown.error.attributes

    kept = {name: value for name, value in typed.items() if name not in ("file", *refusal.forged)}
    assert {pair for pair in kept.items() if pair[1] != "a secret"} <= set(shown.values())
    assert "a secret" not in answer.html and "<b>" not in answer.html and "data-live" not in answer.html
    assert not FLAG.search(answer.prose)
    assert "(trace " not in shown.error.text and "target type" not in shown.error.text

    # The answer is at the action's URL, and its form still knows its page.
    if not refusal.returns:
        assert send(browser, answer, shown, label, refusal.typed, refusal.forged).title == home.title


def test_a_stale_form_keeps_its_input_and_overwrites_nothing(own_store):
    browser, link = own_store.operator, "settings?container=music&show=cors"
    stale = load(browser, link)
    first = {"AllowedOrigin": "https://first.example", "AllowedMethod": "GET"}
    second = first | {"AllowedOrigin": "https://second.example"}
    assert send(browser, stale, stale.form("Save"), "Save", first).status == 303
    for _ in range(2):
        stale = send(browser, stale, stale.form("Save"), "Save", second)
        assert stale.status == 409 and "Load the page again" in stale.form("Save").error.text
        assert second.items() <= dict(stale.form("Save").values()).items()


def test_an_error_stands_at_its_row(own_store):
    browser = own_store.operator
    own_store.user("default:ann").s3.put_object(Bucket="music", Key="o", Tagging="a=1")
    page = load(browser, "object?container=music&name=o")
    form = page.form("Save the tags")
    for control, value in zip(form.fields, ["a", "changed", "a", "2"], strict=False):
        control.attributes["value"] = value
    fields = send(browser, page, form, "Save the tags", {}).form("Save the tags").fields[:4]
    assert [(it.value, "aria-invalid" in it.attributes) for it in fields] == [
        ("a", False), ("changed", False), ("a", True), ("2", False)]


def test_a_form_that_is_gone_leaves_its_error_on_the_page(own_store):
    answer = own_store.operator.post("key?user=default:ann&id=MISSINGKEY", {"do": "delete", "from_page": USER})
    assert answer.status_code == 404 and 'id="form-error"' in answer.text and "Set the role" in answer.text


def test_the_page_of_a_form_gives_no_rights_and_is_no_way_around_the_guard(own_store):
    bad = {"container": "x", "from_page": "files"}
    foreign = own_store.operator.post("files", bad, headers={"Sec-Fetch-Site": "cross-site"})
    assert foreign.status_code == 403 and "form-error" not in foreign.text
    ann = ConsoleSession(own_store, "default:ann", "", own_store.user("default:ann").password)
    ann.params = {}
    for page in ("cluster", "//other.example/files", "logout", "download?container=films&name=o", "files?%ff"):
        answer = ann.post("files", bad | {"from_page": page})
        assert answer.status_code == 400 and "form-error" not in answer.text, page
    # A link from another site must not fill in a form that changes something.
    answer = ann.get("settings", params={"do": "policy", "text": "planted", "from_page": SETTINGS})
    assert answer.status_code == 400 and "planted" not in answer.text
    assert ann.get("delete?container=music&whole&sure&typed=music").status_code == 200
    assert ann.get("folder?container=music").status_code == 200
