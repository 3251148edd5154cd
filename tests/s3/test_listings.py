"""Object and version listings, checked against a simple model and in the edge cases where other stores fail."""

import pytest

from support.store import raises_s3_error

KEYS = sorted(["a", "a/", "a/b", "a/b/c", "a//d", "a b+c", "a--b--c", "b%2F", "b/*=&<>", "c\x01\r", "é/ü"])


@pytest.fixture(scope="module")
def filled(http_store):
    user = http_store.user()
    bucket = user.bucket()
    for key in KEYS:
        user.s3.put_object(Bucket=bucket, Key=key)
    return bucket


@pytest.fixture
def versioned(s3, bucket):
    s3.put_object(Bucket=bucket, Key="k")
    s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
    return bucket


def expected(prefix, delimiter):
    keys, prefixes = [], {}
    for key in KEYS:
        if key.startswith(prefix):
            at = key.find(delimiter, len(prefix)) if delimiter else -1
            if at < 0:
                keys.append(key)
            else:
                prefixes[key[: at + len(delimiter)]] = None
    return keys, list(prefixes)


@pytest.mark.parametrize("operation", ["list_objects", "list_objects_v2", "list_object_versions"])
@pytest.mark.parametrize("size", [1, 1000])
def test_pages_name_each_key_and_prefix_once(s3, filled, operation, size):
    for prefix, delimiter in [("", ""), ("", "/"), ("a/", "/"), ("a/b/", "/"), ("a", "--"), ("a b+", ""), ("", "é")]:
        asked = {"Bucket": filled, "Prefix": prefix, "Delimiter": delimiter, "PaginationConfig": {"PageSize": size}}
        whole = s3.get_paginator(operation).paginate(**asked).build_full_result()
        keys = [entry["Key"] for entry in whole.get("Contents", whole.get("Versions", []))]
        assert (keys, [entry["Prefix"] for entry in whole.get("CommonPrefixes", [])]) == expected(prefix, delimiter)


def test_a_common_prefix_before_the_marker_is_left_out(s3, bucket):
    for key in ("d/a/1", "d/a/2", "d/b/1"):
        s3.put_object(Bucket=bucket, Key=key)
        s3.create_multipart_upload(Bucket=bucket, Key=key)
    for listing, marker in [(s3.list_objects, "Marker"), (s3.list_objects_v2, "StartAfter"),
                            (s3.list_object_versions, "KeyMarker"), (s3.list_multipart_uploads, "KeyMarker")]:
        for after, prefixes in [("d/a/1", ["d/b/"]), ("d/a", ["d/a/", "d/b/"]), ("c/a/1", ["d/a/", "d/b/"])]:
            page = listing(Bucket=bucket, Prefix="d/", Delimiter="/", **{marker: after})
            assert [entry["Prefix"] for entry in page["CommonPrefixes"]] == prefixes, (listing, after)


def test_a_page_has_a_thousand_entries_at_most_and_markers_do_not_end_a_listing(s3, versioned):
    s3.delete_objects(Bucket=versioned, Delete={"Objects": [{"Key": f"gone{n}"} for n in range(1000)], "Quiet": True})
    page = s3.list_object_versions(Bucket=versioned, MaxKeys=5000)
    assert (len(page["DeleteMarkers"]), "Versions" in page, page["IsTruncated"]) == (1000, False, True)
    page = s3.list_objects_v2(Bucket=versioned, MaxKeys=2)
    assert ([entry["Key"] for entry in page["Contents"]], page["IsTruncated"]) == (["k"], False)


def test_deleting_versions_during_a_listing_skips_none(s3, versioned):
    made = [s3.put_object(Bucket=versioned, Key=key)["VersionId"] for key in "kkl"]
    behind_null = s3.list_object_versions(Bucket=versioned, KeyMarker="k", VersionIdMarker="null")["Versions"]
    assert [version["Key"] for version in behind_null] == ["l"]
    met = []
    for page in s3.get_paginator("list_object_versions").paginate(Bucket=versioned, PaginationConfig={"PageSize": 1}):
        (version,) = page["Versions"]
        met.append(version["VersionId"])
        s3.delete_object(Bucket=versioned, Key=version["Key"], VersionId=version["VersionId"])
    assert met == [made[1], made[0], "null", made[2]]


def test_invalid_parameters_are_rejected(s3, main, filled):
    with raises_s3_error(400, "InvalidArgument"):
        s3.list_object_versions(Bucket=filled, VersionIdMarker="null")
    for query in ["max-keys=-1", "encoding-type=hex", "list-type=2&continuation-token=%21"]:
        response = main.send("GET", f"/{filled}?{query}")
        assert (response.status, response.text("Code")) == (400, "InvalidArgument")
