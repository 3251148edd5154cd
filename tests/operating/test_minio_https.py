"""`MINIO_SERVER_URL`, and MinIO's directory of certificates."""

import boto3
import pytest
from botocore.exceptions import ClientError

from support.build import binary
from support.daemon import ANY_PORT, Daemon
from support.policies import document, s3_statement


def test_the_server_url_changes_only_links_and_unused_certificates_are_named(tmp_path):
    (tmp_path / "minio").symlink_to(binary())
    for name in ("s3.example/public.crt", "CAs/own.crt", "..data/public.crt"):
        (file := tmp_path / ".minio/certs" / name).parent.mkdir(parents=True)
        file.touch()
    variables = {"MINIO_ROOT_USER": "app", "MINIO_ROOT_PASSWORD": "a long secret", "MINIO_ADDRESS": ANY_PORT,
                 "MINIO_SERVER_URL": "https://s3.example/", "CAIRN_LISTEN": ANY_PORT, "CAIRN_PARTITIONS": "1",
                 "HOME": "."}
    with Daemon(str(tmp_path / "minio"), str(tmp_path / "server"), "server", "data", environment=variables,
                directory=str(tmp_path)) as server:
        assert server.ready()["s3"].startswith("http://127.0.0.1:")
        s3 = boto3.client("s3", endpoint_url=server.ready()["s3"], region_name="us-east-1", aws_access_key_id="app",
                          aws_secret_access_key="a long secret")
        place = {"Bucket": "media", "Key": "film"}
        s3.create_bucket(Bucket="media")
        upload = place | {"UploadId": s3.create_multipart_upload(**place)["UploadId"]}
        part = {"PartNumber": 1, "ETag": s3.upload_part(**upload, PartNumber=1, Body=b"data")["ETag"]}
        done = s3.complete_multipart_upload(**upload, MultipartUpload={"Parts": [part]})
        assert done["Location"] == "https://s3.example/media/film"

        plain = {"Bool": {"aws:SecureTransport": "false"}}
        s3.put_bucket_policy(Bucket="media",
                             Policy=document(s3_statement("GetObject", "media/*", Principal="*", Condition=plain)))
        with pytest.raises(ClientError, match="AccessDenied"):
            s3.get_object(**place)
    log = server.log()
    assert "certs/s3.example is not served" in log and "certs/CAs are not used" in log
    assert "..data" not in log and "MINIO_SERVER_URL" not in log
