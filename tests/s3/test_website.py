"""Buckets as websites."""

import pytest

from support.data import unique

INDEX = {"IndexDocument": {"Suffix": "index.html"}}


@pytest.fixture
def publish(s3, bucket):
    """Makes a website of public pages, each with its key as its text."""
    def publish(configuration, *keys, bucket=bucket):
        s3.put_bucket_website(Bucket=bucket, WebsiteConfiguration=configuration)
        assert configuration.items() <= s3.get_bucket_website(Bucket=bucket).items()
        for key in keys:
            s3.put_object(Bucket=bucket, Key=key, Body=key, ACL="public-read", ContentType="text/html")
    return publish


@pytest.fixture
def visit(store, bucket):
    """Returns a response's status, and its location or else its body."""
    def visit(*arguments, **more):
        response = store.website(bucket, *arguments, **more)
        return response.status, response.headers["location"] or response.body.decode()
    return visit


def test_directories_show_their_index(publish, visit):
    publish(INDEX, "index.html", "a é/index.html")
    assert visit("/") == visit("/?acl&versionId=%ff") == (200, "index.html")
    assert visit("/a%20%C3%A9?q=1") == (302, "/a%20%C3%A9/?q=1")
    assert visit("/a%20%C3%A9/") == (200, "a é/index.html")
    assert visit("/", "HEAD") == (200, "")
    assert visit("/", headers={"range": "bytes=0-4"}) == (206, "index")
    assert visit("/", headers={"if-none-match": "*"}) == (304, "")


def test_missing_and_private_pages_show_the_error_document(s3, bucket, publish, visit):
    publish(INDEX | {"ErrorDocument": {"Key": "sorry"}}, "sorry")
    s3.put_object(Bucket=bucket, Key="private/index.html", Body="secret", WebsiteRedirectLocation="/secret")
    assert visit("/private/") == visit("/private") == visit("/missing") == (403, "sorry")
    s3.put_bucket_acl(Bucket=bucket, ACL="public-read")
    assert visit("/missing", headers={"range": "bytes=0-1", "if-none-match": "*"}) == (404, "sorry")
    s3.put_object_acl(Bucket=bucket, Key="sorry", ACL="private")
    status, text = visit("/missing")
    assert status == 404 and "<li>Code: NoSuchKey</li>" in text


def test_rules_and_objects_redirect(s3, bucket, publish, visit):
    publish(INDEX | {"RoutingRules": [
        {"Condition": {"HttpErrorCodeReturnedEquals": "403"},
         "Redirect": {"HostName": "other.test", "HttpRedirectCode": "307"}},
        {"Condition": {"KeyPrefixEquals": "old/"}, "Redirect": {"ReplaceKeyPrefixWith": "new/"}}]}, "old/a", "here")
    s3.put_object(Bucket=bucket, Key="moved", ACL="public-read", WebsiteRedirectLocation="/here")
    assert visit("/old/a") == (301, "/new/a")
    assert visit("/missing") == (307, "http://other.test/missing")
    assert visit("/moved") == (301, "/here")
    assert visit("/here") == (200, "here")
    publish({"RedirectAllRequestsTo": {"HostName": "other.test", "Protocol": "https"}})
    assert visit("/here?q") == (301, "https://other.test/here?q")


def test_any_other_host_is_the_name_of_a_bucket(s3, publish, visit):
    host = unique("www") + ".test"
    s3.create_bucket(Bucket=host)
    publish(INDEX, "index.html", bucket=host)
    assert visit(headers={"host": f"{host.upper()}:8080"}) == (200, "index.html")


def test_cors_rules_hold_for_the_website(store, s3, bucket, publish):
    publish(INDEX, "index.html")
    rule = {"AllowedOrigins": ["*"], "AllowedMethods": ["GET"]}
    s3.put_bucket_cors(Bucket=bucket, CORSConfiguration={"CORSRules": [rule]})
    for method in "OPTIONS", "GET":
        headers = {"origin": "http://a.test", "access-control-request-method": "GET"}
        response = store.website(bucket, "/", method, headers)
        assert (response.status, response.headers["access-control-allow-origin"]) == (200, "*")


def test_bad_requests_are_rejected(publish, visit):
    assert "NoSuchWebsiteConfiguration" in visit()[1]
    publish(INDEX)
    for host in "unknown.test", "", "a/b":
        assert "NoSuchBucket" in visit(headers={"host": host})[1]
    assert [visit("/k", method)[0] for method in ("PUT", "POST", "DELETE")] == [405] * 3
    assert [visit(path)[0] for path in ("/%ff", "/%00", "/" + "k" * 1025)] == [400] * 3
