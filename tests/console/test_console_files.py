"""The console's work on folders and selections."""

import html
import io
import json
import re
import tarfile
import unicodedata

import pytest

from support.console import PART, ConsoleSession, hidden_fields, run_rounds


@pytest.fixture
def versioned(main, bucket):
    main.s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})


def contents(main, bucket):
    listed = main.s3.list_objects_v2(Bucket=bucket).get("Contents", [])
    return {it["Key"]: main.s3.get_object(Bucket=bucket, Key=it["Key"])["Body"].read() for it in listed}


def restore(browser, *chosen):
    assert "Restore the following?" in browser.post("restore", {"chosen": chosen}).text
    return run_rounds(browser, "restore", chosen).page


def rows(page):
    return [html.unescape(name) for name in re.findall(r'name="chosen"[^>]*aria-label="Select ([^"]*)"', page.text)]


def follow(browser, page, relation):
    """The previous or the next page; None if there is none."""
    link = re.search(rf'rel="{relation}" href="([^"]*)"', page.text)
    return link and browser.get(html.unescape(link[1]))


def test_a_deleted_folder_is_opened_and_restored(main, bucket, versioned, browser):
    for number in range(40):
        main.s3.put_object(Bucket=bucket, Key=f"logs/many/{number}", Body=b"%d" % number)
    main.s3.put_object(Bucket=bucket, Key="logs/a", Body=b"second")
    before = contents(main, bucket)
    main.s3.delete_objects(Bucket=bucket, Delete={"Objects": [{"Key": key} for key in before]})
    main.s3.delete_object(Bucket=bucket, Key="logs/a")
    main.s3.put_object(Bucket=bucket, Key="logs/b", Body=b"newer")

    link = re.search(r'class="folder" href="folder[^"]*(prefix=[^"]*)"', browser.get("folder?deleted").text)[1]
    page = browser.get("folder?" + html.unescape(link)).text
    assert "Select many/" in page and "Select a" in page and "Restore…" in page

    assert "Restored: 41 objects" in restore(browser, "flogs/")
    del before["keep"]
    assert contents(main, bucket) == before | {"logs/b": b"newer"}
    assert "Restored: 1 object" in restore(browser, "flogs/", "okeep")
    assert contents(main, bucket)["keep"] == b"data"


def test_a_restore_brings_back_the_version_that_was_current(store, main, bucket, versioned, browser):
    first = main.s3.put_object(Bucket=bucket, Key="plan", Body=b"good")["VersionId"]
    main.s3.put_object(Bucket=bucket, Key="plan", Body=b"bad")
    store.cairn("object", "make-current", bucket, "plan", "--version", first, "-a", main.account)
    main.s3.delete_object(Bucket=bucket, Key="plan")
    restore(browser, "oplan")
    assert contents(main, bucket)["plan"] == b"good"


def test_a_restore_needs_the_right_to_write_and_names_its_failures(store, main, bucket, versioned, browser):
    main.s3.delete_object(Bucket=bucket, Key="keep")
    reader = store.user(f"{main.account}:restorer", "reader")
    session = ConsoleSession(store, reader.name, bucket, reader.password)
    session.params["account"] = main.account
    assert session.post("restore?sure=yes", {"chosen": "okeep"}).status_code == 403
    assert "keep" not in contents(main, bucket)

    page = restore(browser, "omissing", "okeep")
    assert "Restored: 1 object" in page and "Still deleted: 1 object" in page and "No version of it is left" in page


def test_download_all_takes_the_matches_of_a_search(browser):
    def downloaded(query, prefix=""):
        matches = hidden_fields(browser.get(f"folder?{query}"))[0]
        archive = browser.post(f"tar?prefix={prefix}", [matches]).content
        with tarfile.open(fileobj=io.BytesIO(archive)) as tar:
            return tar.getnames()

    assert downloaded("") == ["keep", "logs/a", "logs/b"]
    assert downloaded("search=s/b") == ["logs/b"]
    assert downloaded("search=logs/*") == ["logs/a", "logs/b"]
    assert downloaded("search=a*&prefix=logs/", "logs/") == ["a"]
    assert "Download all" not in browser.get("folder?search=nothing").text


def test_a_search_tests_name_size_date_and_tag(main, bucket, browser):
    resume = unicodedata.normalize("NFD", "cv/Résumé.pdf")
    for name, size, tags in [(resume, 2000, "by=ann"), ("zoo/Zebra.JPG", 900, "by=bob"), ("a.jpg.txt", 0, "")]:
        main.s3.put_object(Bucket=bucket, Key=name, Body=bytes(size), Tagging=tags)
    expected = {
        "search=*.jpg": ["zoo/Zebra.JPG"],
        "search=zebra*": ["zoo/Zebra.JPG"],
        "search=" + unicodedata.normalize("NFC", "résumé"): [resume],
        "larger=1kB": [resume],
        "larger=4&smaller=1kB": ["zoo/Zebra.JPG"],
        "tag=by": [resume, "zoo/Zebra.JPG"],
        "tag=by=bob&since=2020-01-01&until=2999-01-01": ["zoo/Zebra.JPG"],
        "since=2999-01-01": [],
        "until=1960-01-01": [],
    }
    assert {query: rows(browser.get(f"folder?{query}")) for query in expected} == expected
    assert "Found: 2 files. The search covered this folder" in browser.get("folder?tag=by").text


def test_a_deletion_takes_exactly_the_matches_and_counts_them(main, bucket, browser):
    main.s3.put_object(Bucket=bucket, Key="logs/")
    main.s3.put_object(Bucket=bucket, Key="logs/large", Body=bytes(100))
    matches = dict(hidden_fields(browser.get("folder?prefix=logs/&smaller=50")))["chosen"]
    assert "In all: 2 objects, 8 B." in browser.post("delete?prefix=logs/", {"chosen": matches}).text
    assert run_rounds(browser, "delete", [matches], "logs/").done == 2
    assert main.keys(bucket) == ["keep", "logs/", "logs/large"]
    assert "In all: 2 objects, 100 B." in browser.post("delete", {"chosen": "flogs/"}).text
    assert "Deleted: 2 objects" in run_rounds(browser, "delete", ["flogs/"]).page


def test_pages_lead_forwards_and_back_in_every_order(main, bucket, browser):
    for number in range(205):
        main.s3.put_object(Bucket=bucket, Key=f"n{number:03}" + "/f" * (number % 50 == 48), Body=bytes(number % 3))
    for query, count in [("", 207), ("sort=descending", 207), ("sort=smallest", 207), ("search=n*", 201)]:
        first = browser.get(f"folder?{query}")
        second = follow(browser, first, "next")
        assert len(set(rows(first) + rows(second))) == count == len(rows(second)) + 200, query
        again = follow(browser, second, "prev")
        assert rows(again) == rows(first) and rows(follow(browser, again, "next")) == rows(second), query
        assert not follow(browser, again, "prev") and not follow(browser, second, "next"), query


def test_an_unfinished_order_continues_with_its_best_rows(main, bucket, browser):
    main.s3.put_object(Bucket=bucket, Key="z", Body=bytes(9))
    best = {"name": "earlier", "is_folder": False, "size": 5, "modified": 0}
    partial = json.dumps({"marker": "keep", "entries": [best]})
    page = browser.post("folder?search=*&sort=largest", {"partial": partial})
    assert rows(page) == ["z", "earlier", "logs/a", "logs/b"]
    assert browser.post("folder?sort=largest", {"partial": "{"}).status_code == 400


def test_the_size_of_a_deleted_folder_is_that_of_its_old_versions(main, bucket, versioned, browser):
    main.s3.put_object(Bucket=bucket, Key="gone/large", Body=bytes(777))
    main.s3.delete_object(Bucket=bucket, Key="gone/large")
    assert re.search(r"gone/.*777 B", browser.get("folder?sizes&deleted").text)


def test_a_file_beyond_the_quota_is_refused_before_its_first_part(main, bucket, browser):
    assert browser.post("settings", {"do": "quota", "quota": "100MB"}).status_code == 303
    assert 'value="100MB"' in browser.get("settings").text
    assert f"{bucket} has a limit of" in browser.upload("begin", name="large", size=2 * PART, modified=1)["error"]
    assert "Uploads" not in main.s3.list_multipart_uploads(Bucket=bucket)
    assert "upload" in browser.upload("begin", name="fits", size=PART + 1, modified=1)
