"""No form saves a value that cannot work, and its command warns at once."""

import html
import json
import re
import subprocess
from pathlib import Path

import pytest

from support.console import ConsoleSession, confirm, hidden_fields, submit
from support.store import Store, raises_s3_error
from support.waiting import eventually

TOO_WIDE = "EC124 cannot be written: it needs 16 volumes, and has 6"
TRANSITION = {"Rules": [{"Status": "Enabled", "Filter": {}, "Transitions": [{"Days": 1, "StorageClass": "EC124"}]}]}


def text(page):
    return html.unescape(re.sub("<[^>]*>", "", page.text))


def refused(page):
    assert page.status_code == 400, page.text
    return text(page)


def notes(store, *arguments):
    """What a command that succeeds prints on standard error."""
    done = subprocess.run([store.binary, *arguments, "--credentials", store.ready["credentials"], "--timeout", "50s"],
                          capture_output=True, text=True, env=store.environment)
    assert done.returncode == 0, done.stderr
    return done.stderr


@pytest.fixture(scope="module")
def own_store():
    """A store whose health the tests may spoil."""
    with Store() as store:
        yield store


def test_a_bucket_gets_no_policy_that_cannot_be_written(s3, bucket, browser):
    form = browser.get("settings").text
    assert "<option>EC22" in form and "EC124" not in form
    assert TOO_WIDE in refused(browser.post("settings", {"do": "storage", "storage": "EC124"}))
    s3.put_object(Bucket=bucket, Key="large", Body=bytes(200_000))
    assert browser.post("settings", {"do": "storage", "storage": "EC22"}).status_code == 303
    assert TOO_WIDE in refused(submit(browser, "lifecycle", {"do": "lifecycle", "text": json.dumps(TRANSITION)}, 400))
    with raises_s3_error(404):
        s3.get_bucket_lifecycle_configuration(Bucket=bucket)


def test_commands_warn_of_a_policy_and_status_names_its_buckets(own_store):
    store = own_store
    assert notes(store, "bucket", "create", "films", "--policy", "EC22") == ""
    assert notes(store, "bucket", "create", "films", "--policy", "EC22") == ""
    assert b"exists with other settings" in store.cairn("bucket", "create", "films", "--policy", "EC124", code=6)
    assert "S3 cannot reach bucket My_Films" in notes(store, "bucket", "create", "My_Films")
    store.cairn("object", "put", "films", "o", "-", input=bytes(200_000))
    for command in ("bucket set films --policy EC124", "bucket create music --policy EC124",
                    "storage-policy set EC124", "storage-policy set EC22 --small-bytes 1KiB --small-policy EC124"):
        assert TOO_WIDE in notes(store, *command.split()), command
    assert "warning" in json.loads(notes(store, "bucket", "set", "films", "--policy", "EC124", "--json"))

    def names_both():
        [problem] = store.json("cluster", "status")["problems"]
        assert "uploads to buckets default/films, default/music fail" in problem
        assert "`cairn bucket set films -a default --policy POLICY`" in problem

    eventually(names_both)
    operator = ConsoleSession(store, None, "films")
    operator.params["account"] = "default"
    assert "default/music" in text(operator.get("health"))
    # The policy of its small objects is too wide by now.
    assert TOO_WIDE in refused(operator.post("settings", {"do": "storage", "storage": "EC22"}))
    assert TOO_WIDE in refused(operator.post("policy", {"do": "default", "name": "EC22"}))
    added = operator.post("policy", {"do": "add", "name": "EC52", "data": 5, "parity": 2})
    assert "needs 7 volumes" in refused(added)
    too_wide = operator.post("policy", {"do": "add", "name": "X", "data": 300, "parity": 2})
    assert 'The field is "data"' in refused(too_wide)
    for name in ("films", "music"):
        assert notes(store, "bucket", "unset", name, "--policy") == ""


def test_locking_volumes_leaves_enough_for_uploads(own_store):
    operator = ConsoleSession(own_store, None, "none")
    assert operator.post("volume?volume=1&do=lock").status_code == 303
    assert "needs 5 writable volumes" in refused(operator.post("volume?volume=2&do=lock"))
    assert "uploads will fail" in notes(own_store, "volume", "lock", "2")
    own_store.cairn("volume", "unlock", 1, 2)


def test_a_rebalance_does_not_start_as_the_pass_of_a_worker(own_store):
    operator = ConsoleSession(own_store, None, "none")
    assert "cairn rebalance" in refused(operator.post("work?worker=moves&do=run"))
    assert "starts by itself" in refused(operator.post("work?worker=lifecycle&do=run"))
    assert operator.post("work?worker=scrub&do=run").status_code == 303


def test_too_little_redundancy_needs_a_confirmation(own_store):
    own_store.cairn("bucket", "create", "scratch")
    operator = ConsoleSession(own_store, None, "scratch")
    operator.params["account"] = "default"
    for page, fields in [("settings", {"do": "storage", "storage": "SINGLE"}),
                         ("policy", {"do": "default", "name": "SINGLE"})]:
        question = operator.post(page, fields)
        assert "one lost disk loses objects" in question.text
        assert own_store.json("cluster", "status")["default_policy"] == "EC42"
        assert operator.post(f"{page}?sure=yes", hidden_fields(question)).status_code == 303
    own_store.cairn("volume", "lock", 1)
    assert "only 5 take data" in operator.post("policy", {"do": "default", "name": "EC42"}).text
    own_store.cairn("volume", "unlock", 1)
    assert operator.post("policy?sure=yes", {"do": "default", "name": "EC42"}).status_code == 303


def test_a_quota_without_room_needs_a_confirmation(store, main, bucket, browser):
    def quota():
        return store.json("bucket", "show", bucket, "-a", main.account)["quota"]

    question = browser.post("settings", {"do": "quota", "quota": "10B"})
    assert "holds 12 B, and its quota is 10 B" in question.text and quota() is None
    confirm(browser, question)
    assert quota() == 10
    assert "uploads will fail" in notes(store, "bucket", "set", bucket, "-a", main.account, "--quota", "12")
    counted = notes(store, "bucket", "set", bucket, "-a", main.account, "--quota", "13", "-p", "quota-count=3")
    assert "3 objects" in counted
    assert "uploads will fail" in notes(store, "bucket", "create", "roomless", "--quota", "0")
    assert "account empty holds 0 B" in notes(store, "account", "create", "empty", "--quota", "0")
    assert notes(store, "account", "set", "empty", "--quota", "1GiB") == ""


def test_cors_values_must_be_able_to_match(s3, bucket, browser):
    rule = {"AllowedOrigin": "https://a.example", "AllowedMethod": "GET"}
    for wrong in ({"AllowedOrigin": "a.example"}, {"AllowedOrigin": "https://a.example:443"},
                  {"AllowedOrigin": "htps://a.example"}, {"AllowedOrigin": "https://a.example:99999"},
                  {"AllowedHeader": "Content-Type:"}):
        assert "never matches" in refused(submit(browser, "cors", rule | wrong, 400))
    # A rule that S3 has accepted does not block the others.
    s3.put_bucket_cors(Bucket=bucket, CORSConfiguration={
        "CORSRules": [{"AllowedOrigins": ["a.example"], "AllowedMethods": ["GET"]}]})
    submit(browser, "cors", rule)


def test_a_prefix_is_no_pattern_or_path(s3, bucket, browser):
    def rule(prefix):
        return {"Status": "Enabled", "Filter/Prefix": prefix, "Expiration/Days": "30"}

    for prefix in ("logs/*", "/logs/", "./logs/", "logs/*.gz", f"s3://{bucket}/logs/"):
        assert 'write "logs/"' in refused(submit(browser, "lifecycle", rule(prefix), 400))
    # Some programs do store such names.
    s3.put_object(Bucket=bucket, Key="/logs/a")
    submit(browser, "lifecycle", rule("/logs/"), 200)
    s3.put_bucket_lifecycle_configuration(Bucket=bucket, LifecycleConfiguration={
        "Rules": [{"Status": "Enabled", "Filter": {"Prefix": "old/*"}, "Expiration": {"Days": 1}}]})
    submit(browser, "lifecycle", rule("logs/"), 200)


def test_a_disabled_kms_key_does_not_become_the_default(store, main, bucket, browser):
    store.cairn("kms", "create", f"{main.account}:{bucket}")
    store.cairn("kms", "disable", f"{main.account}:{bucket}")
    store.cairn("kms", "create", f"{main.account}:{bucket}-vault", "--vault", "nowhere/key")
    form = {"ApplyServerSideEncryptionByDefault/SSEAlgorithm": "aws:kms"}
    for name, reason in ((bucket, "is disabled"), (f"{bucket}-vault", "no [[vault]] named nowhere")):
        key = {"ApplyServerSideEncryptionByDefault/KMSMasterKeyID": name}
        assert reason in refused(submit(browser, "encryption", form | key, 400))


def test_the_plan_says_that_there_are_no_old_versions(browser):
    rule = {"Status": "Enabled", "NoncurrentVersionExpiration/NoncurrentDays": "30"}
    assert "keeps no versions" in submit(browser, "lifecycle", rule, 200).text


def test_a_key_gets_no_rights_that_its_user_lacks(store, reader, bucket):
    browser = ConsoleSession(store, reader.name, bucket, reader.password)
    assert "may not write" in refused(browser.post("bucket-key", {"rights": "write"}))
    assert browser.post("bucket-key", {"rights": "read"}).status_code == 200


def test_a_role_needs_a_known_issuer(store):
    store.cairn("account", "create", "a")
    operator = ConsoleSession(store, None, "none")
    role = {"do": "create", "kind": "role", "name": "r",
            "issuer": "https://127.0.0.1:1", "audience": "a", "claim": "g=1"}
    assert "no [[oidc]] with the issuer" in refused(operator.post("identity", role))
    assert store.rows("iam", "role", "list", "a") == []


def test_a_link_does_not_point_at_the_console(browser):
    assert "console's address" in refused(browser.post("share?name=keep", {"host": browser.url, "seconds": 60}))


@pytest.mark.parametrize("kind, fields, words", [
    ("lifecycle", {"Status": "Enabled", "Expiration/Days": "0"}, '"Days until an object is deleted" must be from 1'),
    ("cors", {"AllowedMethod": "GET"}, '"Origins"'),
    ("lock", {"DefaultRetention/Days": "2"}, 'The rule lacks "Lock new versions"'),
])
def test_an_error_names_the_field_by_its_label(browser, kind, fields, words):
    assert words in refused(submit(browser, kind, fields, 400))


def test_apply_warns_of_the_same_values(store, main, bucket, browser, tmp_path: Path):
    of_versions = {"Status": "Enabled", "Filter": {"Prefix": "a/*"},
                   "NoncurrentVersionExpiration": {"NoncurrentDays": 3}}
    rules = [*TRANSITION["Rules"], of_versions]
    (tmp_path / "lifecycle.json").write_text(json.dumps({"Rules": rules}))
    (tmp_path / "cors.json").write_text(json.dumps([{"AllowedOrigins": ["a.example"], "AllowedMethods": ["GET"]}]))
    (tmp_path / "store.toml").write_text(f"""[account.{main.account}.bucket.{bucket}]
storage_policy = "EC124"
max_objects = 2
lifecycle_file = "lifecycle.json"
cors_file = "cors.json"
""")
    warnings = notes(store, "apply", "--plan", str(tmp_path / "store.toml")).splitlines()
    expected = ["never matches", "no version will move", "is no pattern", TOO_WIDE, "keeps no versions",
                "its quota is 2 objects"]
    assert len(warnings) == len(expected), warnings
    for warning, words in zip(warnings, expected, strict=True):
        assert "store.toml:1" in warning and words in warning
