"""Encrypted objects during an upgrade from ba7f173. Needs boto3."""

import contextlib
from typing import Any

import boto3  # type: ignore
import s3_store
from cluster import ROOT, USER, MixedCluster
from load import ACCOUNT
from store import content

from support.http import Http
from support.waiting import expect

DATA = content("encrypted", 200_000)


def formats(old: str, new: str, scratch: str) -> None:
    """a new gateway writes the release's cipher until the cluster is raised, and then reads both"""
    with contextlib.ExitStack() as stack:
        cluster = MixedCluster(old, new, scratch, stack)
        key = cluster.old.cli("key", "create", USER)
        cluster.replace(cluster.gateways[1])
        s3 = boto3.client(
            "s3",
            endpoint_url=cluster.gateways[1].ready()["s3"],
            region_name="us-east-1",
            aws_access_key_id=key["access_key"],
            aws_secret_access_key=key["secret_key"],
        )
        s3.create_bucket(Bucket="box")
        rule = {"ApplyServerSideEncryptionByDefault": {"SSEAlgorithm": "AES256"}}
        s3.put_bucket_encryption(Bucket="box", ServerSideEncryptionConfiguration={"Rules": [rule]})
        cluster.old.swift.ok("PUT", f"{ROOT}/box/source", cluster.token, DATA)

        written = write(s3, "old-nodes")
        for meta in cluster.metas:
            cluster.replace(meta)
        written |= write(s3, "new-nodes")
        cluster.expect_refusal(f"kms create {ACCOUNT}:early", "cluster upgrade")
        upload = {"Bucket": "box", "Key": "open"}
        upload["UploadId"] = s3.create_multipart_upload(**upload)["UploadId"]
        written |= {"source": DATA}
        expect_objects(cluster, cluster.old.swift, written)
        cluster.upgrade()

        part = {"PartNumber": 1, "ETag": s3.upload_part(**upload, PartNumber=1, Body=DATA)["ETag"]}
        s3.complete_multipart_upload(**upload, MultipartUpload={"Parts": [part]})
        expect_objects(cluster, cluster.new.swift, written | {"open": DATA} | write(s3, "raised"))


def expect_objects(cluster: MixedCluster, swift: Http, objects: dict[str, bytes]) -> None:
    for name, data in objects.items():
        expect(swift.ok("GET", f"{ROOT}/box/{name}", cluster.token)[1] == data, f"a gateway misreads {name}")


def write(s3: Any, name: str) -> dict[str, bytes]:
    s3.put_object(Bucket="box", Key=name, Body=DATA)
    s3.copy_object(Bucket="box", Key=f"{name}-copy", CopySource="box/source")
    s3_store.upload_parts(s3, "box", f"{name}-parts", [1000])
    return {name: DATA, f"{name}-copy": DATA, f"{name}-parts": content(f"{name}-parts1", 1000)}
