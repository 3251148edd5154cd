"""The console's work on folders and selections."""

import html
import io
import re
import tarfile

import pytest

from support.console import PART, ConsoleSession, hidden_fields


@pytest.fixture
def versioned(main, bucket):
    main.s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})


def contents(main, bucket):
    listed = main.s3.list_objects_v2(Bucket=bucket).get("Contents", [])
    return {it["Key"]: main.s3.get_object(Bucket=bucket, Key=it["Key"])["Body"].read() for it in listed}


def restore(browser, *chosen):
    page = browser.post("restore", {"chosen": chosen})
    assert "Restore the following?" in page.text, page.text
    while fields := hidden_fields(page):
        state = re.search(r'action="restore[^"]*(sure=[^"]*)"', page.text)[1]
        page = browser.post("restore?" + html.unescape(state), fields)
    return page.text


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
    assert "Restored: 1 object" in page and "Still deleted: 1 object" in page and "no version of it is left" in page


def test_download_all_takes_the_matches_of_a_search(browser):
    def downloaded(query):
        archive = browser.post("tar", hidden_fields(browser.get(f"folder?{query}"))).content
        with tarfile.open(fileobj=io.BytesIO(archive)) as tar:
            return tar.getnames()

    assert downloaded("") == ["keep", "logs/a", "logs/b"]
    assert downloaded("search=s/b") == ["logs/b"]
    assert downloaded("search=lo*") == ["logs/a", "logs/b"]
    assert "Download all" not in browser.get("folder?search=nothing").text


def test_the_size_of_a_deleted_folder_is_that_of_its_old_versions(main, bucket, versioned, browser):
    main.s3.put_object(Bucket=bucket, Key="gone/large", Body=bytes(777))
    main.s3.delete_object(Bucket=bucket, Key="gone/large")
    assert re.search(r"gone/.*777 B", browser.get("folder?sizes&deleted").text)


def test_a_file_beyond_the_quota_is_refused_before_its_first_part(main, bucket, browser):
    assert browser.post("settings", {"do": "quota", "quota": "100MB"}).status_code == 303
    assert 'value="100MB"' in browser.get("settings").text
    assert "quota" in browser.upload("begin", name="large", size=2 * PART, modified=1)["error"]
    assert "Uploads" not in main.s3.list_multipart_uploads(Bucket=bucket)
    assert "upload" in browser.upload("begin", name="fits", size=PART + 1, modified=1)
