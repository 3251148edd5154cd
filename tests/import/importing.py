"""Runs `cairn import`, and tampers with what it reads."""

import contextlib
import http.client
import http.server
import json
import pathlib
import subprocess
import threading
import types

from support.minio_server import PASSWORD


class Import:
    """Imports from a URL into the account `main`."""

    def __init__(self, store, url, option="--key-file", secret=f'key_id = "root"\nkey = "{PASSWORD}"\n'):
        self.store, self.file = store, pathlib.Path(store.directory, "source-key")
        self.file.touch(0o600)
        self.file.write_text(secret)
        self.arguments = ["import", url, option, self.file, "--gateway", store.url, "-a", "main"]

    def start(self, *options):
        command = [self.store.binary, *self.arguments, "--credentials", self.store.ready["credentials"], *options]
        return subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                                env=self.store.environment)

    def text(self, *options, code=0):
        process = self.start(*options)
        output = process.communicate()[0]
        assert process.returncode == code and PASSWORD not in output, output
        return output

    def run(self, *options, code=0):
        """The reports, by bucket."""
        lines = [json.loads(line) for line in self.text("--json", *options, code=code).splitlines()]
        assert all("bucket" in line for line in lines), lines
        return {line["bucket"]: line for line in lines}

    def finish(self, *options, code=0):
        return self.run("--finish", "--count-wait", "0s", *options, code=code)


def differences(report):
    return {one["name"]: one["reason"] for one in report["differences"]}


class Forwarder(http.server.BaseHTTPRequestHandler):
    protocol_version, disable_nagle_algorithm = "HTTP/1.1", True

    def forward(self):
        with contextlib.closing(http.client.HTTPConnection(self.server.target)) as connection:
            body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
            connection.request(self.command, self.path, body, self.headers)
            got = connection.getresponse()
            reply = types.SimpleNamespace(status=got.status, headers=got.headers, body=got.read(), cut=None)
        self.server.tamper(self, reply)
        self.send_response_only(reply.status)
        if self.command != "HEAD":
            del reply.headers["Content-Length"], reply.headers["Transfer-Encoding"]
            reply.headers["Content-Length"] = str(len(reply.body))
        for name, value in reply.headers.items():
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(reply.body[:reply.cut])
        self.close_connection = reply.cut is not None

    def handle(self):
        with contextlib.suppress(ConnectionError):
            super().handle()

    do_GET = do_HEAD = do_PUT = do_POST = forward


class Proxy(http.server.ThreadingHTTPServer):
    """Forwards to an address. `tamper(request, reply)` may change the reply's status, headers and body, or cut it."""

    request_queue_size = 128

    def __init__(self, target):
        super().__init__(("127.0.0.1", 0), Forwarder)
        self.target, self.url = target, f"http://127.0.0.1:{self.server_port}"
        self.behave()
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def behave(self):
        self.tamper = lambda request, reply: None

    def __exit__(self, *_):
        self.shutdown()
        self.server_close()


def put_parts(s3, bucket, key, parts, **more):
    """Stores an object from a dictionary of part numbers and data."""
    upload = {"Bucket": bucket, "Key": key}
    upload["UploadId"] = s3.create_multipart_upload(**upload, **more)["UploadId"]
    stored = [{"PartNumber": number, "ETag": s3.upload_part(**upload, PartNumber=number, Body=data)["ETag"]}
              for number, data in parts.items()]
    s3.complete_multipart_upload(**upload, MultipartUpload={"Parts": stored})
