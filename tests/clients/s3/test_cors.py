"""Pages of other origins."""

import pytest
from harness import refused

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


def granted(answer):
    start = "access-control-"
    return {name.removeprefix(start): text for name, text in answer.headers.items() if name.startswith(start)}


def test_a_page_uploads_by_a_link_and_reads_the_etag(store, link):
    asked = preflight(store, link, headers="content-type,X-Amz-Meta-A")
    assert (asked.status, granted(asked)) == (200, {
        "allow-origin": APP, "allow-credentials": "true", "allow-methods": "PUT, POST",
        "allow-headers": "content-type, x-amz-meta-a", "expose-headers": "ETag", "max-age": "600"})
    stored = store.fetch("PUT", link, b"x", {"Origin": APP})
    assert (stored.status, granted(stored)["expose-headers"]) == (200, "ETag")


def test_a_page_can_read_a_refusal(store, link):
    answer = store.fetch("GET", link, headers={"Origin": APP})
    assert answer.error == (403, "SignatureDoesNotMatch")
    assert granted(answer) == {"allow-origin": "*", "allow-methods": "GET"}


def test_a_preflight_needs_one_rule_for_all_that_it_names(store, link):
    for other in {"origin": APP + ".other.test"}, {"method": "DELETE"}, {"headers": "content-type, range"}:
        answer = preflight(store, link, **other)
        assert (answer.error, granted(answer)) == ((403, "AccessForbidden"), {}), other
    assert preflight(store, link, origin=None).status == preflight(store, link, method=None).status == 400


def test_caches_keep_answers_without_an_origin_apart(store, link):
    answer = store.fetch("PUT", link, b"x")
    assert "Origin" in answer.headers["vary"] and not granted(answer)


def test_rules_are_read_back_and_deleted(store, s3, bucket, link):
    assert s3.get_bucket_cors(Bucket=bucket)["CORSRules"] == RULES
    s3.delete_bucket_cors(Bucket=bucket)
    assert preflight(store, link).status == 403
    with refused(404, "NoSuchCORSConfiguration"):
        s3.get_bucket_cors(Bucket=bucket)
