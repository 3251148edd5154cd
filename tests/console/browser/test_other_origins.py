"""A page of another origin uploads to S3, with and without MinIO's defaults."""

from pathlib import Path

import boto3
import pytest
from botocore.config import Config
from playwright.sync_api import Browser
from servers import Console, website

from support.http import Http

pytestmark = [pytest.mark.long, pytest.mark.needs("chromium", "fonts")]

# The ETag, or null if the browser refuses.
UPLOAD = """url =>
    fetch(url, {method: 'PUT', body: 'data', headers: {'x-amz-acl': 'public-read'}, credentials: 'include'})
    .then(response => response.headers.get('etag') ?? response.status, () => null)"""
CAN_READ = "url => fetch(url).then(() => true, () => false)"


@pytest.mark.parametrize("is_on", [True, False], ids=["on", "off"])
def test_a_page_uploads_to_a_presigned_url(browser: Browser, tmp_path: Path, is_on: bool) -> None:
    options = ["--s3-cors-origin", "*", "--ignore-public-acls"] if is_on else []
    with Console(tmp_path / "data", *options) as server, website("") as port, browser.new_context() as context:
        endpoint = server.daemon.ready()["s3"]
        server.cli("user", "create", "default:app", "--role", "admin")
        key = server.cli("key", "create", "default:app")
        s3 = boto3.client("s3", endpoint_url=endpoint, region_name="us-east-1", config=Config(signature_version="s3v4"),
                          aws_access_key_id=key["access_key"], aws_secret_access_key=key["secret_key"])
        s3.create_bucket(Bucket="uploads")
        url = s3.generate_presigned_url("put_object", {"Bucket": "uploads", "Key": "k", "ACL": "public-read"})
        page = context.new_page()
        page.goto(f"http://127.0.0.1:{port}/")
        etag = page.evaluate(UPLOAD, url)
        if is_on:
            assert etag == s3.head_object(Bucket="uploads", Key="k")["ETag"]
            assert Http(endpoint).ask("GET", "/uploads/k").status == 403
        else:
            assert etag is None and not server.names("uploads")
        assert not page.evaluate(CAN_READ, f"{server.url}/login")
