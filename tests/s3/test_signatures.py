"""Signatures in headers and presigned URLs."""

import datetime
from urllib.parse import quote

import pytest
from botocore.auth import S3SigV4Auth, S3SigV4QueryAuth
from botocore.awsrequest import AWSRequest
from botocore.credentials import Credentials

from support.signer import REGION
from support.store import User, raises_s3_error

ODD_KEY = "a*b%41+c=d &é~(x)//../y"

both_versions = pytest.mark.parametrize("version", ["s3", "s3v4"])


def link(user, version, operation, bucket, key="k", seconds=600, virtual=False, **more):
    client = user.client(virtual=virtual, signature_version=version)
    return client.generate_presigned_url(operation, {"Bucket": bucket, "Key": key} | more, seconds)


def signed_by_botocore(signer, user, method, target):
    request = AWSRequest(method, user.store.url + target)
    signer(Credentials(user.access_key, user.secret_key), "s3", REGION).add_auth(request)
    return request


def test_each_kind_of_bad_credentials_has_its_own_error(store, main):
    def error(access_key, secret_key):
        return User(store, access_key=access_key, secret_key=secret_key).send("GET", "/").error

    assert error("nobody", main.secret_key) == (403, "InvalidAccessKeyId")
    assert error(main.access_key, "another secret") == (403, "SignatureDoesNotMatch")
    assert main.send("GET", "/", headers={"x-amz-security-token": "t"}).error == (400, "InvalidToken")


def test_a_head_error_has_the_headers_that_minio_clients_read(store, main):
    response = User(store, access_key=main.access_key, secret_key="another secret").send("HEAD", "/probe/")
    assert response.headers["x-minio-error-code"] == "SignatureDoesNotMatch"
    assert "secret key" in response.headers["x-minio-error-desc"]


@pytest.mark.parametrize("old, new, error", [
    (", ", ",", (200, None)),
    ("AWS4-HMAC-SHA256", "AWS", (400, "InvalidRequest")),
    ("AWS4-HMAC-SHA256", "Bearer", (400, "InvalidArgument")),
    ("HMAC", "ECDSA-P256", (501, "NotImplemented")),
    ("Signature=", "", (400, "AuthorizationHeaderMalformed")),
    ("/s3/", "/sts/", (400, "AuthorizationHeaderMalformed")),
    ("host;", "", (403, "AccessDenied")),
])
def test_forms_of_the_header(main, old, new, error):
    request = main.request("GET", "/", region="anywhere")
    request.headers["authorization"] = request.headers["authorization"].replace(old, new)
    assert request.send().error == error


@pytest.mark.parametrize("direction", [-1, 1])
def test_clock_skew(main, bucket, direction):
    def put(minutes):
        at = datetime.datetime.now(datetime.UTC) + direction * datetime.timedelta(minutes=minutes)
        return main.send("PUT", f"/{bucket}/{minutes}", "abc", at=at)

    response = put(20)
    assert response.error == (403, "RequestTimeTooSkewed")
    # SDKs correct their clocks by these.
    assert response.text("ServerTime") and response.headers["date"]
    assert put(10).status == 200
    assert main.keys(bucket) == ["10"]


def test_an_unsigned_header_is_rejected(store, main, s3, bucket):
    s3.put_object(Bucket=bucket, Key="private", Body=b"abc")
    added = {"x-amz-copy-source": f"{bucket}/private"}
    request = main.request("PUT", f"/{bucket}/k")
    request.headers |= added
    new, old = (link(main, version, "put_object", bucket) for version in ("s3v4", "s3"))
    for response in request.send(), store.fetch("PUT", new, headers=added):
        assert (response.error, response.text("HeadersNotSigned")) == ((403, "AccessDenied"), "x-amz-copy-source")
    assert store.fetch("PUT", old, headers=added).status == 403
    for url in new, old:
        assert store.fetch("PUT", f"{url}&x-amz-copy-source={bucket}/private").status == 403
    assert main.keys(bucket) == ["private"]


def test_parameters_of_sdks_are_signed(main, bucket):
    request = main.request("PUT", f"/{bucket}/k?x-id=PutObject", "abc", {"x-amz-meta-a": "two   words"})
    assert request.send().status == 200
    request.target = f"/{bucket}/k"
    assert request.send().error == (403, "SignatureDoesNotMatch")


def test_a_url_is_signed_as_sent_or_in_normal_form(store, main, bucket):
    sent = f"/{bucket}/a*b+c=%c3%a9%7E?x-id=a/b+c"
    for signed in sent, f"/{bucket}/a%2Ab%2Bc%3D%C3%A9~?x-id=a%2Fb%20c":
        headers = dict(signed_by_botocore(S3SigV4Auth, main, "PUT", signed).headers)
        assert store.fetch("PUT", store.url + sent, headers=headers).status == 200
    assert main.keys(bucket) == ["a*b+c=é~"]


@both_versions
@pytest.mark.parametrize("virtual", [False, True])
def test_presigned_urls_write_read_and_list_odd_keys(store, main, bucket, version, virtual):
    client = main.client(virtual=virtual, signature_version=version)

    def url(operation, **more):
        return client.generate_presigned_url(operation, {"Bucket": bucket} | more)

    headers = {"content-type": "text/plain", "x-amz-meta-a": "b c"}
    put = url("put_object", Key=ODD_KEY, ContentType="text/plain", Metadata={"a": "b c"})
    assert store.fetch("PUT", put, "abc", headers).status == 200
    name = 'attachment; filename="a & b+.txt"'
    response = store.fetch("GET", url("get_object", Key=ODD_KEY, ResponseContentDisposition=name))
    assert response.body == main.read(bucket, ODD_KEY) == b"abc"
    assert (response.headers["content-disposition"], response.headers["x-amz-meta-a"]) == (name, "b c")
    assert store.fetch("GET", url("list_objects_v2")).text("KeyCount") == "1"
    upload = store.fetch("POST", url("create_multipart_upload", Key="k")).text("UploadId")
    assert store.fetch("PUT", url("upload_part", Key="k", UploadId=upload, PartNumber=1), "abc").status == 200


@both_versions
def test_a_presigned_url_allows_one_operation_and_is_not_logged(store, main, s3, bucket, version):
    s3.put_object(Bucket=bucket, Key="k", Body=b"abc")
    url = link(main, version, "get_object", bucket)
    for method, more in ("DELETE", ""), ("GET", "&acl"), ("GET", "&attributes"), ("GET", "&retention"):
        assert store.fetch(method, url + more).status == 403
    assert main.send("GET", url.removeprefix(store.url)).error == (400, "InvalidArgument")
    assert url.partition("Signature=")[2][:20] not in store.log()


@both_versions
def test_an_expired_url_reports_its_expiry_and_the_server_time(store, main, bucket, version):
    response = store.fetch("GET", link(main, version, "get_object", bucket, seconds=0))
    assert response.error == (403, "AccessDenied")
    assert response.text("Expires") <= response.text("ServerTime")


def test_parameters_of_a_presigned_url_count_as_headers(store, main, s3, bucket):
    def url(crc):
        query = f"x-amz-checksum-crc32={quote(crc)}&x-amz-sdk-checksum-algorithm=CRC32&x-amz-meta-a=1"
        return signed_by_botocore(S3SigV4QueryAuth, main, "PUT", f"/{bucket}/k?{query}").url

    of_abc, of_nothing = url("NSRBwg=="), url("AAAAAA==")
    assert store.fetch("PUT", of_abc, "abd").error == (400, "BadDigest")
    assert store.fetch("PUT", of_abc, "abc", {"x-amz-meta-a": "2"}).error == (403, "AccessDenied")
    with raises_s3_error(404):
        s3.head_object(Bucket=bucket, Key="k")
    assert store.fetch("PUT", of_abc, "abc", {"x-amz-meta-a": "1"}).headers["x-amz-checksum-crc32"] == "NSRBwg=="
    assert store.fetch("PUT", of_nothing, "any bytes").status == 200
    assert s3.head_object(Bucket=bucket, Key="k")["Metadata"] == {"a": "1"}


def test_only_a_request_without_a_body_may_leave_out_its_hash(main, bucket):
    headers = {"x-amz-content-sha256": None, "content-length": None}
    request = main.request("GET", f"/{bucket}", headers=headers)
    assert request.send().status == 200
    request.headers["content-length"], request.body = 1, b"x"
    assert request.send().error == (400, "InvalidRequest")
