"""Objects and uploads as the tests handle them: boto3's calls with bucket and key filled in."""

import base64
import functools
import hashlib
import random
import zlib
from typing import Any

from support.store import MIB

# Slightly more than the minimum part size, so that the next part starts inside a cipher block.
LARGE = random.Random(1).randbytes(5 * MIB + 7)

BY_CLUSTER = {"ServerSideEncryption": "AES256"}


def by_customer(letter: str, prefix: str = "") -> dict[str, str]:
    return {f"{prefix}SSECustomerAlgorithm": "AES256", f"{prefix}SSECustomerKey": letter * 32}


def by_kms(name: str) -> dict[str, str]:
    return {"ServerSideEncryption": "aws:kms", "SSEKMSKeyId": name}


def crc32(data: bytes) -> str:
    return base64.b64encode(zlib.crc32(data).to_bytes(4)).decode()


def etag(*parts: bytes) -> str:
    """The ETag of a multipart object with these parts."""
    return f'"{hashlib.md5(b"".join(hashlib.md5(part).digest() for part in parts)).hexdigest()}-{len(parts)}"'


def set_versioning(s3: Any, bucket: str, status: str = "Enabled") -> None:
    s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": status})


def encrypt_by_default(s3: Any, bucket: str, kms_key: str | None = None) -> None:
    default = {"SSEAlgorithm": "aws:kms", "KMSMasterKeyID": kms_key} if kms_key else {"SSEAlgorithm": "AES256"}
    rule = {"ApplyServerSideEncryptionByDefault": default}
    s3.put_bucket_encryption(Bucket=bucket, ServerSideEncryptionConfiguration={"Rules": [rule]})


def version_ids(s3: Any, bucket: str) -> set[tuple[str, str]]:
    listing = s3.list_object_versions(Bucket=bucket)
    return {(one["Key"], one["VersionId"]) for one in listing["Versions"] + listing.get("DeleteMarkers", [])}


def put_in_parts(s3: Any, bucket: str, key: str, bodies: list[bytes], **options: Any) -> None:
    upload = {"Bucket": bucket, "Key": key}
    upload["UploadId"] = s3.create_multipart_upload(**upload, **options)["UploadId"]
    parts = [{"PartNumber": number, "ETag": s3.upload_part(**upload, PartNumber=number, Body=body)["ETag"]}
             for number, body in enumerate(bodies, 1)]
    s3.complete_multipart_upload(**upload, MultipartUpload={"Parts": parts})


class Key:
    """A key of a bucket. It has every method of boto3's client, without `Bucket` and `Key`."""

    def __init__(self, s3: Any, bucket: str, key: str = "key") -> None:
        self.s3, self.names = s3, {"Bucket": bucket, "Key": key}

    def __getattr__(self, method: str) -> Any:
        return functools.partial(getattr(self.s3, method), **self.names)

    def read(self, **more: Any) -> Any:
        return self.get_object(**more)["Body"].read()

    def upload(self, *parts: bytes, **more: Any) -> "Upload":
        """Begins an upload and sends its parts."""
        upload = Upload(self, **more)
        for number, part in enumerate(parts, 1):
            upload.send(number, part)
        return upload


class Upload:
    """An upload, with the list of the parts that were sent."""

    def __init__(self, key: Key, **more: Any) -> None:
        self.key, self.parts = key, list[dict[str, Any]]()
        self.id = key.create_multipart_upload(**more)["UploadId"]
        self.customer = {name: value for name, value in more.items() if name.startswith("SSECustomer")}

    def send(self, number: int, body: bytes) -> None:
        sent = self.key.upload_part(UploadId=self.id, PartNumber=number, Body=body, **self.customer)
        self.parts.append({"PartNumber": number, "ETag": sent["ETag"], "ChecksumCRC32": sent["ChecksumCRC32"]})

    def complete(self, parts: list[dict[str, Any]] | None = None, **more: Any) -> Any:
        listed = {"Parts": self.parts if parts is None else parts}
        return self.key.complete_multipart_upload(UploadId=self.id, MultipartUpload=listed, **more)
