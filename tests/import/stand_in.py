"""A small S3 store in memory. Tests change its methods to get the habits of stores that cannot run here."""

import dataclasses
import datetime
import hashlib
import http.server
import json
import threading
from urllib.parse import parse_qsl, quote, unquote, urlsplit

VERSIONING = "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>"


@dataclasses.dataclass
class Version:
    key: str
    data: bytes | None = b"data"
    """`None` for a delete marker."""
    id: str = "null"
    is_latest: bool = True
    day: int = 1
    headers: dict = dataclasses.field(default_factory=dict)

    @property
    def etag(self):
        return f'"{hashlib.md5(self.data).hexdigest()}"'


def error(status, code, **headers):
    headers = {name.replace("_", "-"): text for name, text in headers.items()}
    return status, f"<Error><Code>{code}</Code></Error>", headers


class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version, wbufsize = "HTTP/1.1", -1

    def log_message(self, *_):
        pass

    def do_GET(self):
        url = urlsplit(self.path)
        self.query = dict(parse_qsl(url.query, keep_blank_values=True))
        self.bucket, _, self.key = unquote(url.path[1:]).partition("/")
        status, body, headers = self.server.intercept(self) or self.server.respond(self)
        body = body.encode() if isinstance(body, str) else body
        self.send_response(status)
        for name, value in ({"content-length": len(body)} | headers).items():
            self.send_header(name, str(value))
        self.end_headers()
        if self.command == "GET":
            self.wfile.write(body)

    do_HEAD = do_GET


class StandIn(http.server.ThreadingHTTPServer):
    """`buckets` maps a name to its versions in the order of the listing, and `documents` a subresource to its text."""

    request_queue_size = 128

    def __init__(self):
        super().__init__(("127.0.0.1", 0), Handler)
        self.url, self.buckets, self.documents, self.page_size = f"http://127.0.0.1:{self.server_port}", {}, {}, 1000
        threading.Thread(target=self.serve_forever, args=[0.05], daemon=True).start()

    def __exit__(self, *_):
        self.shutdown()
        self.server_close()

    def handle_error(self, *_):
        """The import drops connections whose response it does not need."""

    def intercept(self, request):
        """May return a status, a body and headers in place of the usual response."""

    def is_listed(self, request, version):
        return True

    def key_marker(self, key):
        return quote(key)

    def respond(self, request):
        if not request.bucket:
            names = "".join(f"<Bucket><Name>{name}</Name></Bucket>" for name in self.buckets)
            return 200, f"<ListAllMyBucketsResult><Buckets>{names}</Buckets></ListAllMyBucketsResult>", {}
        if request.key:
            return self.read(request)
        if "versions" in request.query or "list-type" in request.query:
            return 200, self.listing(request), {}
        if not request.query:
            return 200, "", {}
        document = self.documents.get(next(iter(request.query)))
        return (200, document, {}) if document else error(404, "NoSuchConfiguration")

    def read(self, request):
        wanted = request.query.get("versionId")
        found = [one for one in self.buckets[request.bucket]
                 if one.key == request.key and (one.id == wanted if wanted else one.is_latest)]
        if not found or found[0].data is None:
            return error(405 if found and wanted else 404, "NoSuchKey")
        if "tagging" in request.query:
            return 200, "<Tagging><TagSet/></Tagging>", {}
        [one] = found
        modified = datetime.date(2024, 1, one.day).strftime("%a, %d %b %Y 00:00:00 GMT")
        return 200, one.data, {"etag": one.etag, "last-modified": modified, "x-amz-version-id": one.id} | one.headers

    def listing(self, request):
        query, has_versions = request.query, "versions" in request.query
        rows = [one for one in self.buckets[request.bucket]
                if self.is_listed(request, one) and (has_versions or (one.is_latest and one.data is not None))]
        start, positions = int(query.get("continuation-token", 0)), [(one.key, one.id) for one in rows]
        if marker := query.get("key-marker"):
            position = marker, query["version-id-marker"]
            start = positions.index(position) + 1 if position in positions else sum(one.key <= marker for one in rows)
        end = start + min(self.page_size, int(query.get("max-keys", 1000)))
        xml = f"<EncodingType>url</EncodingType><IsTruncated>{str(end < len(rows)).lower()}</IsTruncated>"
        if end < len(rows) and has_versions:
            xml += (f"<NextKeyMarker>{self.key_marker(rows[end - 1].key)}</NextKeyMarker>"
                    f"<NextVersionIdMarker>{rows[end - 1].id}</NextVersionIdMarker>")
        elif end < len(rows):
            xml += f"<NextContinuationToken>{end}</NextContinuationToken>"
        for one in rows[start:end]:
            element = "Contents" if not has_versions else "DeleteMarker" if one.data is None else "Version"
            xml += f"<{element}><Key>{quote(one.key)}</Key><LastModified>2024-01-{one.day:02}T00:00:00Z</LastModified>"
            if has_versions:
                xml += f"<VersionId>{one.id}</VersionId><IsLatest>{str(one.is_latest).lower()}</IsLatest>"
            if one.data is not None:
                xml += f"<ETag>{one.etag}</ETag><Size>{len(one.data)}</Size>"
            xml += f"</{element}>"
        root = "ListVersionsResult" if has_versions else "ListBucketResult"
        return f"<{root}>{xml}</{root}>"


def play_minio(source, bucket, usage):
    def as_minio(request):
        if "datausageinfo" in request.path:
            return 200, json.dumps({"lastUpdate": "2999-01-01T00:00:00Z", "bucketsUsageInfo": {bucket: usage}}), {}
        if request.bucket == "minio":
            return error(404, "NotFound")
        if not request.bucket:
            owner = "<Owner><ID>02d6176db174dc93cb1b899f7c6078f08654445fe8cf1b6ce98d8855f66bdbf4</ID></Owner>"
            return 200, source.respond(request)[1].replace("<Buckets>", f"{owner}<Buckets>"), {}

    source.intercept = as_minio
