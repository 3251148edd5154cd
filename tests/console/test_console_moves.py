"""Renaming, moving and copying in the console."""

import json

import pytest

from support.console import ConsoleSession, chosen, hidden_fields, run_rounds
from support.data import unique


@pytest.fixture
def browser(store, main, bucket):
    return log_in(store, main, bucket)


def log_in(store, user, bucket):
    session = ConsoleSession(store, user.name, bucket, user.password)
    session.params["account"] = user.account
    return session


def fill(main, bucket, *names, **more):
    """Stores objects whose data is their name."""
    for name in names:
        main.s3.put_object(Bucket=bucket, Key=name, Body=name.encode(), **more)


def origins(main, bucket):
    """The name under which `fill` stored each object."""
    return {key: main.read(bucket, key).decode() for key in main.keys(bucket)}


def select(*names):
    return [chosen(name) for name in names]


def test_a_file_and_a_folder_are_renamed(main, bucket, browser):
    odd = "trip/day 1/two\nlines %41+"
    fill(main, bucket, "trip/", odd, "trip.txt")
    fill(main, bucket, "trip/a", Tagging="k=v", Metadata={"by": "ann"}, ContentType="text/x-a")
    assert run_rounds(browser, "rename", select("trip/a"), to_name="b").status == 303
    assert run_rounds(browser, "rename", select("trip/"), to_name="tour").done == 3
    assert origins(main, bucket) == {
        "tour/": "trip/", "tour/b": "trip/a", odd.replace("trip", "tour"): odd, "trip.txt": "trip.txt"}
    head = main.s3.head_object(Bucket=bucket, Key="tour/b")
    assert (head["Metadata"], head["ContentType"], head["TagCount"]) == ({"by": "ann"}, "text/x-a", 1)


def test_a_selection_is_copied_and_moved_to_another_bucket(main, bucket, browser):
    fill(main, bucket, "in/a", "in/d/b", "in/stays")
    other, names = main.bucket(), select("in/a", "in/d/")
    assert "In all: 2 objects" in browser.post("copy?prefix=in/", {"chosen": names}).text
    assert run_rounds(browser, "copy", names, "in/", to_container=other, to_prefix="/x/y").done == 2
    assert run_rounds(browser, "move", names, "in/", to_container=other, to_prefix="").done == 2
    assert origins(main, other) == {"a": "in/a", "d/b": "in/d/b", "x/y/a": "in/a", "x/y/d/b": "in/d/b"}
    assert main.keys(bucket) == ["in/stays"]


@pytest.mark.parametrize("page", ["move", "copy"])
def test_nothing_is_replaced_unasked(main, bucket, browser, page):
    fill(main, bucket, "d/a", "d/b", "to/d/a")
    assert run_rounds(browser, page, select("d/a"), "d/", to_prefix="to/d").status == 409
    outcome = run_rounds(browser, page, select("d/"), to_prefix="to")
    assert (outcome.done, outcome.failures) == (1, {"d/a": "The target to/d/a exists already."})
    skipped = run_rounds(browser, page, select("d/"), to_prefix="to", taken="skip")
    assert not skipped.failures and "Skipped: 1 object" in skipped.page
    assert origins(main, bucket).items() >= {"d/a": "d/a", "to/d/a": "to/d/a", "to/d/b": "d/b"}.items()
    assert not run_rounds(browser, page, select("d/"), to_prefix="to", taken="replace").failures
    assert origins(main, bucket)["to/d/a"] == "d/a"


def test_no_file_gets_the_name_of_a_folder_and_no_rename_merges_folders_unasked(main, bucket, browser):
    names = ["file", "one/a", "two/b"]
    fill(main, bucket, *names)
    refused = [
        ("rename", "file", {"to_name": "one"}),
        ("rename", "one/", {"to_name": "file", "taken": "replace"}),
        ("copy", "one/", {"to_prefix": "file"}),
        ("rename", "one/", {"to_name": "two"}),
    ]
    for page, selected, fields in refused:
        assert run_rounds(browser, page, select(selected), **fields).status == 409, (page, selected, fields)
    assert main.keys(bucket) == names
    assert run_rounds(browser, "rename", select("one/"), to_name="two", taken="skip").done == 1
    assert run_rounds(browser, "move", select("file"), to_prefix="file").done == 1
    assert main.keys(bucket) == ["file/file", "two/a", "two/b"]


def test_an_interrupted_transfer_is_repeated(main, bucket, browser):
    fill(main, bucket, "d/a", "d/b")
    other = main.bucket()
    main.s3.put_bucket_versioning(Bucket=other, VersioningConfiguration={"Status": "Enabled"})
    run_rounds(browser, "copy", select("d/a"), to_container=other, to_prefix="d")
    assert run_rounds(browser, "copy", select("d/"), to_container=other).done == 2
    assert len(main.s3.list_object_versions(Bucket=other)["Versions"]) == 2
    assert run_rounds(browser, "move", select("d/"), to_container=other).done == 2
    assert main.keys(bucket) == []


def test_every_failure_is_named_across_rounds(main, bucket, browser):
    """Many failures end a round, and the next one continues after them."""
    too_long = [f"d/{number:03}" + "x" * 900 for number in range(130)]
    fill(main, bucket, *too_long, "d/last")
    outcome = run_rounds(browser, "move", select("d/"), to_prefix="y" * 200)
    assert outcome.rounds > 1 and outcome.done == 1 and sorted(outcome.failures) == too_long
    assert "Not moved: 130 objects" in outcome.page


def test_a_rename_continues_into_the_folder_that_its_first_round_has_made(main, bucket, browser):
    too_long = [f"d/{number:03}" + "x" * 900 for number in range(130)]
    fill(main, bucket, "d/!first", *too_long, "d/last")
    outcome = run_rounds(browser, "rename", select("d/"), to_name="y" * 200)
    assert (outcome.status, outcome.done) == (200, 2) and outcome.rounds > 1


def test_no_object_moves_onto_a_source_or_twice(main, bucket, browser):
    names = ["a/b/b/c/1", "a/b/c/1", "a/b/c/2", "x/1"]
    fill(main, bucket, *names)
    refused = [
        ("move", ["a/"], {"to_prefix": "a/b"}),
        ("copy", ["a/"], {}),
        ("move", ["a/b/c/1", "x/1"], {"to_prefix": "y", "taken": "replace"}),
        ("move", ["x/"], {"to_prefix": "y/../z"}),
        ("rename", ["x/"], {"to_name": "y/z"}),
        ("rename", ["x/", "a/"], {"to_name": "y"}),
    ]
    for page, selected, fields in refused:
        assert run_rounds(browser, page, select(*selected), **fields).status == 400, (page, selected)
    outcome = run_rounds(browser, "move", select("a/b/b/", "a/b/c/"), "a/b/", to_prefix="a", taken="replace")
    assert list(outcome.failures) == ["a/b/b/c/1"]
    assert origins(main, bucket) == {"a/b/b/c/1": "a/b/b/c/1", "a/c/1": "a/b/c/1", "a/c/2": "a/b/c/2", "x/1": "x/1"}


def test_the_matches_of_a_search_move_into_a_subfolder_once(main, bucket, browser):
    fill(main, bucket, "a.jpg", "a.txt", "d/b.JPG", "pics/c.jpg")
    matches = dict(hidden_fields(browser.get("folder?search=*.jpg")))["chosen"]
    assert run_rounds(browser, "move", [matches], to_prefix="pics").done == 2
    assert main.keys(bucket) == ["a.txt", "pics/a.jpg", "pics/c.jpg", "pics/d/b.JPG"]


def member(store, main, bucket, *statements):
    name = unique("member")
    user = store.user(f"{main.account}:{name}", "member")
    text = json.dumps({"Version": "2012-10-17", "Statement": statements})
    store.cairn("iam", "policy", "put", user.name, "-", input=text.encode())
    store.cairn("iam", "user", "set", user.name, "--attach", name)
    return log_in(store, user, bucket)


def statement(effect, actions, resource, **more):
    return {"Effect": effect, "Action": [f"s3:{action}" for action in actions.split()],
            "Resource": f"arn:aws:s3:::{resource}", **more}


@pytest.mark.parametrize("page", ["move", "copy"])
def test_a_user_with_one_prefix_stays_in_it(store, main, bucket, page):
    other = main.bucket()
    fill(main, bucket, "own/a", "own/d/b", "own/d/secret", "private/c")
    fill(main, bucket, "own/d/tagged", Tagging="k=v")
    browser = member(store, main, bucket, statement("Allow", "GetObject PutObject DeleteObject", f"{bucket}/own/*"),
                     statement("Allow", "ListBucket", bucket, Condition={"StringLike": {"s3:prefix": "own/*"}}),
                     statement("Deny", "GetObject", f"{bucket}/own/d/secret"))
    before = origins(main, bucket)
    for name, fields in [("private/c", {"to_prefix": "own"}), ("private/", {"to_prefix": "own"}),
                         ("own/a", {"to_prefix": "private"}), ("own/a", {"to_container": other, "to_prefix": "own"})]:
        assert run_rounds(browser, page, select(name), **fields).status == 403, (name, fields)
    assert (origins(main, bucket), main.keys(other)) == (before, [])

    outcome = run_rounds(browser, page, select("own/d/"), "own/", to_name="e")
    assert (outcome.done, sorted(outcome.failures)) == (1, ["own/d/secret", "own/d/tagged"])
    assert main.keys(bucket, Prefix="own/e/") == ["own/e/b"]


def test_a_move_without_the_right_to_delete_leaves_no_copy(store, main, bucket):
    other = main.bucket()
    fill(main, bucket, "kept")
    browser = member(store, main, bucket, statement("Allow", "*", "*"),
                     statement("Deny", "DeleteObject", f"{bucket}/kept"))
    assert run_rounds(browser, "move", select("kept"), to_container=other).status == 403
    assert (main.keys(bucket), main.keys(other)) == (["kept"], [])


def test_a_policy_on_the_source_of_a_copy_holds(store, main, bucket):
    fill(main, bucket, "d/free", "d/top secret")
    condition = {"StringLike": {"s3:x-amz-copy-source": f"{bucket}/d/top s*"}}
    browser = member(store, main, bucket, statement("Allow", "*", "*"),
                     statement("Deny", "PutObject", "*", Condition=condition))
    outcome = run_rounds(browser, "copy", select("d/"), to_name="e")
    assert (outcome.done, list(outcome.failures)) == (1, ["d/top secret"])


def test_a_copy_is_encrypted_and_a_new_name_needs_the_right_to_its_key(store, main, bucket, browser):
    key, vault = unique("key"), main.bucket()
    store.cairn("kms", "create", f"{main.account}:{key}")
    rule = {"ApplyServerSideEncryptionByDefault": {"SSEAlgorithm": "aws:kms", "KMSMasterKeyID": key}}
    main.s3.put_bucket_encryption(Bucket=vault, ServerSideEncryptionConfiguration={"Rules": [rule]})
    fill(main, bucket, "pay")
    assert run_rounds(browser, "copy", select("pay"), to_container=vault).done == 1
    assert main.s3.head_object(Bucket=vault, Key="pay")["SSEKMSKeyId"].endswith(key)

    denied = member(store, main, vault, statement("Allow", "*", "*"),
                    {"Effect": "Deny", "Action": "kms:Decrypt", "Resource": "*"})
    assert run_rounds(denied, "copy", select("pay"), to_name="second").status == 403
    assert run_rounds(denied, "rename", select("pay"), to_name="wage").status == 403
    assert origins(main, vault) == {"pay": "pay"}


def test_a_swift_archive_is_not_bypassed(main, bucket, browser):
    fill(main, bucket, "a", "b")
    main.swift.post_container(bucket, {"x-history-location": main.bucket()})
    for page in ("copy", "rename"):
        assert run_rounds(browser, page, select("a"), to_name="b", taken="replace").status == 409
    assert origins(main, bucket) == {"a": "a", "b": "b"}


def test_a_copy_counts_against_the_quota(store, main, bucket, browser):
    main.s3.put_object(Bucket=bucket, Key="a", Body=bytes(600))
    assert browser.post("settings", {"do": "quota", "quota": "1000B"}).status_code == 303
    assert run_rounds(browser, "copy", select("a"), to_name="b").status == 507
    assert run_rounds(browser, "rename", select("a"), to_name="b").status == 303


def test_a_folder_with_its_own_segments_stays(main, bucket, browser):
    fill(main, bucket, "d/a/1")
    main.swift.put_object(bucket, "d/large", b"", headers={"x-object-manifest": f"{bucket}/d/a/"})
    assert "d/large is a Swift large object" in run_rounds(browser, "rename", select("d/"), to_name="e").page
    assert origins(main, bucket) == {"d/a/1": "d/a/1", "d/large": "d/a/1"}
