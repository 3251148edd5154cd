"""The console's pages on activity and space, and the views of a folder."""

import html
import re

import pytest

from support.console import ConsoleSession
from support.data import unique
from support.waiting import eventually


@pytest.fixture(scope="module")
def store(start):
    return start()


@pytest.fixture
def main(store):
    return store.user("a:admin")


def log_in(user, bucket=None):
    browser = ConsoleSession(user.store, user.name, bucket, user.password)
    del browser.params["account"]
    return browser


@pytest.fixture
def operator(store):
    browser = ConsoleSession(store, None, None)
    browser.params = {}
    return browser


def says(browser, page, *phrases):
    response = browser.get(page)
    assert response.status_code == 200, response.text
    for phrase in phrases:
        assert phrase in response.text
    return response.text


def names(browser, query):
    page = says(browser, f"folder?{query}")
    return [html.unescape(name) for name in re.findall(r'name="chosen"[^>]*aria-label="Select ([^"]*)"', page)]


def test_an_admin_sees_one_account_and_an_operator_all(store, main, bucket, operator):
    other, foreign = store.user("b:admin"), unique("foreign")
    other.s3.create_bucket(Bucket=foreign)
    admin = log_in(main)

    def both_are_active():
        main.s3.put_object(Bucket=bucket, Key="o", Body=b"x")
        other.s3.put_object(Bucket=foreign, Key="o", Body=b"x")
        says(operator, "activity", bucket, foreign, main.access_key, other.access_key, "<rect")

    eventually(both_are_active)
    says(operator, "space", bucket, foreign, "Other files")
    for page in "activity", "space":
        for text in says(admin, page, bucket), says(operator, f"{page}?account=a", bucket):
            assert not [word for word in (foreign, other.access_key, "Other files") if word in text]
        assert admin.get(f"{page}?account=b").status_code == 403
        assert log_in(store.user("a:writer", "writer")).get(page).status_code == 403
    assert admin.post("space").status_code == 403


def test_a_peak_names_its_key_and_bucket_but_not_to_another_account(start):
    store = start()
    quiet, busy = store.user("quiet:admin"), store.user("busy:admin")
    for user, bucket, size in (quiet, "little", 10), (busy, "much", 300_000):
        user.s3.create_bucket(Bucket=bucket)
        user.s3.put_object(Bucket=bucket, Key="o", Body=bytes(size))
    with pytest.raises(busy.s3.exceptions.NoSuchKey):
        busy.s3.get_object(Bucket="much", Key="missing")
    operator, tenant = ConsoleSession(store, None, None), log_in(quiet)
    operator.params = {}

    def graphs(browser):
        figures = re.findall(r"<figure.*?</figure>", says(browser, "activity"), re.DOTALL)
        return [re.sub(r"<svg.*</svg>|<[^>]*>", "", figure, flags=re.DOTALL) for figure in figures]

    def names_the_cause(browser, user, bucket):
        _, transferred, errors, _ = graphs(browser)
        assert f"Most by {user.name}, key {user.access_key}" in transferred
        assert f"Most in bucket {bucket}" in transferred
        assert "None in the last hour" in errors

    eventually(lambda: names_the_cause(operator, busy, "much"))
    eventually(lambda: names_the_cause(tenant, quiet, "little"))
    assert not [word for word in ("busy", "much", busy.access_key) if word in says(tenant, "activity")]


def test_space_separates_versions_and_uploads_and_is_measured_on_request(store, operator):
    user, bucket = store.user("sizes:admin"), unique("sizes")
    admin = log_in(user)
    says(admin, "space", "0 B in 0 buckets")
    user.s3.create_bucket(Bucket=bucket)
    user.s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
    for size in 100, 20:
        user.s3.put_object(Bucket=bucket, Key="o", Body=bytes(size))
    upload = user.s3.create_multipart_upload(Bucket=bucket, Key="u")["UploadId"]
    user.s3.upload_part(Bucket=bucket, Key="u", UploadId=upload, PartNumber=1, Body=bytes(3))
    summary = "123 B in 1 bucket: 20 B of current objects, 100 B of old versions and 3 B of incomplete uploads."
    eventually(lambda: says(admin, "space", summary))

    assert ">On the disks<" not in says(operator, "space", "Measure the disks")
    assert operator.post("space").status_code == 303
    eventually(lambda: says(operator, "space", ">On the disks<"))


def test_a_folder_is_sorted_searched_and_measured(main, bucket):
    for name, size in {"b": 30, "c-report": 10, "a": 20, "d/e/Report": 400, "d/f": 5}.items():
        main.s3.put_object(Bucket=bucket, Key=name, Body=bytes(size))
    browser = log_in(main, bucket)
    expected = {
        "": "a b c-report d/",
        "sort=descending": "d/ c-report b a",
        "sort=descending&after=d/": "c-report b a",
        "sort=largest": "b a c-report d/",
        "sort=smallest": "c-report a b d/",
        "sort=newest": "a c-report b d/",
        "sort=oldest&skip=1": "c-report a d/",
        "sort=largest&sizes": "d/ b a c-report",
        "search=REPO": "c-report d/e/Report",
        "search=repo&sort=largest": "d/e/Report c-report",
        "search=d&prefix=d/": "",
        "search=c-*": "c-report",
        "search=report*": "d/e/Report",
        "search=*&sort=largest": "d/e/Report b a c-report d/f",
    }
    assert {query: " ".join(names(browser, query)) for query in expected} == expected
    says(browser, "folder?sizes", "465 B in 5 current objects", "405 B")
    says(browser, "folder?sort=largest", "covers this whole folder")
    for query in "sort=colour", "skip=-1", "skip=1000", "search=" + "x" * 1025:
        assert browser.get(f"folder?{query}").status_code == 400


def test_a_new_folder_needs_the_right_to_write_and_replaces_nothing(store, main, bucket):
    main.s3.put_object(Bucket=bucket, Key="kept/", Body=b"data")
    browser = log_in(main, bucket)
    for name, status in {"new": 303, "kept": 303, "/": 400, "a/../b": 400, "x" * 1024: 400}.items():
        assert browser.post("new-folder", {"subfolder": name}).status_code == status, name
    reader = log_in(store.user("a:reader", "reader"), bucket)
    assert reader.post("new-folder", {"subfolder": "denied"}).status_code == 403
    listed = main.s3.list_objects_v2(Bucket=bucket)["Contents"]
    assert [(entry["Key"], entry["Size"]) for entry in listed] == [("kept/", 4), ("new/", 0)]
    says(browser, "folder?prefix=new/", "There are no files here")


def test_the_first_key_is_led_to_a_working_login_link(store, main):
    says(log_in(store.user("default:s3-admin")), "files", "cairn console")
    assert "cairn console" not in says(log_in(main), "files")
    assert store.json("console")["link"].startswith(store.ready["console"] + "/enter#")
