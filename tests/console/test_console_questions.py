"""The console asks before a setting deletes or publishes objects, and marks the buckets that are public."""

import html
import json
import re

from support.console import is_marked, submit
from support.store import raises_s3_error

OLD = "<Date>2020-01-01T00:00:00Z</Date>"


def ask(browser, **form):
    """Posts a form, and returns the question's text, and a function that presses its button."""
    page = browser.post("settings", form)
    assert page.status_code == 200
    fields = {name: html.unescape(value)
              for name, value in re.findall(r'<input type="hidden" name="(\w+)" value="([^"]*)"', page.text)}
    action = html.unescape(re.search(r'<form method="post" action="(settings[^"]*)"', page.text)[1])

    def confirm():
        assert browser.post(action, fields).status_code == 303

    return page.text, confirm


def rule(prefix, expiration):
    return (f"<LifecycleConfiguration><Rule><Filter><Prefix>{prefix}</Prefix></Filter><Status>Enabled</Status>"
            f"<Expiration>{expiration}</Expiration></Rule></LifecycleConfiguration>")


def test_lifecycle_rules_are_counted_first(s3, bucket, browser):
    text, _ = ask(browser, do="lifecycle", text=rule("logs/", OLD))
    assert "Deleted at once: 2 objects." in text
    text, confirm = ask(browser, do="expire", days="30")
    assert "Deleted at once: 0 objects." in text and "as they age: 3 objects." in text
    with raises_s3_error(404):
        s3.get_bucket_lifecycle_configuration(Bucket=bucket)
    confirm()
    assert s3.get_bucket_lifecycle_configuration(Bucket=bucket)["Rules"][0]["Expiration"] == {"Days": 30}
    assert "as they age: 0 objects." in ask(browser, do="lifecycle", text=rule("none/", OLD))[0]


def test_the_settings_show_an_expiry_and_lead_to_its_removal(s3, bucket, browser):
    assert "Set expiry" not in browser.get("settings").text
    ask(browser, do="expire", days="30")[1]()
    assert "1 rule: objects are deleted after 30 days" in browser.get("settings").text
    submit(browser, "lifecycle", {"do": "remove", "rule": 0})
    assert "are deleted after" not in browser.get("settings").text
    with raises_s3_error(404):
        s3.get_bucket_lifecycle_configuration(Bucket=bucket)


def test_a_pause_counts_the_null_versions_first(s3, bucket, browser):
    s3.put_object(Bucket=bucket, Key="pause")
    count = len(s3.list_object_versions(Bucket=bucket)["Versions"])
    assert browser.post("settings", {"do": "versions", "versions": "every version is kept"}).status_code == 303
    s3.put_object(Bucket=bucket, Key="pause")
    text, _ = ask(browser, do="versions", versions="paused: a write replaces the version written without versioning")
    assert f"next written or deleted: {count} version" in text
    assert s3.get_bucket_versioning(Bucket=bucket)["Status"] == "Enabled"


def test_fewer_versions_are_counted_first(s3, bucket, browser):
    assert browser.post("settings", {"do": "versions", "versions": "every version is kept"}).status_code == 303
    for _ in range(4):
        s3.put_object(Bucket=bucket, Key="keep", Body=b"newer")
    text, confirm = ask(browser, do="versions", versions="the newest 3 are kept")
    assert "next written: 3 versions." in text
    assert "<dd>every version is kept" in browser.get("settings").text
    confirm()
    s3.put_object(Bucket=bucket, Key="keep", Body=b"newest")
    assert len(s3.list_object_versions(Bucket=bucket, Prefix="keep")["Versions"]) == 5 - 3 + 1


def test_publishing_needs_a_confirmation(anonymous, bucket, browser):
    allow = {"Effect": "Allow", "Principal": "*", "Action": "s3:GetObject", "Resource": f"arn:aws:s3:::{bucket}/*"}
    for form in ({"do": "public"}, {"do": "policy", "text": json.dumps({"Statement": allow})}):
        text, confirm = ask(browser, **form)
        assert "up to 3 objects." in text
        assert anonymous.send("GET", f"/{bucket}/keep").status == 403 and not is_marked(browser, bucket)
    confirm()
    assert anonymous.read(bucket, "keep") == b"data" and is_marked(browser, bucket)


def test_a_swift_acl_is_public_too(main, bucket, browser):
    main.swift.post_container(bucket, {"X-Container-Read": ".r:*"})
    assert is_marked(browser, bucket) and "yes, through Swift" in browser.get("settings").text
    deny = {"Effect": "Deny", "Principal": "*", "Action": "s3:GetObject", "Resource": f"arn:aws:s3:::{bucket}/*"}
    assert browser.post("settings", {"do": "policy", "text": json.dumps({"Statement": deny})}).status_code == 303
    assert "up to 3 objects." in ask(browser, do="policy", text="")[0]
