"""Cross-origin requests."""

import pytest

from support.store import raises_s3_error

APP = "https://app.pages.test"
RULES = [
    {"ID": "uploads", "AllowedOrigins": ["https://*.pages.test"], "AllowedMethods": ["PUT", "POST"],
     "AllowedHeaders": ["Content-Type", "x-amz-*"], "ExposeHeaders": ["ETag"], "MaxAgeSeconds": 600},
    {"AllowedOrigins": ["*"], "AllowedMethods": ["GET"]},
]


@pytest.fixture
def link(s3, bucket):
    s3.put_bucket_cors(Bucket=bucket, CORSConfiguration={"CORSRules": RULES})
    return s3.generate_presigned_url("put_object", {"Bucket": bucket, "Key": "k"})


def preflight(store, url, origin=APP, method="PUT", headers=None):
    return store.fetch("OPTIONS", url, headers={"Origin": origin, "Access-Control-Request-Method": method,
                                                "Access-Control-Request-Headers": headers})


def granted(response):
    start = "access-control-"
    return {name.removeprefix(start): text for name, text in response.headers.items() if name.startswith(start)}


def test_a_page_uploads_to_a_presigned_url_and_reads_the_etag(store, link):
    asked = preflight(store, link, headers="content-type,X-Amz-Meta-A")
    assert (asked.status, granted(asked)) == (200, {
        "allow-origin": APP, "allow-credentials": "true", "allow-methods": "PUT, POST",
        "allow-headers": "content-type, x-amz-meta-a", "expose-headers": "ETag", "max-age": "600"})
    stored = store.fetch("PUT", link, b"x", {"Origin": APP})
    assert (stored.status, granted(stored)["expose-headers"]) == (200, "ETag")


def test_a_page_can_read_an_error_response(store, link):
    response = store.fetch("GET", link, headers={"Origin": APP})
    assert response.error == (403, "SignatureDoesNotMatch")
    assert granted(response) == {"allow-origin": "*", "allow-methods": "GET"}


def test_a_preflight_must_match_one_rule_entirely(store, link):
    for other in {"origin": APP + ".other.test"}, {"method": "DELETE"}, {"headers": "content-type, range"}:
        response = preflight(store, link, **other)
        assert (response.error, granted(response)) == ((403, "AccessForbidden"), {}), other
    assert preflight(store, link, origin=None).status == preflight(store, link, method=None).status == 400


def test_responses_without_an_origin_still_vary_on_origin(store, link):
    response = store.fetch("PUT", link, b"x")
    assert "Origin" in response.headers["vary"] and not granted(response)


def test_rules_are_read_back_and_deleted(store, s3, bucket, link):
    assert s3.get_bucket_cors(Bucket=bucket)["CORSRules"] == RULES
    s3.delete_bucket_cors(Bucket=bucket)
    assert preflight(store, link).status == 403
    with raises_s3_error(404, "NoSuchCORSConfiguration"):
        s3.get_bucket_cors(Bucket=bucket)
