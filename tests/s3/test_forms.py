"""Uploads from forms in browsers."""

import pytest

from support.data import content, md5

END = b"--bound--\r\n"


def part(name, value, more=""):
    head = f'--bound\r\nContent-Disposition: form-data; name="{name}"{more}\r\n\r\n'
    return head.encode() + (value.encode() if isinstance(value, str) else value) + b"\r\n"


def post(store, form, data=b"abc", fields=None, end=END, headers=None):
    """Sends a form of boto3 with other `fields`; one with the value None is left out."""
    body = b"".join(part(name, value) for name, value in (form["fields"] | (fields or {})).items() if value is not None)
    body += part("file", data, '; filename="photos/é 1.png"') + end
    headers = {"content-type": "multipart/form-data; boundary=bound"} | (headers or {})
    return store.fetch("POST", form["url"], body, headers)


def form_with(client, bucket, key, fields):
    return client.generate_presigned_post(bucket, key, fields, [{name: value} for name, value in fields.items()])


@pytest.mark.parametrize("version, virtual", [("s3", False), ("s3v4", True)])
def test_a_form_stores_its_file(store, main, s3, bucket, version, virtual):
    fields = {"Content-Type": "image/png", "x-amz-meta-a": "1", "acl": "public-read", "success_action_status": "201",
              "tagging": "<Tagging><TagSet><Tag><Key>a b</Key><Value>c+=</Value></Tag></TagSet></Tagging>"}
    form = form_with(main.client(virtual=virtual, signature_version=version), bucket, "up/${filename}", fields)
    data = content("form", 300_000) + b"\r\n--boun"
    response = post(store, form, data, end=part("submit", "Upload") + END)
    assert response.status == 201, response
    assert (response.text("Key"), response.text("ETag")) == ("up/é 1.png", f'"{md5(data)}"')
    got = store.fetch("GET", response.headers["location"])
    assert (got.body, got.headers["content-type"], got.headers["x-amz-meta-a"]) == (data, "image/png", "1")
    assert s3.get_object_tagging(Bucket=bucket, Key="up/é 1.png")["TagSet"] == [{"Key": "a b", "Value": "c+="}]


def test_a_form_redirects(store, s3, bucket):
    response = post(store, form_with(s3, bucket, "k", {"success_action_redirect": "https://page.test/?a=1#top"}), b"")
    location = f"https://page.test/?a=1&bucket={bucket}&key=k&etag=%22{md5(b'')}%22#top"
    assert (response.status, response.headers["location"]) == (303, location)


def test_a_bad_form_stores_nothing(store, main, s3, bucket):
    form = s3.generate_presigned_post(bucket, "k", Conditions=[["content-length-range", 2, 200_000]])
    for change, error in [
        ({"data": b"a"}, (400, "EntityTooSmall")),
        ({"data": bytes(200_001)}, (400, "EntityTooLarge")),
        ({"fields": {"key": "other"}}, (403, "AccessDenied")),
        ({"fields": {"KEY": "other"}}, (400, "InvalidArgument")),
        ({"fields": {"acl": "public-read"}}, (403, "AccessDenied")),
        ({"fields": {"policy": "e30="}}, (403, "SignatureDoesNotMatch")),
        ({"fields": {"policy": None}}, (400, "InvalidArgument")),
        ({"fields": {"signature": None, "AWSAccessKeyId": None}}, (403, "AccessDenied")),
        ({"fields": {"x-amz-checksum-crc32": "AAAAAA=="}}, (400, "BadDigest")),
        ({"fields": {"x-ignore-me": "a" * 21_000}}, (400, "MaxPostPreDataLengthExceededError")),
        ({"end": b""}, (400, "MalformedPOSTRequest")),
        ({"end": part("file", "second") + END}, (400, "IncorrectNumberOfFilesInPostRequest")),
        ({"headers": {"content-type": "text/plain"}}, (412, "PreconditionFailed")),
    ]:
        assert post(store, form, **change).error == error
    assert post(store, s3.generate_presigned_post(bucket, "k", ExpiresIn=-5)).error == (403, "AccessDenied")
    assert main.keys(bucket) == []


def test_a_form_has_the_rights_of_its_signer(store, reader, other, bucket):
    for user in reader, other:
        assert post(store, user.s3.generate_presigned_post(bucket, "k")).error == (403, "AccessDenied")


def test_headers_of_the_request_do_not_describe_the_object(store, s3, anonymous, bucket):
    headers = {"x-amz-acl": "public-read", "x-amz-meta-a": "1"}
    assert post(store, s3.generate_presigned_post(bucket, "k"), headers=headers).status == 204
    head = s3.head_object(Bucket=bucket, Key="k")
    assert head["Metadata"] == {} and "multipart" not in head["ContentType"]
    assert anonymous.send("GET", f"/{bucket}/k").status == 403
