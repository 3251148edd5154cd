#!/usr/bin/env python3
"""Does this release open a store that an earlier one filled through S3? Needs boto3.

    tests/released/s3_store.py check BINARY ARCHIVE   opens a copy with BINARY, twice, and compares: every answer in
                                                      the archive must still be given; there may be more
    tests/released/s3_store.py make BINARY ARCHIVE    fills a new store, kills its server while some small objects are
                                                      in no pack yet, and packs the store with its answers

Both start `cairn server` on free ports of 127.0.0.1 and stop it.
"""

import datetime
import hashlib
import json
import os
import random
import shutil
import sys
import tempfile
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Any

import boto3  # type: ignore
from botocore.config import Config  # type: ignore
from botocore.exceptions import ClientError  # type: ignore
from store import Answers, content, expect_answers, pack, unpack

from support.server import Server
from support.waiting import Failed, wait_until

os.environ["AWS_EC2_METADATA_DISABLED"] = "true"

USERS = {"acme:admin": "admin", "acme:narrow": "writer", "other:admin": "admin"}
SETTINGS = (
    "get_bucket_versioning", "get_bucket_policy", "get_bucket_cors", "get_bucket_website", "get_bucket_tagging",
    "get_bucket_acl", "get_bucket_lifecycle_configuration", "get_bucket_encryption", "get_object_lock_configuration",
    "get_public_access_block", "list_multipart_uploads",
)  # fmt: skip
SMALLEST_PART = 5 << 20


def key_pair(user: str) -> tuple[str, str]:
    name = user.replace(":", "").upper()
    return f"TEST{name}", f"test-secret-of-{name}"


def client(server: Server, user: str, service: str = "s3") -> Any:
    access_key, secret_key = key_pair(user)
    # A cluster on a busy machine may answer 503 while it elects a leader.
    retries = 8 if {"--peers", "--meta"} & set(server.daemon.arguments) else 0
    return boto3.client(
        service,
        endpoint_url=server.daemon.ready()["s3"],
        region_name="us-east-1",
        aws_access_key_id=access_key,
        aws_secret_access_key=secret_key,
        config=Config(retries={"max_attempts": retries}),
    )


def policy(**statement: Any) -> str:
    return json.dumps({"Version": "2012-10-17", "Statement": [{"Effect": "Allow", **statement}]})


def upload_parts(s3: Any, bucket: str, key: str, sizes: Sequence[int], complete: bool = True) -> None:
    upload = {"Bucket": bucket, "Key": key}
    upload["UploadId"] = s3.create_multipart_upload(**upload, ChecksumAlgorithm="SHA256")["UploadId"]
    parts = []
    for number, size in enumerate(sizes, 1):
        body = content(f"{key}{number}", size)
        part = s3.upload_part(**upload, ChecksumAlgorithm="SHA256", PartNumber=number, Body=body)
        parts.append({"PartNumber": number, "ETag": part["ETag"], "ChecksumSHA256": part["ChecksumSHA256"]})
    if complete:
        s3.complete_multipart_upload(**upload, MultipartUpload={"Parts": parts})


def fill(server: Server, encrypted_parts: Sequence[int]) -> None:
    narrow = policy(Action="s3:GetObject", Resource="arn:aws:s3:::plain/small/*").encode()
    server.cli("account", "create", *sorted({user.partition(":")[0] for user in USERS if ":" in user}))
    for user, role in USERS.items():
        server.cli("user", "create", user, "--role", role, "--key", f"key of {user}")
        access_key, secret_key = key_pair(user)
        options = ["--policy", "-"] if user == "acme:narrow" else []
        server.cli("key", "create", user, "--access-key", access_key, "--secret-key", secret_key, *options, data=narrow)
    s3 = client(server, "acme:admin")
    for name in ("plain", "versions", "encrypted", "site"):
        s3.create_bucket(Bucket=name)
    s3.create_bucket(Bucket="locked", ObjectLockEnabledForBucket=True)

    headers = {"ContentType": "text/x-odd", "CacheControl": "max-age=1", "Tagging": "a=b&c=d", "Metadata": {"a": "b"}}
    for size in (0, 1, 16384, 16385, 1_100_000):
        s3.put_object(Bucket="plain", Key=f"small/{size}", Body=content(str(size), size), **headers)
    for name in ("CRC32", "SHA1", "SHA256"):
        s3.put_object(Bucket="plain", Key=f"sum/{name}", Body=content(name, 30_000), ChecksumAlgorithm=name)
    upload_parts(s3, "plain", "parts", (SMALLEST_PART, 1000))
    upload_parts(s3, "plain", "open", (2000, 40_000), complete=False)
    s3.copy_object(Bucket="plain", Key="copy", CopySource="plain/small/1100000")
    s3.put_object(Bucket="plain", Key="granted", Body=b"granted", GrantRead="id=other")
    s3.put_bucket_tagging(Bucket="plain", Tagging={"TagSet": [{"Key": "team", "Value": "blue"}]})
    rule = {"ID": "far", "Status": "Enabled", "Filter": {"Prefix": "small/"}, "Expiration": {"Days": 30_000}}
    s3.put_bucket_lifecycle_configuration(Bucket="plain", LifecycleConfiguration={"Rules": [rule]})

    encryption = {"Rules": [{"ApplyServerSideEncryptionByDefault": {"SSEAlgorithm": "AES256"}}]}
    s3.put_bucket_encryption(Bucket="encrypted", ServerSideEncryptionConfiguration=encryption)
    for size in (0, 100, 20_000):
        s3.put_object(Bucket="encrypted", Key=str(size), Body=content("encrypted", size))
    upload_parts(s3, "encrypted", "parts", encrypted_parts)
    s3.copy_object(Bucket="encrypted", Key="copy", CopySource="encrypted/20000")

    s3.put_object(Bucket="site", Key="index.html", Body=b"<p>hello</p>")
    s3.put_bucket_website(Bucket="site", WebsiteConfiguration={"IndexDocument": {"Suffix": "index.html"}})
    cors = {"CORSRules": [{"AllowedMethods": ["GET"], "AllowedOrigins": ["*"]}]}
    s3.put_bucket_cors(Bucket="site", CORSConfiguration=cors)
    public = policy(Principal="*", Action="s3:GetObject", Resource="arn:aws:s3:::site/*")
    s3.put_bucket_policy(Bucket="site", Policy=public)

    until = datetime.datetime(2100, 1, 1, tzinfo=datetime.UTC)
    for mode in ("GOVERNANCE", "COMPLIANCE"):
        s3.put_object(Bucket="locked", Key=mode, Body=b"kept", ObjectLockMode=mode, ObjectLockRetainUntilDate=until)
    s3.put_object(Bucket="locked", Key="held", Body=b"held", ObjectLockLegalHoldStatus="ON")

    draws = random.Random(0)
    for status in (None, "Enabled", "Suspended", "Enabled"):
        if status:
            s3.put_bucket_versioning(Bucket="versions", VersioningConfiguration={"Status": status})
        for step in range(8):
            at = {"Bucket": "versions", "Key": f"o{draws.randrange(3)}"}
            if draws.random() < 0.25:
                s3.delete_object(**at)
            else:
                s3.put_object(**at, Body=content(str(step), draws.choice((0, 300, 9000, 50_000))))


def ask(call: Callable[..., Any], **arguments: str) -> Any:
    """The answer as JSON, with a hash in place of its body; or the code of the error."""
    try:
        answer = call(**arguments)
    except ClientError as error:
        return error.response["Error"]["Code"]
    del answer["ResponseMetadata"]
    if "Body" in answer:
        answer["Body"] = hashlib.sha256(answer["Body"].read()).hexdigest()
    return json.loads(json.dumps(answer, default=str))


def look_at_buckets(s3: Any) -> Answers:
    seen = {}
    for bucket in (entry["Name"] for entry in s3.list_buckets()["Buckets"]):
        for setting in SETTINGS:
            seen[f"{setting} {bucket}"] = ask(getattr(s3, setting), Bucket=bucket)
        for upload in seen[f"list_multipart_uploads {bucket}"].get("Uploads", []):
            at = {"Bucket": bucket, "Key": upload["Key"], "UploadId": upload["UploadId"]}
            seen[f"parts {bucket}/{upload['Key']}"] = ask(s3.list_parts, **at)
        versions = seen[f"versions {bucket}"] = ask(s3.list_object_versions, Bucket=bucket)
        for version in versions.get("Versions", []):
            at = {"Bucket": bucket, "Key": version["Key"], "VersionId": version["VersionId"]}
            seen["get {Bucket}/{Key} {VersionId}".format(**at)] = [
                ask(s3.get_object, **at, ChecksumMode="ENABLED"),
                ask(s3.get_object, **at, Range="bytes=-7"),
                ask(s3.get_object_tagging, **at),
                ask(s3.get_object_acl, **at),
            ]
            if bucket == "locked":
                seen[f"delete {version['Key']}"] = ask(s3.delete_object, **at)
    return seen


def look(server: Server) -> Answers:
    seen = look_at_buckets(client(server, "acme:admin"))
    for user in ("acme:narrow", "other:admin"):
        get = client(server, user).get_object
        for bucket, key in (("plain", "small/1"), ("plain", "granted"), ("site", "index.html")):
            seen[f"{user} {bucket}/{key}"] = ask(get, Bucket=bucket, Key=key)
    return seen


def make(binary: str, archive: str, encrypted_parts: Sequence[int] = (20_000,)) -> None:
    """Encrypted parts do not compress, so an archive that is kept in git has only a short one."""
    with tempfile.TemporaryDirectory() as scratch:
        data = f"{scratch}/store"
        with Server(binary, data, "--pack-after=1s", "--partitions=2") as server:
            fill(server, encrypted_parts)
            locate = ("object", "locate", "plain", "small/1", "--account", "acme")
            wait_until("a small object is packed", lambda: server.cli(*locate)["chunks"], pause=0.5)
        with Server(binary, data) as server:
            s3 = client(server, "acme:admin")
            for bucket in ("plain", "encrypted"):
                s3.put_object(Bucket=bucket, Key="not packed", Body=content("not packed", 3000))
            server.daemon.kill()
        pack_with_answers(binary, archive, data, look)


def pack_with_answers(binary: str, archive: str, data: str, look: Callable[[Server], Answers]) -> None:
    """A copy gives the answers, so the packed store stays as its killed server left it."""
    with tempfile.TemporaryDirectory() as scratch:
        answers = Path(scratch, "answers.json")
        with Server(binary, shutil.copytree(data, f"{scratch}/copy")) as server:
            answers.write_text(json.dumps(look(server), indent=1, sort_keys=True))
        pack(archive, data, answers)


def check(binary: str, archive: str, look: Callable[[Server], Answers] = look) -> None:
    with tempfile.TemporaryDirectory() as scratch:
        before = unpack(archive, scratch)
        for attempt in ("opened", "opened again"):
            with Server(binary, f"{scratch}/store") as server:
                expect_answers(before, look(server), attempt)
    print(f"all {len(before)} answers as before, twice")


if __name__ == "__main__":
    verbs: dict[str, Callable[[str, str], None]] = {"make": make, "check": check}
    if len(sys.argv) != 4 or sys.argv[1] not in verbs:
        sys.exit(__doc__)
    try:
        verbs[sys.argv[1]](os.path.abspath(sys.argv[2]), sys.argv[3])
    except Failed as failure:
        sys.exit(str(failure))
